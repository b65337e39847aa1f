/**
 * The interest that was sent to the peer of a leaf connection. Each change is sent once, because the peer counts them.
 */
import { type Account, listenersAt, type Origin, type PlaceWatcher } from "../delivery/mod.ts";
import type { Place } from "../subjects/mod.ts";
import { latin1Bytes } from "../../wire/frames.ts";

/** The lines that are sent in one turn. The whole interest may have hundreds of thousands. */
const LINES_PER_TURN = 2_000;

export interface Listening extends Origin {
  /** Whether messages for a subject or pattern may come from the peer. */
  mayWant(subject: string): boolean;
  write(bytes: Uint8Array): void;
}

export class AnnouncedInterest implements PlaceWatcher {
  readonly #other: Listening;
  /** The weight of each `subject [queue]`. */
  readonly #told = new Map<string, number>();
  /** The sources of mappings count as interest, because their messages are mapped on arrival. */
  #mapped: ReadonlySet<string> = new Set();

  constructor(other: Listening) {
    this.#other = other;
  }

  changed(subject: string, queue: string | undefined, place: Place): void {
    const line = this.#news(subject, queue, listenersAt(place, this.#other));
    if (line !== "") this.#other.write(latin1Bytes(line));
  }

  mappingsChanged({ mappedSubjects, tree }: Account): void {
    const removed = this.#mapped.difference(mappedSubjects);
    this.#mapped = mappedSubjects;
    for (const { subject, queue, place } of removed.size === 0 ? [] : tree.places()) {
      if (queue === undefined && listenersAt(place, this.#other) > 0) removed.delete(subject);
    }
    const lines = [...mappedSubjects, ...removed].map((subject) => this.#news(subject, undefined, 0)).join("");
    if (lines !== "") this.#other.write(latin1Bytes(lines));
  }

  /**
   * Sends the whole interest in batches. `pause` is awaited between them, and returns `false` if the connection has
   * closed.
   */
  async announceAll(account: Account, mark: string, pause: () => Promise<boolean>): Promise<void> {
    let lines = `LS+ ${mark}\r\n`;
    let looked = 0;
    this.#mapped = account.mappedSubjects;
    for (const subject of this.#mapped) lines += this.#news(subject, undefined, 0);
    for (const { subject, queue, place } of account.tree.places()) {
      lines += this.#news(subject, queue, listenersAt(place, this.#other));
      if (++looked % LINES_PER_TURN !== 0) continue;
      this.#other.write(latin1Bytes(lines));
      lines = "";
      if (!await pause()) return;
    }
    if (lines !== "") this.#other.write(latin1Bytes(lines));
  }

  /** Returns the line to send; empty if the peer is up to date. */
  #news(subject: string, queue: string | undefined, count: number): string {
    const key = queue === undefined ? subject : `${subject} ${queue}`;
    const before = this.#told.get(key) ?? 0;
    const now = queue === undefined ? Number(count > 0 || this.#mapped.has(subject)) : count;
    if (now === before) return "";
    if (now === 0) {
      this.#told.delete(key);
      return `LS- ${key}\r\n`;
    }
    if (before === 0 && !this.#other.mayWant(subject)) return "";
    this.#told.set(key, now);
    return queue === undefined ? `LS+ ${key}\r\n` : `LS+ ${key} ${now}\r\n`;
  }
}
