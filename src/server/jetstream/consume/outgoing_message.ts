/** A stored message as a JetStream client receives it: under its own subject, with an ack subject to reply to. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import type { MessageLog } from "../../../ports/store.ts";
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import type { Nanos, Offset, Sequence } from "../../../protocol/units.ts";
import { VarintReader } from "../../../protocol/bytes/varint.ts";
import type { Consumer } from "../../../streaming/mod.ts";
import { ackPrefix, AckSubjectWriter } from "./ack_subject.ts";
import { pendingAfter } from "../read/contents.ts";
import { ANY_SUBJECT, hidesSubjects, type Provenance, replyFrom } from "../../../protocol/provenance.ts";

const KEPT_BYTES = 16 * 1024;
const NONE: Uint8Array = new Uint8Array(0);
const NO_HEADERS = new TextEncoder().encode("NATS/1.0\r\n");
/** The length of the empty line that ends headers. */
const LINE_END = 2;

/** What all messages of one consumer have in common. */
export interface Envelope {
  readonly consumer: Consumer;
  /** The subject of a channel-backed stream. */
  readonly subject: Uint8Array;
  readonly ackPrefix: Uint8Array;
  /** Set if the stored subjects are not those to which deny lists apply. */
  readonly provenance: Provenance | undefined;
}

export function envelopeOf(consumer: Consumer): Envelope {
  const { config } = consumer.sub.channel.stream;
  const subject = new TextEncoder().encode(config.subjects[0]);
  const provenance = hidesSubjects(config.name) ? replyFrom(config.name, ANY_SUBJECT) : undefined;
  return { consumer, subject, provenance, ackPrefix: ackPrefix(config.name, consumer.name) };
}

/** One instance is reused for every delivery. It is valid while the store's buffer is. */
export class OutgoingMessage {
  sequence: Sequence = 0;
  /** When the message was stored. */
  timestamp: Nanos = 0n;
  readonly #bus: MessageBus;
  readonly #parts = new MessageParts();
  readonly #varint = new VarintReader();
  readonly #reply = new AckSubjectWriter();
  #subject = NONE;
  #ackSubject = NONE;
  #provenance: Provenance | undefined;
  /** Holds the headers in `[#start, #data)` and the data in `[#data, #end)`. */
  #payload = NONE;
  #start: Offset = 0;
  #data: Offset = 0;
  #end: Offset = 0;
  #scratch = new Uint8Array(4096);

  constructor(bus: MessageBus) {
    this.#bus = bus;
  }

  /** Ends a pass. Every account has one of these, so none may keep a block of the store or a large copy. */
  release(): void {
    this.#subject = this.#payload = NONE;
    this.#varint.reset(NONE, 0, 0);
    if (this.#scratch.length > KEPT_BYTES) this.#scratch = new Uint8Array(0);
  }

  /** Makes `stored[start, end)`, which had `prior` deliveries, the consumer's next delivery. */
  set(
    envelope: Envelope,
    sequence: Sequence,
    stored: Uint8Array,
    start: Offset,
    end: Offset,
    prior: number,
    log: MessageLog,
  ): void {
    const { consumer } = envelope;
    const parts = this.#parts;
    parts.find(stored, start, end);
    this.sequence = sequence;
    this.#provenance = envelope.provenance;
    this.#varint.reset(stored, parts.timeStart, end);
    const timestamp = this.timestamp = parts.timeStart === 0 ? 0n : this.#varint.readInt64();
    const hasOwnSubject = consumer.sub.channel.stream.contents.fixedSubject === undefined;
    this.#subject = hasOwnSubject ? stored.subarray(parts.subjectStart, parts.subjectEnd) : envelope.subject;
    const itself = consumer.dispatch.keys?.unsent.has(sequence) === true ? 1 : 0;
    const pending = pendingAfter(consumer, log, Math.max(sequence, consumer.group.lastSent)) - itself;
    const numbers = { deliveries: prior + 1, sequence, number: consumer.delivered + 1, timestamp, pending };
    this.#ackSubject = this.#reply.write(envelope.ackPrefix, numbers);
    if (consumer.config.headers_only === true) this.#takeHeaders(stored);
    else this.#take(stored);
  }

  /** The size that counts against `max_bytes` and the flow-control window. */
  get size(): number {
    return this.#subject.length + this.#ackSubject.length + this.#end - this.#start;
  }

  /**
   * Sends the message, with one more header line unless `header` is empty. Returns `false` if `inbox` has no
   * subscriber.
   *
   * A subscriber's connection can refuse one particular message, for example a leaf node with a lower `max_payload`.
   * That counts as sent and lost in transit, so that the message does not block the consumer.
   */
  sendTo(inbox: Uint8Array, header = "", provenance?: Provenance): boolean {
    const { payload, start, data, end } = header === ""
      ? { payload: this.#payload, start: this.#start, data: this.#data, end: this.#end }
      : this.#with(header);
    const bus = this.#bus;
    return bus.publishAs!(
      inbox,
      this.#subject,
      this.#ackSubject,
      payload,
      start,
      data,
      end,
      this.#provenance ?? provenance,
    ) ||
      (bus.connected && bus.isHeard!(inbox));
  }

  #with(header: string): { payload: Uint8Array; start: Offset; data: Offset; end: Offset } {
    const hasHeaders = this.#data > this.#start;
    const headers = hasHeaders ? this.#payload.subarray(this.#start, this.#data - LINE_END) : NO_HEADERS;
    const line = new TextEncoder().encode(`${header}\r\n\r\n`);
    const payload = new Uint8Array(headers.length + line.length + this.#end - this.#data);
    payload.set(headers);
    payload.set(line, headers.length);
    const data = headers.length + line.length;
    return { payload, start: 0, data, end: copyBytes(this.#payload, this.#data, this.#end, payload, data) };
  }

  /** The stored form does not keep headers and data adjacent. */
  #take(stored: Uint8Array): void {
    const { headersStart, headersEnd, dataStart, dataEnd } = this.#parts;
    if (headersEnd === headersStart) {
      this.#payload = stored;
      this.#start = this.#data = dataStart;
      this.#end = dataEnd;
      return;
    }
    const length = headersEnd - headersStart + dataEnd - dataStart;
    if (this.#scratch.length < length) this.#scratch = new Uint8Array(2 * length);
    this.#payload = this.#scratch;
    this.#start = 0;
    this.#data = copyBytes(stored, headersStart, headersEnd, this.#scratch, 0);
    this.#end = copyBytes(stored, dataStart, dataEnd, this.#scratch, this.#data);
  }

  /** For `headers_only`: a header with the size replaces the data. */
  #takeHeaders(stored: Uint8Array): void {
    const { headersStart, headersEnd, dataStart, dataEnd } = this.#parts;
    const headers = headersEnd > headersStart ? stored.subarray(headersStart, headersEnd - LINE_END) : NO_HEADERS;
    const size = new TextEncoder().encode(`Nats-Msg-Size: ${dataEnd - dataStart}\r\n\r\n`);
    this.#payload = new Uint8Array(headers.length + size.length);
    this.#payload.set(headers);
    this.#payload.set(size, headers.length);
    this.#start = 0;
    this.#data = this.#end = this.#payload.length;
  }
}
