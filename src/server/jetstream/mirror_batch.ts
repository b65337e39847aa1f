/** Turns messages of an origin stream into the publish operations of a mirror or source. */
import { SOURCE_HEADER, sourceKey, type StreamConfig, type StreamSource } from "../../protocol/jetstream/mod.ts";
import { MessagePacker } from "../../protocol/message_packer.ts";
import type { Publish } from "../../protocol/operations.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { copyMark } from "../../streaming/mod.ts";
import type { OriginMessage } from "./mirror_reader.ts";
import { SubjectRewriting } from "./republishing.ts";

/** Limits of one commit. */
const BYTES_MAX = 256 * 1024;
const ENTRIES_MAX = 10_000;

const NONE = new Uint8Array(0);
const CR = 0x0d;
const LF = 0x0a;
const LINE_END = 2;
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const NO_HEADERS = encoder.encode("NATS/1.0\r\n\r\n");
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
  readonly #transforms: readonly SubjectRewriting[];
  readonly #streamTransform: SubjectRewriting | undefined;
  readonly #packer = new MessagePacker();

  constructor(channel: string, origin: StreamSource, readonly config: StreamConfig) {
    this.#channel = channel;
    this.#key = sourceKey(origin);
    const rules = (origin.subject_transforms ?? []).filter(({ dest }) => dest !== "");
    this.#transforms = rules.map((rule) => new SubjectRewriting(rule));
    const { subject_transform: own } = config;
    this.#streamTransform = own === undefined || own.dest === "" ? undefined : new SubjectRewriting(own);
  }

  /**
   * Packs a prefix of `messages`, which follow the origin sequence `position`. A mirror keeps the origin's sequences and
   * timestamps, and stores a placeholder without a subject for each sequence that the origin lacks. The messages of one
   * operation are stored `timeStep` apart.
   */
  build(messages: readonly OriginMessage[], position: Sequence, now: Nanos, timeStep: Nanos): Batch {
    const { mirror, max_msg_size: sizeMax } = this.config;
    const operations: Publish[] = [];
    let [after, entries, bytes, time] = [position, 0, 0, now];
    let oversized: Sequence | undefined;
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
        if (missing > 0 || message.time !== time + BigInt(this.#packer.count) * timeStep) this.#close(operations, time);
        if (this.#packer.count === 0) time = message.time;
        for (; after + 1 < message.sequence && entries < ENTRIES_MAX; after++, entries++) {
          this.#add(NONE, { payload: NONE, data: 0 }, after, after + 1);
        }
        // Placeholders have an operation of their own, in which the time does not advance.
        if (missing > 0) this.#close(operations, time);
        if (after + 1 < message.sequence) break;
      }
      this.#add(this.#subjectOf(message), content, after, message.sequence);
      after = message.sequence;
      entries++;
      bytes += content.payload.length;
    }
    this.#close(operations, time);
    return { operations, oversized };
  }

  /** Applies the first matching transform of the origin, and then the stream's own. */
  #subjectOf({ subject }: OriginMessage): Uint8Array {
    let mapped: Uint8Array | undefined;
    for (const transform of this.#transforms) mapped ??= transform.apply(subject);
    mapped ??= subject;
    return this.#streamTransform?.apply(mapped) ?? mapped;
  }

  #add(subject: Uint8Array, { payload, data }: Content, after: Sequence, sequence: Sequence): void {
    const mark = copyMark({ origin: this.#key, after, sequence });
    this.#packer.addPlain(subject, payload, 0, 0, 0, data, payload.length, mark);
  }

  #close(operations: Publish[], time: Nanos): void {
    if (this.#packer.count === 0) return;
    const { count, bytes, bounds } = this.#packer.packed();
    const messages = { count, bytes: bytes.slice(), bounds: bounds.slice() };
    operations.push({ kind: "publish", channel: this.#channel, time, messages, conditional: true });
    this.#packer.reset();
  }
}

/** Drops the header lines that begin with one of `dropped` and appends `added`. Other lines are kept byte for byte. */
function withHeaders(message: Content, dropped: readonly string[], added: string): Content {
  const { payload, data } = message;
  const headers = data === 0 ? NO_HEADERS : payload.subarray(0, data);
  const text = data === 0 ? "" : decoder.decode(headers);
  if (added === "" && !dropped.some((prefix) => text.includes(`\n${prefix}`))) return message;
  const line = encoder.encode(`${added}\r\n`);
  const result = new Uint8Array(headers.length + line.length + payload.length - data);
  let length = 0;
  let lines = 0;
  for (let start = 0, i = 1; i < headers.length - LINE_END; i++) {
    if (headers[i] !== LF || headers[i - 1] !== CR) continue;
    const present = headers.subarray(start, i + 1);
    start = i + 1;
    const name = decoder.decode(present);
    if (dropped.some((prefix) => name.startsWith(prefix))) continue;
    result.set(present, length);
    length += present.length;
    lines++;
  }
  // Only the version line is left.
  if (lines <= 1 && added === "") return { payload: payload.subarray(data), data: 0 };
  result.set(line, length);
  length += line.length;
  result.set(payload.subarray(data), length);
  return { payload: result.subarray(0, length + payload.length - data), data: length };
}
