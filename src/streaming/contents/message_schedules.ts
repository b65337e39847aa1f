/**
 * The due times of a stream's message schedules, by the sequences of their messages. It is replicated, like the subject
 * index that it watches. Invariant: every schedule's message is in the index.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { IndexWatcher } from "./index_watcher.ts";
import type { Subject } from "./subject.ts";
import type { SubjectIndex } from "./subject_index.ts";

/** `new`: it has not fired yet. `stopped`: a later message on its subject has superseded it, and it never fires. */
const SCHEDULE_STATES = ["new", "repeating", "stopped"] as const;
export type ScheduleState = typeof SCHEDULE_STATES[number];

export interface Schedule {
  readonly state: ScheduleState;
  /** Wall time; 0 if the schedule is stopped. */
  readonly due: Millis;
}

/** The former values of the changed schedules, in the order of the changes. A function undoes the removal of all. */
export type ScheduleChanges = ([Sequence, Schedule | undefined] | (() => void))[];

const RECORD_BYTES = 17;

export class MessageSchedules implements IndexWatcher {
  /** The stream has allowed schedules since this sequence. Messages up to it are not schedules. */
  readonly enabledAfter: Sequence;
  /** While this is set, it collects the changes for {@link undo}. */
  changes: ScheduleChanges | undefined;
  /** Standalone only: the schedules that have fired, stopped or ended since the last checkpoint. */
  unrecorded: Set<Sequence> | undefined;
  readonly #index: SubjectIndex;
  /** A binary min-heap by time and then sequence, in three arrays to avoid an object per schedule. */
  #times: Millis[] = [];
  #sequences: Sequence[] = [];
  #states: number[] = [];
  #positions = new Map<Sequence, number>();
  /** Local: the due times of schedules for which the leader has put another time into the heap. */
  #postponed = new Map<Sequence, Millis>();

  constructor(index: SubjectIndex, enabledAfter: Sequence) {
    this.#index = index;
    this.enabledAfter = enabledAfter;
    index.watchers.add(this);
  }

  get size(): number {
    return this.#times.length;
  }

  /** The wall time at which the next schedule is to be fired; `Infinity` if there is none. */
  get next(): Millis {
    return this.#times[0] ?? Infinity;
  }

  get(sequence: Sequence): Schedule | undefined {
    const position = this.#positions.get(sequence);
    if (position === undefined) return undefined;
    return { state: SCHEDULE_STATES[this.#states[position]!]!, due: this.#dueAt(position) };
  }

  /** Adds or changes a schedule. `undefined` removes it. */
  set(sequence: Sequence, schedule: Schedule | undefined): void {
    const before = this.get(sequence);
    if (before === undefined && schedule === undefined) return;
    this.changes?.push([sequence, before]);
    if ((before?.state ?? "new") !== "new" || (schedule?.state ?? "new") !== "new") this.unrecorded?.add(sequence);
    this.#postponed.delete(sequence);
    const position = this.#positions.get(sequence) ?? this.size;
    if (schedule !== undefined) {
      const { state, due } = schedule;
      return this.#sift(position, state === "stopped" ? Infinity : due, sequence, SCHEDULE_STATES.indexOf(state));
    }
    this.#positions.delete(sequence);
    const [time, last, state] = [this.#times.pop()!, this.#sequences.pop()!, this.#states.pop()!];
    if (position < this.size) this.#sift(position, time, last, state);
  }

  undo(changes: ScheduleChanges): void {
    for (const change of changes.toReversed()) {
      if (typeof change === "function") change();
      else this.set(...change);
    }
  }

  /** Hides a due schedule from {@link due} until the wall time `until`. The replicated state does not change. */
  postpone(sequence: Sequence, until: Millis): void {
    if (this.firesAt(sequence) < until) this.#fireAt(sequence, until);
  }

  /** Lets {@link due} return a schedule from the wall time `at` on. The replicated state does not change. */
  bringForward(sequence: Sequence, at: Millis): void {
    if (this.firesAt(sequence) > at) this.#fireAt(sequence, at);
  }

  /** Infinity for a schedule that is stopped or unknown. */
  firesAt(sequence: Sequence): Millis {
    return this.#times[this.#positions.get(sequence) ?? -1] ?? Infinity;
  }

  /** Returns the schedules that are to be fired after the wall time `now`. */
  later(now: Millis): Sequence[] {
    return this.#sequences.filter((_, position) => this.#times[position]! > now && this.#times[position]! < Infinity);
  }

  #fireAt(sequence: Sequence, time: Millis): void {
    const position = this.#positions.get(sequence);
    if (position === undefined || this.#times[position] === Infinity) return;
    this.#postponed.set(sequence, this.#dueAt(position));
    this.#sift(position, time, sequence, this.#states[position]!);
  }

  /** Returns up to `most` schedules that are due at the wall time `now`, earliest first. */
  due(now: Millis, most: number): Sequence[] {
    const due: Sequence[] = [];
    // The children of the positions that were taken, latest first.
    const frontier: number[] = this.next <= now ? [0] : [];
    while (frontier.length > 0 && due.length < most) {
      const position = frontier.pop()!;
      due.push(this.#sequences[position]!);
      for (const child of [2 * position + 1, 2 * position + 2]) {
        if (child >= this.size || this.#times[child]! > now) continue;
        let low = 0;
        for (let high = frontier.length; low < high;) {
          const middle = (low + high) >> 1;
          if (this.#precedes(frontier[middle]!, this.#times[child]!, this.#sequences[child]!)) high = middle;
          else low = middle + 1;
        }
        frontier.splice(low, 0, child);
      }
    }
    return due;
  }

  /** Returns a record per schedule, in no particular order: sequence and due time as little-endian doubles, and state. */
  serialize(): Uint8Array {
    const view = new DataView(new ArrayBuffer(RECORD_BYTES * this.size));
    for (let position = 0, at = 0; position < this.size; position++, at += RECORD_BYTES) {
      view.setFloat64(at, this.#sequences[position]!, true);
      view.setFloat64(at + 8, this.#dueAt(position), true);
      view.setUint8(at + 16, this.#states[position]!);
    }
    return new Uint8Array(view.buffer);
  }

  /** Adds the schedules of {@link serialize}. */
  restore({ buffer, byteOffset, length }: Uint8Array): void {
    const view = new DataView(buffer, byteOffset, length);
    for (let at = 0; at < length; at += RECORD_BYTES) {
      const schedule = { state: SCHEDULE_STATES[view.getUint8(at + 16)]!, due: view.getFloat64(at + 8, true) };
      this.set(view.getFloat64(at, true), schedule);
    }
  }

  added(): void {}

  removing(sequence: Sequence): void {
    this.set(sequence, undefined);
  }

  /** A schedule rolls up its subject, so only the subject's first message can be one. */
  removingSubject({ first }: Subject): void {
    this.set(first, undefined);
  }

  /** The index is cleared without a call for each message. */
  restored(): void {
    if (this.#index.size > 0) return;
    this.#sequences.forEach((sequence, position) => this.#states[position]! > 0 && this.unrecorded?.add(sequence));
    const before = [this.#times, this.#sequences, this.#states, this.#positions, this.#postponed] as const;
    this.changes?.push(() => [this.#times, this.#sequences, this.#states, this.#positions, this.#postponed] = before);
    [this.#times, this.#sequences, this.#states, this.#positions, this.#postponed] = [[], [], [], new Map(), new Map()];
  }

  #dueAt(position: number): Millis {
    const time = this.#times[position]!;
    if (time === Infinity) return 0;
    return this.#postponed.size === 0 ? time : this.#postponed.get(this.#sequences[position]!) ?? time;
  }

  #precedes(position: number, time: Millis, sequence: Sequence): boolean {
    const own = this.#times[position]!;
    return own < time || (own === time && this.#sequences[position]! < sequence);
  }

  /** Puts an entry into the heap, starting at a position that is vacant or at the end. */
  #sift(position: number, time: Millis, sequence: Sequence, state: number): void {
    while (position > 0 && !this.#precedes((position - 1) >> 1, time, sequence)) {
      position = this.#move((position - 1) >> 1, position);
    }
    for (let child = 2 * position + 1; child < this.size; child = 2 * position + 1) {
      if (child + 1 < this.size && this.#precedes(child + 1, this.#times[child]!, this.#sequences[child]!)) child++;
      if (!this.#precedes(child, time, sequence)) break;
      position = this.#move(child, position);
    }
    this.#put(position, time, sequence, state);
  }

  /** Returns the position that becomes vacant. */
  #move(from: number, to: number): number {
    this.#put(to, this.#times[from]!, this.#sequences[from]!, this.#states[from]!);
    return from;
  }

  #put(position: number, time: Millis, sequence: Sequence, state: number): void {
    this.#times[position] = time;
    this.#sequences[position] = sequence;
    this.#states[position] = state;
    this.#positions.set(sequence, position);
  }
}
