/** One streaming server with its store, from opening the store to closing it. The NATS server outlives it. */
import type { Alarm } from "../protocol/monitoring/alarms.ts";
import type { Options } from "../config/mod.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Seal } from "../ports/seal.ts";
import type { Store } from "../ports/store.ts";
import { required } from "../protocol/assert.ts";
import { bufferSizes } from "../protocol/buffer_sizes.ts";
import { messageOf, StartFailed } from "../protocol/errors.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { Millis } from "../protocol/units.ts";
import {
  clusterLines,
  limitsTable,
  loadFailover,
  loadFaultTolerance,
  loadPartitions,
  type Partitions,
  refuseDuplicateServer,
  type StartupProblem,
  StreamingServer,
  subjectLines,
  watchForDuplicateServer,
} from "../server/mod.ts";
import type { PausablePart } from "../disk_stall/mod.ts";
import { machineLimits } from "./channel_limits.ts";
import { configuredLimits } from "./wiring/store_limits.ts";
import type { ImportHost } from "./import_host.ts";
import type { MetaHandler } from "../protocol/meta_requests.ts";
import { jetStreamLines } from "./jetstream_banner.ts";
import { JetStreamHost } from "./jetstream_host.ts";
import { Lifecycle } from "./lifecycle.ts";
import { Monitoring } from "./monitoring.ts";
import { type Choice, choiceOf, loadPlugins } from "./plugin_list.ts";
import { startOffline } from "./offline_start.ts";
import { ownerOf } from "./recorded_owner.ts";
import type { JournalPlugin, Nats, Registry, StorePlugin, System } from "./registry.ts";
import type { Host, RunningServer } from "./running_server.ts";
import { NEAR } from "../protocol/monitoring/diagnosis.ts";

export interface Plugins {
  readonly choice: Choice;
  readonly registry: Registry;
  readonly Part: typeof PausablePart | undefined;
}

export async function pluginsOf(options: Options, host: Host): Promise<Plugins> {
  const choice = choiceOf(options);
  const stalls = options.streaming.cluster.clustered ? await import("../disk_stall/mod.ts") : undefined;
  return { choice, registry: host.registry ?? await loadPlugins(choice), Part: stalls?.PausablePart };
}

/** Official clients wait 2 to 20 s for INFO before they reconnect. */
const INFO_DELAY_MAX: Millis = 15_000;

/** What a process keeps when it replaces its streaming server. */
export interface ProcessScope {
  readonly host: Host;
  readonly nuid: Nuid;
  readonly serverId: string;
  /** Starts a further server in this process. */
  readonly serve: (options: Options, host: Host) => Promise<RunningServer>;
}

const RESTORE_MODE: Alarm = {
  kind: "restore_mode",
  text: "the flag -restore_mode keeps declared streams, MQTT, WebSocket and leaf connections off",
};
const LAME_DUCK: Alarm = { kind: "lame_duck", text: "lame duck mode is closing the clients before a stop" };

export class StreamingHost {
  readonly options: Options;
  readonly lifecycle: Lifecycle;
  readonly monitoring: Monitoring;
  isLameDuck = false;
  /** Set in a cluster. */
  settingDigests: Readonly<Record<string, string>> | undefined;
  readonly #scope: ProcessScope;
  readonly #host: Host;
  readonly #choice: Choice;
  readonly #registry: Registry;
  /** Set in a cluster, where another node takes over while this one's disk is stalled. */
  readonly #part: PausablePart | undefined;
  /** The system services of the streaming server. */
  readonly #system: System;
  readonly #journal: JournalPlugin;
  readonly #store: StorePlugin;
  readonly #jetstream: JetStreamHost;
  /** Resolves when requests are served, or the server stops. */
  readonly #served = Promise.withResolvers<void>();
  #partitions: Partitions | undefined;
  /** Encrypts the journal's files, if encryption is enabled. */
  #seal: Seal | undefined;
  /** Set if JetStream is enabled. */
  #import: ImportHost | undefined;
  /** Set if the store was offline. It must not be closed during a deletion or the recovery. */
  #delayedRecovery: Promise<unknown> | undefined;

  constructor(options: Options, { choice, registry, Part }: Plugins, scope: ProcessScope) {
    const host = this.#host = scope.host;
    this.#scope = scope;
    this.options = options;
    this.#choice = choice;
    this.#registry = registry;
    this.#part = Part && new Part(host.system, (reason) => this.fail(reason, 1));
    this.#system = systemOf(host.system, this.#part);
    this.lifecycle = new Lifecycle(options, this.#scope.serverId, host.system.clock.wall());
    this.monitoring = new Monitoring(options, host, this.lifecycle, this.#part);
    this.#jetstream = new JetStreamHost(options.nats, host.system, this.lifecycle, this.report.bind(this));
    this.#journal = registry.get("journal", choice.journal);
    this.#store = registry.get("store", choice.store);
  }

  /** Resolves when the server serves, has become a standby, or has left its store offline. */
  async start(store: Store, nats: Nats): Promise<void> {
    const bus = await this.#connect(nats, "general");
    if (this.options.streaming.ftGroup === "") await this.#lockAndServe(bus, store, nats);
    else await this.#standBy(bus, store, nats);
  }

  /** Handles a JetStream request of the system account. */
  readonly metaRequest: MetaHandler = (request) =>
    this.lifecycle.server?.metaRequest(this.#jetstream.placement, request);

  /** Applies JetStream's options. */
  async reload({ nats }: Options): Promise<void> {
    this.#jetstream.applyStoreLimits(nats);
    const applied = this.#jetstream.applyDeclarations(nats);
    if (this.options.streaming.cluster.clustered) await this.#jetstream.guideLeadership();
    // Without a leader each request would time out, and hold up the reload.
    if (this.lifecycle.server?.leader !== "unknown") await applied;
  }

  /** Ends the start-up and the background work. Requests are served until {@link close}. */
  beginStop(): void {
    this.lifecycle.isStopping = true;
    this.lifecycle.recordOpened();
    this.#served.resolve();
    this.lifecycle.ft?.stop();
    this.lifecycle.offline?.end();
    this.#jetstream.stop();
    this.#partitions?.stop();
  }

  async close(): Promise<void> {
    if (this.#delayedRecovery !== undefined) await this.#delayedRecovery;
    const { server, store } = this.lifecycle;
    await (server === undefined ? store?.close() : server.stop());
  }

  async prepareStore(): Promise<Store> {
    this.#journal.check(this.options);
    if (this.options.nats.jetstream) {
      const { ImportHost } = await import("./import_host.ts");
      this.#import = new ImportHost(this.options, this.#host.system, this.lifecycle, this.report.bind(this));
    }
    await this.#leaveCluster();
    return this.lifecycle.store = await this.#openStore();
  }

  /** If a cluster node wrote this store last, applies the rest of its Raft log to it. */
  async #leaveCluster(): Promise<void> {
    const { cluster, ftGroup, partitioning } = this.options.streaming;
    if (cluster.clustered || ftGroup !== "" || partitioning) return;
    const node = await this.#store.nodeOf?.(this.options, this.#host.system);
    if (node === undefined) return;
    const { leaveCluster } = await import("./cluster_to_standalone.ts");
    await leaveCluster(this.options, this.#host.system, node, this.#registry, this.#scope.serve);
  }

  async #lockAndServe(bus: MessageBus, store: Store, nats: Nats): Promise<void> {
    if (!await store.tryLock()) {
      throw new StartFailed(
        `store directory "${this.options.streaming.dir}" is in use by another process; stop that one or choose another`,
      );
    }
    const { options, lifecycle, monitoring } = this;
    const parts = { system: this.#system, importer: this.#import, nuid: this.#scope.nuid };
    const offline = await startOffline(store, { options, lifecycle, monitoring, nats, bus, ...parts });
    if (offline === undefined) return await this.#recoverAndServe(bus, store, nats);
    const recovered = offline.ended.then(() => lifecycle.isStopping ? undefined : this.#recover(bus, store, nats));
    this.#delayedRecovery = recovered.catch(() => {});
    recovered.then((server) => server && this.#serve(server, bus, store, nats))
      .catch((error: unknown) => this.fail(messageOf(error), 1));
  }

  async #recoverAndServe(bus: MessageBus, store: Store, nats: Nats): Promise<void> {
    await this.#serve(await this.#recover(bus, store, nats), bus, store, nats);
  }

  async #recover(bus: MessageBus, store: Store, nats: Nats): Promise<StreamingServer> {
    await this.#checkPartitions(nats);
    const server = this.lifecycle.server = await this.#openServer(bus, store, nats);
    this.lifecycle.recordOpened();
    return server;
  }

  async #serve(server: StreamingServer, bus: MessageBus, store: Store, nats: Nats): Promise<void> {
    if (this.lifecycle.isStopping) return;
    const { log } = this.#host.system;
    for (const line of subjectLines(server.info)) log.debug(line);
    for (const line of this.#banner(store, server)) log.notice(line);
    const { clustered } = this.options.streaming.cluster;
    if (clustered) await this.#jetstream.guideLeadership();
    if (this.lifecycle.isStopping) return;
    const started = server.start();
    const imported = started.then(() => this.#import?.run(server, nats, bus));
    // A declaration updates an imported stream, so it must not create the stream first.
    const declared = imported.then(() => this.#jetstream.applyDeclarations());
    const attempted = declared.catch(() => {});
    // A standalone server has its declared streams before a client can ask. A cluster node does not wait for a leader.
    const isAwaited = !clustered && this.#jetstream.hasDeclarations;
    this.#served.resolve(isAwaited ? attempted.then(() => server.jetstream?.ready) : server.jetstream?.ready);
    await (isAwaited ? declared : clustered ? started : imported);
    if (clustered) imported.catch((error: Error) => this.fail(error.message, 1));
    if (!clustered) this.#jetstream.watchForDuplicates(this.#scope.nuid);
  }

  /** Logs problems and shows them on the status page, in place of the earlier ones from `source`. */
  report(source: string, level: StartupProblem["level"], texts: readonly string[]): void {
    const { log } = this.#host.system;
    for (const text of texts) log[level === "error" ? "error" : "warn"](text);
    this.monitoring.startupProblems.report(source, texts.map((text) => ({ level, text })));
  }

  /**
   * JetStream clients retry connections but treat a missing responder as an error, so INFO waits until the API is
   * ready. The wait is limited for the sake of other clients.
   */
  async admitClients(nats: Nats): Promise<void> {
    const { clock } = this.#host.system;
    const { nats: { jetstream }, streaming: { ftGroup } } = this.options;
    // A client that saw no streams during an import would create them, so that wait has no limit.
    const admit = () => this.#import?.finished.then(() => nats.greetClients?.());
    // A standby may wait for the store indefinitely.
    if (jetstream && ftGroup === "") {
      const cancel = clock.wakeAt(clock.now() + INFO_DELAY_MAX, () => void admit());
      await this.#served.promise;
      cancel();
      await admit();
    } else nats.greetClients?.();
  }

  /** Resolves at once. Start-up continues when this server gets the store's lock. */
  async #standBy(bus: MessageBus, store: Store, nats: Nats): Promise<void> {
    const { clusterId, ftGroup: group } = this.options.streaming;
    const { clock, random, log } = this.#host.system;
    const onConflict = (reason: string) => this.fail(reason, 1);
    const { FaultTolerance } = await loadFaultTolerance();
    const ft = this.lifecycle.ft = new FaultTolerance({
      clusterId,
      group,
      serverId: this.#scope.serverId,
      bus: await nats.connect("ft"),
      store,
      clock,
      random,
      log,
      nuid: this.#scope.nuid,
      onConflict,
    });
    ft.becomeActive().then((active) => active ? this.#recoverAndServe(bus, store, nats) : undefined)
      .catch((error: unknown) => this.fail(messageOf(error), 1));
  }

  async #checkPartitions(nats: Nats): Promise<void> {
    const { partitioning, clusterId, limits, administration: takesAdminCommands } = this.options.streaming;
    if (!partitioning) return;
    const { Partitions } = await loadPartitions();
    this.#partitions = new Partitions({
      clusterId,
      serverId: this.#scope.serverId,
      channels: limits.channels.map(({ name }) => name),
      bus: await nats.connect("pc"),
      clock: this.#host.system.clock,
      nuid: this.#scope.nuid,
      takesAdminCommands,
      onConflict: (reason) => this.fail(reason, 1),
    });
    this.#partitions.listen();
    await this.#partitions.check();
    this.#partitions.watch();
  }

  #banner(store: Store, { journal, jetstream, info }: StreamingServer): string[] {
    const { dir, limits, cluster } = this.options.streaming;
    const names = limits.channels.map(({ name }) => name);
    const { nodeId, logPath = "" } = journal;
    const accounts = this.lifecycle.nats?.jetStreamAccounts;
    return [
      ...(cluster.clustered ? clusterLines({ nodeId, logPath }, cluster.peers) : []),
      `Message store is ${store.name}`,
      ...(dir === "" ? [] : [`Store location: ${dir}`]),
      ...(jetstream === undefined ? [] : jetStreamLines(this.options, [...accounts?.names() ?? [info.account ?? ""]])),
      ...limitsTable({ ...configuredLimits(limits), names, resolved: machineLimits(this.options) }),
    ];
  }

  /** Opens a NATS connection for the streaming server. */
  async #connect(nats: Nats, role: string): Promise<MessageBus> {
    const bus = await nats.connect(role);
    return this.#part?.connected(bus, bufferSizes(this.#system.usage?.().memoryLimit).stalled) ?? bus;
  }

  async #openStore(): Promise<Store> {
    const system = this.#system;
    const store = await this.#store.open(this.options, system);
    if (this.#choice.encryption === undefined) return this.#journal.wrap(store);
    const encryption = this.#registry.get("encryption", this.#choice.encryption);
    this.#seal = encryption.logSeal(this.options, system);
    // Encryption needs the metadata records, which a cluster's wrapper hides.
    return this.#journal.wrap(encryption.wrap(store, this.options, system));
  }

  async #openServer(bus: MessageBus, store: Store, nats: Nats): Promise<StreamingServer> {
    const { streaming } = this.options;
    const system = this.#system;
    const { ft, startTime } = this.lifecycle;
    const server = await StreamingServer.open(
      {
        settings: {
          clusterId: streaming.clusterId,
          discoverPrefix: streaming.discoverPrefix,
          clustered: streaming.cluster.clustered,
          heartbeatInterval: streaming.heartbeatInterval,
          heartbeatTimeout: streaming.heartbeatTimeout,
          heartbeatFailCount: streaming.heartbeatFailCount,
          replaceDurable: streaming.replaceDurable,
          batchMessages: streaming.ioBatchSize,
          buffers: bufferSizes(system.usage?.().memoryLimit),
          holdsMessages: streaming.store === "MEMORY",
          limits: machineLimits(this.options),
        },
        memory: required(system.memory, "the ledger that `serve` creates"),
        output: nats.output,
        store,
        bus,
        ...(this.#partitions === undefined ? {} : { partitions: this.#partitions }),
        failover: streaming.cluster.clustered ? await loadFailover() : undefined,
        ...(streaming.administration ? { administration: () => import("../server/admin/mod.ts") } : {}),
        leaves: () => nats.leaves,
        processWarnings: (isLeading) => this.#processWarnings(isLeading),
        settingDigests: () => this.settingDigests,
        restoreEnded: () => void this.#jetstream.applyDeclarations(),
        diagnose: (scope) => this.monitoring.diagnose(scope),
        ...await this.#jetstream.load(nats, (account) => this.monitoring.reportHost(account)),
        claimStore: async (recovered) => {
          await nats.serveOwner?.(ownerOf(recovered, this.lifecycle));
          await this.#import?.prepare(nats, recovered);
          return nats.account;
        },
        importRecord: () => this.#import?.pendingRecord ?? {},
        ...(ft === undefined ? {} : { fence: () => ft.fence() }),
        disk: {
          directory: streaming.store === "MEMORY" ? "" : streaming.dir,
          space: (path) => system.files.space?.(path),
        },
        clock: system.clock,
        random: system.random,
        log: system.log,
        journal: (recovered, nuid) =>
          this.#journal.open({
            options: this.options,
            system,
            nats,
            connect: (role) => this.#connect(nats, role),
            recovered,
            nuid,
            seal: this.#seal,
            gathers: this.#store.gathers ?? false,
            onFatal: (reason, code) => this.fail(reason, code),
          }),
        onFatal: (reason) => this.fail(reason, 1),
      },
      this.#scope.serverId,
      startTime,
    );
    if (this.#part !== undefined) this.#part.onStall = (since) => server.journal.standsStill?.(since);
    if (!streaming.cluster.clustered && ft === undefined && this.#partitions === undefined) {
      await refuseDuplicateServer(bus, server.info, this.#scope.nuid);
      system.log.debug("Did not detect another server instance");
      const discovery = new TextEncoder().encode(server.info.discovery);
      this.lifecycle.isDuplicated = () => bus.isHeardOverRoute?.(discovery) === true;
      const { port, remotes } = this.options.nats.leafNodes;
      if (port !== 0 || remotes.length > 0) watchForDuplicateServer(bus, server.info, system.clock, system.log);
    }
    return server;
  }

  fail(reason: string, code: number): void {
    if (this.lifecycle.hasFailed) return;
    this.lifecycle.hasFailed = true;
    this.#host.system.log.fatal(reason);
    this.#host.onFatal(reason, code);
  }

  /** A follower sends its configuration problems to the leader as alarms. */
  #processWarnings(isLeading: boolean): Alarm[] {
    const isFollower = this.options.streaming.cluster.clustered && !isLeading;
    const { count = 0, limit = 0 } = this.lifecycle.nats?.clientUsage?.() ?? {};
    return [
      ...limit > 0 && count >= NEAR * limit
        ? [{ kind: "connections_near" as const, text: `the clients are near max_connections (${limit})` }]
        : [],
      ...this.options.process.restoreMode === true ? [RESTORE_MODE] : [],
      ...this.isLameDuck ? [LAME_DUCK] : [],
      ...isFollower
        ? this.monitoring.startupProblems.all.map(({ kind = "configuration", text }) => ({
          kind,
          text: `configuration: ${text}`,
        }))
        : [],
    ];
  }
}

function systemOf(system: System, part: PausablePart | undefined): System {
  if (part === undefined) return system;
  const { clock, files, network } = part;
  return { ...system, clock, files, network };
}
