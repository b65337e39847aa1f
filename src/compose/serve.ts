/**
 * Assembles a server from options and plugins. Start-up opens the store, then NATS, then monitoring, and then
 * recovers. Shutdown closes the server and its store first, and NATS last.
 */
import { BUILD, type Options, RELEASE, VERSION, withStoreOf } from "../config/mod.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Seal } from "../ports/seal.ts";
import type { Store } from "../ports/store.ts";
import { bufferSizes } from "../protocol/buffer_sizes.ts";
import { messageOf, StartFailed } from "../protocol/errors.ts";
import type { Page } from "../protocol/json_page.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { Awaitable, Millis } from "../protocol/units.ts";
import {
  clusterLines,
  identityLines,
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
import { configuredLimits } from "./plugins/store_limits.ts";
import type { ImportHost } from "./import_host.ts";
import { jetStreamLines } from "./jetstream_banner.ts";
import { JetStreamHost } from "./jetstream_host.ts";
import { Lifecycle } from "./lifecycle.ts";
import { Monitoring } from "./monitoring.ts";
import { type Choice, choiceOf, loadPlugins } from "./plugin_list.ts";
import { ownerOf } from "./recorded_owner.ts";
import type { JournalPlugin, Nats, Registry, StorePlugin, System } from "./registry.ts";
import type { Host, RunningServer } from "./running_server.ts";
import { storeWarnings } from "./store_warnings.ts";

export { VERSION };
export type { Host, RunningServer };

/** Starts a server. Rejects with StartFailed, StoreFailed or NetworkFailed after undoing what was started. */
export async function serve(options: Options, host: Host): Promise<RunningServer> {
  const serving = new Serving(options, host, await pluginsOf(options, host));
  try {
    await serving.start();
    return serving;
  } catch (error) {
    await serving.stop().catch(() => {});
    throw error;
  }
}

interface Plugins {
  readonly choice: Choice;
  readonly registry: Registry;
  readonly Part: typeof PausablePart | undefined;
}

async function pluginsOf(options: Options, host: Host): Promise<Plugins> {
  const choice = choiceOf(options);
  const stalls = options.streaming.cluster.clustered ? await import("../disk_stall/mod.ts") : undefined;
  return { choice, registry: host.registry ?? await loadPlugins(choice), Part: stalls?.PausablePart };
}

/** Official clients wait 2 to 20 s for INFO before they reconnect. */
const INFO_DELAY_MAX: Millis = 15_000;

class Serving implements RunningServer {
  readonly serverId: string;
  readonly #host: Host;
  readonly #nuid: Nuid;
  #monitor: Awaited<ReturnType<Host["monitor"]>>;
  #stopped: Promise<void> | undefined;
  #partitions: Partitions | undefined;
  /** Resolves when requests are served, or the server stops. */
  readonly #served = Promise.withResolvers<void>();
  // The rest belongs to the streaming server, which a reload replaces when it first enables JetStream.
  #options!: Options;
  #choice!: Choice;
  #registry!: Registry;
  /** Set in a cluster, where another node takes over while this one's disk is stalled. */
  #part: PausablePart | undefined;
  /** The system services of the streaming server. */
  #system!: System;
  #journal!: JournalPlugin;
  #store!: StorePlugin;
  #lifecycle!: Lifecycle;
  #monitoring!: Monitoring;
  /** Encrypts the journal's files, if encryption is enabled. */
  #seal: Seal | undefined;
  #jetstream!: JetStreamHost;
  /** Set if JetStream is enabled. */
  #import: ImportHost | undefined;

  constructor(options: Options, host: Host, plugins: Plugins) {
    this.#host = host;
    this.#nuid = new Nuid(host.system.random);
    this.serverId = this.#nuid.next();
    this.#compose(options, plugins);
  }

  #compose(options: Options, { choice, registry, Part }: Plugins): void {
    const host = this.#host;
    this.#options = options;
    this.#choice = choice;
    this.#registry = registry;
    this.#seal = this.#import = undefined;
    this.#part = Part && new Part(host.system, (reason) => this.#fail(reason, 1));
    this.#system = systemOf(host.system, this.#part);
    this.#lifecycle = new Lifecycle(options, this.serverId, host.system.clock.wall());
    this.#monitoring = new Monitoring(options, host, this.#lifecycle, this.#part);
    this.#jetstream = new JetStreamHost(options.nats, host.system, this.#lifecycle, this.#report.bind(this));
    this.#journal = registry.get("journal", choice.journal);
    this.#store = registry.get("store", choice.store);
  }

  get monitorUrl(): string {
    return this.#monitor?.url ?? "";
  }

  get url(): string {
    return this.#lifecycle.nats?.url ?? "";
  }

  get routeUrl(): string {
    return this.#lifecycle.nats?.routeUrl ?? "";
  }

  get webSocketUrl(): string {
    return this.#lifecycle.nats?.webSocketUrl ?? "";
  }

  get mqttUrl(): string {
    return this.#lifecycle.nats?.mqttUrl ?? "";
  }

  async start(): Promise<void> {
    const { streaming } = this.#options;
    const { system, runtime } = this.#host;
    const { log } = system;
    const identity = { clusterId: streaming.clusterId, serverId: this.serverId, runtime, build: BUILD };
    for (const line of identityLines({ ...identity, release: RELEASE, version: VERSION })) log.notice(line);
    this.#report("security", "error", this.#options.process.securityErrors ?? []);
    const store = await this.#prepareStore();
    // A forced membership change rewrites this node's disk and contacts nobody.
    const isForced = streaming.cluster.forceMembers.length > 0;
    if (isForced && !streaming.cluster.clustered) {
      throw new StartFailed("cluster_force_members is for clustered nodes");
    }
    const nats = this.#lifecycle.nats = await this.#registry.get("bus", this.#choice.bus).start(this.#options, system);
    if (nats.account !== undefined) this.#report("store", "warning", storeWarnings(this.#options, this.#host));
    nats.answerWith?.((path, query) => this.#monitoring.natsPage(path, query));
    if (!isForced) this.#monitor = await this.#host.monitor((path, query, address) => this.page(path, query, address));
    nats.onMetaStepDown?.((request) => this.#lifecycle.server?.metaStepDown(this.#options.nats.cluster.name, request));
    if (this.#host.reload !== undefined) nats.onReloadRequest?.(this.#host.reload);
    nats.announce?.();
    void this.#admitClients(nats);
    const bus = await this.#connect(nats, "general");
    if (streaming.ftGroup === "") await this.#serve(bus, store, nats);
    else await this.#standBy(bus, store, nats);
  }

  async #prepareStore(): Promise<Store> {
    this.#journal.check(this.#options);
    if (this.#options.nats.jetstream) {
      const { ImportHost } = await import("./import_host.ts");
      this.#import = new ImportHost(this.#options, this.#host.system, this.#lifecycle, this.#report.bind(this));
    }
    await this.#leaveCluster();
    return this.#lifecycle.store = await this.#openStore();
  }

  /** If a cluster node wrote this store last, applies the rest of its Raft log to it. */
  async #leaveCluster(): Promise<void> {
    const { cluster, ftGroup, partitioning } = this.#options.streaming;
    if (cluster.clustered || ftGroup !== "" || partitioning) return;
    const node = await this.#store.nodeOf?.(this.#options, this.#host.system);
    if (node === undefined) return;
    const { leaveCluster } = await import("./cluster_to_standalone.ts");
    await leaveCluster(this.#options, this.#host.system, node, this.#registry, serve);
  }

  /** Locks the store, recovers it and serves. */
  async #serve(bus: MessageBus, store: Store, nats: Nats): Promise<void> {
    if (this.#lifecycle.ft === undefined && !await store.tryLock()) {
      throw new StartFailed(
        `store directory "${this.#options.streaming.dir}" is in use by another process; stop that one or choose another`,
      );
    }
    await this.#checkPartitions(nats);
    const server = this.#lifecycle.server = await this.#openServer(bus, store, nats);
    this.#lifecycle.recordOpened();
    if (this.#stopped !== undefined) return;
    const { log } = this.#host.system;
    for (const line of subjectLines(server.info)) log.debug(line);
    for (const line of this.#banner(store, server)) log.notice(line);
    const { clustered } = this.#options.streaming.cluster;
    if (clustered) await this.#jetstream.guideLeadership();
    if (this.#stopped !== undefined) return;
    const started = server.start();
    const imported = started.then(() => this.#import?.run(server, nats, bus));
    // A declaration updates an imported stream, so it must not create the stream first.
    const declared = imported.then(() => this.#jetstream.applyDeclarations());
    const attempted = declared.catch(() => {});
    // A standalone server has its declared streams before a client can ask. A cluster node does not wait for a leader.
    const isAwaited = !clustered && this.#jetstream.hasDeclarations;
    this.#served.resolve(isAwaited ? attempted.then(() => server.jetstream?.ready) : server.jetstream?.ready);
    await (isAwaited ? declared : clustered ? started : imported);
    if (clustered) imported.catch((error: Error) => this.#fail(error.message, 1));
    if (!clustered) this.#jetstream.watchForDuplicates(this.#nuid);
  }

  /** Logs problems and shows them on the status page, in place of the earlier ones from `source`. */
  #report(source: string, level: StartupProblem["level"], texts: readonly string[]): void {
    const { log } = this.#host.system;
    for (const text of texts) log[level === "error" ? "error" : "warn"](text);
    this.#monitoring.startupProblems.report(source, texts.map((text) => ({ level, text })));
  }

  /**
   * JetStream clients retry connections but treat a missing responder as an error, so INFO waits until the API is
   * ready. The wait is limited for the sake of other clients.
   */
  async #admitClients(nats: Nats): Promise<void> {
    const { clock } = this.#host.system;
    const { nats: { jetstream }, streaming: { ftGroup } } = this.#options;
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
    const { clusterId, ftGroup: group } = this.#options.streaming;
    const { clock, random, log } = this.#host.system;
    const onConflict = (reason: string) => this.#fail(reason, 1);
    const { FaultTolerance } = await loadFaultTolerance();
    const ft = this.#lifecycle.ft = new FaultTolerance({
      clusterId,
      group,
      serverId: this.serverId,
      bus: await nats.connect("ft"),
      store,
      clock,
      random,
      log,
      nuid: this.#nuid,
      onConflict,
    });
    ft.becomeActive().then((active) => active ? this.#serve(bus, store, nats) : undefined)
      .catch((error: unknown) => this.#fail(messageOf(error), 1));
  }

  async #checkPartitions(nats: Nats): Promise<void> {
    const { partitioning, clusterId, limits, administration: takesAdminCommands } = this.#options.streaming;
    if (!partitioning) return;
    const { Partitions } = await loadPartitions();
    this.#partitions = new Partitions({
      clusterId,
      serverId: this.serverId,
      channels: limits.channels.map(({ name }) => name),
      bus: await nats.connect("pc"),
      clock: this.#host.system.clock,
      nuid: this.#nuid,
      takesAdminCommands,
      onConflict: (reason) => this.#fail(reason, 1),
    });
    this.#partitions.listen();
    await this.#partitions.check();
    this.#partitions.watch();
  }

  #banner(store: Store, { journal, jetstream, info }: StreamingServer): string[] {
    const { dir, limits, cluster } = this.#options.streaming;
    const names = limits.channels.map(({ name }) => name);
    const { nodeId, logPath = "" } = journal;
    const accounts = this.#lifecycle.nats?.jetStreamAccounts;
    return [
      ...(cluster.clustered ? clusterLines({ nodeId, logPath }, cluster.peers) : []),
      `Message store is ${store.name}`,
      ...(dir === "" ? [] : [`Store location: ${dir}`]),
      ...(jetstream === undefined ? [] : jetStreamLines(this.#options, [...accounts?.names() ?? [info.account ?? ""]])),
      ...limitsTable({ ...configuredLimits(limits), names, resolved: machineLimits(this.#options) }),
    ];
  }

  page(path: string, query: URLSearchParams, address = this.monitorUrl): Awaitable<Page | undefined> {
    return this.#monitoring.page(path, query, address);
  }

  async reload(options: Options): Promise<void> {
    if (options.nats.jetstream && !this.#options.nats.jetstream) await this.#enableJetStream(options);
    else if (options.streaming.dir !== this.#options.streaming.dir) {
      this.#host.system.log.warn("Reload: the change of the store's directory takes effect with the next start");
    }
    this.#report("security", "error", options.process.securityErrors ?? []);
    const { nats, server } = this.#lifecycle;
    await nats?.reload(options);
    if (nats?.account !== undefined) await server?.setAccount(nats.account);
    await this.#monitor?.reload?.(options.nats);
    this.#jetstream.applyStoreLimits(options.nats);
    const applied = this.#jetstream.applyDeclarations(options.nats);
    if (this.#options.streaming.cluster.clustered) await this.#jetstream.guideLeadership();
    // Without a leader each request would time out, and hold up the reload.
    if (server?.leader !== "unknown") await applied;
  }

  /** Starts the streaming server again with JetStream. If that is not possible, removes JetStream from `options`. */
  async #enableJetStream(options: Options): Promise<void> {
    const { nats, server } = this.#lifecycle;
    if (nats?.startOver === undefined) return;
    const { log, files } = this.#host.system;
    const without = {
      nats: { ...options.nats, jetstream: false },
      streaming: withStoreOf(this.#options.streaming, options.streaming),
    };
    const { obstacleToLateJetStream } = await import("./late_jetstream.ts");
    const plugins = await pluginsOf(options, this.#host);
    // No request may be served between this check and the stop.
    const obstacle = obstacleToLateJetStream(this.#options, options, server, files);
    if (obstacle !== undefined) {
      log.warn(`Reload: JetStream is enabled with the next start, because ${obstacle}`);
      return void Object.assign(options, without);
    }
    log.notice("Reload: JetStream is enabled, so the streaming server starts again");
    try {
      await this.#startOver(nats, options, plugins);
    } catch (error) {
      log.error(`Reload: JetStream cannot start: ${(error as Error).message}`);
      Object.assign(options, without);
      await this.#startOver(nats, options, await pluginsOf(options, this.#host))
        .catch((error: Error) => this.#fail(error.message, 1));
    }
  }

  async #startOver(nats: Nats, options: Options, plugins: Plugins): Promise<void> {
    this.#lifecycle.isStopping = true;
    this.#lifecycle.recordOpened();
    this.#jetstream.stop();
    await this.#closeStore();
    if (this.#stopped !== undefined) return;
    this.#compose(options, plugins);
    this.#lifecycle.nats = nats;
    await nats.startOver?.(options);
    const store = await this.#prepareStore();
    this.#report("store", "warning", storeWarnings(options, this.#host));
    const served = this.#serve(await this.#connect(nats, "general"), store, nats);
    if (!options.streaming.cluster.clustered) return await served;
    // A node may wait for peers that are reloaded after it.
    await Promise.race([served, this.#lifecycle.readable]);
    served.catch((error: Error) => this.#fail(error.message, 1));
  }

  async lameDuck(): Promise<void> {
    const { nats, server } = this.#lifecycle;
    // A kill at the end of a grace period then costs no election.
    await Promise.all([server?.journal.handOver?.(), nats?.lameDuck?.()]);
  }

  stop(): Promise<void> {
    this.#lifecycle.isStopping = true;
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const { ft } = this.#lifecycle;
    this.#lifecycle.recordOpened();
    this.#served.resolve();
    ft?.stop();
    this.#jetstream.stop();
    this.#partitions?.stop();
    const mqtt = this.#lifecycle.nats?.mqtt;
    if (mqtt !== undefined) await mqtt.disconnectAll();
    await this.#closeStore();
    await this.#monitor?.close();
    await this.#lifecycle.nats?.close();
  }

  async #closeStore(): Promise<void> {
    const { server, store } = this.#lifecycle;
    await (server === undefined ? store?.close() : server.stop());
  }

  /** Opens a NATS connection for the streaming server. */
  async #connect(nats: Nats, role: string): Promise<MessageBus> {
    const bus = await nats.connect(role);
    return this.#part?.connected(bus) ?? bus;
  }

  async #openStore(): Promise<Store> {
    const system = this.#system;
    const store = await this.#store.open(this.#options, system);
    if (this.#choice.encryption === undefined) return this.#journal.wrap(store);
    const encryption = this.#registry.get("encryption", this.#choice.encryption);
    this.#seal = encryption.logSeal(this.#options, system);
    // Encryption needs the metadata records, which a cluster's wrapper hides.
    return this.#journal.wrap(encryption.wrap(store, this.#options, system));
  }

  async #openServer(bus: MessageBus, store: Store, nats: Nats): Promise<StreamingServer> {
    const { streaming } = this.#options;
    const system = this.#system;
    const { ft, startTime } = this.#lifecycle;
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
          limits: machineLimits(this.#options),
        },
        store,
        bus,
        ...(this.#partitions === undefined ? {} : { partitions: this.#partitions }),
        failover: streaming.cluster.clustered ? await loadFailover() : undefined,
        ...(streaming.administration ? { administration: () => import("../server/admin/mod.ts") } : {}),
        diagnose: (scope) => this.#monitoring.diagnose(scope),
        ...await this.#jetstream.load(nats),
        claimStore: async (recovered) => {
          await nats.serveOwner?.(ownerOf(recovered, this.#lifecycle));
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
            options: this.#options,
            system,
            nats,
            connect: (role) => this.#connect(nats, role),
            recovered,
            nuid,
            seal: this.#seal,
            gathers: this.#store.gathers ?? false,
            onFatal: (reason, code) => this.#fail(reason, code),
          }),
        onFatal: (reason) => this.#fail(reason, 1),
      },
      this.serverId,
      startTime,
    );
    if (this.#part !== undefined) this.#part.onStall = (since) => server.journal.standsStill?.(since);
    if (!streaming.cluster.clustered && ft === undefined && this.#partitions === undefined) {
      await refuseDuplicateServer(bus, server.info, this.#nuid);
      system.log.debug("Did not detect another server instance");
      const { port, remotes } = this.#options.nats.leafNodes;
      if (port !== 0 || remotes.length > 0) watchForDuplicateServer(bus, server.info, system.clock, system.log);
    }
    return server;
  }

  #fail(reason: string, code: number): void {
    if (this.#lifecycle.hasFailed) return;
    this.#lifecycle.hasFailed = true;
    this.#host.system.log.fatal(reason);
    this.#host.onFatal(reason, code);
  }
}

function systemOf(system: System, part: PausablePart | undefined): System {
  if (part === undefined) return system;
  const { clock, files, network } = part;
  return { ...system, clock, files, network };
}
