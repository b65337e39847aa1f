/** Buffers the acks that a follower received recently, so that it can replay them when it becomes leader. */
import type { Inbound } from "../../../ports/message_bus.ts";
import type { Steps } from "../../../protocol/steps.ts";
import type { Millis } from "../../../protocol/units.ts";

/** Clients wait five seconds by default, and the reply takes time too. */
const AGE_MAX: Millis = 4_000;
const SLAB_BYTES = 64 * 1024;
const SLABS_MAX = 256;
/** The numbers per message: the start and end of its subject, reply subject and payload, and its arrival time. */
const MARKS = 7;

/** A buffer of consecutive messages. */
interface Slab {
  readonly bytes: Uint8Array;
  readonly marks: number[];
  used: number;
  /** The arrival time of the newest message. */
  newest: Millis;
}

export class HeldAcks {
  #slabs: Slab[] = [];

  keep({ buffer, ...at }: Inbound, now: Millis): void {
    const length = at.payloadEnd - at.subjectStart;
    let slab = this.#slabs.at(-1);
    if (slab === undefined || slab.used + length > slab.bytes.length) {
      while (this.#slabs.length > 0 && (this.#slabs[0]!.newest < now - AGE_MAX || this.#slabs.length >= SLABS_MAX)) {
        this.#slabs.shift();
      }
      slab = { bytes: new Uint8Array(Math.max(SLAB_BYTES, length)), marks: [], used: 0, newest: now };
      this.#slabs.push(slab);
    }
    const shift = slab.used - at.subjectStart;
    slab.bytes.set(buffer.subarray(at.subjectStart, at.payloadEnd), slab.used);
    slab.marks.push(shift + at.subjectStart, shift + at.subjectEnd, shift + at.replyStart, shift + at.replyEnd);
    slab.marks.push(shift + at.payloadStart, shift + at.payloadEnd, now);
    slab.used += length;
    slab.newest = now;
  }

  /** Passes the buffered acks to `take` in arrival order. Acks that arrive between the steps are kept for the next call. */
  *release(now: Millis, take: (message: Inbound, at: Millis) => void): Steps {
    const slabs = this.#slabs;
    this.clear();
    for (const { bytes: buffer, marks, newest } of slabs) {
      if (newest < now - AGE_MAX) continue;
      for (let i = 0; i < marks.length; i += MARKS) {
        const [subjectStart, subjectEnd, replyStart, replyEnd, payloadStart, payloadEnd, at] = marks.slice(
          i,
          i + MARKS,
        ) as [number, number, number, number, number, number, number];
        const payload = { headersStart: payloadStart, payloadStart, payloadEnd, noResponders: false };
        take({ buffer, subjectStart, subjectEnd, replyStart, replyEnd, ...payload }, at);
      }
      yield;
    }
  }

  clear(): void {
    this.#slabs = [];
  }
}
