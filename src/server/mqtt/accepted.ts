/**
 * The publishes with QoS 1 that each connection has had accepted lately. A node repeats a publish whose reply it has not
 * got, and a refusal of that repetition would be wrong if the first copy is stored. Each commit with such publishes
 * therefore ends with a record of their numbers. Before MQTT 5 an ack cannot refuse, so those connections need no record.
 */
import type { Clock } from "../../ports/clock.ts";
import { NODE_TIMEOUT } from "../../ports/mqtt.ts";
import { Pauses } from "../../ports/time_slices.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { type AcceptedRecord, encodeRecord, Kind } from "./records.ts";
import type { SessionLog } from "./session_log.ts";

/** A connection that has not been attached for this long has lost its session, and repeats nothing. */
const KEEP_TIME: Millis = 2 * NODE_TIMEOUT;

/** Every publish of the connection with a number in this range has been accepted, and no later one is stored. */
interface Run {
  readonly first: number;
  readonly last: number;
  usedAt: Millis;
  /** The record that has it; 0 until that is appended. */
  sequence: Sequence;
}

export class Accepted {
  readonly #log: SessionLog;
  readonly #clock: Clock;
  /** By the connection's token. */
  readonly #runs = new Map<string, Run>();
  readonly #unrecorded = new Map<string, Run>();
  readonly #records = new Set<Sequence>();

  constructor(log: SessionLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    log.onBatchEnd = () => this.#record();
  }

  /** Rejects with StoreFailed. */
  async recover(): Promise<void> {
    const pauses = new Pauses(this.#clock);
    for (const sequence of this.#log.sequencesOf(Kind.accepted)) {
      const runs = (await this.#log.read<AcceptedRecord>(sequence))?.fields.runs ?? [];
      const usedAt = this.#clock.now();
      for (const [token, first, last] of runs) this.#runs.set(token, { first, last, usedAt, sequence });
      this.#records.add(sequence);
      if (pauses.isDue) await pauses.pause();
    }
  }

  /** Returns whether an earlier copy of the request is stored, or `undefined` if that is no longer known. */
  has(token: string, number: number): boolean | undefined {
    const run = this.#runs.get(token);
    if (run === undefined || number > run.last) return false;
    run.usedAt = this.#clock.now();
    return number >= run.first ? true : undefined;
  }

  /** Must follow an append in the same task, so that both are in one commit. */
  add(token: string, first: number, last: number): void {
    if (this.has(token, last) !== false) return;
    const run = { first, last, usedAt: this.#clock.now(), sequence: 0 };
    this.#runs.set(token, run);
    this.#unrecorded.set(token, run);
  }

  /** Called about once a second. Discards the records that are replaced or too old. */
  maintain(): void {
    const needed = new Set<Sequence>();
    const oldest = this.#clock.now() - KEEP_TIME;
    for (const [token, { usedAt, sequence }] of this.#runs) {
      if (usedAt < oldest) this.#runs.delete(token);
      else needed.add(sequence);
    }
    for (const sequence of this.#records) {
      if (!needed.has(sequence) && this.#records.delete(sequence)) this.#log.discard(sequence);
    }
  }

  #record(): void {
    if (this.#unrecorded.size === 0) return;
    const runs = [...this.#unrecorded].map(([token, { first, last }]) => [token, first, last] as const);
    const sequence = this.#log.append(Kind.accepted, encodeRecord({ runs } satisfies AcceptedRecord));
    for (const run of this.#unrecorded.values()) run.sequence = sequence;
    this.#unrecorded.clear();
    this.#records.add(sequence);
  }
}
