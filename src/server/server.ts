/**
 * One streaming server. It recovers its store, assembles and starts its components, and stops them in reverse order.
 */
import { type Commit, isClusterJournal, type Journal, withCommit } from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import type { Histogram } from "../protocol/monitoring/histogram.ts";
import { decodeTimeRecord, encodeTimeRecord, isSameClock } from "../protocol/elapsed_time.ts";
import { allSupport, Feature } from "../protocol/features.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { type Awaitable, type Millis, type Nanos, nanosFromMillis } from "../protocol/units.ts";
import { type Leader, Machine } from "../streaming/mod.ts";
import { assemble, type Assembled } from "./assembly.ts";
import type { MetaReply, MetaRequest } from "../protocol/meta_requests.ts";
import { metaRequest, type StepDownDependencies } from "./failover/mod.ts";
import {
  ClusterTime,
  Losses,
  type MessageReader,
  Recorder,
  type Removals,
  TimedPublishes,
  TimeRecorder,
  Timers,
  withEvictions,
} from "./replica/mod.ts";
import { beforeFirstPublish, isBeyondCluster } from "./first_publish.ts";
import type { JetStream } from "./jetstream/mod.ts";
import type { Deliverer } from "./stan/mod.ts";
import type { Publisher, RefusalCounts } from "./publish/mod.ts";
import type { ServerDependencies } from "./server_dependencies.ts";
import { StartProgress } from "./start_progress.ts";
import type { HealthMonitor } from "./health_monitor.ts";
import { initialState, newestTimestamp, recordAccount, recoverStore, type StoreRecovery } from "./recovery/mod.ts";
import type { Broker } from "./mqtt/mod.ts";
import { messageOf } from "../protocol/errors.ts";
import type { MemoryBudget } from "../protocol/memory_budget.ts";
import { admittedCommit, forgetExpiredIds, recordBudgets, shortageRemedy, shortageText } from "./memory/mod.ts";

/** How often stores may do their housekeeping. */
const MAINTENANCE_INTERVAL: Millis = 1000;
/** The interval of the health checks for problems that no request would reveal. */
const HEALTH_INTERVAL: Millis = 5_000;

export class StreamingServer {
  readonly serverId: string;
  readonly startTime: Nanos;
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly reader: MessageReader;
  /** `undefined` without an MQTT port. */
  readonly mqtt: Broker | undefined;
  readonly #deps: ServerDependencies;
  readonly #parts: Assembled;
  readonly #housekeeping: Timers;
  #isShortOfMemory = false;
  readonly #losses: Losses;
  readonly #time: ClusterTime;
  #info: ServerInfo;
  readonly #timeRecorder: TimeRecorder;
  /** What the store has of the time. */
  #storedTime: Pick<ServerInfo, "clockSteps" | "time">;
  #stopped: Promise<void> | undefined;
  readonly #start = new StartProgress(() => ({
    hasServed: this.#parts.leaderRole.hasServed,
    cluster: this.journal.describe?.(),
    isOutOfSpace: this.#parts.health.isOutOfSpace,
  }));

  /**
   * Recovers the store and assembles a server, which {@link start} then runs. Rejects with StartFailed or StoreFailed.
   */
  static async open(deps: ServerDependencies, serverId: string, startTime: Nanos): Promise<StreamingServer> {
    const nuid = new Nuid(deps.random);
    return new StreamingServer(deps, { serverId, startTime, nuid, ...await recoverStore(deps, nuid) });
  }

  private constructor(
    deps: ServerDependencies,
    found: StoreRecovery & { serverId: string; startTime: Nanos; nuid: Nuid },
  ) {
    const { store, bus, log, settings } = deps;
    const clock = this.#time = new ClusterTime({
      clock: deps.clock,
      log,
      cluster: settings.clustered ? found.journal : undefined,
      recorded: () => this.machine.state.time,
      isLeading: () => this.machine.leading,
      mayRecord: () =>
        settings.clustered ? allSupport(this.journal, Feature.elapsedTime) : store.keepsMetadata === true,
      author: `${found.serverId}-${nanosFromMillis(deps.clock.now())}`,
      steps: found.info.clockSteps ?? "",
      newest: newestTimestamp(found.recovered),
    });
    this.#deps = deps;
    this.serverId = found.serverId;
    this.startTime = found.startTime;
    this.#info = found.info;
    this.#storedTime = found.info;
    this.#housekeeping = new Timers(clock);
    const { clustered } = settings;
    this.recorder = new Recorder(store, { clock, log, clustered, fence: deps.fence, onFatal: deps.onFatal });
    const machineSettings = {
      ...settings,
      flagUncertain: clustered,
      debugging: log.debugging,
    };
    this.machine = new Machine(machineSettings, initialState(found.recovered, this.recorder, settings, log));
    const { machine, recorder } = this;
    if (!clustered) machine.state.time = decodeTimeRecord(found.info.time ?? "");
    const admitting = {
      machine,
      stored: recorder.channels,
      journal: found.journal,
      admission: () => this.#parts.memory,
    };
    const commit = admittedCommit(this.#commitTo(found.journal), admitting);
    const journal = this.journal = withCommit(found.journal, commit, this.#plannedTransfers(found.journal));
    this.#timeRecorder = new TimeRecorder(journal, machine, clock);
    this.#losses = new Losses(recorder.channels, found.recovered?.losses);
    for (const text of this.#losses.texts) log.error(text);
    const assembled = this.#parts = assemble({ ...deps, clock }, {
      machine,
      recorder,
      journal,
      timers: new Timers(clock),
      nuid: found.nuid,
      serverId: found.serverId,
      info: () => this.#info,
      belongTo: (identity) => this.#belongTo(identity),
      losses: this.#losses,
      damages: found.recovered?.damages,
    });
    this.publisher = assembled.publisher;
    this.deliverer = assembled.deliverer;
    this.mqtt = assembled.mqtt;
    this.reader = assembled.reader;
    bus.onBatchEnd(() => this.#batchEnded());
  }

  /** Joins the cluster, if any, and starts to serve. Resolves when this server follows or leads. */
  async start(): Promise<void> {
    // Far more streams or consumers than the budget admits may end the process before its first maintenance.
    this.#parts.memory.count(0);
    this.#reportShortage();
    this.#parts.memory.invalidate();
    this.#deps.store.reserve?.restore();
    await this.#storeTime();
    this.#maintainLater();
    this.#checkHealth();
    this.#parts.buffers?.listen(this.#info);
    if (this.#deps.settings.clustered) this.#parts.jetstream?.listen();
    const { clustered } = this.#deps.settings;
    await this.journal.start(this.#parts.replica);
    // The messages that were stored in standalone mode now belong to the cluster.
    if (clustered && this.#info.mode === "apart") await this.#updateInfo({ mode: "clustered" });
  }

  /** Identity and subjects, as they are stored. */
  get info(): ServerInfo {
    return this.#info;
  }

  /** Records that the store has passed to another account while this server runs. */
  async setAccount(account: string): Promise<void> {
    if (this.#info.account !== account) await recordAccount(this.#deps, this.#info = { ...this.#info, account });
  }

  /** Durably records how far the import of a nats-server's directory has come. */
  async recordImport(natsImport: string): Promise<void> {
    await this.#updateInfo({ natsImport });
  }

  /** Returns the reply to a JetStream request of the system account, or `undefined` if another node replies. */
  metaRequest(
    placement: Pick<StepDownDependencies, "clusterName" | "hasTag">,
    request: MetaRequest,
  ): Promise<MetaReply | undefined> {
    return metaRequest({ journal: this.journal, clock: this.#deps.clock, ...placement }, request);
  }

  get isStarting(): boolean {
    return !this.#start.isOver();
  }

  /** The leader, as far as this server knows; `unknown` if it cannot reach the others. */
  get leader(): Leader {
    const { journal } = this;
    if (this.machine.leading) return journal.mayServe ? "here" : "unknown";
    const leader = journal.describe?.().leader ?? "";
    return leader === "" || leader === journal.nodeId ? "unknown" : "elsewhere";
  }

  /** Publish requests and deliveries since the start; bytes of their envelopes. */
  get traffic(): { inMessages: number; inBytes: number; outMessages: number; outBytes: number } {
    const { publisher, deliverer } = this;
    return {
      inMessages: publisher.inMessages,
      inBytes: publisher.inBytes,
      outMessages: deliverer.outMessages,
      outBytes: deliverer.outBytes,
    };
  }

  /** Descriptions of the stored data that can no longer be read. */
  get losses(): readonly string[] {
    return this.#losses.texts;
  }

  /** The memory budget, with the state as it is now. */
  get memory(): { readonly budget: MemoryBudget; readonly refused: number } {
    this.#parts.memory.count();
    return this.#parts.memory;
  }

  /** This server's health problems and disk space. */
  get health(): Pick<HealthMonitor, "present" | "places" | "pingHubs"> {
    return this.#parts.health;
  }

  /** JetStream, for client admission and monitoring; `undefined` if it is disabled. */
  get jetstream(): Pick<JetStream, "page" | "inspector" | "ready" | "isEnabled" | "loaderOf"> | undefined {
    return this.#parts.jetstream;
  }

  /** The values that only the metrics page shows. */
  get measures(): { publishing: Histogram; removals: Removals; refusals: RefusalCounts } {
    const { publisher, recorder } = this;
    const removals = withEvictions(recorder.removals, this.machine.evictions);
    return { publishing: publisher.latency, removals, refusals: publisher.refused.counts };
  }

  /** Shuts down gracefully, without notifying clients. Idempotent. */
  stop(): Promise<void> {
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const { mqtt } = this;
    // No client's disconnect commits what a bridge has deferred for NATS publishers.
    const mustSettle = this.#deps.settings.clustered || (mqtt?.status.bridges.length ?? 0) > 0;
    if (mustSettle && mqtt !== undefined) await mqtt.whileIdle(async () => mqtt.follow());
    else mqtt?.follow();
    this.publisher.flush();
    // An ack that is not committed costs a redelivery. In a cluster the next leader has received it too.
    if (!this.#deps.settings.clustered && this.#parts.jetstream !== undefined) {
      this.deliverer.batchEnded();
      await this.#parts.jetstream.flushAcks();
    }
    // A cluster's record is committed before the leadership is handed over, or else not needed.
    const recorded = this.#timeRecorder.maintain(true);
    if (!this.#deps.settings.clustered) await recorded;
    await this.journal.stop();
    this.#parts.buffers?.stop();
    this.#parts.jetstream?.stop();
    this.#parts.leaderRole.follow();
    this.#housekeeping.clear();
    this.#parts.refusals.close();
    this.reader.close();
    try {
      await this.#storeTime();
    } finally {
      // A store that has failed must release its lock too.
      await this.recorder.policy.close();
      await this.#deps.store.close();
    }
  }

  /** The MQTT broker finishes its requests before every transfer that an operator or a client asks for. */
  #plannedTransfers(journal: Journal): Partial<Journal> {
    if (!isClusterJournal(journal)) return {};
    return { handOver: (target) => this.mqtt?.whileIdle(() => journal.handOver(target)) ?? journal.handOver(target) };
  }

  /** Composes the steps that precede the journal's own commit. */
  #commitTo(journal: Journal): Commit {
    const { state } = this.machine;
    let { commit } = new TimedPublishes((operations) => journal.commit(operations), journal, state, this.#time);
    if (this.#deps.settings.clustered || this.#info.nodeId === "") return commit;
    if (this.#info.mode !== "apart") commit = beforeFirstPublish(commit, () => this.#updateInfo({ mode: "apart" }));
    // Without a node id the store is refused by every clustered start.
    const leave = () => this.#updateInfo({ mode: "apart", nodeId: "" });
    return beforeFirstPublish(commit, leave, (operation) => isBeyondCluster(state, operation));
  }

  /** Records the cluster's identity in the store too, because the Raft log may get lost. */
  #belongTo(identity: string): Awaitable<void> {
    if (this.#info.clusterIdentity !== identity) return this.#updateInfo({ clusterIdentity: identity });
  }

  /** Stores what no Raft log holds of the time, if it has changed. With a full disk the next call tries again. */
  async #storeTime(): Promise<void> {
    const [record, stored] = [this.machine.state.time, this.#storedTime];
    const time = this.#deps.settings.clustered || record === undefined ? stored.time ?? "" : encodeTimeRecord(record);
    const clockSteps = this.#time.ownSteps;
    if (time === (stored.time ?? "") && clockSteps === (stored.clockSteps ?? "")) return;
    const before = decodeTimeRecord(stored.time ?? "");
    // Only a step that is not stored can end a lifetime early.
    const mayWait = before !== undefined && record !== undefined && isSameClock(before, record);
    try {
      await this.#updateInfo({ clockSteps, time }, mayWait);
      this.#storedTime = { clockSteps, time };
    } catch (error) {
      if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
    }
  }

  #updateInfo(changes: Partial<ServerInfo>, mayWait = false): Awaitable<void> {
    this.#info = { ...this.#info, ...changes };
    return this.#deps.store.init(this.#info, mayWait);
  }

  /** Processes this turn's input: publishes first, so that deliveries see them. */
  #batchEnded(): void {
    this.publisher.batchEnded();
    this.deliverer.batchEnded();
  }

  #checkHealth(): void {
    this.#housekeeping.set("health", this.#deps.clock.now() + HEALTH_INTERVAL, async () => {
      await this.#parts.health.look();
      this.#parts.jetstream?.setOutOfSpace(this.#parts.health.isOutOfSpace);
      if (this.#stopped === undefined) this.#checkHealth();
    });
  }

  #maintainMemory(): void {
    const { memory } = this.#parts;
    memory.maintain();
    void recordBudgets(this.journal, this.machine.state, memory.budget);
    this.#reportShortage();
    if (memory.isShort && this.journal.mayServe) void forgetExpiredIds(this.journal, this.machine.state, this.#time);
  }

  #reportShortage(): void {
    const { memory } = this.#parts;
    const wasShort = this.#isShortOfMemory;
    this.#isShortOfMemory = memory.budget.isShort;
    if (this.#isShortOfMemory && !wasShort) {
      const remedy = shortageRemedy(this.#deps.settings.clustered);
      this.#parts.refusals.error(() => `${shortageText(memory.budget, this.machine.state)}. ${remedy}`);
    }
  }

  #maintainLater(): void {
    const { clock, store } = this.#deps;
    this.#housekeeping.set("store/maintain", clock.now() + MAINTENANCE_INTERVAL, async () => {
      try {
        await store.maintain(clock.now());
        const recorded = this.#timeRecorder.maintain().catch((error) => this.#deps.onFatal(messageOf(error)));
        if (!this.#deps.settings.clustered) await recorded;
        await this.#storeTime();
        store.reserve?.restore();
        this.reader.maintain(clock.now());
        this.#parts.replica.maintain();
        this.publisher.maintain();
        this.#maintainMemory();
        this.#parts.buffers?.maintain();
        this.#parts.jetstream?.maintain();
        this.mqtt?.maintain();
        this.#parts.clusterLimits?.compare();
        this.#start.isOver();
      } catch (error) {
        this.#deps.onFatal(messageOf(error));
      }
      if (this.#stopped === undefined) this.#maintainLater();
    });
  }
}
