/** Applies a stream's subject transform, and republishes its stored messages to core NATS subscribers. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { bytesOf, type ByteText, byteTextIn, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import {
  isSubject,
  provenanceOf,
  type RepublishRule,
  type StreamConfig,
  type SubjectRule,
  timesRepublishedBy,
} from "../../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { MARKS, type PackedMessages, type Publish } from "../../../protocol/operations/operations.ts";
import type { Outcome } from "../../../protocol/operations/outcomes.ts";
import { PublishOutcomes, type Stored } from "../../../protocol/operations/publish_outcomes.ts";
import { subjectFilter } from "../../../protocol/subjects/subject_filter.ts";
import { fnv1a } from "../../../protocol/bytes/text.ts";
import { BadTransform, type Draw, SubjectTransform } from "../../../protocol/subjects/subject_transform.ts";
import type { Nanos } from "../../../protocol/units.ts";
import { type Channel, isOfInterest, type Machine } from "../../../streaming/mod.ts";
import { sendWithAddedHeaders } from "../read/added_headers.ts";
import { apiTime } from "../read/stored_copy.ts";
import { appliesTo, Feature, supports } from "../../../protocol/features.ts";
import type { Provenance } from "../../../protocol/provenance.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const NONE = new Uint8Array(0);
/**
 * Ends cycles that lead through mirrors, sources or other servers. It is above 1 because streams in different domains may
 * have the same name.
 */
const REPUBLISHES_MAX = 2;

/** How a transform sees a subject. */
interface Coding<Text extends string> {
  ofRule(text: string): Text;
  decode(subject: Uint8Array): Text;
  encode(subject: Text): Uint8Array;
}

const BYTES: Coding<ByteText> = { ofRule: byteTextOf, decode: byteTextIn, encode: bytesOf };
/** Earlier releases hash and split UTF-16 code units, and all nodes must agree on the subject that is stored. */
const CODE_UNITS: Coding<string> = {
  ofRule: (text) => text,
  decode: (subject) => decoder.decode(subject),
  encode: (subject) => encoder.encode(subject),
};

export class SubjectRewriting {
  /**
   * Returns `undefined` if the rule does not match, or if the result is not a subject, as for `split` of a lone
   * delimiter. `seed` decides the results of `random`, so that all nodes agree on them.
   */
  readonly apply: (subject: Uint8Array, seed: number) => Uint8Array | undefined;
  /** Whether the seed matters. */
  readonly isRandom: boolean;

  /** `isExact`: every node has `Feature.byteTransforms`. */
  constructor(rule: SubjectRule, isExact: boolean) {
    const { apply, isRandom } = isExact ? compile(rule, BYTES) : compile(rule, CODE_UNITS);
    this.apply = apply;
    this.isRandom = isRandom;
  }
}

/** Never throws: an earlier release committed rules without a destination, and such a rule matches nothing. */
function compile<Text extends string>({ src, dest }: SubjectRule, coding: Coding<Text>): SubjectRewriting {
  const source = coding.ofRule(src || ">");
  const matches = subjectFilter(source);
  let transform: SubjectTransform<Text> | undefined;
  try {
    transform = new SubjectTransform(source, coding.ofRule(dest), "stream");
  } catch (error) {
    if (!(error instanceof BadTransform)) throw error;
  }
  const isRandom = transform?.isRandom === true;
  const apply = (subject: Uint8Array, seed: number) => {
    const text = coding.decode(subject);
    const result = matches(text) ? transform?.apply(text, isRandom ? drawsFrom(seed) : undefined) : undefined;
    return result !== undefined && isSubject(result) ? coding.encode(result) : undefined;
  };
  return { apply, isRandom };
}

/** The high bits of the hash decide, because its low bits follow those of consecutive seeds. */
function drawsFrom(seed: number): Draw {
  let state = seed;
  return (bound) => Math.floor((state = fnv1a(`${fnv1a(`${state}`)}.`)) / 2 ** 32 * bound);
}

export class Republishing {
  readonly #bus: MessageBus;
  readonly #stream: string;
  readonly #provenance: Provenance;
  readonly #rewriting: SubjectRewriting;
  readonly #headersOnly: boolean;
  readonly #parts = new MessageParts();

  constructor(bus: MessageBus, channel: string, config: StreamConfig, rule: RepublishRule, isExact: boolean) {
    this.#bus = bus;
    this.#stream = config.name;
    this.#provenance = provenanceOf(config, channel, config.name);
    this.#rewriting = new SubjectRewriting(rule, isExact);
    this.#headersOnly = rule.headers_only === true;
  }

  /** Republishes message `i`, which was stored at `time`, unless an interest stream dropped it for lack of interest. */
  send(
    { bytes: packed, bounds }: PackedMessages,
    i: number,
    { sequence, previous = 0, details }: Stored,
    channel: Channel | undefined,
    time: Nanos | undefined = channel?.lastTimestamp,
  ): void {
    const parts = this.#parts;
    const bytes = details?.fields ?? packed.subarray(bounds[i * MARKS]!, bounds[i * MARKS + 1]!);
    parts.find(bytes, 0, bytes.length);
    // A mirror's placeholder has no subject.
    if (parts.subjectStart === parts.subjectEnd) return;
    const isDropped = channel?.stream !== undefined && !channel.stream.contents.has(sequence) &&
      !isOfInterest(channel, { bytes, start: parts.subjectStart, end: parts.subjectEnd });
    if (isDropped) return;
    const subject = bytes.subarray(parts.subjectStart, parts.subjectEnd);
    const to = this.#rewriting.apply(subject, sequence);
    if (to === undefined) return;
    const headers = bytes.subarray(parts.headersStart, parts.headersEnd);
    if (headers.length > 0 && timesRepublishedBy(this.#stream, decoder.decode(headers)) >= REPUBLISHES_MAX) return;
    const lines = `Nats-Stream: ${this.#stream}\r\nNats-Subject: ${decoder.decode(subject)}\r\n` +
      `Nats-Sequence: ${sequence}\r\n${time === undefined ? "" : `Nats-Time-Stamp: ${apiTime(time)}\r\n`}` +
      `Nats-Last-Sequence: ${previous}\r\n` +
      (this.#headersOnly ? `Nats-Msg-Size: ${parts.dataEnd - parts.dataStart}\r\n` : "");
    const data = this.#headersOnly ? NONE : bytes.subarray(parts.dataStart, parts.dataEnd);
    sendWithAddedHeaders(this.#bus, to, headers, lines, data, this.#provenance);
  }
}

/** Republishes the messages that a publish has stored, if the stream has such a rule. */
export function republishStored(
  { bus, machine }: { readonly bus: MessageBus; readonly machine: Machine },
  channel: Channel,
  publish: Publish,
  outcome: Outcome,
): void {
  const { stream } = channel;
  if (stream?.config.republish === undefined || outcome.kind !== "published") return;
  const republishing = new Republishing(
    bus,
    channel.name,
    stream.config,
    stream.config.republish,
    appliesTo(machine, channel.stream, Feature.byteTransforms),
  );
  const step = supports(stream, Feature.ownTimestamps) ? 1n : 0n;
  // Applying may have raised the time. Only that of the stream's newest message is known.
  const isNewest = channel.last === outcome.first + outcome.count - 1;
  const firstTime = isNewest ? channel.lastTimestamp - BigInt(outcome.count - 1) * step : publish.time;
  const results = new PublishOutcomes(outcome);
  for (let i = 0; i < publish.messages.count; i++) {
    const result = results.next();
    if (!("sequence" in result) || result.isDuplicate) continue;
    republishing.send(publish.messages, i, result, channel, firstTime + BigInt(result.sequence - outcome.first) * step);
  }
}
