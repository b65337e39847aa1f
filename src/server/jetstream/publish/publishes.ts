/** Receives JetStream publishes on the subjects of all streams, hands them to the publisher, and replies to them. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { joined, sameBytes, writeDecimal } from "../../../protocol/bytes/bytes.ts";
import { exceedsApiLevel } from "../../../protocol/jetstream_level.ts";
import {
  type ApiError,
  ApiErrors,
  isFastBatchReply,
  MAX_HEADER_BYTES,
  notStored,
  type PublishConditions,
  reachOf,
  readPublishConditions,
  refusalHeaders,
} from "../../../protocol/jetstream/mod.ts";
import { MARKS, messageKind, type PackedMessages } from "../../../protocol/operations/operations.ts";
import type { AckDetails, Outcome } from "../../../protocol/operations/outcomes.ts";
import { PublishOutcomes, type Stored } from "../../../protocol/operations/publish_outcomes.ts";
import {
  packedStreamPublishKey,
  type RequestKey,
  streamPublishKey,
  streamSeed,
} from "../../../protocol/operations/request_keys.ts";
import { accountOfChannel } from "../../../protocol/jetstream/account_channels.ts";
import { runAtOnce, StepBudget, type Steps } from "../../../protocol/steps.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { firstRefusalOfBatch, type Machine, type Stream, type StreamChannel } from "../../../streaming/mod.ts";
import type { TakeLate } from "../../failover/mod.ts";
import { copyOf, type PlainReplies, PublishBatch, type Publisher } from "../../publish/mod.ts";
import type { Advisories } from "../advisories.ts";
import { bytesDeletedBy } from "./deletions.ts";
import { refusalOfFastBatch } from "./fast_batch_limits.ts";
import { type AbandonReason, type OpenBatch, OpenBatches } from "./open_batches.ts";
import { admitPublish } from "./publish_admission.ts";
import { Republishing, SubjectRewriting } from "./republishing.ts";
import { REQUEST_INFO, withoutRequestInfo } from "./request_info.ts";
import { type CapacityDependencies, refusalToGrow } from "../limits/stream_capacity.ts";
import { SubjectSubscriptions } from "./subject_subscriptions.ts";
import { refuseUncaptured, type UncapturedDependencies } from "./uncaptured_publishes.ts";
import { appliesTo, Feature } from "../../../protocol/features.ts";
import { runInSlices } from "../../../ports/time_slices.ts";
import type { MemoryAdmission } from "../../memory/mod.ts";
import { STREAM_OFFLINE } from "../limits/offline_streams.ts";
import { mostMemoryOf, refusalOfMemory } from "../limits/publish_memory.ts";

const encoder = new TextEncoder();
/** Every header that makes a publish conditional has this prefix. */
const CONDITION_PREFIX = encoder.encode("Nats-");
const BATCH_PREFIX = encoder.encode("Nats-Batch-Id:");
const ROLLUP_PREFIX = encoder.encode("Nats-Rollup:");
const KEY_OPERATION_PREFIX = encoder.encode("KV-Operation:");
const TOO_MANY_WAITING = notStored("too many publishes are waiting");
const DUPLICATE_SUFFIX = encoder.encode(', "duplicate": true}');
const NONE = new Uint8Array(0);
const CLOSING_BRACE = 0x7d;
/** What nats-server's size formula adds to a message's subject, headers and data. */
const RECORD_OVERHEAD_BYTES = 30;
/** The work of subscribing to a subject, in the items of a {@link StepBudget}. */
const SUBJECT_COST = 4;

export interface PublishDependencies extends UncapturedDependencies {
  readonly machine: Machine;
  readonly publisher: Publisher;
  readonly advisories: Pick<Advisories, "batchAbandoned">;
  readonly domain: string;
  readonly memory: MemoryAdmission;
  readonly serverLimits?: CapacityDependencies["serverLimits"];
  readonly storeLimits?: CapacityDependencies["storeLimits"];
  /** Buffers a publish while another server leads; absent on a standalone server. */
  readonly keep: ((message: Inbound, stream: TakeLate) => void) | undefined;
}

/** The subscriptions of one stream, and what its configuration implies for each publish. */
interface Endpoint {
  readonly channel: string;
  readonly subscriptions: SubjectSubscriptions;
  readonly subjects: readonly string[];
  /** The settings that this endpoint was built from, in JSON. */
  readonly settings: string;
  readonly transformSetting: string | undefined;
  /** Nodes of earlier releases store the header of a service import, and all nodes must compute the same request key. */
  readonly dropsRequestInfo: boolean;
  hasKeptRequestInfo: boolean;
  /** The only subject of a channel-backed stream. */
  readonly literalSubject: Uint8Array | undefined;
  /** An ack up to its sequence number. */
  readonly ackPrefix: Uint8Array;
  readonly keySeed: number;
  readonly buffered: TakeLate;
  readonly transform: SubjectRewriting | undefined;
  /** Counts the publishes that `random` has transformed; absent in a cluster. */
  readonly draws: { count: number } | undefined;
  readonly republish: Republishing | undefined;
}

export class StreamPublishes implements PlainReplies {
  readonly #deps: PublishDependencies;
  /** By channel. */
  readonly #endpoints = new Map<string, Endpoint>();
  /** The channels that {@link followAll} has not reached yet. */
  readonly #unfollowed = new Set<string>();
  /** The subscriptions of the channel that {@link followAll} has reached last. */
  #lastFollowed: SubjectSubscriptions | undefined;
  readonly #batches: OpenBatches;
  #ackBuffer = new Uint8Array(512);
  #isLeading = false;
  /** True while only the preferred successor buffers publishes. */
  #isUnsubscribed = false;

  constructor(deps: PublishDependencies) {
    this.#deps = deps;
    const maxBytes = deps.publisher.maxWaitingBytes / 2;
    const { clock, serverLimits: { batch: limits } = {} } = deps;
    const budget = deps.memory.budget;
    this.#batches = new OpenBatches({
      clock,
      maxBytes,
      budget,
      limits,
      abandoned: (...args) => this.#abandoned(...args),
    });
  }

  /** Updates the subscriptions for the channel's stream, which may have been created, updated or deleted. */
  follow(channel: string): void {
    const { machine, bus, publisher, clock } = this.#deps;
    const known = machine.state.channels.get(channel);
    const { config, contents } = known?.stream ?? {};
    if (config?.allow_atomic !== true) this.#batches.drop(channel);
    const previous = this.#endpoints.get(channel);
    if (previous !== undefined && !this.#isLeading && previous.subjects !== config?.subjects) {
      const kept = new Set(config?.subjects);
      if (previous.subjects.some((each) => !kept.has(each))) void refuseUncaptured(this.#deps, previous.buffered);
    }
    if (config === undefined || this.#isUnsubscribed) return this.#unsubscribe(channel);
    const { subjects, subject_transform: transform, republish } = config;
    const { fixedSubject } = contents!;
    const isExact = known !== undefined && appliesTo(machine, known.stream, Feature.byteTransforms);
    const settings = JSON.stringify([subjects, transform, republish, reachOf(config), fixedSubject, isExact]);
    if (previous?.settings === settings) return;
    const transformSetting = transform && JSON.stringify([transform, isExact]);
    // Request keys cover what is stored, and the leader may have applied either setting to a buffered publish.
    if (previous !== undefined && (previous.transformSetting !== transformSetting || previous.hasKeptRequestInfo)) {
      publisher.replies.ledger.missedDecisions(clock.now());
    }
    const endpoint: Endpoint = {
      channel,
      subscriptions: previous?.subscriptions ?? new SubjectSubscriptions(this.#deps),
      subjects,
      settings,
      transformSetting,
      dropsRequestInfo: isExact,
      hasKeptRequestInfo: false,
      literalSubject: fixedSubject === undefined ? undefined : encoder.encode(fixedSubject),
      ackPrefix: this.#ackPrefixOf(config.name),
      keySeed: streamSeed(channel),
      buffered: { keyOf: (message) => keyOf(endpoint, message), replay: (message) => this.#admit(channel, message) },
      transform: transform && new SubjectRewriting(transform, isExact),
      draws: machine.isClustered ? undefined : { count: 0 },
      republish: republish && new Republishing(bus, channel, config, republish, isExact),
    };
    this.#endpoints.set(channel, endpoint);
    endpoint.subscriptions.handler = (message) => this.#receive(channel, endpoint, message);
    endpoint.subscriptions.stream = () => this.#isLeading ? config.name : undefined;
    endpoint.subscriptions.update(subjects);
  }

  /** Resolves when this server receives the publishes to all subjects of the channel's stream. */
  whenSubscribed(channel: string): Awaitable<void> {
    return this.#endpoints.get(channel)?.subscriptions.ready;
  }

  /** Calls {@link follow} for every stream, in slices. */
  followAll(): void {
    this.#markAll();
    void runInSlices(this.followRemaining(), this.#deps.clock);
  }

  #markAll(): void {
    for (const channel of this.#endpoints.keys()) this.#unfollowed.add(channel);
    for (const { name } of this.#deps.machine.state.streams.values()) this.#unfollowed.add(name);
  }

  /** Completes {@link followAll}. Several callers may share the work. */
  *followRemaining(): Steps {
    const budget = new StepBudget();
    while (this.#lastFollowed?.step()) yield;
    for (const channel of this.#unfollowed) {
      this.#unfollowed.delete(channel);
      const previous = this.#endpoints.get(channel);
      this.follow(channel);
      const endpoint = this.#endpoints.get(channel) ?? previous;
      this.#lastFollowed = endpoint?.subscriptions;
      if (budget.spend(SUBJECT_COST * (1 + (endpoint?.subjects.length ?? 0)))) yield;
      while (this.#lastFollowed?.step()) yield;
    }
  }

  /** While `skipsPublishes`, this follower does not buffer publishes; the preferred successor does. */
  skipPublishes(skipsPublishes: boolean): void {
    this.#isUnsubscribed = skipsPublishes;
    this.followAll();
  }

  /** This server has become the leader. */
  open(): void {
    this.#isLeading = true;
    // A standalone server has not subscribed before.
    if (!this.#deps.machine.isClustered) this.#markAll();
    runAtOnce(this.followRemaining());
  }

  /** This server is no longer the leader. */
  yield(): void {
    this.#isLeading = false;
    this.#batches.drop();
  }

  close(): void {
    this.#unfollowed.clear();
    for (const [channel, { subscriptions }] of this.#endpoints) {
      this.#unsubscribe(channel);
      while (subscriptions.step());
    }
  }

  #unsubscribe(channel: string): void {
    this.#endpoints.get(channel)?.subscriptions.close();
    this.#endpoints.delete(channel);
  }

  #receive(channel: string, endpoint: Endpoint, message: Inbound): void {
    // A closed subscription can still deliver. This follower records no decisions now, so after a leader change it
    // would replay a buffered publish even if the log has decided it.
    if (this.#isUnsubscribed) return;
    if (hasHeader(message, REQUEST_INFO)) {
      if (endpoint.dropsRequestInfo) message = withoutRequestInfo(message);
      else endpoint.hasKeptRequestInfo = true;
    }
    if (!this.#isLeading) return this.#deps.keep?.(message, endpoint.buffered);
    const { ledger } = this.#deps.publisher.replies;
    // The publish may have reached the previous leader sooner than this one.
    if (!ledger.isEmpty && ledger.takeDecided(keyOf(endpoint, message), this.#deps.clock.now())) return;
    this.#admit(channel, message);
  }

  #admit(channel: string, received: Inbound): void {
    const { machine, publisher } = this.#deps;
    const known = machine.state.channels.get(channel);
    const endpoint = this.#endpoints.get(channel);
    if (known?.stream === undefined || endpoint === undefined) return;
    const { stream } = known;
    const deleted = hasHeader(received, ROLLUP_PREFIX) || hasHeader(received, KEY_OPERATION_PREFIX)
      ? bytesDeletedBy(received, storedSubject(endpoint, received), stream)
      : undefined;
    const size = storedSizeOf(received);
    const freesSpace = deleted !== undefined && deleted > size;
    const refusal = this.#refusalOf(stream, received) ??
      (freesSpace ? undefined : refusalToGrow(this.#deps, stream, size)) ??
      this.#refusalOfMemory(known as StreamChannel, endpoint, received, deleted);
    if (refusal !== undefined) return this.#refuse(stream, endpoint, received, refusal);
    const message = admitPublish(machine, known, received);
    if (message === undefined) return publisher.replies.record(keyOf(endpoint, received));
    if (isFastBatchReply(received.buffer, received.replyStart, received.replyEnd)) {
      return this.#admitFast(known, endpoint, received, message);
    }
    const headers = hasHeader(received, BATCH_PREFIX) ? headersOf(received) : undefined;
    if (headers?.batch !== undefined) return this.#admitAtomic(known, endpoint, received, headers, message);
    if ("err_code" in message) return this.#refuse(stream, endpoint, received, message);
    if (deleted === undefined) {
      const isConditional = endpoint.literalSubject === undefined || hasHeader(message, CONDITION_PREFIX);
      return this.#propose(known, endpoint, message, isConditional);
    }
    if (publisher.handleDeletion(channel, storedSubject(endpoint, message), message, !freesSpace)) return;
    this.#refuse(stream, endpoint, message, TOO_MANY_WAITING);
  }

  #refusalOfMemory(
    channel: StreamChannel,
    endpoint: Endpoint,
    message: Inbound,
    deleted?: number,
  ): ApiError | undefined {
    const { memory } = this.#deps;
    if (memory.admitsAtOnce(mostMemoryOf(memory, message))) return undefined;
    return refusalOfMemory(memory, channel, storedSubject(endpoint, message), message, deleted);
  }

  #propose({ name, stream }: StreamChannel, endpoint: Endpoint, message: Inbound, isConditional: boolean): void {
    if (this.#deps.publisher.handlePlain(name, storedSubject(endpoint, message), message, isConditional)) return;
    this.#refuse(stream, endpoint, message, TOO_MANY_WAITING);
  }

  /** Every message of a fast batch goes through the log, which has the batch's progress: see `fast_batches.ts`. */
  #admitFast(channel: StreamChannel, endpoint: Endpoint, received: Inbound, admitted: Inbound | ApiError): void {
    const stream = channel.stream;
    const refusal = refusalOfFastBatch(this.#deps, stream, received);
    if (refusal !== undefined) return this.#refuse(stream, endpoint, received, refusal);
    const { requiredLevel = "0" } = headersOf(received) ?? {};
    const message = exceedsApiLevel(requiredLevel) ? ApiErrors.apiLevelRequired : admitted;
    if (!("err_code" in message)) return this.#propose(channel, endpoint, message, true);
    this.#deps.publisher.replies.record(keyOf(endpoint, received));
    this.#propose(channel, endpoint, refusalInPlaceOf(received, message), true);
  }

  #admitAtomic(
    channel: StreamChannel,
    endpoint: Endpoint,
    received: Inbound,
    headers: PublishConditions,
    admitted: Inbound | ApiError,
  ): void {
    const { name, stream } = channel;
    const { allow_atomic: isAllowed, no_ack: noAck } = stream.config;
    if (isAllowed !== true) return this.#refuse(stream, endpoint, received, ApiErrors.atomicPublishDisabled);
    const problem = "err_code" in admitted ? admitted : undefined;
    const message = copyOf("err_code" in admitted ? received : admitted);
    const batch = this.#batches.add(name, headers, { subject: storedSubject(endpoint, message), message }, problem);
    if (batch === undefined) {
      const reply = message.buffer.subarray(message.replyStart, message.replyEnd);
      if (reply.length > 0 && noAck !== true) this.#deps.bus.publish(reply, NONE);
      return;
    }
    if ("err_code" in batch) return this.#refuse(stream, endpoint, received, batch);
    const refusal = this.#refusalOfBatch(channel, batch) ??
      refusalToGrow(this.#deps, stream, batch.bytes + batch.messages.length * RECORD_OVERHEAD_BYTES);
    if (refusal === undefined && this.#deps.publisher.handleAtomic(name, batch.messages)) return;
    if (batch.messages.length > 1) this.#abandoned(batch, undefined);
    this.#refuse(stream, endpoint, received, refusal ?? TOO_MANY_WAITING);
  }

  /** An earlier message may fail a condition, but that is certain only while no other publish is in flight. */
  #refusalOfBatch(channel: StreamChannel, { messages, problem }: OpenBatch): ApiError | undefined {
    const { publisher, clock } = this.#deps;
    if (problem === undefined || publisher.unstoredByChannel().has(channel.name)) return problem?.error;
    const prefix = new PublishBatch(0);
    prefix.addAtomic(channel.name, messages.slice(0, problem.index + 1));
    return firstRefusalOfBatch(this.#deps.machine.state, channel, prefix.packed(), problem.error, clock.wall());
  }

  /** Records the batch's first message as decided, so that the next leader cannot complete the batch. */
  #abandoned({ channel, id, messages: [first] }: OpenBatch, reason: AbandonReason | undefined): void {
    const { machine, publisher, advisories } = this.#deps;
    if (first !== undefined) {
      publisher.replies.record(streamPublishKey(streamSeed(channel), first.subject, first.message));
    }
    const name = machine.state.channels.get(channel)?.stream?.config.name;
    if (name !== undefined && reason !== undefined) advisories.batchAbandoned(name, id, reason);
  }

  #refusalOf(stream: Stream, message: Inbound): ApiError | undefined {
    const { config, contents } = stream;
    const { sealed, max_msg_size: maxSize } = config;
    const { headersStart, payloadStart, payloadEnd } = message;
    const size = payloadEnd - headersStart;
    if (sealed) return ApiErrors.streamSealed;
    if (stream.isOffline === true) return STREAM_OFFLINE;
    if (!contents.knowsSequences) {
      return notStored("the stream's messages could not be read when the server started");
    }
    if (payloadStart - headersStart > MAX_HEADER_BYTES) return ApiErrors.headersTooLarge;
    return maxSize > 0 && size > maxSize ? ApiErrors.messageTooLarge : undefined;
  }

  committed(batch: PublishBatch, outcomes: readonly Outcome[]): void {
    const { channels } = this.#deps.machine.state;
    const messages = batch.packed();
    const isOwn = this.#ownPlaces(batch);
    const isKnown = (outcome: Outcome) => outcome.kind !== "refused" || outcome.isUncertain !== true;
    const results = outcomes.map((outcome, place) =>
      isOwn[place] && isKnown(outcome) ? new PublishOutcomes(outcome) : undefined
    );
    for (let i = 0; i < messages.count; i++) {
      const place = batch.placeOf(i);
      const result = results[place]?.next();
      if (result === undefined || messageKind(messages, i) === "stan") continue;
      const channel = batch.channels[place]!;
      this.reply(channel, replySubjectOf(messages, i), result);
      if (!("sequence" in result) || result.isDuplicate) continue;
      this.#endpoints.get(channel)?.republish?.send(messages, i, result, channels.get(channel));
    }
  }

  failed(batch: PublishBatch, text: string): void {
    const messages = batch.packed();
    const error = notStored(text);
    const isOwn = this.#ownPlaces(batch);
    for (let i = 0; i < messages.count; i++) {
      if (!isOwn[batch.placeOf(i)] || messageKind(messages, i) === "stan") continue;
      const channel = batch.channels[batch.placeOf(i)]!;
      const subject = replySubjectOf(messages, i).slice();
      const key = packedStreamPublishKey(streamSeed(channel), messages, i);
      this.#deps.publisher.replies.record(key, () => this.reply(channel, subject, error));
    }
  }

  /** The outcome is committed, so a server that has just lost its leadership may send it too. */
  reply(channel: string, subject: Uint8Array, outcome: Stored | ApiError): void {
    this.#deps.publisher.observer?.decided(channel, subject, outcome);
    const config = this.#deps.machine.state.channels.get(channel)?.stream?.config;
    // As on nats-server, a deleted stream does not reply to its publishes in flight. It may have had `no_ack`.
    if (subject.length === 0 || config === undefined || config.no_ack === true) return;
    if (!("sequence" in outcome)) return this.#sendError(subject, config.name, outcome);
    const prefix = this.#endpoints.get(channel)?.ackPrefix ?? this.#ackPrefixOf(config.name);
    if (outcome.details !== undefined) return this.#sendDetailed(subject, prefix, outcome, outcome.details);
    const maxLength = prefix.length + 20 + DUPLICATE_SUFFIX.length;
    if (this.#ackBuffer.length < maxLength) this.#ackBuffer = new Uint8Array(2 * maxLength);
    const ack = this.#ackBuffer;
    ack.set(prefix);
    let end = writeDecimal(outcome.sequence, ack, prefix.length);
    if (outcome.isDuplicate) {
      ack.set(DUPLICATE_SUFFIX, end);
      end += DUPLICATE_SUFFIX.length;
    } else ack[end++] = CLOSING_BRACE;
    this.#deps.bus.publish(subject, ack, 0, end);
  }

  #sendDetailed(subject: Uint8Array, prefix: Uint8Array, outcome: Stored, details: AckDetails): void {
    const { bus } = this.#deps;
    const { notices = [], isSilent, batch, value } = details;
    for (const notice of notices) bus.publish(subject, encoder.encode(JSON.stringify(notice)));
    if (isSilent === true) return;
    const fields = batch === undefined
      ? { val: value }
      : { duplicate: batch.isDuplicate || undefined, batch: batch.id, count: batch.count };
    const rest = JSON.stringify(fields).slice(1);
    bus.publish(subject, joined([prefix, encoder.encode(`${outcome.sequence}${rest === "}" ? "" : ","}${rest}`)]));
  }

  /** A batch also holds the publishes of other accounts, whose replies must not be sent in this one. */
  #ownPlaces({ channels }: PublishBatch): boolean[] {
    return channels.map((channel) => accountOfChannel(channel) === this.#deps.machine.state.account);
  }

  #ackPrefixOf(stream: string): Uint8Array {
    const { domain } = this.#deps;
    const domainField = domain === "" ? "" : `, "domain":${JSON.stringify(domain)}`;
    return encoder.encode(`{"stream":${JSON.stringify(stream)}${domainField}, "seq":`);
  }

  #refuse({ config }: Stream, endpoint: Endpoint, message: Inbound, error: ApiError): void {
    const subject = message.buffer.slice(message.replyStart, message.replyEnd);
    this.#deps.publisher.replies.record(keyOf(endpoint, message), () => {
      this.#deps.publisher.observer?.decided(endpoint.channel, subject, error);
      if (subject.length > 0 && config.no_ack !== true) this.#sendError(subject, config.name, error);
    });
  }

  #sendError(subject: Uint8Array, stream: string, error: ApiError): void {
    this.#deps.bus.publish(subject, encoder.encode(JSON.stringify({ error, stream, seq: 0 })));
  }
}

function storedSizeOf({ subjectStart, subjectEnd, headersStart, payloadEnd }: Inbound): number {
  return subjectEnd - subjectStart + payloadEnd - headersStart + RECORD_OVERHEAD_BYTES;
}

function storedSubject(endpoint: Endpoint, message: Inbound): Uint8Array {
  const { literalSubject, transform } = endpoint;
  const subject = literalSubject ?? message.buffer.subarray(message.subjectStart, message.subjectEnd);
  return transform?.apply(subject, transform.isRandom ? seedOf(endpoint, subject, message) : 0) ?? subject;
}

/** In a cluster the request decides, because a follower recognises a committed publish by its stored subject. */
function seedOf({ keySeed, draws }: Endpoint, subject: Uint8Array, message: Inbound): number {
  return draws === undefined ? streamPublishKey(keySeed, subject, message) : draws.count++;
}

function keyOf(endpoint: Endpoint, message: Inbound): RequestKey {
  return streamPublishKey(endpoint.keySeed, storedSubject(endpoint, message), message);
}

function replySubjectOf({ bytes, bounds }: PackedMessages, i: number): Uint8Array {
  return bytes.subarray(bounds[i * MARKS + 2]!, bounds[i * MARKS + 3]!);
}

function headersOf({ buffer, headersStart, payloadStart }: Inbound): PublishConditions | undefined {
  return readPublishConditions(buffer, headersStart, payloadStart);
}

/** Returns a message with the same subject and reply subject whose only content is the refusal. */
function refusalInPlaceOf(message: Inbound, error: ApiError): Inbound {
  const head = copyOf({ ...message, payloadStart: message.headersStart, payloadEnd: message.headersStart });
  const buffer = joined([head.buffer, encoder.encode(refusalHeaders(error))]);
  return { ...head, buffer, headersStart: head.buffer.length, payloadStart: buffer.length, payloadEnd: buffer.length };
}

/** Whether `prefix` occurs anywhere in the headers. */
function hasHeader({ buffer, headersStart, payloadStart }: Inbound, prefix: Uint8Array): boolean {
  const last = payloadStart - prefix.length;
  for (let i = headersStart; i <= last; i++) {
    if (buffer[i] === prefix[0] && sameBytes(prefix, 0, prefix.length, buffer, i, i + prefix.length)) return true;
  }
  return false;
}
