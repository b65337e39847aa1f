/**
 * Validates publishes as they arrive, commits them in batches, and acknowledges them in arrival order. It allocates
 * nothing per message.
 */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, mayYetCommit, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import { CtrlMsg } from "../../protocol/messages/client_messages.ts";
import { type BufferMemory, BUFFERS } from "../../protocol/memory_buffers.ts";
import type { Recorder } from "../replica/mod.ts";
import { Text, tooLargeToDeliver } from "../../protocol/errors.ts";
import { Histogram } from "../../protocol/monitoring/histogram.ts";
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import type { CreateChannel, PackedMessages } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import type { Stored } from "../../protocol/operations/publish_outcomes.ts";
import { PubMsgOffsets } from "../../protocol/messages/publish_request.ts";
import { type Awaitable, isLater, type Millis } from "../../protocol/units.ts";
import type { Machine } from "../../streaming/mod.ts";
import { earlyRequestKey, type EarlyRequests } from "./early_requests.ts";
import { type KnownClient, KnownNames } from "./known_names.ts";
import {
  type PlainReplies,
  PublishReplies,
  type PublishRepliesDependencies,
  requestedMessage,
} from "./publish_replies.ts";
import type { PlainPublish, PublishBatch } from "./publish_batch.ts";
import { PublishQueue } from "./publish_queue.ts";
import type { RefusalReason, RefusedPublishes } from "./refused_publishes.ts";
import type { ReplyLog } from "./reply_log.ts";
import { StreamWrites } from "./stream_writes.ts";
import type { MemoryAdmission } from "../memory/mod.ts";

/** A batch is closed at this size regardless of its count, which keeps log entries small. Its buffer would double at 512 KiB. */
const BATCH_BYTES = 480 * 1024;
/** The shares of the buffer's limit from which publishers wait, and that are being committed at once. */
const WAITING_SHARE = 1 / 4, IN_FLIGHT_SHARE = 1 / 16;
const IN_FLIGHT_MIN = 1024 * 1024;
/** The acks of a batch this small are flushed at once if no other batch is in flight. */
const FEW_MESSAGES = 4;
/** An upper bound on what the sequence, timestamp and redelivery fields add to a delivered message. */
const DELIVERY_OVERHEAD = 10 + 11 + 2 + 6;
/**
 * Once the oldest batch has waited this long, publishers get backpressure. A freshly started server would otherwise be
 * so busy reading publishes that it handled its followers' replies late, and some publishers give up after 0.2 s
 * without an ack.
 */
const MAX_REPLY_DELAY: Millis = 50;

/** The recently applied STAN publishes. Publishes that are applied later are added. */
export interface KnownPublishes {
  readonly keys: {
    has(client: Uint8Array, start: number, end: number, guid: Uint8Array, guidStart: number, guidEnd: number): boolean;
  };
  /** The set includes everything applied after this time. */
  readonly since: Millis;
  /** No retry is expected after this time. */
  readonly until: Millis;
}

/** Learns the final outcome of each publish to a stream, even if the stream sends no reply. */
export interface PublishObserver {
  /** The publish has joined a batch. */
  queued(channel: string, message: Inbound): void;
  decided(channel: string, reply: Uint8Array, outcome: Stored | ApiError): void;
}

export class Publisher {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #journal: Journal;
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #replies: PublishReplies;
  readonly #offsets = new PubMsgOffsets();
  readonly #names: KnownNames;
  readonly #limit: number;
  readonly #queue: PublishQueue;
  readonly #earlyRequests: EarlyRequests | undefined;
  readonly #clustered: boolean;
  /** The number of publishes accepted since the start. */
  inMessages = 0;
  inBytes = 0;
  /** The server's own writes to streams. Its rules also limit the STAN publishes that go to a stream. */
  readonly writes: StreamWrites;
  readonly #memory: MemoryAdmission;
  /** Set by the MQTT broker, whose acks wait for streams. */
  observer: PublishObserver | undefined;
  /** The time from the arrival of a batch's first message to its ack, recorded for each of its messages. */
  readonly latency = new Histogram();
  /** The recently stored STAN publishes, while publishers may retry them after a leader change. */
  #known: KnownPublishes | undefined;
  /** The batches in flight, in order. */
  readonly #inFlight = new Set<PublishBatch>();
  /** Resolves when the newest batch in flight has its replies. */
  #newestReplies: Promise<void> | undefined;
  /** Whether the oldest batch had waited longer than {@link MAX_REPLY_DELAY} at the end of the last input. */
  #isLate = false;
  /** Prevents recursion when a commit completes synchronously. */
  #isSending = false;
  #waitingBytes = 0;
  readonly #buffer: BufferMemory;
  /** The most bytes that are being committed at once. Further full batches are queued. */
  readonly #inFlightMax: number;
  /** Resolves when backpressure ends. */
  #caughtUp: PromiseWithResolvers<void> | undefined;

  /** `batchMessages` is the maximum number of messages per batch, 1 to 65,535 (option `io_batch_size`). */
  constructor(
    deps: PublishRepliesDependencies & {
      machine: Machine;
      recorder: Recorder;
      batchMessages: number;
      memory: MemoryAdmission;
      earlyRequests: EarlyRequests | undefined;
      /** Whether followers buffer the requests, so that the next leader can replay them. */
      clustered: boolean;
    },
  ) {
    this.#clustered = deps.clustered;
    this.#memory = deps.memory;
    this.writes = new StreamWrites(deps.memory);
    this.#earlyRequests = deps.earlyRequests;
    this.#machine = deps.machine;
    this.#names = new KnownNames(deps.machine);
    this.#recorder = deps.recorder;
    this.#journal = deps.journal;
    this.#bus = deps.bus;
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#replies = new PublishReplies(deps);
    this.#limit = Math.max(1, Math.min(deps.batchMessages, 65_535));
    this.#buffer = deps.memory.budget.buffers.publishes;
    this.#inFlightMax = Math.max(IN_FLIGHT_MIN, Math.floor(IN_FLIGHT_SHARE * this.#buffer.limit));
    this.#queue = new PublishQueue(this.#limit, this.#inFlightMax + BATCH_BYTES);
  }

  /** The refusal counts by reason. */
  get refused(): RefusedPublishes {
    return this.#replies.refused;
  }

  /** No server lets more bytes wait for their commit. */
  get maxWaitingBytes(): number {
    return BUFFERS.publishes.maximum;
  }

  /** The bytes of the batches that are queued or in flight. */
  get #bytes(): number {
    return this.#waitingBytes + this.#queue.size;
  }

  /** Publishers get backpressure long before this, unless they are connected to another server or the commits stall. */
  get #isFull(): boolean {
    return this.#bytes > this.#buffer.limit;
  }

  #record(): void {
    this.#buffer.add(this.#bytes - this.#buffer.bytes);
  }

  /** Makes the refusals of all kinds of request final. */
  get replies(): ReplyLog {
    return this.#replies.replies;
  }

  /** Handles one STAN publish. */
  handle(message: Inbound): void {
    const { buffer } = message;
    const offsets = this.#offsets;
    if (!offsets.decode(buffer, message.payloadStart, message.payloadEnd)) {
      if (this.#isControl(message)) return;
      return this.#replies.refuseMalformed(message, offsets);
    }
    if (this.#replies.takeRefused(message, offsets)) return;
    if (offsets.guidEnd === offsets.guidStart) return this.#refuse(message, Text.invalidPublishRequest);
    const channel = this.#names.channelAt(buffer, offsets.subjectStart, offsets.subjectEnd);
    if (channel === undefined) {
      return this.#refuse(message, this.#names.refusalAt(buffer, offsets.subjectStart, offsets.subjectEnd));
    }
    if (this.#log.tracing) this.#traceReceived(buffer);
    const client = this.#names.clientOf(buffer, this.#offsets);
    if (this.#known !== undefined && this.#isStored(buffer, client, this.#known)) {
      return this.#replies.acknowledgeStored(message, offsets);
    }
    if (client === undefined) return this.#unknown(message);
    const size = offsets.dataEnd - offsets.dataStart + offsets.subjectEnd - offsets.subjectStart +
      offsets.replyEnd - offsets.replyStart + DELIVERY_OVERHEAD;
    const { maxPayload } = this.#bus;
    if (size > maxPayload) return this.#refuse(message, tooLargeToDeliver(size, maxPayload), "too_large");
    if (this.#isFull) {
      return this.#refuse(message, "stan: too many publishes are waiting", "busy");
    }
    // A channel that the store cannot create would stop every node once it was committed.
    const known = this.#machine.state.channels.get(channel);
    const isNew = known === undefined;
    const refusal = isNew ? this.#recorder.refusalOfChannel(channel) : undefined;
    if (refusal !== undefined) return this.#refuse(message, refusal);
    const overLimit = known?.stream && this.writes.rules?.refusalToGrow(known.stream, size);
    if (overLimit !== undefined) return this.#refuse(message, `stan: ${overLimit.description}`, "limit");
    const lack = this.#memory.holdsMessages ? this.#refusalToHold(channel, size) : undefined;
    if (lack !== undefined) return this.#refuse(message, `stan: ${lack}`, "limit");
    this.inMessages++;
    this.inBytes += message.payloadEnd - message.payloadStart;
    const batch = this.#queue.batchFor(channel, isNew);
    if (batch.count === 0) batch.began = this.#clock.now();
    batch.add(channel, buffer, offsets, message.replyStart, message.replyEnd, client.id);
    this.#added(batch);
  }

  /** For the memory store. A channel at a limit evicts messages, and grows only by the difference. */
  #refusalToHold(name: string, size: number): string | undefined {
    const { count = 0, bytes = 0 } = this.#recorder.channels.get(name)?.messages ?? {};
    const channel = this.#machine.state.channels.get(name);
    const { maxMessages = 0, maxBytes = 0 } = channel?.limits ?? {};
    if (maxBytes > 0 && bytes + size > maxBytes) return undefined;
    const evicted = maxMessages > 0 && count >= maxMessages ? bytes / count : 0;
    return this.#memory.refusalToStore(channel ?? { name, stream: undefined }, size - evicted);
  }

  #added(batch: PublishBatch): void {
    if (batch.count >= this.#limit || batch.size >= BATCH_BYTES) {
      if (this.#queue.close(batch)) this.#sendFull();
      else this.flush();
    }
    this.#record();
    const isFull = this.#bytes > WAITING_SHARE * this.#buffer.limit;
    if (!this.#isLate && !isFull) return;
    this.#caughtUp ??= Promise.withResolvers();
    // One more read of each of many publishers would be a multiple of the allowance.
    this.#bus.holdBack?.(this.#caughtUp.promise, isFull);
  }

  #sendFull(): void {
    while (this.#waitingBytes < this.#inFlightMax) {
      const batch = this.#queue.takeFull();
      if (batch === undefined) return;
      this.#send(batch);
    }
  }

  /**
   * Handles a JetStream publish to an existing channel, stored under `subject`. `conditional` is true if it has
   * preconditions to check. Returns false if too many publishes are waiting.
   */
  handlePlain(channel: string, subject: Uint8Array, message: Inbound, conditional: boolean): boolean {
    if (this.#isFull) return false;
    this.inMessages++;
    this.inBytes += message.payloadEnd - message.headersStart;
    const batch = this.#queue.batchFor(channel, false);
    if (batch.count === 0) batch.began = this.#clock.now();
    batch.addPlain(channel, subject, message, conditional);
    this.observer?.queued(channel, message);
    this.#added(batch);
    return true;
  }

  /**
   * As {@link handlePlain}, for a deletion. A batch is refused as a whole, so on an almost full disk the deletion gets its
   * own, which may use the headroom.
   */
  handleDeletion(channel: string, subject: Uint8Array, message: Inbound, freesNothing: boolean): boolean {
    const bytes = this.#queue.size + 2 * BATCH_BYTES + this.#bus.maxPayload;
    const hasSpace = this.#recorder.policy.refusalToGrow(channel, bytes) === undefined &&
      this.#journal.hasSpaceFor?.(bytes) !== false;
    if (hasSpace) return this.handlePlain(channel, subject, message, true);
    this.flush();
    if (this.#isFull) return false;
    this.#queue.batchFor(channel, false).deletion = { writeClass: freesNothing ? "addition" : "removal" };
    const isQueued = this.handlePlain(channel, subject, message, true);
    this.flush();
    return isQueued;
  }

  /** As {@link handlePlain}, for the messages of an atomic batch: they are consecutive in one operation. */
  handleAtomic(channel: string, publishes: readonly PlainPublish[]): boolean {
    if (this.#isFull) return false;
    this.inMessages += publishes.length;
    for (const { message } of publishes) this.inBytes += message.payloadEnd - message.headersStart;
    const batch = this.#queue.batchFor(channel, false);
    if (batch.count === 0) batch.began = this.#clock.now();
    batch.addAtomic(channel, publishes);
    this.#added(batch);
    return true;
  }

  /** The size of the batches that are queued or in flight, and of the server's own writes. */
  get unstoredBytes(): number {
    return this.#bytes + this.writes.reservedBytes;
  }

  /** The JetStream publishes that are queued or in flight. */
  get unstoredCount(): number {
    let count = 0;
    const add = ({ plainCount }: PublishBatch) => (count += plainCount, false);
    this.#inFlight.forEach(add);
    this.#queue.some(add);
    return count;
  }

  /** Returns the sizes of the JetStream publishes and own writes that are queued or in flight, by channel. */
  unstoredByChannel(): ReadonlyMap<string, number> {
    const sizes = new Map(this.writes.reserved);
    const add = ({ channels, plainBytes }: PublishBatch) => {
      plainBytes.forEach((bytes = 0, place) => sizes.set(channels[place]!, (sizes.get(channels[place]!) ?? 0) + bytes));
      return false;
    };
    this.#inFlight.forEach(add);
    this.#queue.some(add);
    return sizes;
  }

  /** Sets the object that replies to JetStream publishes. */
  setPlainReplies(replies: PlainReplies): void {
    this.#replies.plain = replies;
  }

  /** Replays a buffered STAN publish, unless it is already stored; its ack is then repeated elsewhere. */
  handleLate(message: Inbound, known: KnownPublishes): void {
    if (!this.isKnown(message, known)) this.handle(message);
  }

  /** Whether the request is a STAN publish that is already stored. */
  isKnown({ buffer, payloadStart, payloadEnd }: Inbound, known: KnownPublishes): boolean {
    return this.#offsets.decode(buffer, payloadStart, payloadEnd) &&
      this.#isStored(buffer, this.#names.clientOf(buffer, this.#offsets), known);
  }

  /** After a leader change, a retry of one of the `known` publishes is acknowledged without being stored again. */
  expectAgain(known: KnownPublishes | undefined): void {
    this.#known = known;
  }

  /** An unknown client may have closed after its last message, so the client id in the request is used. */
  #isStored(buffer: Uint8Array, client: KnownClient | undefined, { keys }: KnownPublishes): boolean {
    const { guidStart, guidEnd, clientStart, clientEnd } = this.#offsets;
    if (client === undefined) return keys.has(buffer, clientStart, clientEnd, buffer, guidStart, guidEnd);
    return keys.has(client.id, 0, client.id.length, buffer, guidStart, guidEnd);
  }

  /** Commits the queued batches, unless enough are in flight; they then keep growing. */
  batchEnded(): void {
    const [oldest] = this.#inFlight;
    this.#isLate = oldest !== undefined && this.#clock.now() - oldest.began > MAX_REPLY_DELAY;
    if (this.#isSending) return;
    this.#isSending = true;
    const inFlight = this.#inFlightMax;
    while (
      this.#inFlight.size < this.#journal.commitsAtOnce && (this.#inFlight.size === 0 || this.#waitingBytes < inFlight)
    ) {
      const batch = this.#queue.take();
      if (batch === undefined) break;
      this.#send(batch);
    }
    this.#isSending = false;
  }

  /** Proposes all queued batches, so that the next commit follows them. Resolves when they have their replies. */
  flush(): Awaitable<void> {
    let replied: Awaitable<void> = undefined;
    for (let batch = this.#queue.take(); batch !== undefined; batch = this.#queue.take()) replied = this.#send(batch);
    return replied;
  }

  /** As {@link flush}, but also waits for the batches that were already in flight. */
  drain(): Awaitable<void> {
    this.flush();
    return this.#inFlight.size === 0 ? undefined : this.#newestReplies;
  }

  /** As {@link flush}, if there are messages for this channel. */
  flushChannel(channel: string): void {
    if (this.#queue.some((batch) => batch.holds(channel))) this.flush();
  }

  /** As {@link flush}, if there are messages of this client. */
  flushClient(clientId: string): void {
    const id = new TextEncoder().encode(clientId);
    if (this.#queue.some((batch) => batch.isFrom(id))) this.flush();
  }

  /** Called periodically. */
  maintain(): void {
    this.#queue.maintain();
    this.#forgetKnown();
  }

  /** Channels may have become streams that STAN clients cannot publish to. */
  streamsChanged(): void {
    this.#names.streamsChanged();
  }

  /** Clients have connected or closed, so the cached ones may be stale. */
  clientsChanged(): void {
    this.#names.clientsChanged();
  }

  #send(batch: PublishBatch): Awaitable<void> {
    this.#inFlight.add(batch);
    this.#waitingBytes += batch.size;
    this.#forgetKnown();
    try {
      const operations = batch.operations(this.#clock.wall(), (name) => this.#preparing(name));
      const outcomes = this.#journal.commit(operations);
      if (isLater(outcomes)) {
        return this.#newestReplies = outcomes.then(
          (done) => this.#committed(batch, done),
          (error: unknown) => this.#failed(batch, error),
        );
      }
      this.#committed(batch, outcomes);
    } catch (error) {
      this.#failed(batch, error);
    }
  }

  /** Drops the known publishes once no retry is expected any more. */
  #forgetKnown(): void {
    if (this.#known !== undefined && this.#clock.now() > this.#known.until) this.#known = undefined;
  }

  /** Returns the operation that must precede the channel's messages, if any. */
  #preparing(channel: string): CreateChannel | undefined {
    return this.#machine.state.channels.has(channel) ? undefined : { kind: "create channel", channel };
  }

  #committed(batch: PublishBatch, outcomes: readonly Outcome[]): void {
    this.#replies.committed(batch, outcomes);
    this.latency.add((this.#clock.now() - batch.began) / 1_000, batch.count);
    if (batch.count <= FEW_MESSAGES && this.#inFlight.size === 1) this.#bus.push?.();
    this.#release(batch);
  }

  /** Repeats the acks that an earlier leader may not have sent. */
  acknowledgeAgain(messages: PackedMessages): void {
    this.#replies.again(messages);
  }

  /** Repeats the reply to a JetStream publish that an earlier leader committed. */
  replyAgain(channel: string, subject: Uint8Array, outcome: Stored | ApiError): void {
    this.#replies.plain?.reply(channel, subject, outcome);
  }

  #failed(batch: PublishBatch, error: unknown): void {
    if (!(error instanceof NotCommitted)) throw error;
    // In a cluster, followers have buffered these requests, so the next leader replays and acknowledges them.
    if (!mayYetCommit(error)) this.#replies.failed(batch, error);
    this.#release(batch);
  }

  #release(batch: PublishBatch): void {
    this.#inFlight.delete(batch);
    this.#waitingBytes -= batch.size;
    this.#queue.release(batch);
    this.batchEnded();
    this.#record();
    if (this.#caughtUp === undefined || this.#bytes > WAITING_SHARE * this.#buffer.limit / 2) return;
    this.#caughtUp.resolve();
    this.#caughtUp = undefined;
  }

  /** Refuses the request that was decoded last. */
  #refuse(message: Inbound, error: string, reason?: RefusalReason): void {
    this.#replies.refuse(message, this.#offsets, error, reason);
  }

  #traceReceived(buffer: Uint8Array): void {
    const { clientId, guid, channel } = requestedMessage(buffer, this.#offsets);
    this.#log.trace(`[Client:${clientId}] Received message from publisher subj=${channel} guid=${guid}`);
  }

  /** Whether this is a server's own control message, which shares the publish subject. */
  #isControl(message: Inbound): boolean {
    try {
      return CtrlMsg.decode(message.buffer, message.payloadStart, message.payloadEnd).type >= 0;
    } catch {
      return false;
    }
  }

  /** With partitioning, the request may have overtaken its client's connect. */
  #unknown(message: Inbound): void {
    const { connIdStart, connIdEnd, clientStart, clientEnd } = this.#offsets;
    const clientId = new TextDecoder().decode(message.buffer.subarray(clientStart, clientEnd));
    const key = earlyRequestKey(latin1(message.buffer, connIdStart, connIdEnd), clientId);
    const waits = this.#earlyRequests?.wait(key, message, (copy) => this.#retry(copy), (copy) => {
      this.#offsets.decode(copy.buffer, copy.payloadStart, copy.payloadEnd);
      this.#refuse(copy, Text.invalidPublishRequest);
    });
    if (waits !== true) this.#refuse(message, Text.invalidPublishRequest);
  }

  #retry(message: Inbound): void {
    this.handle(message);
    this.#clock.soon(() => this.flush());
  }
}
