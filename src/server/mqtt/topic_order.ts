/** Keeps a message with QoS 0, which is in no queue, behind the queued messages of its topic. */
import { fnv1a } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";

/** Topics that share a slot only make a message wait longer. */
const SLOTS = 4_096;

/** What the queues of one account share. */
export class TopicOrder {
  /** The size of all waiting messages. */
  waitingBytes = 0;
  #lastEntries: Float64Array | undefined;

  /** The topics of the entries up to `recovered` are unknown. */
  constructor(readonly recovered: Sequence, readonly maxBytes: number) {}

  committed(subject: string, lastEntry: Sequence): void {
    (this.#lastEntries ??= new Float64Array(SLOTS))[slotOf(subject)] = lastEntry;
  }

  /** No later committed entry has this subject. */
  lastEntryOf(subject: string): Sequence {
    return Math.max(this.recovered, this.#lastEntries?.[slotOf(subject)] ?? 0);
  }
}

export interface Waiting {
  /** The last entry that must be sent first. */
  readonly after: Sequence;
  readonly size: number;
  readonly send: () => void;
}

/** The messages with QoS 0 that wait for one queue. */
export class WaitingMessages {
  readonly #order: TopicOrder;
  /** By `after`, and then by arrival. */
  readonly #messages: Waiting[] = [];
  #bytes = 0;

  constructor(order: TopicOrder) {
    this.#order = order;
  }

  /** Returns `false` at the limit. A queue takes no more than remains free, so a stalled client leaves space. */
  add(message: Waiting): boolean {
    if (this.#bytes + message.size > this.#order.maxBytes - this.#order.waitingBytes) return false;
    this.#messages.splice(this.#messages.findLastIndex(({ after }) => after <= message.after) + 1, 0, message);
    this.#count(message.size);
    return true;
  }

  /** Sends those that precede the first unsent entry. Returns whether others remain. */
  sendBefore(unsent: Sequence): boolean {
    const end = this.#messages.findIndex(({ after }) => after >= unsent);
    for (const { size, send } of this.#messages.splice(0, end < 0 ? Infinity : end)) {
      this.#count(-size);
      send();
    }
    return end >= 0;
  }

  drop(): void {
    for (const { size } of this.#messages.splice(0)) this.#count(-size);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#order.waitingBytes += bytes;
  }
}

function slotOf(subject: string): number {
  return fnv1a(subject) & (SLOTS - 1);
}
