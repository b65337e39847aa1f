/** Keeps a bridge's queue within `max_bytes`, and below its threshold of memory. */
import type { MqttMessage } from "../../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { admitsEntry } from "../account_memory.ts";
import { Kind, recordSizeOf } from "../records.ts";
import type { QueueLimit } from "../session.ts";
import type { BridgeContext } from "./context.ts";

const REMEDY = 'Restore the connection, or raise "max_bytes" of the bridge and reload.';
const MEMORY_REMEDY = "Restore the connection, or give the server more memory.";

export class BridgeLimit implements QueueLimit {
  readonly #context: BridgeContext;
  /** No earlier entry can be dropped. A search from the first would pass all that are being removed. */
  #searchFrom: Sequence = 0;
  /** The size of the last message that did not fit. */
  #wanted = 0;

  constructor(context: BridgeContext) {
    this.#context = context;
  }

  get maxBytes(): number {
    return this.#context.settings.maxBytes;
  }

  get isFull(): boolean {
    const { session: { queue }, settings: { maxBytes } } = this.#context;
    return queue.count > 0 && (queue.lacksMemory || queue.bytes + this.#wanted > maxBytes);
  }

  /** An empty queue takes any message. */
  #lacksSpaceFor(message: MqttMessage): boolean {
    const { session: { queue }, settings: { maxBytes } } = this.#context;
    const size = recordSizeOf(message);
    const lacksSpace = queue.count > 0 && queue.bytes + size > maxBytes;
    if (lacksSpace) this.#wanted = size;
    return lacksSpace;
  }

  /** Otherwise the entry is admitted. */
  #lacksMemoryFor(message: MqttMessage): boolean {
    const { session: { queue }, parts: { memory } } = this.#context;
    return queue.lacksMemory = queue.count > 0 && !admitsEntry(memory, queue, message);
  }

  refusalOf(message: MqttMessage): string | undefined {
    const { name, discardsOld } = this.#context.settings;
    if (discardsOld) return undefined;
    const limit = this.#lacksSpaceFor(message) ? "its max_bytes" : this.#lacksMemoryFor(message) && "the memory limit";
    if (limit === false) return undefined;
    return `the queue of bridge ${JSON.stringify(name)} is full: restore its connection, or raise ${limit}`;
  }

  admit(message: MqttMessage, wasAsked: boolean): boolean {
    if (!this.#lacksSpaceFor(message)) return this.#admitToMemory(message, wasAsked);
    if (!this.#context.settings.discardsOld) {
      this.#context.dropped({ cause: "its queue is full, and their publishers cannot be refused", remedy: REMEDY });
      return false;
    }
    // The entries that are in flight or not yet committed stay. Their number is bounded.
    let count = 0;
    while (this.#lacksSpaceFor(message) && this.#dropOldest()) count++;
    if (count > 0) this.#context.dropped({ cause: "its queue is full, so it drops the oldest", remedy: REMEDY }, count);
    return true;
  }

  #admitToMemory(message: MqttMessage, wasAsked: boolean): boolean {
    const { discardsOld } = this.#context.settings;
    if ((wasAsked && !discardsOld) || !this.#lacksMemoryFor(message)) return true;
    if (!discardsOld || this.#dropOldest()) {
      this.#context.dropped({ cause: "the server has no memory for a longer queue", remedy: MEMORY_REMEDY });
    }
    return discardsOld;
  }

  missed(cause: string): void {
    this.#context.dropped({ cause, remedy: "Their publishers cannot be refused, so make space for the queue." });
  }

  /** Called when no entry is in flight any more. */
  rewind(): void {
    this.#searchFrom = 0;
  }

  #dropOldest(): boolean {
    const { parts: { log, log: { index } }, session: { queue } } = this.#context;
    let entry = index.subject(queue.entrySubject)?.firstFrom(this.#searchFrom) ?? 0;
    for (; entry > 0 && entry <= queue.committed; entry = index.nextTo(entry)) {
      this.#searchFrom = entry + 1;
      if (log.isRemoving(entry) || queue.isInFlight(entry) || this.#isCopy(entry)) continue;
      queue.abandon(entry);
      return true;
    }
    return false;
  }

  /** A stream's message is followed by its position. Dropping it would remove it from a work queue too. */
  #isCopy(entry: Sequence): boolean {
    const { index } = this.#context.parts.log;
    const kindAt = (sequence: Sequence) => index.subjectAt(sequence)?.name[0];
    return kindAt(kindAt(entry + 1) === Kind.completion ? entry + 2 : entry + 1) === Kind.position;
  }
}
