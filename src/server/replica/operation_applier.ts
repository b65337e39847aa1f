/**
 * Applies committed operations in runs. Channels and messages are made durable in the store first, and then applied to the
 * machine. Every other operation is applied first, and its effects are flushed before its outcome is returned.
 */
import type { Clock } from "../../ports/clock.ts";
import { PartlyStored } from "../../ports/journal.ts";
import { OutcomeUnknown, type StoreFailed } from "../../ports/store.ts";
import { wantsCompression } from "../../protocol/jetstream/core.ts";
import { limitsOf } from "../../protocol/limits.ts";
import { type LoadMessages, LoadRecordReader } from "../../protocol/operations/load_operations.ts";
import type {
  CreateChannel,
  Operation,
  Original,
  PackedMessages,
  Publish,
} from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import { findInSteps, type Steps } from "../../protocol/steps.ts";
import { type Awaitable, handled, isLater, type Millis } from "../../protocol/units.ts";
import {
  type Channel,
  loadingChannel,
  type Machine,
  purgeFilterOf,
  type StoredMessages,
  timestampsOf,
} from "../../streaming/mod.ts";
import type { Outbound, RefusedRecord } from "./outbound.ts";
import { leaveGap } from "./placeholders.ts";
import type { Recorder } from "./recorder.ts";
import { packStored } from "./stored_message.ts";
import { measureStreams } from "./stream_sizes.ts";
import { doInSlices, runInSlices } from "../../ports/time_slices.ts";

/** A cluster node's record of the recently stored STAN publishes. A snapshot carries the newest beside the state. */
export interface StoredPublishes {
  add(messages: PackedMessages, now: Millis): void;
  newest(now: Millis): PackedMessages[];
}

export interface ApplierDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly outbound: Outbound;
  readonly clock: Clock;
  /** Called with the channels that got messages. */
  readonly published: (channels: ReadonlySet<string>) => void;
  /** Channels whose stored messages are unverified: they may not be this cluster's. */
  readonly unverified: Set<string>;
  readonly recent: StoredPublishes | undefined;
}

/** Outcomes by position; `undefined` for an operation that has none yet. */
type PartialOutcomes = readonly (Outcome | undefined)[];

/** A write to a channel's store. */
interface Step {
  readonly channel: string;
  readonly act: () => Awaitable<void>;
}

/** A channel's last sequence and timestamp. */
type End = Pick<Channel, "last" | "lastTimestamp">;

export class OperationApplier {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #outbound: Outbound;
  readonly #clock: Clock;
  readonly #published: (channels: ReadonlySet<string>) => void;
  readonly #unverified: Set<string>;
  readonly #recent: StoredPublishes | undefined;
  /** Set if the store was full for an operation of the current apply. */
  #failure: StoreFailed | undefined;
  readonly #failed = new Set<Operation>();
  /** The outcomes of an entry that a full store interrupted. The operations without one are applied when it is retried. */
  #unfinished: { readonly index: number; readonly outcomes: PartialOutcomes } | undefined;

  constructor(deps: ApplierDependencies) {
    this.#machine = deps.machine;
    this.#recorder = deps.recorder;
    this.#outbound = deps.outbound;
    this.#clock = deps.clock;
    this.#published = deps.published;
    this.#unverified = deps.unverified;
    this.#recent = deps.recent;
  }

  apply(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]> {
    const refusal = this.#machine.isClustered ? undefined : this.#recorder.policy.refusalOf(operations);
    if (refusal !== undefined) throw refusal;
    const outcomes: Outcome[] = [];
    const before = this.#unfinished?.index === index ? this.#unfinished.outcomes : undefined;
    this.#unfinished = undefined;
    this.#failure = undefined;
    this.#failed.clear();
    const left = before === undefined ? operations : operations.filter((_, i) => before[i] === undefined);
    const done = this.#applyFrom(left, 0, index, outcomes);
    const check = () => this.#checked(operations, index, merged(before, outcomes));
    return isLater(done) ? done.then(check) : check();
  }

  /** As {@link StandaloneReplica.whenDurable}. A publish is durable by itself, and nobody waits for a batch of acks. */
  whenDurable(operations: readonly Operation[], outcomes: readonly Outcome[]): Promise<void> | undefined {
    const { policy } = this.#recorder;
    if (policy.problem === undefined) return undefined;
    const channels = new Set(operations.flatMap((operation, i) => {
      const isAwaited = !isPublishing(operation) && operation.kind !== "commit acks" &&
        operation.kind !== "import acks";
      return isAwaited && "channel" in operation && outcomes[i]?.kind !== "refused" ? [operation.channel] : [];
    }));
    const waits = [...channels].flatMap((channel) => policy.whenResumed(channel) ?? []);
    return waits.length === 0 ? undefined : Promise.all(waits).then(() => undefined);
  }

  /** Throws PartlyStored when the store was full for some of the operations. */
  #checked(operations: readonly Operation[], index: number, outcomes: readonly Outcome[]): readonly Outcome[] {
    if (this.#failure === undefined) return outcomes;
    const undone = operations.map((operation, i) => this.#failed.has(operation) ? undefined : outcomes[i]);
    this.#unfinished = { index, outcomes: undone };
    throw new PartlyStored(outcomes, this.#failure);
  }

  /** Passes the committed limits to the stores of all channels. */
  *limitAll(): Steps {
    yield* findInSteps(this.#machine.state.channels.keys(), (channel) => void this.#limit(channel));
  }

  #limit(channel: string): void {
    const known = this.#machine.state.channels.get(channel);
    if (known === undefined) return;
    this.#recorder.limit(channel, known.limits, known.stream !== undefined);
    this.#recorder.setCompression(channel, wantsCompression(known.stream, this.#machine.isClustered));
  }

  /** Applies operations from position `i` on. */
  #applyFrom(operations: readonly Operation[], i: number, index: number, outcomes: Outcome[]): Awaitable<void> {
    while (i < operations.length) {
      // Later operations may depend on the failed one, as a subscription does on its channel.
      if (this.#failure !== undefined) return this.#postpone(operations.slice(i), this.#failure, outcomes);
      const start = i;
      const isMessages = isPublishing(operations[i++]!);
      while (i < operations.length && this.#shareRun(operations[i - 1]!, operations[i]!)) i++;
      const run = operations.slice(start, i);
      const done = isMessages ? this.#applyPublishing(run, index, outcomes) : this.#prepare(run, index, outcomes);
      if (isLater(done)) return done.then(() => this.#applyFrom(operations, i, index, outcomes));
    }
  }

  /**
   * A run is applied without a pause. Therefore an operation that needs preparation begins a run, and a filtered purge
   * ends one: the preparation, and moving the cursors after the purge, may both pause.
   */
  #shareRun(previous: Operation, next: Operation): boolean {
    return isPublishing(previous) === isPublishing(next) && purgeFilterOf(previous) === undefined &&
      !this.#machine.needsPreparation(next) && moveOf(previous) === moveOf(next);
  }

  #prepare(run: readonly Operation[], index: number, outcomes: Outcome[]): Awaitable<void> {
    if (!this.#machine.needsPreparation(run[0]!)) return this.#applyRest(run, index, outcomes);
    const prepared = runInSlices(this.#machine.prepare(run[0]!), this.#clock);
    if (isLater(prepared)) return prepared.then(() => this.#applyRest(run, index, outcomes));
    return this.#applyRest(run, index, outcomes);
  }

  #postpone(rest: readonly Operation[], { message: text }: StoreFailed, outcomes: Outcome[]): void {
    for (const operation of rest) {
      this.#failed.add(operation);
      outcomes.push({ kind: "refused", text, byStore: true });
    }
  }

  /** Stores channels and messages durably, and then applies them to the machine. */
  #applyPublishing(run: readonly Operation[], index: number, outcomes: Outcome[]): Awaitable<void> {
    const recorded = this.#record(run);
    if (isLater(recorded)) return recorded.then(() => this.#flushAndApply(run, index, outcomes));
    return this.#flushAndApply(run, index, outcomes);
  }

  /** Writes the run to the store. A copy is written only after the record of what it replaces is durable. */
  #record(run: readonly Operation[]): Awaitable<void> {
    const ends = new Map<string, End>();
    const steps: Step[] = [];
    const copies: { readonly from: string; readonly to: string }[] = [];
    for (const operation of run) {
      const to = operation.kind === "publish" ? operation.channel : "";
      const lastBefore = (ends.get(to) ?? this.#machine.state.channels.get(to))?.last;
      const act = this.#recording(operation, ends);
      if (act === undefined) continue;
      const { channel } = operation as Publish | CreateChannel;
      steps.push({ channel, act });
      if (operation.kind !== "publish" || operation.original === undefined) continue;
      // A sealed or full stream does not store the copy.
      if (ends.get(channel)!.last === lastBefore) continue;
      copies.push({ from: operation.original.channel, to: channel });
      this.#recorder.announceCopy(operation.original, { channel, sequence: ends.get(channel)!.last });
    }
    if (copies.length === 0) return this.#take(steps);
    const takeAnnounced = () => {
      for (const { from, to } of copies) {
        const failure = this.#recorder.policy.stallOf(from);
        if (failure !== undefined) this.#recorder.refuse(to, failure);
      }
      return this.#take(steps);
    };
    const announced = this.#recorder.policy.flush();
    return isLater(announced) ? announced.then(takeAnnounced) : takeAnnounced();
  }

  /** A slow write delays only its own channel. */
  #take(steps: readonly Step[]): Awaitable<void> {
    const waiting = new Map<string, Promise<void>>();
    for (const { channel, act } of steps) {
      const before = waiting.get(channel);
      const done = before === undefined ? act() : before.then(act);
      if (isLater(done)) waiting.set(channel, done);
    }
    if (waiting.size > 0) return Promise.all(waiting.values()).then(() => undefined);
  }

  /** Returns the store write for an operation, if it needs one. */
  #recording(operation: Operation, ends: Map<string, End>): (() => Awaitable<void>) | undefined {
    if (operation.kind === "publish") return this.#appending(operation, ends);
    if (operation.kind === "load messages") {
      return loadingChannel(this.#machine.state, operation) && (() => storeLoaded(this.#recorder, operation));
    }
    if (operation.kind !== "create channel" || isRefusal(this.#machine.mayCreate(operation.channel))) return;
    const { channel, last = 0 } = operation;
    if (last > 0 && !this.#machine.state.channels.has(channel)) ends.set(channel, { last, lastTimestamp: 0n });
    return () => this.#create(operation);
  }

  /** Unverified data under the new channel's name is deleted, because the log has all of that channel's messages. */
  #create(operation: CreateChannel): Awaitable<void> {
    const { channel } = operation;
    // The store does not know the committed limits, and needs them before the first append.
    const { channels, limits } = this.#machine.state;
    const limit = () => channels.has(channel) ? undefined : this.#recorder.limit(channel, limitsOf(channel, limits));
    if (this.#machine.state.channels.has(channel) || !this.#unverified.delete(channel)) {
      const created = this.#recorder.createChannel(operation);
      return isLater(created) ? created.then(limit) : limit();
    }
    return Promise.resolve(this.#recorder.deleteChannel(channel))
      .then(() => this.#recorder.createChannel(operation)).then(limit);
  }

  /** The machine advances only after the store has the messages, so `ends` tracks the sequences within a run. */
  #appending(publish: Publish, ends: Map<string, End>): () => Awaitable<void> {
    const { channel, conditional } = publish;
    const known = this.#machine.state.channels.get(channel);
    const end = ends.get(channel) ?? known ?? { last: 0, lastTimestamp: 0n };
    const stream = known?.stream;
    const isStaged = conditional === true || stream?.index !== undefined || stream?.config.sealed === true;
    const messages: StoredMessages = isStaged ? this.#machine.stage(publish, end.last) : publish.messages;
    const { first: time, step, last: lastTimestamp } = timestampsOf(end, stream, publish.time, messages);
    const first = end.last + 1 + (messages.skipped ?? 0);
    ends.set(channel, { last: first + messages.count - 1, lastTimestamp });
    return () => this.#recorder.append({ channel, messages, step, first, time, followsGap: first > end.last + 1 });
  }

  #flushAndApply(run: readonly Operation[], index: number, outcomes: Outcome[]): Awaitable<void> {
    const flushed = this.#recorder.flushMessages();
    if (isLater(flushed)) return flushed.then((failures) => this.#applyMessages(run, index, outcomes, failures));
    return this.#applyMessages(run, index, outcomes, flushed);
  }

  #applyMessages(
    run: readonly Operation[],
    index: number,
    outcomes: Outcome[],
    failures: ReadonlyMap<string, StoreFailed>,
  ): Awaitable<void> {
    const now = this.#clock.now();
    const channels = new Set<string>();
    // Staged publishes are rolled back in reverse order.
    if (failures.size > 0) this.#unstage(run.filter((each) => "channel" in each && failures.has(each.channel)));
    for (const operation of run) {
      const failure = "channel" in operation ? failures.get(operation.channel) : undefined;
      if (failure !== undefined) {
        this.#failure = failure;
        this.#failed.add(operation);
        const isUncertain = failure instanceof OutcomeUnknown;
        outcomes.push({ kind: "refused", text: failure.message, byStore: true, ...(isUncertain && { isUncertain }) });
        if (operation.kind === "publish" && operation.original !== undefined) {
          this.#recorder.withdrawCopy(operation.original);
        }
        continue;
      }
      const outcome = this.#machine.apply(operation, index, now);
      outcomes.push(outcome);
      if (operation.kind === "publish") {
        channels.add(operation.channel);
        if (isRefusal(outcome)) continue;
        this.#recent?.add(operation.messages, now);
        if (operation.original?.subscriptionId === 0) this.#remove(operation.original);
      } else if (operation.kind === "create channel") this.#limit(operation.channel);
    }
    this.#outbound.perform(this.#machine.takeEffects());
    if (channels.size > 0) this.#published(channels);
    if (this.#machine.hasDeferredWork) return doInSlices(this.#doDeferredStep, this.#clock);
  }

  /** Evicts a message that has been moved to another channel. */
  #remove({ channel, sequence }: Original): void {
    this.#recorder.removals.operator++;
    this.#recorder.evictBefore(channel, sequence + 1, true);
    this.#persistEvictions(channel);
  }

  /** A stream has its first sequence in its records, and a cluster in its log. */
  #persistEvictions(channel: string): void {
    const isOnlyEvidence = !this.#machine.isClustered &&
      this.#machine.state.channels.get(channel)?.stream === undefined;
    if (isOnlyEvidence) this.#recorder.persistEvictions(channel);
  }

  #unstage(failed: readonly Operation[]): void {
    for (const operation of failed.toReversed()) if (operation.kind === "publish") this.#machine.unstage(operation);
  }

  /** Applies operations other than publishes. Their records are durable, or their channels stalled, afterwards. */
  #applyRest(run: readonly Operation[], index: number, outcomes: Outcome[]): Awaitable<void> {
    const now = this.#clock.now();
    let waiting: Promise<void>[] | undefined;
    this.#recorder.defersEvictions = !this.#machine.isClustered;
    const updated: string[] = [];
    for (const operation of run) {
      const outcome = this.#machine.apply(operation, index, now);
      outcomes.push(outcome);
      if (outcome.kind === "channel deleted" && operation.kind === "delete channel") {
        const reason = operation.byOperator === true ? "operator" : "max_inactivity";
        this.#recorder.removals[reason] += this.#messagesOf(operation.channel);
        const deleted = this.#recorder.deleteChannel(operation.channel);
        if (isLater(deleted)) (waiting ??= []).push(handled(deleted));
      } else if (operation.kind === "expire" && !isRefusal(outcome)) {
        const before = this.#messagesOf(operation.channel);
        const { byOperator = false } = operation;
        this.#recorder.evictBefore(operation.channel, operation.first, byOperator);
        if (byOperator) this.#persistEvictions(operation.channel);
        // The store of an indexed stream also holds removed messages, so the machine counts what expires there.
        if (byOperator || this.#machine.state.channels.get(operation.channel)?.stream?.index === undefined) {
          this.#recorder.removals[byOperator ? "operator" : "max_age"] += before - this.#messagesOf(operation.channel);
        }
      } else if (outcome.kind === "purged") {
        this.#recorder.removals.operator += outcome.count;
      } else if (operation.kind === "set limits") {
        const limited = runInSlices(this.limitAll(), this.#clock);
        if (isLater(limited)) (waiting ??= []).push(handled(limited));
      } else if (
        operation.kind === "set stream" || operation.kind === "begin load" || operation.kind === "finish load"
      ) {
        this.#limit(operation.channel);
        updated.push(operation.channel);
      } else if (operation.kind === "delete message" && !isRefusal(outcome)) {
        this.#recorder.erase(operation.channel, operation.sequence);
      }
    }
    const first = outcomes.length - run.length;
    this.#outbound.perform(this.#machine.takeEffects());
    this.#recorder.defersEvictions = false;
    this.#revoke(run, outcomes, first, this.#outbound.takeRefused());
    const flush = () => this.#recorder.policy.flush();
    const recorded = doInSlices(this.#doDeferredStep, this.#clock);
    const flushed = isLater(recorded) ? recorded.then(flush) : flush();
    const finish = () => {
      this.#revoke(run, outcomes, first, this.#unrecordedSubscriptions(run, outcomes.slice(first)));
      if (updated.length > 0) return this.measure(updated);
    };
    const finished = isLater(flushed) ? flushed.then(finish) : finish();
    if (isLater(finished)) (waiting ??= []).push(finished);
    if (waiting !== undefined) return Promise.all(waiting).then(() => undefined);
  }

  /** Returns whether more steps follow. */
  readonly #doDeferredStep = (): boolean => {
    const hasMore = this.#machine.doDeferredStep();
    this.#outbound.perform(this.#machine.takeEffects());
    return hasMore;
  };

  /** Reads the sizes of the messages that the streams in these channels began with. No publish may be applied meanwhile. */
  measure(channels: Iterable<string>): Awaitable<void> {
    const dependencies = {
      machine: this.#machine,
      recorder: this.#recorder,
      outbound: this.#outbound,
      clock: this.#clock,
    };
    return measureStreams(dependencies, channels);
  }

  #messagesOf(channel: string): number {
    return this.#recorder.channels.get(channel)?.messages.count ?? 0;
  }

  /** A subscription can be undone, so its client gets an error and need not wait. */
  #unrecordedSubscriptions(run: readonly Operation[], outcomes: readonly Outcome[]): RefusedRecord[] {
    return run.flatMap((operation, i) => {
      const outcome = outcomes[i];
      if (operation.kind !== "subscribe" || outcome?.kind !== "subscribed") return [];
      const { channel } = operation;
      const text = this.#recorder.policy.stallOf(channel)?.message;
      return text === undefined ? [] : [{ channel, subscriptionId: outcome.subscriptionId, text }];
    });
  }

  /** Revokes the subscriptions whose records the store refused. The client receives the store's error. */
  #revoke(run: readonly Operation[], outcomes: Outcome[], first: number, refused: readonly RefusedRecord[]): void {
    for (const { channel, subscriptionId, text } of refused) {
      const subscription = this.#machine.state.channels.get(channel)?.subscriptions.get(subscriptionId);
      const at = run.findIndex((operation, i) => {
        const outcome = outcomes[first + i]!;
        return operation.kind === "subscribe" && operation.channel === channel && outcome.kind === "subscribed" &&
          outcome.subscriptionId === subscriptionId;
      });
      if (subscription === undefined || at < 0) continue;
      outcomes[first + at] = { kind: "refused", text };
      this.#machine.revoke(subscription, this.#clock.now());
      this.#outbound.perform(this.#machine.takeEffects());
    }
  }
}

function isPublishing(operation: Operation): boolean {
  return operation.kind === "publish" || operation.kind === "create channel" || operation.kind === "load messages";
}

/**
 * Names the two channels of a publish that replaces a message. It can remove that message, which must not happen while
 * a publish to the same stream is staged. Only equal moves therefore share a run.
 */
function moveOf(operation: Operation): string | undefined {
  return operation.kind === "publish"
    ? operation.original && `${operation.original.channel} ${operation.channel}`
    : undefined;
}

/** Merges the outcomes of an earlier attempt with those of this one. */
function merged(before: PartialOutcomes | undefined, now: readonly Outcome[]): readonly Outcome[] {
  let at = 0;
  return before?.map((outcome) => outcome ?? now[at++]!) ?? now;
}

/** Writes the messages of a `load messages` operation to the store, with the gaps between them. */
function storeLoaded(recorder: Recorder, operation: LoadMessages): Promise<void> {
  const { channel, records } = operation;
  return recorder.write(channel, async (log) => {
    for (const record = new LoadRecordReader(operation); record.next();) {
      const { sequence, timestamp, start, end } = record;
      if (sequence <= log.last) {
        // The Raft log is being replayed: the recorder compares the message with the stored one.
        const messages = packStored([records.subarray(start, end)]);
        await recorder.append({ channel, messages, first: sequence, time: timestamp });
        continue;
      }
      const left = leaveGap(log, sequence, timestamp);
      if (isLater(left)) await left;
      log.append(sequence, timestamp, records, start, end);
    }
  });
}
