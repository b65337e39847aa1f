/**
 * A batch of publishes from arrival to acknowledgement. It holds the messages in arrival order in one reusable buffer,
 * and the channel of each.
 */
import type { Inbound } from "../../ports/message_bus.ts";
import { sameBytes } from "../../protocol/bytes/bytes.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import {
  type CreateChannel,
  MARKS,
  messageKind,
  type Operation,
  type PackedMessages,
  type Publish,
} from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import type { PubMsgOffsets } from "../../protocol/messages/publish_request.ts";
import type { Millis, Nanos } from "../../protocol/units.ts";

/** A JetStream publish and the subject under which it is stored. */
export interface PlainPublish {
  readonly subject: Uint8Array;
  readonly message: Inbound;
}

/** What nats-server's size formula adds to a message's subject, headers and data. */
const RECORD_OVERHEAD = 30;

export class PublishBatch {
  readonly #packer = new MessagePacker();
  #places: Uint16Array;
  /** The index of each channel's publish among the operations. */
  readonly #publishAt: number[] = [];
  readonly #placeOf = new Map<string, number>();
  /** The channels of the batch in order of first use. */
  readonly channels: string[] = [];
  /** The places of the channels that have conditional messages. */
  readonly #conditional = new Set<number>();
  /** The number of JetStream publishes. */
  plainCount = 0;
  /** By place: what the JetStream publishes will count for in their stream. Empty for a place without any. */
  readonly plainBytes: (number | undefined)[] = [];
  /** The monotonic arrival time of the first message. */
  began: Millis = 0;
  /** Set if its only message is a deletion that a full disk admits. */
  deletion: Pick<Publish, "writeClass"> | undefined;

  /** `capacity` is the maximum number of messages, up to 65,535. */
  constructor(readonly capacity: number) {
    this.#places = new Uint16Array(capacity);
  }

  get count(): number {
    return this.#packer.count;
  }

  get size(): number {
    return this.#packer.size;
  }

  /** Adds a decoded PubMsg; parameters as {@link MessagePacker.add}. */
  add(
    channel: string,
    buffer: Uint8Array,
    message: PubMsgOffsets,
    replyStart: number,
    replyEnd: number,
    client: Uint8Array,
  ): void {
    this.#places[this.#packer.count] = this.#place(channel);
    this.#packer.add(buffer, message, replyStart, replyEnd, client);
  }

  /** Adds a JetStream publish. `conditional` is true if it has preconditions to check. */
  addPlain(channel: string, subject: Uint8Array, message: Inbound, conditional: boolean): void {
    const place = this.#places[this.#packer.count] = this.#place(channel);
    if (conditional) this.#conditional.add(place);
    this.plainCount++;
    const { buffer, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    this.plainBytes[place] = (this.plainBytes[place] ?? 0) + subject.length + payloadEnd - headersStart +
      RECORD_OVERHEAD;
    this.#packer.addPlain(subject, buffer, replyStart, replyEnd, headersStart, payloadStart, payloadEnd);
  }

  /** Adds the messages of an atomic batch, even beyond the capacity. */
  addAtomic(channel: string, publishes: readonly PlainPublish[]): void {
    const count = this.count + publishes.length;
    if (count > this.#places.length) {
      const places = new Uint16Array(count);
      places.set(this.#places);
      this.#places = places;
    }
    let bytes = 0;
    for (const { subject, message: { replyStart, replyEnd, headersStart, payloadEnd } } of publishes) {
      bytes += subject.length + replyEnd - replyStart + payloadEnd - headersStart;
    }
    this.#packer.reservePlain(publishes.length, bytes);
    for (const { subject, message } of publishes) this.addPlain(channel, subject, message, true);
  }

  /** Whether it has messages of the channel. */
  holds(channel: string): boolean {
    return this.channels.at(-1) === channel || this.#placeOf.has(channel);
  }

  /** Whether the batch has messages from the client with this id. */
  isFrom(client: Uint8Array): boolean {
    const { count, bytes, bounds } = this.#packer.packed();
    for (let mark = 0; mark < count * MARKS; mark += MARKS) {
      if (sameBytes(client, 0, client.length, bytes, bounds[mark + 3]!, bounds[mark + 4]!)) return true;
    }
    return false;
  }

  /** The place among {@link channels} of message `i`. */
  placeOf(i: number): number {
    return this.#places[i]!;
  }

  /** All messages in order of arrival. */
  packed(): PackedMessages {
    return this.#packer.packed();
  }

  /**
   * Returns one publish per channel, each preceded by the channel's creation if `before` returns one. The
   * result is valid until {@link reset}.
   */
  operations(time: Nanos, before: (channel: string) => CreateChannel | undefined): Operation[] {
    const packed = this.#packer.packed();
    const operations: Operation[] = [];
    this.channels.forEach((channel, place) => {
      const messages = this.channels.length === 1 ? packed : this.#messagesAt(place, packed);
      const first = before(channel);
      // A JetStream publish must not recreate the channel of a stream that was deleted while it waited.
      if (first !== undefined && hasStanMessage(messages)) operations.push(first);
      const publish = { kind: "publish", channel, time, messages, ...this.deletion } as const;
      const operation = this.#conditional.has(place) ? { ...publish, conditional: true } : publish;
      this.#publishAt[place] = operations.push(operation) - 1;
    });
    return operations;
  }

  /** Returns the outcome for the channel at `place`, given the outcomes of {@link operations}. */
  outcomeAt(place: number, outcomes: readonly Outcome[]): Outcome {
    const at = this.#publishAt[place]!;
    const creation = place === 0 ? (at > 0 ? outcomes[0] : undefined) : outcomes[at - 1];
    if (creation !== undefined && isRefusal(creation) && at - 1 !== this.#publishAt[place - 1]) return creation;
    return outcomes[at]!;
  }

  reset(): void {
    this.#packer.reset();
    this.#placeOf.clear();
    this.#conditional.clear();
    this.deletion = undefined;
    this.plainCount = this.plainBytes.length = 0;
    this.channels.length = 0;
  }

  #place(channel: string): number {
    const last = this.channels.length - 1;
    if (last >= 0 && this.channels[last] === channel) return last;
    let place = this.#placeOf.get(channel);
    if (place === undefined) {
      place = this.channels.push(channel) - 1;
      this.#placeOf.set(channel, place);
    }
    return place;
  }

  #messagesAt(place: number, { bytes, bounds, count: total }: PackedMessages): PackedMessages {
    let count = 0;
    for (let i = 0; i < total; i++) if (this.#places[i] === place) count++;
    const own = new Int32Array(count * MARKS);
    let to = 0;
    for (let i = 0; i < total; i++) {
      if (this.#places[i] !== place) continue;
      for (let j = i * MARKS; j < (i + 1) * MARKS; j++) own[to++] = bounds[j]!;
    }
    return { count, bytes, bounds: own };
  }
}

function hasStanMessage(messages: PackedMessages): boolean {
  for (let i = 0; i < messages.count; i++) if (messageKind(messages, i) === "stan") return true;
  return false;
}
