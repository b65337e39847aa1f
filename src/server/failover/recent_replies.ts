/**
 * The outcomes of recent JetStream publishes. A new leader repeats the replies that its predecessor may not have sent.
 *
 * A JetStream reply does not name its request. It is therefore repeated only if no other remembered publish used the same
 * reply subject; otherwise the client could take it for the reply to a later request.
 */
import { copyBytes } from "../../protocol/bytes/bytes.ts";
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import type { Stored } from "../../protocol/operations/publish_outcomes.ts";
import { stanKey } from "../../protocol/operations/request_keys.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Millis } from "../../protocol/units.ts";
import { Windows } from "../../protocol/failover_windows.ts";

const SLAB_BYTES = 48 * 1024;
const SLAB_REPLIES = 1024;
/** The newest slabs are kept however old they are, to recognise a reply subject that a slow client reuses. */
const MIN_SLABS = 4;
const MAX_SLABS = 64;

export interface StreamReply {
  readonly channel: string;
  readonly subject: Uint8Array;
  readonly outcome: Stored | ApiError;
}

class Slab {
  /** Reply subject `i` is `subjects[offsets[i], offsets[i + 1])`. */
  readonly subjects = new Uint8Array(SLAB_BYTES);
  readonly offsets = new Uint16Array(SLAB_REPLIES + 1);
  readonly times = new Float64Array(SLAB_REPLIES);
  readonly sequences = new Float64Array(SLAB_REPLIES);
  readonly channels: string[] = [];
  /** The outcomes that are more than a sequence. */
  readonly unstored = new Map<number, Stored | ApiError>();
  count = 0;
  /** A search in steps may still read the slab, so it is not reused. */
  isSearched = false;

  subjectKey(i: number): number {
    return stanKey(this.subjects, this.offsets[i]!, this.offsets[i + 1]!);
  }

  reply(i: number): StreamReply {
    return {
      channel: this.channels[i]!,
      subject: this.subjects.slice(this.offsets[i]!, this.offsets[i + 1]!),
      outcome: this.unstored.get(i) ?? { sequence: this.sequences[i]!, isDuplicate: false },
    };
  }
}

export class RecentReplies {
  readonly #slabs: Slab[] = [];
  #total = 0;

  /** The number of publishes added so far. */
  get total(): number {
    return this.#total;
  }

  /** Remembers a publish whose reply subject is `bytes[start, end)`. */
  add(channel: string, bytes: Uint8Array, start: number, end: number, outcome: Stored | ApiError, time: Millis): void {
    if (end === start || end - start > SLAB_BYTES) return;
    const details = "sequence" in outcome ? outcome.details : undefined;
    // A repeated flow control reply would take a batch's publisher back to an earlier state.
    if (details?.isSilent === true) return;
    const slab = this.#slabFor(end - start);
    const i = slab.count++;
    slab.offsets[i + 1] = copyBytes(bytes, start, end, slab.subjects, slab.offsets[i]!);
    slab.times[i] = time;
    slab.channels[i] = channel;
    if (details !== undefined) {
      slab.unstored.set(i, { ...outcome, details: { batch: details.batch, value: details.value } });
    } else if ("sequence" in outcome && !outcome.isDuplicate) slab.sequences[i] = outcome.sequence;
    else slab.unstored.set(i, outcome);
    this.#total++;
  }

  /** Returns the repeatable replies, oldest first, among the first `total` publishes that were applied at `since` or later. */
  *repeatable(total: number, since: Millis): Steps<StreamReply[]> {
    const slabs = [...this.#slabs];
    for (const slab of slabs) slab.isSearched = true;
    let position = slabs.reduce((first, { count }) => first - count, this.#total);
    const uses = new Map<number, number>();
    for (const slab of slabs) {
      for (let i = 0; i < slab.count; i++) {
        const key = slab.subjectKey(i);
        uses.set(key, (uses.get(key) ?? 0) + 1);
      }
      yield;
    }
    const replies: StreamReply[] = [];
    for (const slab of slabs) {
      for (let i = 0; i < slab.count && position++ < total; i++) {
        if (slab.times[i]! >= since && uses.get(slab.subjectKey(i)) === 1) replies.push(slab.reply(i));
      }
      yield;
    }
    return replies;
  }

  /** Frees the slabs that no client waits for. */
  maintain(now: Millis): void {
    const slabs = this.#slabs;
    while (slabs.length > MIN_SLABS && slabs[0]!.times[slabs[0]!.count - 1]! < now - Windows.recent) slabs.shift();
  }

  #slabFor(length: number): Slab {
    const last = this.#slabs[this.#slabs.length - 1];
    if (last !== undefined && last.count < SLAB_REPLIES && last.offsets[last.count]! + length <= SLAB_BYTES) {
      return last;
    }
    const oldest = this.#slabs.length === MAX_SLABS ? this.#slabs.shift() : undefined;
    const slab = oldest?.isSearched === false ? oldest : new Slab();
    slab.count = 0;
    slab.unstored.clear();
    this.#slabs.push(slab);
    return slab;
  }
}
