/**
 * The state machine: the only API that changes the streaming state. It is synchronous and does no I/O. Time is passed
 * in, and what must happen is returned as effects. Standalone servers and cluster nodes run the same machine.
 */
import type { DeliveryFact, Operation, PackedMessages, Publish } from "../protocol/operations/operations.ts";
import type { Outcome, Refusal } from "../protocol/operations/outcomes.ts";
import { runAtOnce, type Steps } from "../protocol/steps.ts";
import type { Millis, Sequence } from "../protocol/units.ts";
import {
  afterStreamChange,
  beforeStreamChange,
  idled,
  keepChannel,
  measured,
  planChannel,
  type RecoveredCopy,
  refusalBySeal,
  restoreSourcePosition,
  stage,
  type StreamSummary,
  unstage,
} from "./streams/mod.ts";
import {
  acknowledge,
  deliver,
  missing,
  offerQueued,
  overdue,
  redeliverAll,
  releaseExhausted,
  sentLate,
  undelivered,
} from "./delivery/mod.ts";
import { heartbeat, heartbeatDue, pinged, revoke } from "./stan/mod.ts";
import {
  accountState,
  asStream,
  type Channel,
  checkpoint,
  checkpointAckState,
  type Client,
  type ClockReading,
  type Consumer,
  Context,
  type Effect,
  emptyState,
  type Evictions,
  isQuiescent,
  type MachineSettings,
  type State,
  type StoredMessages,
  type StreamChannel,
  type Subscription,
  totalEvictions,
  type WakeKey,
} from "./core/mod.ts";
import { doDeferredStep, hasDeferredWork } from "./deferred_work.ts";
import { digestAfter } from "./digest.ts";
import { learn, statement } from "./delivery_facts.ts";
import { type Beginning, beginServing, follow, lead, restorePending } from "./leader_state.ts";
import {
  type AckedDelivery,
  acknowledgeUpTo,
  endDispatch,
  learnDelivered,
  markSent,
  moveSomeCursors,
  nextDeliveries,
  postpone,
  releaseRemoved,
  skipMissing,
} from "./consumers/mod.ts";
import type { StoredId } from "./contents/mod.ts";
import {
  type ChannelChanges,
  decodeSnapshot,
  encodeSnapshot,
  type FirstOf,
  replaceState,
  SnapshotGuard,
  SnapshotWriter,
  stateOf,
  type StateSnapshot,
} from "./snapshot/mod.ts";
import { applyOperation } from "./apply.ts";
import { needsPreparation, prepare } from "./preparation.ts";
import { Replay } from "./recovery/mod.ts";
import { type FinishedMessages, retentionOperations } from "./retention/mod.ts";
import { limitPending } from "./memory_use.ts";
import { Agenda } from "./agenda.ts";

export type { MachineSettings } from "./core/mod.ts";

const ALLOWED = { kind: "allowed" } as const;

export class Machine {
  readonly state: State;
  /** The only way to the context: every method names the part of the state that it changes. */
  readonly #changing: SnapshotGuard;
  readonly #ackStates: Agenda = new Agenda(this);

  /** `state`: what was recovered from a store ({@link recoverState}); empty when absent. */
  constructor(settings: MachineSettings, state: State = emptyState(), shared?: SnapshotGuard) {
    this.state = state;
    this.#changing = shared ?? new SnapshotGuard(new Context(state, settings));
  }

  /**
   * Returns this machine as one account's JetStream service sees it: its `state` is an {@link accountState} view. The view
   * is for serving clients, not for applying operations or for snapshots.
   */
  forAccount(account: string): Machine {
    return new Machine(this.#changing.unreplicated.settings, accountState(this.state, account), this.#changing);
  }

  /** Whether {@link lead} has finished, and {@link follow} was not called since. */
  get leading(): boolean {
    const { leading, isPromoting } = this.#changing.unreplicated;
    return leading && !isPromoting;
  }

  /** Whether a Raft log, rather than the store, restores the state after a restart. */
  get isClustered(): boolean {
    return this.#changing.unreplicated.settings.clustered !== false;
  }

  get changes(): ChannelChanges {
    return this.#changing.changes;
  }

  /** Effects since the last take, in order. */
  takeEffects(): Effect[] {
    return this.#changing.unreplicated.take();
  }

  // Replicated: the same calls in the same order on every replica.

  /**
   * Applies the operation committed at `index`. A new channel and the messages of a publish are already in the store;
   * what else must be stored is returned as effects.
   */
  apply(operation: Operation, index: number, now: Millis): Outcome {
    const context = this.#changing.operation(operation);
    while (context.cursorMoves !== undefined) moveSomeCursors(context);
    const channel = "channel" in operation ? this.state.channels.get(operation.channel) : undefined;
    if (channel?.stream !== undefined) beforeStreamChange(context, channel, operation);
    const outcome = refusalBySeal(this.state, operation) ?? applyOperation(context, operation, index, now);
    releaseRemoved(context, operation);
    if (channel?.stream !== undefined && outcome.kind !== "channel deleted") {
      afterStreamChange(context, channel, operation.kind);
      totalEvictions(
        context.evictions,
        channel.stream,
        operation.kind === "expire" || operation.kind === "remove messages",
      );
    }
    this.state.digest = digestAfter(this.state, operation, outcome);
    return outcome;
  }

  get evictions(): Evictions {
    return this.#changing.unreplicated.evictions;
  }

  /** Whether applying the operation without {@link prepare} could stall the server. */
  needsPreparation(operation: Operation): boolean {
    return needsPreparation(this.state, operation);
  }

  /** Does the slow part of an operation in advance. Each step may have effects. The operation must be applied next. */
  prepare(operation: Operation): Steps {
    return prepare(this.#changing.unreplicated, operation);
  }

  /**
   * Checks whether `create channel` will be accepted, before the channel's store is created. An existing channel is
   * allowed. It may be called for several operations before they are applied in the same order.
   */
  mayCreate(channel: string): Refusal | { readonly kind: "allowed" } {
    return planChannel(this.#changing.unreplicated, channel) ?? ALLOWED;
  }

  /** Returns why the publish will be refused as a whole; `undefined` when it will be applied. */
  refusalOf(publish: Publish): Refusal | undefined {
    return refusalBySeal(this.state, publish);
  }

  /**
   * The first of a publish's two phases: returns the messages to store, if its first one gets the sequence after
   * `last`.
   *
   *     stage -> the store appends and flushes -> apply
   *                                           -> unstage, if the store is full
   *
   * The stream's index, message ids and source positions include a staged publish immediately, because the next publish
   * of the same flush depends on them. `Channel.last` does not, so consumers cannot reach a staged message. Every
   * publish is staged once, in log order, and no other operation is applied while one is staged.
   */
  stage(publish: Publish, last: Sequence): StoredMessages {
    if (this.refusalOf(publish) !== undefined) return { ...publish.messages, count: 0 };
    return stage(this.#changing.operation(publish), publish, last);
  }

  /** Rolls back a staged publish that the store did not take; the newest first. It may be staged again. */
  unstage(publish: Publish): void {
    unstage(this.#changing.operation(publish), publish);
  }

  /** Follower: applies one delivery report of the leader. */
  learn(facts: readonly DeliveryFact[], now: Millis = 0): void {
    learn(this.#changing.channelsOf(facts), facts, now);
  }

  /** Returns the whole state. Every replica returns the same bytes. */
  snapshot(): Uint8Array {
    return encodeSnapshot(this.state);
  }

  /**
   * Begins a snapshot of the current state, the recent publishes and each channel's first message. It is written in
   * steps while the state changes. There is one at a time.
   */
  beginSnapshot(firstOf: FirstOf = () => 0, recent: readonly PackedMessages[] = []): SnapshotWriter {
    return this.#changing.writer = new SnapshotWriter(this.state, { recent, firstOf });
  }

  endSnapshot(): void {
    this.#changing.writer = undefined;
  }

  /** Throws if the bytes are not a valid snapshot, and leaves the state unchanged in that case. */
  restore(snapshot: Uint8Array): void {
    runAtOnce(this.restoreInSteps(decodeSnapshot(snapshot)));
  }

  /** As {@link restore}. The state changes in the last step only. */
  *restoreInSteps(restored: StateSnapshot): Steps {
    const fresh = yield* stateOf(restored);
    yield* this.#changing.completeSnapshot();
    replaceState(this.#changing.unreplicated.state, fresh);
  }

  // Leader only.

  /**
   * Rebuilds the leader-only state, and requests ack subscriptions, heartbeats and redeliveries. Between
   * the steps, the caller may take snapshots and apply `set limits`, and {@link follow} abandons the remaining steps. The
   * effects that cause input, such as timers, must wait for the last step.
   */
  *lead(beginning: Beginning): Steps {
    const steps = lead(this.#changing.unreplicated, beginning);
    for (;; yield) {
      yield* this.#changing.completeSnapshot();
      if (steps.next().done === true) return;
    }
  }

  /** Called after {@link lead}, when client requests are handled again: requests delivery rounds and idle timers. */
  beginServing(now: Millis): void {
    beginServing(this.#changing.unreplicated, now);
  }

  /** Returns the complete delivery state in parts, which a new leader sends to replicas whose own may differ. */
  statement(): Iterable<DeliveryFact[]> {
    return statement(this.state);
  }

  /** Discards the leader-only state, which no snapshot contains. */
  follow(): void {
    follow(this.#changing.unreplicated);
  }

  /** The client has its subscribe reply: redelivers a durable's pending messages, then delivers new ones. */
  started(subscription: Subscription, now: Millis): void {
    if (!this.leading || subscription.offline) return;
    const context = this.#changing.subscription(subscription);
    subscription.initialised = true;
    if (subscription.onHold) redeliverAll(context, subscription, now);
    const consumer = subscription.group?.consumer;
    if (consumer !== undefined) offerQueued(context, consumer, now);
    context.askMore(subscription.channel);
  }

  /**
   * Runs one delivery round on a channel. `first` is the store's first sequence. The work per call is bounded; a "more"
   * effect requests another call.
   */
  deliver(channel: string, first: Sequence, now: Millis): void {
    const known = this.state.channels.get(channel);
    if (known === undefined || this.#changing.unreplicated.isPromoting) return;
    known.first = Math.max(first, known.expiredBefore);
    deliver(this.#changing.channel(known), known, now);
  }

  /** Restores an offline durable's position (`lastSent`) and pending messages. */
  restorePending(subscription: Subscription, lastSent: Sequence, pending: readonly Sequence[]): void {
    if (this.leading) restorePending(this.#changing.subscription(subscription), subscription, lastSent, pending);
  }

  acknowledge(subscription: Subscription, sequence: Sequence): void {
    if (this.leading) acknowledge(this.#changing.subscription(subscription), subscription, sequence);
  }

  /** Once this many more messages have become pending, delivery rounds are short. */
  allowDeliveries(count: number): void {
    this.#changing.unreplicated.deliveryAllowance = count;
  }

  /** Lets the subscriptions together have `more` messages pending than they have now; `Infinity` ends the limit. */
  limitPending(more: number): void {
    limitPending(this.#changing.unreplicated, more);
  }

  /** Recovery has read a message id from the store. */
  restoreMessageId(channel: string, stored: StoredId): void {
    this.state.channels.get(channel)?.stream?.ids.add(stored);
  }

  /** Recovery has no room for what a stream's messages take, or they are about to be purged. */
  setOffline({ stream }: StreamChannel, isOffline: boolean): void {
    stream.ids.forgetBefore(Infinity);
    stream.isOffline = isOffline;
  }

  /** Recovery has read a sourced message. `source` is the value of its source header. */
  restoreSourcePosition(name: string, source: string, copy?: RecoveredCopy): void {
    const channel = this.state.channels.get(name);
    if (channel?.stream !== undefined) restoreSourcePosition(asStream(channel), source, copy);
  }

  /**
   * Begins to rebuild an indexed stream from a standalone server's store, whose first message is `first`. Returns
   * `undefined` when the index is complete.
   */
  replay(name: string, first: Sequence = 0, summary?: StreamSummary): Replay | undefined {
    const channel = this.state.channels.get(name);
    return channel?.stream?.recorded === undefined
      ? undefined
      : new Replay(this.#changing.channel(channel), asStream(channel), first, summary);
  }

  /** The sizes of a channel-backed stream's messages were read from the store. */
  measured(channel: StreamChannel): void {
    measured(this.#changing.channel(channel), channel);
  }

  /**
   * Records a stream's removals so far, for a compaction or a clean stop. Returns `false` while its contents include
   * staged publishes or are incomplete.
   */
  checkpoint(channel: StreamChannel): boolean {
    checkpoint(this.#changing.channel(channel), channel);
    return isQuiescent(channel.stream);
  }

  /** Whether {@link apply} has left work to {@link doDeferredStep}. */
  get hasDeferredWork(): boolean {
    return hasDeferredWork(this.#changing.unreplicated);
  }

  /** Returns whether more is left. */
  doDeferredStep(): boolean {
    doDeferredStep(this.#changing);
    return this.hasDeferredWork;
  }

  /** Begins a dispatch pass: returns the messages to offer to the consumer's receivers. See `dispatch.ts`. */
  nextDeliveries(consumer: Consumer, limit: number, first: Sequence): Sequence[] {
    return this.leading ? nextDeliveries(this.#changing.consumer(consumer), consumer, limit, first) : [];
  }

  /** A receiver has been sent the next of these messages. */
  markSent(consumer: Consumer, sequence: Sequence, now: Millis): void {
    if (this.leading) markSent(this.#changing.consumer(consumer), consumer, sequence, now);
  }

  /** The store does not have the next of these messages. */
  skipMissing(consumer: Consumer, sequence: Sequence): void {
    if (this.leading) skipMissing(this.#changing.consumer(consumer), consumer, sequence);
  }

  /** Ends a dispatch pass. `demand`: how many more messages the receivers could take now. */
  endDispatch(consumer: Consumer, demand: number, now: Millis): void {
    if (this.leading) endDispatch(this.#changing.consumer(consumer), consumer, demand, now);
  }

  /** Returns whether an ack belongs to a delivery that has taken place, under this leader or the previous one. */
  learnDelivered(consumer: Consumer, acked: AckedDelivery, now: Millis): boolean {
    return this.leading && learnDelivered(this.#changing.consumer(consumer), consumer, acked, now);
  }

  /** Standalone: called about once a second, and with `isFinal` at shutdown. See `ack_state.ts`. */
  checkpointAckStates(time: ClockReading, isFinal: boolean): void {
    if (isFinal) this.#ackStates.reset();
    for (const { consumers } of this.leading ? this.#ackStates.takeStreams() : []) {
      for (const consumer of consumers.values()) {
        if (consumer.dispatch.ackState === "stored") continue;
        checkpointAckState(this.#changing.consumer(consumer), consumer, time, isFinal);
      }
    }
  }

  /** Acknowledges all messages up to this one. */
  acknowledgeUpTo(consumer: Consumer, sequence: Sequence, number?: number): void {
    if (this.leading) acknowledgeUpTo(this.#changing.consumer(consumer), consumer, sequence, number);
  }

  /** Returns the operations for "propose ack" and "propose retention" effects. The stream's index must be complete. */
  retentionOperations(
    channel: Channel,
    finished: ReadonlyMap<number, FinishedMessages>,
    checksAll: boolean,
  ): Operation[] {
    return retentionOperations(this.#changing.unreplicated, channel, finished, checksAll);
  }

  /** Releases exhausted messages after their `remove messages` operation, which does not name the consumer. */
  releaseExhausted(subscription: Subscription, sequences: readonly Sequence[]): void {
    if (!this.leading) return;
    for (const each of sequences) releaseExhausted(this.#changing.subscription(subscription), subscription, each);
  }

  /** Redelivers the message after `wait`. Without one, its ack wait starts again. */
  postpone(consumer: Consumer, sequence: Sequence, wait: Millis | undefined, now: Millis): void {
    if (this.leading) postpone(this.#changing.consumer(consumer), consumer, sequence, wait, now);
  }

  /** Called after all received acks were read. From now on they count in the load of group members. */
  ageAcks(): void {
    const { withFreshAcks } = this.#changing.unreplicated;
    for (const member of withFreshAcks) member.freshAcks = 0;
    withFreshAcks.length = 0;
  }

  /** A message chosen for delivery is gone from the store. */
  missing(subscription: Subscription, sequence: Sequence): void {
    if (this.leading) missing(this.#changing.subscription(subscription), subscription, sequence);
  }

  /** Messages chosen for first delivery could not be published (disconnected, inbox invalid) or read. */
  undelivered(subscription: Subscription, sequences: readonly Sequence[], now: Millis): void {
    undelivered(this.#changing.subscription(subscription), subscription, sequences, now);
  }

  /** Restarts the ack wait of messages whose sending was delayed. */
  sentLate(subscription: Subscription, sequences: readonly Sequence[], now: Millis): void {
    this.#changing.subscription(subscription);
    if (this.leading) sentLate(subscription, sequences, now);
  }

  wake(key: WakeKey, now: Millis): void {
    const [what, name = "", id] = key.split("/");
    if (what === "heartbeat") {
      const client = this.state.clients.get(name);
      if (client !== undefined) heartbeatDue(this.#changing.unreplicated, client);
      return;
    }
    const channel = this.state.channels.get(name);
    if (channel === undefined) return;
    const context = this.#changing.channel(channel);
    if (what === "idle") idled(context, channel, now);
    else if (what === "ack") {
      const subscription = channel.subscriptions.get(Number(id));
      if (subscription !== undefined) overdue(context, subscription, now);
    }
  }

  heartbeat(clientId: string, replied: boolean, now: Millis): void {
    const client = this.state.clients.get(clientId);
    if (client !== undefined) heartbeat(this.#changing.unreplicated, client, replied, now);
  }

  /** Handles a ping: a client that missed heartbeats gets the next one immediately. */
  pinged(client: Client, now: Millis): void {
    pinged(this.#changing.unreplicated, client, now);
  }

  /** The proposed deletion of an idle channel was not committed: its idle timer starts again. */
  deletionFailed(channel: string, now: Millis): void {
    const known = this.state.channels.get(channel);
    if (known !== undefined) keepChannel(this.#changing.channel(known), known, now);
  }

  /** Undoes a subscribe whose record the store refused: a new subscription is removed, a resumed one goes offline. */
  revoke(subscription: Subscription, now: Millis): void {
    revoke(this.#changing.subscription(subscription), subscription, now);
  }
}
