/**
 * The only door to the streaming state. Everything here is synchronous and pure but for its own state: time comes in as
 * an argument, what must happen comes out as effects. The same machine runs alone and in a cluster.
 */
import type { DeliveryFact, Operation, PackedMessages, Publish } from "../protocol/operations.ts";
import { isRefusal, type Outcome, type Refusal } from "../protocol/outcomes.ts";
import type { Millis, Nanos, Sequence } from "../protocol/units.ts";
import {
  createChannel,
  deleteChannel,
  expire,
  idled,
  keepChannel,
  planChannel,
  publish,
  setLimits,
} from "./channel.ts";
import { correctTime } from "./channel_time.ts";
import { connect, disconnect, heartbeat, heartbeatDue, pinged } from "./clients.ts";
import { restartConsumer } from "./consumer_restart.ts";
import { deleteConsumer, setConsumer } from "./consumers.ts";
import { recallOrigin } from "./copies.ts";
import { Context, type MachineSettings } from "./context.ts";
import { acknowledge, deliver } from "./delivery.ts";
import { settleOriginal } from "./dead_letters.ts";
import { digestAfter } from "./digest.ts";
import type { Effect, WakeKey } from "./effects.ts";
import { follow, lead, learn, recollect, statement, type TimestampOf } from "./leader_state.ts";
import { checkpointAckState, type ClockReading } from "./ack_state.ts";
import { type AckedDelivery, acknowledgeUpTo, learnDelivered, postpone } from "./consumer_acks.ts";
import { endDispatch, markSent, nextDeliveries, skipMissing } from "./dispatch.ts";
import { releaseRemoved } from "./removed_messages.ts";
import type { StoredId } from "./message_ids.ts";
import { judge, unjudge } from "./publish_conditions.ts";
import type { KnownPublishes } from "./recent_publishes.ts";
import { missing, offerQueued, overdue, redeliverAll, sentLate, undelivered } from "./redelivery.ts";
import { encodeSnapshot, type FirstOf, recentPublishes, restoreSnapshot, SnapshotWriter } from "./snapshot.ts";
import { type Channel, type Client, type Consumer, emptyState, type State, type Subscription } from "./state.ts";
import { deleteMessage } from "./holes.ts";
import { checkpoint, isSettled } from "./checkpoints.ts";
import { settleMessages } from "./needs.ts";
import { purge } from "./purge.ts";
import { afterStreamChange, beforeStreamChange, measured, refusalBySeal } from "./stream_changes.ts";
import { Replay } from "./stream_replay.ts";
import type { StreamSummary } from "./stream_summary.ts";
import { setStream } from "./streams.ts";
import { revoke, subscribe, unsubscribe } from "./subscription_lifecycle.ts";

export type { MachineSettings } from "./context.ts";

const ALLOWED = { kind: "allowed" } as const;

export class Machine {
  readonly state: State;
  readonly #context: Context;
  /** A snapshot that is being written. */
  #writing: SnapshotWriter | undefined;

  /** `state`: what was recovered from a store ({@link recoverState}); empty when absent. */
  constructor(settings: MachineSettings, state: State = emptyState()) {
    this.state = state;
    this.#context = new Context(state, settings);
  }

  /** Whether {@link lead} was called last, rather than {@link follow}. */
  get leading(): boolean {
    return this.#context.leading;
  }

  /** Whether a Raft log, rather than the store, restores the state after a restart. */
  get isClustered(): boolean {
    return this.#context.settings.clustered !== false;
  }

  /** Effects since the last take, in order. */
  takeEffects(): Effect[] {
    return this.#context.take();
  }

  // Replicated: the same calls in the same order on every replica.

  /**
   * Applies an operation agreed at `index`. The messages of a publish and the creation of a channel are in the store
   * already; what else must be stored comes out as "store …" and "forget …" effects, together with "sent" and "acked"
   * ones for pending messages that changed hands.
   */
  apply(operation: Operation, index: number, now: Millis): Outcome {
    if (this.#writing !== undefined) this.#beforeOperation(operation);
    const channel = "channel" in operation ? this.state.channels.get(operation.channel) : undefined;
    if (channel?.stream !== undefined) beforeStreamChange(this.#context, channel, operation);
    const outcome = refusalBySeal(this.state, operation) ?? this.#apply(operation, index, now);
    releaseRemoved(this.#context, operation);
    if (channel?.stream !== undefined && outcome.kind !== "channel deleted") {
      afterStreamChange(this.#context, channel, operation.kind);
    }
    this.state.digest = digestAfter(this.state, operation, outcome);
    return outcome;
  }

  #apply(operation: Operation, index: number, now: Millis): Outcome {
    const context = this.#context;
    switch (operation.kind) {
      case "publish": {
        const outcome = publish(context, operation, now);
        if (operation.original === undefined || isRefusal(outcome)) return outcome;
        settleOriginal(context, operation.original);
        const from = this.state.channels.get(operation.original.channel);
        if (from?.stream !== undefined) afterStreamChange(context, from, "expire");
        return outcome;
      }
      case "create channel":
        return createChannel(context, operation, index, now);
      case "delete channel":
        return deleteChannel(context, operation, now);
      case "connect":
        return connect(context, operation, now);
      case "disconnect":
        return disconnect(context, operation, now);
      case "subscribe":
        return subscribe(context, operation, now);
      case "unsubscribe":
        return unsubscribe(context, operation, now);
      case "expire":
        return expire(context, operation);
      case "set limits":
        return setLimits(context, operation, now);
      case "set stream":
        return setStream(context, operation, now);
      case "set consumer":
        return setConsumer(context, operation, now);
      case "restart consumer":
        return restartConsumer(context, operation, now);
      case "delete consumer":
        return deleteConsumer(context, operation);
      case "delete message":
        return deleteMessage(context, operation);
      case "settle messages":
        return settleMessages(context, operation);
      case "purge":
        return purge(context, operation);
      case "correct time":
        return correctTime(context, operation);
    }
  }

  /**
   * Whether `create channel` will be accepted: asked before the channel's store is made. Fine when it exists already.
   * May be asked for several operations before they are applied in the same order.
   */
  mayCreate(channel: string): Refusal | { readonly kind: "allowed" } {
    return planChannel(this.#context, channel) ?? ALLOWED;
  }

  /** Returns why the publish will be refused as a whole; `undefined` when it will be applied. */
  refusalOf(publish: Publish): Refusal | undefined {
    return refusalBySeal(this.state, publish);
  }

  /**
   * The first of a publish's two phases: returns the messages to store, if its first one gets the sequence after `last`.
   *
   *     judge → the store appends and flushes → apply
   *                                           → unjudge, if the store is full
   *
   * Judging stages the publish: the stream's index, message ids and source positions include it at once, because the next
   * publish of the same flush depends on them. `Channel.last` does not, so consumers cannot reach a staged message. Every
   * publish is judged once, in log order, and no other operation is applied while one is staged.
   */
  judge(publish: Publish, last: Sequence): PackedMessages {
    this.#beforeChannel(publish.channel);
    if (this.refusalOf(publish) !== undefined) return { ...publish.messages, count: 0 };
    return judge(this.#context, publish, last);
  }

  /** Rolls back a staged publish that the store did not take; the newest first. It may be judged again. */
  unjudge(publish: Publish): void {
    unjudge(this.#context, publish);
  }

  /** Follower: what the leader reported at one time. */
  learn(facts: readonly DeliveryFact[], now: Millis = 0): void {
    for (const { channel } of facts) this.#beforeChannel(channel);
    learn(this.#context, facts, now);
  }

  /** The state at once: the same bytes on every replica. */
  snapshot(): Uint8Array {
    return encodeSnapshot(this.state);
  }

  /**
   * Begins a snapshot of the state as it is now, with what was published lately and where the messages of each channel
   * begin, to be written in steps while the state goes on. One at a time.
   */
  beginSnapshot(now: Millis, firstOf: FirstOf = () => 0): SnapshotWriter {
    const recent = this.#context.recentPublishes.newest(now);
    return this.#writing = new SnapshotWriter(this.state, { recent, firstOf });
  }

  endSnapshot(): void {
    this.#writing = undefined;
  }

  /** A snapshot that is being written takes the channel, or those of the client, as they are before they change. */
  #beforeOperation(operation: Operation): void {
    if (operation.kind === "publish" && operation.original !== undefined) {
      this.#beforeChannel(operation.original.channel);
    }
    if ("channel" in operation) return this.#beforeChannel(operation.channel);
    if (!("clientId" in operation)) return;
    const client = this.state.clients.get(operation.clientId);
    for (const subscription of client?.subscriptions ?? []) this.#writing!.before(subscription.channel);
  }

  #beforeChannel(name: string): void {
    const channel = this.#writing === undefined ? undefined : this.state.channels.get(name);
    if (channel !== undefined) this.#writing!.before(channel);
  }

  /** Throws when the bytes are no snapshot; the state is untouched then. */
  restore(snapshot: Uint8Array, now: Millis): void {
    while (this.#writing?.step() === true);
    const restored = restoreSnapshot(this.state, snapshot);
    for (const messages of recentPublishes(restored)) this.#context.recentPublishes.add(messages, now);
  }

  // Leader only.

  /**
   * Rebuilds what only a leader knows and asks for listens, heartbeats, idle timers and redeliveries. `unfinished`: what the
   * leader before sent last may be lost.
   */
  lead(now: Millis, wall: Nanos, timestampOf: TimestampOf, unfinished = false): void {
    // It touches every channel.
    while (this.#writing?.step() === true);
    lead(this.#context, { now, wall, timestampOf, unfinished });
  }

  /** Another leader is coming: what was published lately stays known for as long as it may be asked for again. */
  keepPublishes(now: Millis): void {
    this.#context.recentPublishes.keep(now);
  }

  /** Called now and then: gives back the memory of what nobody asks for any more. */
  maintain(now: Millis): void {
    this.#context.recentPublishes.maintain(now);
  }

  /** Which publishes were applied here lately: at least as far back as the setting `publishMemory` asks. */
  knownPublishes(now: Millis): KnownPublishes {
    return this.#context.recentPublishes.known(now);
  }

  /** Whether any were. */
  hasKnownPublishes(now: Millis): boolean {
    return !this.#context.recentPublishes.isEmpty(now);
  }

  /** What this server knows of all deliveries: a new leader tells it to replicas that may believe something else. */
  statement(): DeliveryFact[] {
    return statement(this.state);
  }

  /** Forgets what only a leader knows. */
  follow(): void {
    while (this.#writing?.step() === true);
    follow(this.#context);
  }

  /** The client has been told that it is subscribed: redelivers what a durable left pending, then delivers. */
  started(subscription: Subscription, now: Millis): void {
    if (!this.leading || subscription.offline) return;
    this.#writing?.before(subscription.channel);
    subscription.initialised = true;
    if (subscription.onHold) redeliverAll(this.#context, subscription, now);
    const consumer = subscription.group?.consumer;
    if (consumer !== undefined) offerQueued(this.#context, consumer, now);
    this.#context.askMore(subscription.channel);
  }

  /**
   * Gives out what can be given out now on a channel. `first` is the store's first sequence. Bounded work per call;
   * asks to be called again by "more".
   */
  deliver(channel: string, first: Sequence, now: Millis): void {
    const known = this.state.channels.get(channel);
    if (known === undefined) return;
    this.#writing?.before(known);
    known.first = Math.max(first, known.expiredBefore);
    deliver(this.#context, known, now);
  }

  /** A durable that waits for its client was sent messages up to `lastSent` before, and has not acknowledged `pending`. */
  recollect(subscription: Subscription, lastSent: Sequence, pending: readonly Sequence[]): void {
    this.#writing?.before(subscription.channel);
    if (this.leading) recollect(this.#context, subscription, lastSent, pending);
  }

  acknowledge(subscription: Subscription, sequence: Sequence): void {
    this.#writing?.before(subscription.channel);
    if (this.leading) acknowledge(this.#context, subscription, sequence);
  }

  /** A server alone has read back from its store which id a stream's message was given. */
  recallId(channel: string, stored: StoredId): void {
    this.state.channels.get(channel)?.stream?.ids.add(stored);
  }

  /** The same for a copy, which tells where it comes from as its header does. */
  recallOrigin(channel: string, source: string): void {
    const stream = this.state.channels.get(channel)?.stream;
    if (stream !== undefined) recallOrigin(stream, source);
  }

  /**
   * Begins to rebuild an indexed stream from a standalone server's store, whose first message is `first`. Returns `undefined`
   * when the index is complete.
   */
  replay(name: string, first: Sequence = 0, summary?: StreamSummary): Replay | undefined {
    const channel = this.state.channels.get(name);
    return channel?.stream?.recorded === undefined ? undefined : new Replay(this.#context, channel, first, summary);
  }

  /** The sizes of a channel-backed stream's messages were read from the store. */
  measured(channel: Channel): void {
    measured(this.#context, channel);
  }

  /**
   * Records a stream's removals so far, for a compaction or a clean stop. Returns `false` while its contents include staged
   * publishes or are incomplete.
   */
  checkpoint(channel: Channel): boolean {
    checkpoint(this.#context, channel);
    return isSettled(channel.stream!);
  }

  /** Begins a dispatch pass: returns the messages to offer to the consumer's receivers. See `dispatch.ts`. */
  nextDeliveries(consumer: Consumer, limit: number, first: Sequence): Sequence[] {
    this.#writing?.before(consumer.outlet.channel);
    return this.leading ? nextDeliveries(this.#context, consumer, limit, first) : [];
  }

  /** A receiver has been sent the next of these messages. */
  markSent(consumer: Consumer, sequence: Sequence, now: Millis): void {
    this.#writing?.before(consumer.outlet.channel);
    if (this.leading) markSent(this.#context, consumer, sequence, now);
  }

  /** The store does not have the next of these messages. */
  skipMissing(consumer: Consumer, sequence: Sequence): void {
    this.#writing?.before(consumer.outlet.channel);
    if (this.leading) skipMissing(this.#context, consumer, sequence);
  }

  /** Ends a dispatch pass. `demand`: how many more messages the receivers could take now. */
  endDispatch(consumer: Consumer, demand: number, now: Millis): void {
    this.#writing?.before(consumer.outlet.channel);
    if (this.leading) endDispatch(this.#context, consumer, demand, now);
  }

  /** Returns whether an ack belongs to a delivery that has taken place, under this leader or the previous one. */
  learnDelivered(consumer: Consumer, acked: AckedDelivery, now: Millis): boolean {
    this.#writing?.before(consumer.outlet.channel);
    return this.leading && learnDelivered(this.#context, consumer, acked, now);
  }

  /** Standalone: called about once a second, and with `isFinal` at shutdown. See `ack_state.ts`. */
  checkpointAckStates(time: ClockReading, isFinal: boolean): void {
    for (const { consumers } of this.leading ? this.state.streams.values() : []) {
      for (const consumer of consumers.values()) checkpointAckState(this.#context, consumer, time, isFinal);
    }
  }

  /** They are done with all messages up to this one. */
  acknowledgeUpTo(consumer: Consumer, sequence: Sequence, number?: number): void {
    this.#writing?.before(consumer.outlet.channel);
    if (this.leading) acknowledgeUpTo(this.#context, consumer, sequence, number);
  }

  /** They want the message again after this wait; without one, they need another whole ack wait for it. */
  postpone(consumer: Consumer, sequence: Sequence, wait: Millis | undefined, now: Millis): void {
    this.#writing?.before(consumer.outlet.channel);
    if (this.leading) postpone(this.#context, consumer, sequence, wait, now);
  }

  /** Everybody's acks that had come have been read: they count from now on where members of a group are compared. */
  ageAcks(): void {
    const { withFreshAcks } = this.#context;
    for (const member of withFreshAcks) member.freshAcks = 0;
    withFreshAcks.length = 0;
  }

  /** A message chosen for delivery is gone from the store. */
  missing(subscription: Subscription, sequence: Sequence): void {
    this.#writing?.before(subscription.channel);
    if (this.leading) missing(this.#context, subscription, sequence);
  }

  /** Messages chosen for first delivery could not be published (disconnected, inbox invalid) or read. */
  undelivered(subscription: Subscription, sequences: readonly Sequence[], now: Millis): void {
    this.#writing?.before(subscription.channel);
    undelivered(this.#context, subscription, sequences, now);
  }

  /** Messages that were given out a while ago go out only now. */
  sentLate(subscription: Subscription, sequences: readonly Sequence[], now: Millis): void {
    this.#writing?.before(subscription.channel);
    if (this.leading) sentLate(subscription, sequences, now);
  }

  wake(key: WakeKey, now: Millis): void {
    const [what, name = "", id] = key.split("/");
    if (what === "heartbeat") {
      const client = this.state.clients.get(name);
      if (client !== undefined) heartbeatDue(this.#context, client);
      return;
    }
    const channel = this.state.channels.get(name);
    if (channel === undefined) return;
    this.#writing?.before(channel);
    if (what === "idle") idled(this.#context, channel, now);
    else if (what === "ack") {
      const subscription = channel.subscriptions.get(Number(id));
      if (subscription !== undefined) overdue(this.#context, subscription, now);
    }
  }

  heartbeat(clientId: string, answered: boolean, now: Millis): void {
    const client = this.state.clients.get(clientId);
    if (client !== undefined) heartbeat(this.#context, client, answered, now);
  }

  /** The client pinged: if it misses heartbeats it is asked again at once. */
  pinged(client: Client, now: Millis): void {
    pinged(this.#context, client, now);
  }

  /** The deletion of a channel that was asked for did not come about: its wait starts again. */
  deletionFailed(channel: string, now: Millis): void {
    const known = this.state.channels.get(channel);
    if (known !== undefined) keepChannel(this.#context, known, now);
  }

  /**
   * The store refused the record of a subscription just attached: a new one disappears, a resumed one is offline again.
   */
  revoke(subscription: Subscription, now: Millis): void {
    this.#writing?.before(subscription.channel);
    revoke(this.#context, subscription, now);
  }
}
