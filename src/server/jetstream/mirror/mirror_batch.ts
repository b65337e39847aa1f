/** Turns messages of an origin stream into the publish operations of a mirror or source. */
import { joined } from "../../../protocol/bytes/bytes.ts";
import { borrowedBytesOf } from "../../../protocol/bytes/text.ts";
import {
  type CounterSource,
  editHeaders,
  SOURCE_HEADER,
  sourceKey,
  type StreamConfig,
  type StreamSource,
} from "../../../protocol/jetstream/mod.ts";
import { MessagePacker } from "../../../protocol/operations/message_packer.ts";
import type { Publish } from "../../../protocol/operations/operations.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { type Copied, copyMark, microsFromNanos } from "../../../streaming/mod.ts";
import type { OriginMessage } from "./message_sink.ts";
import { SubjectRewriting } from "../publish/republishing.ts";
import { natsHash } from "../../../protocol/accounts/account_hashes.ts";

/** Limits of one commit. */
const BYTES_MAX = 256 * 1024;
const ENTRIES_MAX = 10_000;

const NONE = new Uint8Array(0);
const decoder = new TextDecoder();
/** Shared, because it keeps the size of its largest batch. It is empty between batches. */
const packer = new MessagePacker();
/** Conditions that the origin has checked; they would be wrong for a client that republishes the copy. */
const CONDITIONS = ["Nats-Expected-", "Nats-Batch-"];
const CONDITIONS_AND_SOURCE = [...CONDITIONS, `${SOURCE_HEADER}:`];

type Content = Pick<OriginMessage, "payload" | "data">;

export interface Batch {
  readonly operations: readonly Publish[];
  /** The batch ends before this message because it exceeds `max_msg_size`. */
  readonly oversized: Sequence | undefined;
}

export class BatchBuilder {
  readonly #channel: string;
  readonly #key: string;
  /** Set in a counter stream. */
  readonly #counterStream: string | undefined;
  readonly #transforms: readonly SubjectRewriting[];
  readonly #streamTransform: SubjectRewriting | undefined;

  /** `isExact`: every node has `Feature.originTimes` and `Feature.byteTransforms`. */
  constructor(channel: string, origin: StreamSource, readonly config: StreamConfig, readonly isExact: boolean) {
    this.#channel = channel;
    this.#key = sourceKey(origin);
    this.#counterStream = config.allow_msg_counter === true ? counterStreamName(origin) : undefined;
    const rules = (origin.subject_transforms ?? []).filter(({ dest }) => dest !== "");
    this.#transforms = rules.map((rule) => new SubjectRewriting(rule, isExact));
    const { subject_transform: own } = config;
    this.#streamTransform = own === undefined || own.dest === "" ? undefined : new SubjectRewriting(own, isExact);
  }

  /**
   * Packs a prefix of `messages`, which follow the origin sequence `position`. A mirror keeps the origin's sequences and
   * timestamps. A gap begins a new operation; nodes of earlier releases need a placeholder without a subject for each of
   * its sequences. The messages of one operation are stored `timeStep` apart.
   */
  build(messages: readonly OriginMessage[], position: Sequence, now: Nanos, timeStep: Nanos): Batch {
    const { mirror, max_msg_size: sizeMax } = this.config;
    const operations: Publish[] = [];
    let [after, entries, bytes, time] = [position, 0, 0, now];
    let oversized: Sequence | undefined, stampClock: Nanos | undefined;
    for (const message of messages) {
      if (entries >= ENTRIES_MAX || bytes >= BYTES_MAX) break;
      const content = mirror === undefined
        ? withHeaders(message, CONDITIONS_AND_SOURCE, `${SOURCE_HEADER}: ${this.#key} ${message.sequence}\r\n`)
        : withHeaders(message, CONDITIONS, "");
      if (sizeMax > 0 && content.payload.length > sizeMax) {
        oversized = message.sequence;
        break;
      }
      if (mirror !== undefined) {
        const missing = message.sequence - after - 1;
        if (missing > 0 || message.time !== time + BigInt(packer.count) * timeStep) {
          this.#close(operations, time, stampClock);
        }
        if (packer.count === 0) ({ time, stampClock } = message);
        if (missing > 0 && !this.isExact) {
          for (; after + 1 < message.sequence && entries < ENTRIES_MAX; after++, entries++) {
            this.#add(NONE, { payload: NONE, data: 0 }, { origin: this.#key, after, sequence: after + 1 });
          }
          // Placeholders have an operation of their own, in which the time does not advance.
          this.#close(operations, time, stampClock);
          if (after + 1 < message.sequence) break;
        }
      }
      this.#add(this.#subjectOf(message), content, {
        origin: this.#key,
        after,
        sequence: message.sequence,
        time: this.isExact ? microsFromNanos(message.time) : undefined,
        counterSource: this.#counterSourceOf(message),
      });
      after = message.sequence;
      entries++;
      bytes += content.payload.length;
    }
    this.#close(operations, time, stampClock);
    return { operations, oversized };
  }

  /** Applies the first matching transform of the origin, and then the stream's own. */
  #subjectOf({ subject, sequence }: OriginMessage): Uint8Array {
    let mapped: Uint8Array | undefined;
    for (const transform of this.#transforms) mapped ??= transform.apply(subject, sequence);
    mapped ??= subject;
    return this.#streamTransform?.apply(mapped, -sequence) ?? mapped;
  }

  #counterSourceOf({ subject }: OriginMessage): CounterSource | undefined {
    const stream = this.#counterStream;
    return stream === undefined ? undefined : { stream, subject: decoder.decode(subject) };
  }

  #add(subject: Uint8Array, { payload, data }: Content, place: Copied): void {
    const mark = copyMark(place, borrowedBytesOf);
    packer.addPlain(
      subject,
      payload,
      0,
      0,
      0,
      data,
      payload.length,
      mark,
      place.time,
    );
  }

  #close(operations: Publish[], time: Nanos, stampClock: Nanos | undefined): void {
    if (packer.count === 0) return;
    const { count, bytes, bounds } = packer.packed();
    const messages = { count, bytes: bytes.slice(), bounds: bounds.slice() };
    const publish = { kind: "publish", channel: this.#channel, time, messages, conditional: true } as const;
    operations.push(stampClock === undefined ? publish : { ...publish, stampClock });
    packer.reset();
  }
}

function withHeaders(message: Content, dropped: readonly string[], added: string): Content {
  const { payload, data } = message;
  const present = payload.subarray(0, data);
  const headers = editHeaders(present, dropped, added);
  return headers === present ? message : { payload: joined([headers, payload.subarray(data)]), data: headers.length };
}

/**
 * Returns nats-server's name for an origin in `Nats-Counter-Sources`. Unlike the origin's key it does not depend on
 * filters, so a source whose filter changes is not counted twice.
 */
function counterStreamName({ name, external, consumer }: StreamSource): string {
  const place = external === undefined ? name : `${name}:${natsHash(external.api)}`;
  return consumer === undefined ? place : `${place}:C=${natsHash(consumer.name)}`;
}
