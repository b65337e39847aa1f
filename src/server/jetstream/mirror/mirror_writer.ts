/**
 * Replicates one origin stream into a mirror or a sourcing stream, in order and without duplicates.
 *
 * Each entry names the origin sequence that precedes it, and replicas store it only in that place, so a commit with an
 * unknown outcome can be repeated. A message that the stream refuses blocks the ones after it: it is never skipped.
 */
import { type Clock, sleep } from "../../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../../ports/journal.ts";
import type { Log } from "../../../ports/log.ts";
import type { MessageBus } from "../../../ports/message_bus.ts";
import { assert, required } from "../../../protocol/assert.ts";
import {
  type ApiError,
  ApiErrors,
  MILLISECOND,
  notStored,
  sourceKey,
  type StreamSource,
} from "../../../protocol/jetstream/mod.ts";
import type { CopyDoubts } from "../../../protocol/monitoring/diagnosis.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Publish } from "../../../protocol/operations/operations.ts";
import type { Outcome } from "../../../protocol/operations/outcomes.ts";
import { PublishOutcomes } from "../../../protocol/operations/publish_outcomes.ts";
import type { Millis, Nanos, Sequence } from "../../../protocol/units.ts";
import {
  asStream,
  type Channel,
  type CopyProgress,
  copyProgress,
  identifications,
  type Machine,
  type OriginIdentity,
  type Stream,
} from "../../../streaming/mod.ts";
import type { StreamWrite, StreamWrites } from "../../publish/mod.ts";
import type { MessageStores } from "../read/stored_copy.ts";
import type { MessageSink, OriginMessage } from "./message_sink.ts";
import { type Batch, BatchBuilder } from "./mirror_batch.ts";
import { NOT_FLOW_CONTROLLED } from "./mirror_origin.ts";
import { NEW_MIRROR } from "./mirror_protocol.ts";
import { MirrorReader, type ReadOrigin } from "./mirror_reader.ts";
import type { ConsumerIdentity } from "./origin_client.ts";
import { resumedOrigin } from "./source_positions.ts";
import type { StoredCopies } from "./copy_evidence.ts";
import { inTurn } from "./commit_turns.ts";
import { findCopies } from "./stored_copies.ts";
import { allSupport, Feature, supports } from "../../../protocol/features.ts";
import { hasLifetimes } from "../../../protocol/moved_times.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import { fnv1a } from "../../../protocol/bytes/text.ts";

const MESSAGES_PER_COMMIT = 1_000;
/** What a queued message takes beside its bytes. */
const MESSAGE_OVERHEAD = 500;
/** A commit of this size leaves garbage that a small server may have to collect. */
const LARGE_COMMIT = 128 * 1024;
/** Backoff while the stream is full or the journal is busy. */
const RETRY_FIRST: Millis = 50;
const RETRY_LAST: Millis = 2_000;
/** How long missed messages, and an unverified position, are reported. */
const MISSED_LIFETIME: Millis = 3_600_000;
/** nats-server's error codes for a mirror and a source that cannot read their origin. */
const MIRROR_FAILED = 10029;
const SOURCE_FAILED = 10045;
/** The progress of a deleted stream. */
const UNKNOWN = {
  time: 0,
  atPosition: { time: 0, kind: "lower bound" },
  created: 0,
  identity: 0,
  wasRestarted: false,
} as const;

export interface WriterDependencies extends MessageStores {
  readonly writes: StreamWrites;
  readonly machine: Machine;
  readonly journal: Journal;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly nuid: Nuid;
  readonly log: Log;
  /** This server's JetStream domain; empty if it has none. */
  readonly domain: string;
}

export class MirrorWriter implements MessageSink {
  readonly #deps: WriterDependencies;
  readonly #channel: string;
  readonly #origin: StreamSource;
  #read: ReadOrigin;
  #reader: MirrorReader;
  readonly #created: Nanos;
  /** The name of its consumer on the origin. */
  readonly consumerName: string;
  /** Updated only between commits: during one, the machine's value may be ahead of the store and may be rolled back. */
  position: Sequence;
  /** Messages after `position`, in ascending order. */
  #queue: OriginMessage[] = [];
  #queueBytes = 0;
  /** Callbacks that wait for `position` to reach a sequence, in ascending order. */
  #waiters: { readonly sequence: Sequence; readonly callback: () => void }[] = [];
  #builder: BatchBuilder | undefined;
  /** Why the next message cannot be stored. */
  #refusal: ApiError | undefined;
  /** The messages that the origin removed first: `count` after `position`, and `earlier` before it. */
  #missed = { position: 0, count: 0, earlier: 0, at: -Infinity };
  /** The removed messages that may have matched the filter. */
  #unread = { count: 0, isCertain: false, at: -Infinity };
  /** The last position at which the copy has continued without evidence of its origin. */
  #unverified = { position: 0, at: -Infinity };
  /** Set during the commit of a restart. A session that began then would skip messages up to the former position. */
  #restarting: Promise<void> | undefined;
  #isWriting = false;
  #isStopped = false;
  /** The last request to start over. A command repeats its request until it has a reply. */
  #reset: { readonly id: string; readonly result: Promise<string | undefined> } | undefined;

  constructor(deps: WriterDependencies, copy: ReadOrigin & { readonly channel: string }) {
    const { channel, origin, identity } = copy;
    this.#deps = deps;
    this.#channel = channel;
    this.#origin = origin;
    const { stream } = asStream(deps.machine.state.channels.get(channel));
    this.#created = stream.created;
    this.position = this.#applied.position;
    this.consumerName = identity.name;
    this.#read = { ...copy, origin: resumedOrigin(stream, origin) };
    this.#reader = new MirrorReader(deps, this.#read, this);
  }

  start(): void {
    this.#reader.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#reader.close();
  }

  /** Applies the settings that are no part of the origin's key. The consumer on the origin stays. */
  update(configured: StreamSource): void {
    const origin = this.#stream && resumedOrigin(this.#stream, configured);
    if (origin === undefined || JSON.stringify(origin) === JSON.stringify(this.#read.origin)) return;
    this.#reader.close();
    this.#read = { ...this.#read, origin };
    this.#reader = new MirrorReader(this.#deps, this.#read, this);
    this.#reader.start();
  }

  /** Stops, and deletes the consumer on the origin. */
  retire(done: () => void): void {
    this.#isStopped = true;
    this.#reader.retire(done);
  }

  admits(message: OriginMessage): boolean {
    if (message.payload.length >= LARGE_COMMIT) this.#deps.memory.budget.reclaim();
    return this.#deps.memory.budget.copies.admits(this, memoryOf([message]));
  }

  push(message: OriginMessage): void {
    assert(message.sequence > (this.#queue.at(-1)?.sequence ?? 0), "messages are queued in ascending order");
    this.#queue.push(message);
    this.#count(memoryOf([message]));
    if (this.#isWriting) return;
    this.#isWriting = true;
    this.#deps.clock.soon(() => void this.#write());
  }

  whenStored(callback: () => void): void {
    if (this.#restarting !== undefined) return void this.#restarting.then(() => this.whenStored(callback));
    const last = this.#queue.at(-1);
    if (last === undefined) callback();
    else this.#waiters.push({ sequence: last.sequence, callback });
  }

  get progress(): CopyProgress {
    return { ...this.#applied, position: this.position };
  }

  get #applied(): CopyProgress {
    const channel = this.#stream && this.#deps.machine.state.channels.get(this.#channel);
    return channel === undefined
      ? { ...UNKNOWN, position: this.position }
      : copyProgress(asStream(channel), sourceKey(this.#origin));
  }

  async findCopies(sequences: readonly Sequence[]): Promise<StoredCopies | undefined> {
    const channel = this.#deps.machine.state.channels.get(this.#channel);
    return channel && this.#stream && await findCopies(this.#deps, asStream(channel), this.#origin, sequences);
  }

  get hasLifetimes(): boolean {
    return this.#stream !== undefined && hasLifetimes(this.#stream.config);
  }

  get isMirror(): boolean {
    return this.#stream?.config.mirror !== undefined;
  }

  async restart(): Promise<void> {
    const { machine, journal, log } = this.#deps;
    const { position } = this;
    const [channel, stream] = [machine.state.channels.get(this.#channel), this.#stream];
    if (channel === undefined || stream === undefined || !allSupport(journal, Feature.originTimes)) return;
    const source = { channel: channel.name, incarnation: channel.incarnation, origin: sourceKey(this.#origin) };
    assert(!this.isMirror, "a mirror holds each sequence once");
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#restarting = promise;
    try {
      await journal.commit([{ kind: "restart source", ...source, position }]);
    } catch (error) {
      // The next session finds the recreated origin again.
      if (!(error instanceof NotCommitted)) throw error;
    }
    this.#advance();
    if (this.#restarting === promise) this.#restarting = undefined;
    resolve();
    if (this.position > 0) return;
    this.#unverified = { position: 0, at: -Infinity };
    log.warn(
      `Stream "${stream.config.name}": its source "${this.#origin.name}" was reset, recreated or possibly restored after message ${position}, ` +
        "and is copied from its beginning",
    );
  }

  async identify(found: OriginIdentity): Promise<boolean> {
    const { machine, journal } = this.#deps;
    const channel = machine.state.channels.get(this.#channel);
    if (channel === undefined || this.#stream === undefined) return false;
    const operations = identifications(asStream(channel), sourceKey(this.#origin), found);
    if (operations.length === 0 || !allSupport(journal, Feature.originIdentities)) return true;
    try {
      await journal.commit(operations);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      return false;
    }
    return true;
  }

  missed(count: number): void {
    const { position } = this;
    // Every connection finds the same gap until a message is copied.
    const known = this.#missed.position === position ? this.#missed.count : 0;
    if (count <= known) return;
    const earlier = Math.max(0, this.doubts().missed - known);
    this.#missed = { position, count, earlier, at: this.#deps.clock.now() };
    this.#deps.log.warn(
      `Stream "${this.#stream?.config.name}": its origin "${this.#origin.name}" has removed ${count} message(s) ` +
        "that are not stored here",
    );
  }

  unread(count: number, isCertain: boolean): void {
    if (count === 0) return;
    const earlier = this.doubts().unread;
    const at = this.#deps.clock.now();
    this.#unread = { count: count + (earlier?.count ?? 0), isCertain: isCertain || earlier?.isCertain === true, at };
    if (!isCertain) return;
    this.#deps.log.warn(
      `Stream "${this.#stream?.config.name}": its origin "${this.#origin.name}" has removed ${count} unread message(s) ` +
        "that may have matched the filter",
    );
  }

  unverified(position: Sequence): void {
    const isKnown = this.#unverified.position === position;
    this.#unverified = { position, at: this.#deps.clock.now() };
    if (isKnown) return;
    const remedy = this.isMirror ? NEW_MIRROR : 'run "source reset"';
    this.#deps.log.warn(
      `Stream "${this.#stream?.config.name}": its origin "${this.#origin.name}" cannot be verified. If it was ` +
        `replaced, its messages up to ${position} are not copied: ${remedy}`,
    );
  }

  askOrigin(): void {
    this.#reader.askOrigin();
  }

  doubts(): CopyDoubts {
    const { count, earlier, at } = this.#missed;
    const isRecent = (time: Millis) => this.#deps.clock.now() - time < MISSED_LIFETIME;
    const unverified = isRecent(this.#unverified.at) ? this.#unverified.position : 0;
    const unread = isRecent(this.#unread.at) ? this.#unread : undefined;
    return {
      missed: isRecent(at) ? earlier + count : 0,
      unread,
      isUnidentified: this.#reader.isUnidentified,
      unverified,
      pause: this.#reader.status.pause ?? 0,
    };
  }

  replaced(consumer: string): void {
    this.#deps.log.warn(
      `Stream "${this.#stream?.config.name}": deleted consumer ${consumer} of "${this.#origin.name}", ` +
        "which an earlier stream of this name had left",
    );
  }

  /** Makes a source copy its origin from the beginning. Returns why that is not possible now. */
  startOver(id: string): Promise<string | undefined> {
    if (this.#reset?.id === id) return this.#reset.result;
    if (this.#isWriting) return Promise.resolve("it is storing messages: try again when it is idle");
    return (this.#reset = { id, result: this.#reader.startOver() }).result;
  }

  /** The lag and the error that stream info reports. The lag includes messages that are received but not stored. */
  status(): { readonly lag: number; readonly active: number; readonly error?: ApiError } {
    const { heardAt, pending } = this.#reader.status;
    const active = heardAt === undefined ? -1 : Math.round((this.#deps.clock.now() - heardAt) * MILLISECOND);
    const status = { lag: pending + this.#queue.length, active };
    const error = this.#reader.problem ?? this.#refusal;
    if (error === undefined) return status;
    const { isMirror } = this;
    if (error === NOT_FLOW_CONTROLLED) return { ...status, error: withoutFlowControl(isMirror) };
    const code = error.err_code || (isMirror ? MIRROR_FAILED : SOURCE_FAILED);
    return { ...status, error: { ...error, err_code: code } };
  }

  /** Returns `undefined` once the stream is deleted, even if another one has taken its name. */
  get #stream(): Stream | undefined {
    const stream = this.#deps.machine.state.channels.get(this.#channel)?.stream;
    return stream?.created === this.#created ? stream : undefined;
  }

  async #write(): Promise<void> {
    const { clock, memory } = this.#deps;
    const pauses = new Pauses(clock);
    let retryAfter = RETRY_FIRST;
    while (!this.#isStopped && this.#queue.length > 0 && this.#stream !== undefined) {
      const before = this.position;
      const writeNext = () => this.#writeNext();
      const isLarge = this.#queueBytes >= LARGE_COMMIT;
      if (!await (isLarge ? inTurn(memory.budget.copies, writeNext) : writeNext())) continue;
      if (this.position > before) retryAfter = RETRY_FIRST;
      else if (!this.#isStopped) {
        if (this.#queue.length > 1 && this.#deps.memory.budget.copies.isShort) this.#dropAfter(1);
        await sleep(clock, retryAfter);
        retryAfter = Math.min(2 * retryAfter, RETRY_LAST);
      }
      // A standalone server may commit without yielding to the event loop.
      if (pauses.isDue) await pauses.pause();
    }
    // What is left belongs to a stopped writer or a deleted stream.
    this.#deps.memory.budget.copies.set(this, 0);
    this.#isWriting = false;
  }

  /** Returns whether it has tried a commit. */
  async #writeNext(): Promise<boolean> {
    const { machine, writes } = this.#deps;
    const [channel, stream] = [machine.state.channels.get(this.#channel), this.#stream];
    if (this.#isStopped || this.#queue.length === 0 || channel === undefined || stream === undefined) return false;
    const { operations, oversized } = this.#nextBatch(stream);
    if (operations.length === 0) {
      this.#rejectOversized(required(oversized, "the reason for an empty batch"));
      return false;
    }
    this.#refusal = await writes.run((write) => this.#commit(channel, operations, write));
    this.#advance();
    return true;
  }

  #count(bytes: number): void {
    this.#queueBytes += bytes;
    this.#deps.memory.budget.copies.set(this, this.#isStopped ? 0 : this.#queueBytes);
  }

  #nextBatch(stream: Stream): Batch {
    const { config } = stream;
    const isExact = allSupport(this.#deps.journal, Feature.originTimes);
    if (this.#builder?.config !== config || this.#builder.isExact !== isExact) {
      this.#builder = new BatchBuilder(this.#channel, this.#origin, config, isExact);
    }
    // Replicas accept any predecessor for an origin's first message, so a refusal of it would not stop the second one.
    const count = this.position === 0 || this.#refusal !== undefined ? 1 : MESSAGES_PER_COMMIT;
    return this.#builder.build(
      this.#queue.slice(0, count),
      this.position,
      this.#deps.clock.wall(),
      timeStep(stream),
    );
  }

  /** Returns the first refusal. */
  async #commit(channel: Channel, operations: readonly Publish[], write: StreamWrite): Promise<ApiError | undefined> {
    const overLimit = write.admit(channel, operations.reduce((sum, { messages }) => sum + messages.bytes.length, 0));
    if (overLimit !== undefined) return overLimit;
    let outcomes: readonly Outcome[];
    try {
      outcomes = await this.#deps.journal.commit(operations);
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      return error.code === "store" || error.code === "too-large" ? notStored(error.message) : undefined;
    }
    write.committed(operations, outcomes);
    for (const [place, outcome] of outcomes.entries()) {
      const results = new PublishOutcomes(outcome);
      for (let left = operations[place]?.messages.count ?? 0; left > 0; left--) {
        const result = results.next();
        if (!("sequence" in result)) return result;
      }
    }
  }

  #advance(): void {
    const position = this.position = this.#applied.position;
    const stored = this.#queue.findIndex(({ sequence }) => sequence > position);
    const freed = memoryOf(this.#queue.splice(0, stored < 0 ? Infinity : stored));
    this.#count(-freed);
    if (freed >= LARGE_COMMIT) this.#deps.memory.budget.reclaim();
    while ((this.#waiters[0]?.sequence ?? Infinity) <= position) this.#waiters.shift()?.callback();
  }

  /** Reads the origin again later: by then the limit may be raised, or the message deleted there. */
  #rejectOversized(sequence: Sequence): void {
    const { description, ...codes } = ApiErrors.messageTooLarge;
    const remedy = `raise max_msg_size, or delete message ${sequence} from "${this.#origin.name}"`;
    this.#dropAfter(0, { ...codes, description: `${description}: ${remedy}` });
  }

  /** Keeps `count` queued messages, and ends the session. The next one begins once those are stored. */
  #dropAfter(count: number, error?: ApiError): void {
    const dropped = this.#queue.splice(count);
    this.#count(-memoryOf(dropped));
    this.#reader.status.pending += dropped.length;
    this.#waiters = [];
    this.#reader.reconnect(error);
  }
}

/**
 * Two streams that shared a durable consumer would acknowledge each other's messages, so the name depends on the
 * creation time too: the origin's other mirrors may have the same stream name and no domain.
 */
export function consumerIdentities(
  { config, created, inherited = [] }: Stream,
  domain: string,
): (origin: StreamSource) => ConsumerIdentity {
  const [prefix, kind] = config.mirror === undefined ? ["JS_SRC", "src"] : ["JS_MIRROR", "mirror"];
  const metadata = { [`_nats.${kind}.stream`]: config.name, ...(domain && { [`_nats.${kind}.domain`]: domain }) };
  const common = `${prefix}_${created.toString(36)}_`;
  const names = new Map(inherited.map(({ key, consumer }) => [key, consumer]));
  return (origin) => {
    const id = fnv1a(`${domain} ${config.name} ${sourceKey(origin)}`).toString(36);
    // A consumer that the user created is not renamed, but a new deliver subject needs a new writer.
    const suffix = origin.consumer === undefined ? "" : ` ${origin.consumer.deliver_subject}`;
    return { name: (names.get(sourceKey(origin)) ?? common + id) + suffix, metadata };
  };
}

function withoutFlowControl(isMirror: boolean): ApiError {
  const description = `stream ${isMirror ? "mirror" : "source"} consumer requires flow control ack policy`;
  return { code: 400, err_code: isMirror ? 10214 : 10217, description };
}

function memoryOf(messages: readonly OriginMessage[]): number {
  return messages.reduce((sum, { subject, payload }) => sum + MESSAGE_OVERHEAD + subject.length + payload.length, 0);
}

function timeStep(stream: Stream): Nanos {
  return supports(stream, Feature.ownTimestamps) ? 1n : 0n;
}
