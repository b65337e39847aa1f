/**
 * The interest that was sent to the peer of a leaf connection. Each change is sent once, because the peer counts them.
 */
import { type ByteText, byteText, joinBytes, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { type Account, listenersAt, type Origin, type PlaceWatcher } from "../delivery/mod.ts";
import type { Place } from "../subjects/mod.ts";
import { latin1Bytes } from "../../wire/frames.ts";

/** The lines that are sent in one turn. The whole interest may have hundreds of thousands. */
const LINES_PER_TURN = 2_000;

export interface Listening extends Origin {
  /** Whether messages for a subject or pattern may come from the peer. */
  mayWant(subject: ByteText): boolean;
  write(bytes: Uint8Array): void;
}

export class AnnouncedInterest implements PlaceWatcher {
  readonly #other: Listening;
  /** The weight of each `subject [queue]`. */
  readonly #told = new Map<string, number>();
  /** The sources of mappings count as interest, because their messages are mapped on arrival. */
  #mapped: ReadonlySet<ByteText> = new Set();

  constructor(other: Listening) {
    this.#other = other;
  }

  changed(subject: ByteText, queue: ByteText | undefined, place: Place): void {
    const line = this.#news(subject, queue, listenersAt(place, this.#other));
    if (line !== "") this.#other.write(latin1Bytes(line));
  }

  mappingsChanged({ mappedSubjects, tree }: Account): void {
    const removed = this.#mapped.difference(mappedSubjects);
    this.#mapped = mappedSubjects;
    for (const { subject, queue, place } of removed.size === 0 ? [] : tree.places()) {
      if (queue === undefined && listenersAt(place, this.#other) > 0) removed.delete(subject);
    }
    const lines = joinBytes([...mappedSubjects, ...removed].map((subject) => this.#news(subject, undefined, 0)));
    if (lines !== "") this.#other.write(latin1Bytes(lines));
  }

  /**
   * Sends the whole interest in batches. `pause` is awaited between them, and returns `false` if the connection has
   * closed.
   */
  async announceAll(account: Account, mark: ByteText, pause: () => Promise<boolean>): Promise<void> {
    let lines = [byteText`LS+ ${mark}\r\n`];
    let looked = 0;
    this.#mapped = account.mappedSubjects;
    for (const subject of this.#mapped) lines.push(this.#news(subject, undefined, 0));
    for (const { subject, queue, place } of account.tree.places()) {
      lines.push(this.#news(subject, queue, listenersAt(place, this.#other)));
      if (++looked % LINES_PER_TURN !== 0) continue;
      this.#send(joinBytes(lines));
      lines = [];
      if (!await pause()) return;
    }
    this.#send(joinBytes(lines));
  }

  #send(lines: ByteText): void {
    if (lines !== "") this.#other.write(latin1Bytes(lines));
  }

  /** Returns the line to send; empty if the peer is up to date. */
  #news(subject: ByteText, queue: ByteText | undefined, count: number): ByteText {
    const key = queue === undefined ? subject : byteText`${subject} ${queue}`;
    const before = this.#told.get(key) ?? 0;
    const now = queue === undefined ? Number(count > 0 || this.#mapped.has(subject)) : count;
    if (now === before) return NO_BYTES;
    if (now === 0) {
      this.#told.delete(key);
      return byteText`LS- ${key}\r\n`;
    }
    if (before === 0 && !this.#other.mayWant(subject)) return NO_BYTES;
    this.#told.set(key, now);
    return queue === undefined ? byteText`LS+ ${key}\r\n` : byteText`LS+ ${key} ${now}\r\n`;
  }
}
