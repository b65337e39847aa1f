/** Caches the match for a publisher's last subject, because most publish to one subject many times in a row. */
import { copyBytes, sameBytes } from "../../../protocol/bytes/bytes.ts";
import type { Account } from "./account.ts";
import type { Interested } from "./delivery.ts";

/** The longest subject that is cached. */
const MAX_LENGTH = 256;
const ACK = new TextEncoder().encode("$JS.ACK.");

export class RecentSubject {
  readonly #subject = new Uint8Array(MAX_LENGTH);
  #length = -1;
  #slot = 0;
  #version = 0;
  #account: Account | undefined;
  #interested: Interested | undefined;
  /** The parser's number for the line with the subject; 0 if unknown. */
  #line = 0;

  /** Whether this is the cached subject. */
  is(buffer: Uint8Array, start: number, end: number): boolean {
    return sameBytes(this.#subject, 0, this.#length, buffer, start, end);
  }

  /**
   * Returns the current interest in a subject. An unchanged `line` means an unchanged subject, which saves the
   * comparison; it must always come from the same parser, or be 0.
   */
  find(account: Account, buffer: Uint8Array, start: number, end: number, line = 0): Interested {
    const repeated = line !== 0 && line === this.#line;
    const same = account === this.#account && (repeated || this.is(buffer, start, end));
    if (same) this.#line = line;
    if (same && account.tree.version(this.#slot) === this.#version) return this.#interested!;
    const interested = account.cache.find(buffer, start, end);
    // An ack subject never repeats.
    if (end - start > MAX_LENGTH || sameBytes(ACK, 0, ACK.length, buffer, start, start + ACK.length)) return interested;
    if (!same) {
      this.#line = line;
      this.#length = copyBytes(buffer, start, end, this.#subject, 0);
      this.#slot = account.tree.slotAt(buffer, start, end);
      this.#account = account;
    }
    this.#version = account.tree.version(this.#slot);
    this.#interested = interested;
    return interested;
  }
}
