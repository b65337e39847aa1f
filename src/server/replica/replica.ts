/**
 * The replicated state and its messages. It applies committed operations, takes and restores snapshots, and tracks
 * which stored messages are unverified.
 */
import type { ClusterClock, TimeReport } from "../../ports/clock.ts";
import type { HealthProblems, Lack, MessageSource, Replica as ReplicaPort } from "../../ports/journal.ts";
import type { InheritedState } from "../../ports/predecessor.ts";
import { type Corruption, type MessageVisitor, type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import type { DeliveryFact, Operation } from "../../protocol/operations/operations.ts";
import type { ResolvedLimits } from "../../protocol/limits.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { type Awaitable, isLater, type Sequence } from "../../protocol/units.ts";
import {
  decodeSnapshot,
  decodeSnapshotInSteps,
  DIGEST_SCHEME,
  type Machine,
  recentPublishes,
  type SnapshotWriter,
} from "../../streaming/mod.ts";
import { OperationApplier, type StoredPublishes } from "./operation_applier.ts";
import { inheritedSnapshot } from "./snapshots/inherited_snapshot.ts";
import { recordsOf } from "./state_records.ts";
import type { MessageReader } from "./message_reader.ts";
import type { Outbound } from "./outbound.ts";
import type { Recorder } from "./recorder.ts";
import { restoreMessages } from "./snapshots/restore.ts";
import { StreamCompactor } from "./stream_compactor.ts";
import { Feature, OPERATIONS_VERSION } from "../../protocol/features.ts";
import { doInSlices, Pauses, runInSlices } from "../../ports/time_slices.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";
import { OmittedChannels } from "./snapshots/omitted_channels.ts";

const NO_MEMORY_FOR_SNAPSHOT =
  "insufficient memory: this node holds more than its budget, and its log grows meanwhile; " +
  "purge or delete streams, or give it more memory";

interface Health {
  readonly present: HealthProblems;
  pingHubs?(): Promise<void>;
}

/** What a replica tells the rest of the server. */
export interface ReplicaListener {
  /** A snapshot has replaced the state, so the operations in between are unknown. */
  restored(): void;
  /**
   * This server has become leader. Resolves when clients are served. `ahead` lists the channels whose store holds
   * messages beyond the committed state. `unfinished` is as in {@link ReplicaPort.lead}.
   */
  lead(ahead: readonly string[], unfinished: boolean): Awaitable<void>;
  /** This server no longer leads, and must stop serving clients at once. */
  follow(): void;
  /** As {@link ReplicaPort.attend}. */
  setMayLead(mayLead: boolean): void;
  /** As {@link ReplicaPort.spare}. */
  skipPublishes(skipsPublishes: boolean): void;
}

export class Replica implements ReplicaPort {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #reader: Pick<MessageReader, "readOwn">;
  readonly #outbound: Outbound;
  readonly #clock: ClusterClock;
  readonly #listener: ReplicaListener;
  readonly #recent: StoredPublishes | undefined;
  readonly #belongTo: (identity: string) => Awaitable<void>;
  readonly #applying: OperationApplier;
  readonly #compactor: StreamCompactor;
  readonly #configuredLimits: ResolvedLimits;
  readonly damages: readonly Corruption[];
  readonly memory: MemoryBudget;
  readonly #countMemory: () => void;
  readonly omissions: OmittedChannels;
  readonly #health: Health | undefined;
  /** Channels whose stored messages are unverified: they may not be this cluster's. */
  readonly #unverified = new Set<string>();
  /** The incarnations of the channels of a state that is being restored. */
  #restoring: ReadonlyMap<string, number> | undefined;

  constructor(
    deps: {
      machine: Machine;
      recorder: Recorder;
      reader: Pick<MessageReader, "readOwn">;
      outbound: Outbound;
      clock: ClusterClock;
      listener: ReplicaListener;
      /** Called with the channels that got messages, in operation order. */
      published: (channels: ReadonlySet<string>) => void;
      /** Records the cluster's identity in the store. */
      belongTo: (identity: string) => Awaitable<void>;
      recent?: StoredPublishes | undefined;
      /** The corruption that the store found. */
      damages?: readonly Corruption[] | undefined;
      /** This server's current health problems. */
      health?: Health;
      /** `count` brings the budget up to date. */
      memory: { readonly budget: MemoryBudget; count(age: 0): unknown };
      /** The configured limits, applied to an inherited state. The default is no limits. */
      limits?: ResolvedLimits;
    },
  ) {
    const { machine, recorder, outbound, clock, listener, published, damages = [] } = deps;
    this.#machine = machine;
    this.#recorder = recorder;
    this.#reader = deps.reader;
    this.#outbound = outbound;
    this.#clock = clock;
    this.#listener = listener;
    this.#recent = deps.recent;
    this.#belongTo = deps.belongTo;
    this.damages = damages;
    this.#health = deps.health;
    this.memory = deps.memory.budget;
    this.#countMemory = () => deps.memory.count(0);
    this.omissions = new OmittedChannels(recorder, this.memory);
    this.#configuredLimits = deps.limits ?? { maxChannels: 0, channels: [] };
    this.#compactor = new StreamCompactor({
      ...{ machine, recorder, outbound, clock },
      isTrusted: (channel) => this.#restoring === undefined && !this.#unverified.has(channel),
    });
    this.#applying = new OperationApplier({
      machine,
      recorder,
      outbound,
      clock,
      published: (channels) => {
        recorder.pins.published();
        this.#compactor.resume();
        published(channels);
      },
      unverified: this.#unverified,
      recent: deps.recent,
    });
  }

  /** Called about once a second: frees the space of messages that streams have removed. */
  maintain(): void {
    this.#compactor.maintain();
  }

  apply(operations: readonly Operation[], index: number): Awaitable<readonly Outcome[]> {
    return this.#applying.apply(this.omissions.keptOperations(operations), index);
  }

  whenDurable(operations: readonly Operation[], outcomes: readonly Outcome[]): Promise<void> | undefined {
    return this.#applying.whenDurable(operations, outcomes);
  }

  readonly digestScheme = DIGEST_SCHEME;

  get digest(): number {
    return this.#machine.state.digest;
  }

  get reserve(): SpaceReserve | undefined {
    return this.#recorder.reserve;
  }

  async pingHubs(): Promise<void> {
    await this.#health?.pingHubs?.();
  }

  get troubles(): HealthProblems {
    return this.#health?.present ?? { failure: "", warnings: [] };
  }

  /** The leader raises every stream to a version once all members have announced it. */
  get provenVersion(): number {
    let version: number = this.#machine.state.time === undefined ? 0 : Feature.elapsedTime;
    for (const { stream } of this.#machine.state.streams.values()) {
      version = Math.max(version, stream.version);
      if (version === OPERATIONS_VERSION) break;
    }
    return version;
  }

  get timeReport(): TimeReport {
    return this.#clock.report;
  }

  get messageCount(): number {
    let count = 0;
    for (const { messages } of this.#recorder.channels.values()) count += messages.count;
    return count;
  }

  async empty(): Promise<void> {
    for (const channel of [...this.#recorder.channels.keys()]) await this.#recorder.deleteChannel(channel);
  }

  learn(facts: readonly DeliveryFact[]): void {
    this.#machine.learn(facts, this.#clock.now());
    this.#outbound.perform(this.#machine.takeEffects());
  }

  lead(unfinished = false): Awaitable<void> {
    const lead = () => {
      const ahead = [...this.#recorder.channels.keys()].filter((name) => this.#isAhead(name));
      return this.#listener.lead(ahead, unfinished);
    };
    if (this.#machine.isClustered) return lead();
    runAtOnce(this.#applying.limitAll());
    const measured = this.#applying.measure(this.#machine.state.channels.keys());
    return isLater(measured) ? measured.then(lead) : lead();
  }

  /** Whether the store holds messages beyond the last committed one. */
  #isAhead(name: string): boolean {
    const last = this.#lastOf(name);
    if (last === undefined && this.#unverified.has(name)) return false;
    return this.#recorder.channels.get(name)!.messages.last > (last ?? 0);
  }

  /** Returns the last committed sequence, or `undefined` if there is no such channel. */
  #lastOf(name: string): Sequence | undefined {
    return this.#machine.state.channels.get(name)?.last;
  }

  follow(): void {
    this.#listener.follow();
    if (this.#machine.isClustered) return;
    // A standalone server is stopping: the next start need not replay anything.
    this.#compactor.stop();
    for (const channel of this.#machine.state.streams.values()) this.#machine.checkpoint(channel);
    this.#outbound.perform(this.#machine.takeEffects());
  }

  attend(mayLead: boolean): void {
    this.#listener.setMayLead(mayLead);
  }

  spare(skipsPublishes: boolean): void {
    this.#listener.skipPublishes(skipsPublishes);
  }

  /**
   * A leader's snapshot includes deliveries that it has not reported, so it reports them first. Otherwise a later ack
   * could cancel out its unreported delivery, and the other nodes would learn of neither. Throws StoreFailed if the copy
   * would exhaust the memory: a node that is killed here would be killed at the same point of every later start.
   */
  snapshot(): Awaitable<Uint8Array> {
    this.#countMemory();
    if (!this.memory.admitsSnapshot()) throw new StoreFailed("refused", NO_MEMORY_FOR_SNAPSHOT);
    this.#outbound.reportNow();
    const firstOf = (name: string) =>
      Math.min(this.#recorder.channels.get(name)?.messages.first ?? 0, (this.#lastOf(name) ?? 0) + 1);
    const writing = this.#machine.beginSnapshot(firstOf, this.#recent?.newest(this.#clock.now()));
    const done = doInSlices(() => writing.step(), this.#clock);
    return isLater(done) ? done.then(() => this.#snapshotDone(writing)) : this.#snapshotDone(writing);
  }

  #snapshotDone(writing: SnapshotWriter): Uint8Array {
    this.#machine.endSnapshot();
    return writing.finish();
  }

  snapshotOf(state: InheritedState): Uint8Array {
    return inheritedSnapshot(state, this.#recorder.channels, this.#configuredLimits);
  }

  records(): InheritedState {
    return recordsOf(this.#machine.state, this.#recorder.channels);
  }

  settle(): Awaitable<void> {
    return this.#recorder.syncAll();
  }

  async restore(snapshot: Uint8Array, source: MessageSource): Promise<void> {
    const decoding = runInSlices(decodeSnapshotInSteps(snapshot), this.#clock);
    const decoded = isLater(decoding) ? await decoding : decoding;
    const channels = this.omissions.keptChannels(decoded.channels);
    const incarnations = this.#restoring = new Map(channels.map(({ name, incarnation }) => [name, incarnation]));
    const checker = {
      outdated: (name: string) => this.#isOutdated(name, incarnations),
      certain: (name: string) => this.#lastOf(name),
      unverified: this.#unverified,
    };
    try {
      const pauses = new Pauses(this.#clock);
      await restoreMessages(channels, checker, source, this.#recorder, () => pauses.pause());
      const steps = this.#machine.restoreInSteps({ ...decoded, channels });
      const done = doInSlices(() => !steps.next().done, this.#clock);
      if (isLater(done)) await done;
      for (const messages of recentPublishes(decoded)) this.#recent?.add(messages, this.#clock.now());
      this.#unverified.clear();
      this.#restoring = undefined;
    } finally {
      await runInSlices(this.#applying.limitAll(), this.#clock);
    }
    const measured = this.#applying.measure(this.#machine.state.channels.keys());
    if (isLater(measured)) await measured;
    this.#listener.restored();
    this.#outbound.perform(this.#machine.takeEffects());
  }

  lacks(snapshot: Uint8Array): readonly Lack[] {
    return this.omissions.keptChannels(decodeSnapshot(snapshot).channels).flatMap(({ name, last, expiredBefore }) => {
      const held = this.#recorder.channels.get(name)?.messages.last ?? 0;
      if (expiredBefore > last || held >= last) return [];
      return [{ channel: name, from: Math.max(held + 1, expiredBefore, 1), to: last }];
    });
  }

  doubt(): void {
    for (const [name, { messages }] of this.#recorder.channels) {
      const last = this.#lastOf(name);
      if (last === undefined || messages.last > last) this.#unverified.add(name);
    }
  }

  async endDoubt(): Promise<void> {
    for (const name of [...this.#unverified]) {
      const last = this.#lastOf(name);
      if (last === undefined) await this.#recorder.deleteChannel(name);
      else await this.#recorder.channels.get(name)?.messages.forgetAfter(last);
    }
    this.#unverified.clear();
  }

  belongTo(identity: string): Awaitable<void> {
    return this.#belongTo(identity);
  }

  /** Whether the local channel is an earlier incarnation than the snapshot's. */
  #isOutdated(name: string, incarnations: ReadonlyMap<string, number>): boolean {
    const known = this.#machine.state.channels.get(name);
    return known !== undefined && incarnations.get(name) !== known.incarnation;
  }

  #incarnationOf(channel: string): number | undefined {
    return this.#machine.state.channels.get(channel)?.incarnation ?? this.#restoring?.get(channel);
  }

  knows(channel: string, incarnation: number): boolean {
    return this.#incarnationOf(channel) === incarnation;
  }

  holding(channel: string, incarnation: number): { first: Sequence; last: Sequence } | undefined {
    const store = this.#recorder.channels.get(channel);
    const known = this.#machine.state.channels.get(channel);
    if (store === undefined || (this.#incarnationOf(channel) ?? incarnation) !== incarnation) return undefined;
    if (known === undefined && this.#unverified.has(channel)) return undefined;
    const { first, last } = store.messages;
    return { first, last: known === undefined ? last : Math.min(last, known.last) };
  }

  readMessages(
    channel: string,
    from: Sequence,
    to: Sequence,
    maxBytes: number,
    visit: MessageVisitor,
  ): Awaitable<Sequence> {
    return this.#reader.readOwn(channel, from, to, maxBytes, visit);
  }
}
