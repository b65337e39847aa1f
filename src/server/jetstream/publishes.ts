/** Messages that are published to streams' own subjects, and what their publishers hear of them. */
import type { Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { writeDecimal } from "../../protocol/bytes.ts";
import { type ApiError, ApiErrors, notStored } from "../../protocol/jetstream/mod.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations.ts";
import type { Outcome } from "../../protocol/outcomes.ts";
import { PublishOutcomes, type Stored } from "../../protocol/publish_outcomes.ts";
import { packedStreamPublishKey, type RequestKey, streamPublishKey, streamSeed } from "../../protocol/request_keys.ts";
import type { Machine, Stream } from "../../streaming/mod.ts";
import type { TakeLate } from "../failover/mod.ts";
import { Republishing, SubjectRewriting } from "./republishing.ts";
import { isPlain, type PlainAnswers, type PublishBatch, type Publisher } from "../requests/mod.ts";

const encoder = new TextEncoder();
/** What stands in headers that say when a message may be stored. */
const CONDITION = encoder.encode("Nats-");
const DUPLICATE = encoder.encode(', "duplicate": true}');
const HEADERS_MAX = 65_535;
/** What a message for STAN clients has besides subject, headers and data, at most. */
const ENVELOPE = 64;
const END = 0x7d;

export interface PublishParts {
  readonly machine: Machine;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly publisher: Publisher;
  readonly domain: string;
  /** Keeps what is published while another server leads; absent alone. */
  readonly keep: ((message: Inbound, take: TakeLate) => void) | undefined;
}

/** A stream's subject, as long as somebody listens there. */
interface Door {
  /** One for each subject. */
  readonly subscriptions: readonly BusSubscription[];
  /** All that the door depends on, in JSON. */
  readonly rules: string;
  /** The channel's name, where that is the stream's only subject. */
  readonly name: Uint8Array | undefined;
  /** An answer up to the sequence. */
  readonly answer: Uint8Array;
  readonly takeLate: TakeLate;
  /** The seed of the request keys. */
  readonly seed: number;
  /** The subject transform in JSON. */
  readonly transformRule: string | undefined;
  /** Under which subjects messages are stored. */
  readonly transform: SubjectRewriting | undefined;
  readonly republished: Republishing | undefined;
}

export class StreamPublishes implements PlainAnswers {
  readonly #parts: PublishParts;
  /** By channel. */
  readonly #doors = new Map<string, Door>();
  #answer = new Uint8Array(512);
  #isLeading = false;
  /** Another node hears for this one what is published. */
  #isSpared = false;

  constructor(parts: PublishParts) {
    this.#parts = parts;
  }

  /** Listens for the channel's stream, if it is one. */
  follow(channel: string): void {
    const { config, index } = this.#parts.machine.state.channels.get(channel)?.stream ?? {};
    if (config === undefined || this.#isSpared) return this.#leave(channel);
    const present = this.#doors.get(channel);
    const { subjects, subject_transform: transform, republish } = config;
    const isKept = present !== undefined && (present.name === undefined) === (index !== undefined);
    const rules = JSON.stringify([subjects, transform, republish]);
    if (isKept && present.rules === rules) return;
    const { publisher, clock } = this.#parts;
    const transformRule = JSON.stringify(transform);
    // Request keys cover the stored subject, and the leader may have applied either transform to a buffered publish.
    if (present !== undefined && present.transformRule !== transformRule) {
      publisher.replies.ledger.missedDecisions(clock.now());
    }
    const hear = (message: Inbound) => {
      if (!this.#isLeading) this.#parts.keep?.(message, this.#doors.get(channel)!.takeLate);
      else if (!this.#takeDecided(channel, message)) this.#take(channel, message);
    };
    this.#doors.set(channel, {
      subscriptions: subjects.map((subject) => this.#parts.bus.subscribe(subject, hear)),
      rules,
      name: index === undefined ? encoder.encode(channel) : undefined,
      answer: this.#answerOf(config.name),
      takeLate: {
        keyOf: (message) => keyOf(this.#doors.get(channel)!, message),
        replay: (message) => this.#take(channel, message),
      },
      seed: streamSeed(channel),
      transformRule,
      transform: transform && new SubjectRewriting(transform),
      republished: republish && new Republishing(this.#parts.bus, config.name, republish),
    });
    for (const subscription of present?.subscriptions ?? []) subscription.unsubscribe();
  }

  /** Listens for all streams that there are. Alone, only one that leads does. */
  followAll(): void {
    const { streams } = this.#parts.machine.state;
    const channels = new Set([...streams.values()].map(({ name }) => name));
    for (const channel of new Set([...this.#doors.keys(), ...channels])) this.follow(channel);
  }

  /** `true`: another node hears for this one what is published, until `false`. */
  spare(spared: boolean): void {
    this.#isSpared = spared;
    this.followAll();
  }

  /** What comes in is stored from now on. */
  open(): void {
    this.#isLeading = true;
    this.followAll();
  }

  /** Another server leads. */
  yield(): void {
    this.#isLeading = false;
  }

  close(): void {
    for (const channel of [...this.#doors.keys()]) this.#leave(channel);
  }

  #leave(channel: string): void {
    for (const subscription of this.#doors.get(channel)?.subscriptions ?? []) subscription.unsubscribe();
    this.#doors.delete(channel);
  }

  /** Returns whether an earlier leader stored or refused this publish, which reached that leader sooner. */
  #takeDecided(channel: string, message: Inbound): boolean {
    const { publisher: { replies: { ledger } }, clock } = this.#parts;
    return !ledger.isEmpty && ledger.takeDecided(keyOf(this.#doors.get(channel)!, message), clock.now());
  }

  #take(channel: string, message: Inbound): void {
    const { machine, publisher } = this.#parts;
    const known = machine.state.channels.get(channel);
    const door = this.#doors.get(channel);
    if (known?.stream === undefined || door === undefined) return;
    const refusal = this.#refusalOf(known.stream, message);
    if (refusal !== undefined) return this.#refuse(known.stream, door, message, refusal);
    const { buffer, headersStart, payloadStart } = message;
    const isConditional = door.name === undefined ||
      (payloadStart > headersStart && hasCondition(buffer, headersStart, payloadStart));
    if (publisher.handlePlain(channel, storedSubject(door, message), message, isConditional)) return;
    this.#refuse(known.stream, door, message, notStored("too many publishes are waiting"));
  }

  #refusalOf({ config, index }: Stream, message: Inbound): ApiError | undefined {
    const { sealed, max_msg_size: most } = config;
    const { headersStart, payloadStart, payloadEnd, subjectStart, subjectEnd } = message;
    const size = payloadEnd - headersStart;
    if (sealed) return ApiErrors.streamSealed;
    if (index?.isComplete === false) {
      return notStored("the stream's messages could not be read when the server started");
    }
    if (payloadStart - headersStart > HEADERS_MAX) return ApiErrors.headersTooLarge;
    // STAN clients have to get it, too.
    const isDeliverable = index !== undefined ||
      size + subjectEnd - subjectStart + ENVELOPE <= this.#parts.bus.maxPayload;
    return (most > 0 && size > most) || !isDeliverable ? ApiErrors.messageTooLarge : undefined;
  }

  settled(batch: PublishBatch, outcomes: readonly Outcome[]): void {
    const messages = batch.packed();
    const walks = outcomes.map((outcome) => new PublishOutcomes(outcome));
    for (let i = 0; i < messages.count; i++) {
      const place = batch.placeOf(i);
      const what = walks[place]!.next();
      if (!isPlain(messages.bounds, i * MARKS)) continue;
      const channel = batch.channels[place]!;
      this.reply(channel, replyOf(messages, i), what);
      if ("sequence" in what && !what.isDuplicate) {
        this.#doors.get(channel)?.republished?.send(messages, i, what);
      }
    }
  }

  failed(batch: PublishBatch, text: string): void {
    const messages = batch.packed();
    const error = notStored(text);
    for (let i = 0; i < messages.count; i++) {
      if (!isPlain(messages.bounds, i * MARKS)) continue;
      const channel = batch.channels[batch.placeOf(i)]!;
      const reply = replyOf(messages, i).slice();
      const key = packedStreamPublishKey(streamSeed(channel), messages, i);
      this.#parts.publisher.replies.record(key, () => this.reply(channel, reply, error));
    }
  }

  reply(channel: string, reply: Uint8Array, what: Stored | ApiError): void {
    const stream = this.#parts.machine.state.channels.get(channel)?.stream;
    if (reply.length === 0 || stream?.config.no_ack === true) return;
    if (!("sequence" in what)) return this.#tellError(reply, stream?.config.name ?? "", what);
    // One that does not lead any more says so, too: it has been agreed upon.
    const answer = this.#doors.get(channel)?.answer ?? this.#answerOf(stream?.config.name ?? "");
    const room = answer.length + 20 + DUPLICATE.length;
    if (this.#answer.length < room) this.#answer = new Uint8Array(2 * room);
    const into = this.#answer;
    into.set(answer);
    let end = writeDecimal(what.sequence, into, answer.length);
    if (what.isDuplicate) {
      into.set(DUPLICATE, end);
      end += DUPLICATE.length;
    } else into[end++] = END;
    this.#parts.bus.publish(reply, into, 0, end);
  }

  #answerOf(stream: string): Uint8Array {
    const { domain } = this.#parts;
    const more = domain === "" ? "" : `, "domain":${JSON.stringify(domain)}`;
    return encoder.encode(`{"stream":${JSON.stringify(stream)}${more}, "seq":`);
  }

  #refuse({ config }: Stream, door: Door, message: Inbound, error: ApiError): void {
    const reply = message.buffer.slice(message.replyStart, message.replyEnd);
    this.#parts.publisher.replies.record(keyOf(door, message), () => {
      if (reply.length > 0 && config.no_ack !== true) this.#tellError(reply, config.name, error);
    });
  }

  #tellError(reply: Uint8Array, stream: string, error: ApiError): void {
    this.#parts.bus.publish(reply, encoder.encode(JSON.stringify({ error, stream, seq: 0 })));
  }
}

function storedSubject({ name, transform }: Door, { buffer, subjectStart, subjectEnd }: Inbound): Uint8Array {
  const given = name ?? buffer.subarray(subjectStart, subjectEnd);
  return transform?.apply(given) ?? given;
}

function keyOf(door: Door, message: Inbound): RequestKey {
  return streamPublishKey(door.seed, storedSubject(door, message), message);
}

/** Where a message's publisher waits for its answer. */
function replyOf({ bytes, bounds }: PackedMessages, i: number): Uint8Array {
  return bytes.subarray(bounds[i * MARKS + 2]!, bounds[i * MARKS + 3]!);
}

function hasCondition(buffer: Uint8Array, start: number, end: number): boolean {
  const last = end - CONDITION.length;
  for (let i = start; i <= last; i++) {
    if (buffer[i] !== CONDITION[0] || buffer[i + 1] !== CONDITION[1]) continue;
    if (CONDITION.every((byte, j) => buffer[i + j] === byte)) return true;
  }
  return false;
}
