/**
 * Assembles a server from options and plugins. Start-up opens the store, then NATS, then monitoring, and then
 * recovers. Shutdown closes the server and its store first, and NATS last.
 */
import { BUILD, type Options, RELEASE, VERSION, withStoreOf } from "../config/mod.ts";
import { messageOf, StartFailed } from "../protocol/errors.ts";
import { jsonPage, type Page } from "../protocol/json/json_page.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { Awaitable } from "../protocol/units.ts";
import { type History, identityLines, loadReports } from "../server/mod.ts";
import type { Nats } from "./registry.ts";
import type { Host, RunningServer } from "./running_server.ts";
import { storeWarnings } from "./store_warnings.ts";
import { type Plugins, pluginsOf, type ProcessScope, StreamingHost } from "./streaming_host.ts";
import { watchCertificates } from "./wiring/nats/certificate_warnings.ts";
import { MemoryBudget } from "../protocol/memory_budget.ts";
import { settingDigests } from "./setting_digests.ts";

export { VERSION };
export type { Host, RunningServer };

/** Starts a server. Rejects with StartFailed, StoreFailed or NetworkFailed after undoing what was started. */
export async function serve(options: Options, given: Host): Promise<RunningServer> {
  const system = withinLimit(given.system, options.streaming.memoryLimit);
  const memory = new MemoryBudget(system.usage?.().memoryLimit, options.streaming.cluster.clustered, system);
  const host: Host = Object.create(given, { system: { value: { ...system, memory }, enumerable: true } });
  const plugins = await pluginsOf(options, host);
  const serving = new Serving(options, host, plugins);
  try {
    await serving.start(plugins);
    return serving;
  } catch (error) {
    await serving.stop().catch(() => {});
    throw error;
  }
}

/** Applies `memory_limit` to a server inside a program, whose process may have more. */
function withinLimit(system: Host["system"], stated: number): Host["system"] {
  if (stated === 0) return system;
  const usage = () => {
    const own = system.usage?.() ?? { memory: 0, cores: 1, cpu: 0 };
    return { ...own, memoryLimit: Math.min(stated, own.memoryLimit || Infinity) };
  };
  return { ...system, usage };
}

class Serving implements RunningServer {
  readonly serverId: string;
  readonly #host: Host;
  readonly #scope: ProcessScope;
  /** A reload replaces it when it first enables JetStream. */
  #streaming: StreamingHost;
  #monitor: Awaited<ReturnType<Host["monitor"]>>;
  #history: History | undefined;
  #stopped: Promise<void> | undefined;

  constructor(options: Options, host: Host, plugins: Plugins) {
    const nuid = new Nuid(host.system.random);
    this.#host = host;
    this.serverId = nuid.next();
    this.#scope = { host, nuid, serverId: this.serverId, serve };
    this.#streaming = new StreamingHost(options, plugins, this.#scope);
  }

  get monitorUrl(): string {
    return this.#monitor?.url ?? "";
  }

  get url(): string {
    return this.#streaming.lifecycle.nats?.url ?? "";
  }

  get routeUrl(): string {
    return this.#streaming.lifecycle.nats?.routeUrl ?? "";
  }

  get webSocketUrl(): string {
    return this.#streaming.lifecycle.nats?.webSocketUrl ?? "";
  }

  get leafUrl(): string {
    return this.#streaming.lifecycle.nats?.leafUrl ?? "";
  }

  get mqttUrl(): string {
    return this.#streaming.lifecycle.nats?.mqttUrl ?? "";
  }

  async start({ registry, choice }: Plugins): Promise<void> {
    const first = this.#streaming;
    const { options } = first;
    const { streaming } = options;
    const { system, runtime } = this.#host;
    const { log } = system;
    const identity = { clusterId: streaming.clusterId, serverId: this.serverId, runtime, build: BUILD };
    for (const line of identityLines({ ...identity, release: RELEASE, version: VERSION })) log.notice(line);
    first.report("security", "error", options.process.securityErrors ?? []);
    const store = await first.prepareStore();
    // A forced membership change rewrites this node's disk and contacts nobody.
    const isForced = streaming.cluster.forceMembers.length > 0;
    if (isForced && !streaming.cluster.clustered) {
      throw new StartFailed("cluster_force_members is for clustered nodes");
    }
    const nats = first.lifecycle.nats = await registry.get("bus", choice.bus).start(options, system);
    if (nats.account !== undefined) first.report("store", "warning", storeWarnings(options, this.#host));
    this.#watchConfiguration(options);
    nats.answerWith?.((path, query) => this.#streaming.monitoring.natsPage(path, query));
    if (!isForced) this.#monitor = await this.#host.monitor((path, query, address) => this.page(path, query, address));
    nats.onMetaRequest?.((request) => this.#streaming.metaRequest(request));
    if (this.#host.reload !== undefined) nats.onReloadRequest?.(this.#host.reload);
    nats.announce?.();
    void first.admitClients(nats);
    await first.start(store, nats);
    if (this.#monitor === undefined) return;
    const { History } = await loadReports();
    this.#history = new History(system.clock, () => this.#streaming.monitoring.sampled);
  }

  page(path: string, query: URLSearchParams, address = this.monitorUrl): Awaitable<Page | undefined> {
    if (path === "/streaming/historyz") return jsonPage({ samples: this.#history?.samples ?? [] }, null, "");
    return this.#streaming.monitoring.page(path, query, address);
  }

  async reload(options: Options): Promise<void> {
    if (options.nats.jetstream && !this.#streaming.options.nats.jetstream) await this.#enableJetStream(options);
    else if (options.streaming.dir !== this.#streaming.options.streaming.dir) {
      this.#host.system.log.warn("Reload: the change of the store's directory takes effect with the next start");
    }
    this.#streaming.report("security", "error", options.process.securityErrors ?? []);
    const { nats, server } = this.#streaming.lifecycle;
    await nats?.reload(options);
    if (nats?.account !== undefined) await server?.setAccount(nats.account);
    await this.#monitor?.reload?.(options.nats);
    await this.#streaming.reload(options);
    this.#watchConfiguration(options);
    this.#streaming.monitoring.startupProblems.report("reload", []);
  }

  reloadFailed(): void {
    const text = "the last reload has failed, so the configuration file is not in effect: the log has the reason";
    this.#streaming.monitoring.startupProblems.report("reload", [{ level: "warning", text }]);
  }

  #watchConfiguration(options: Options): void {
    if (options.streaming.cluster.clustered) this.#streaming.settingDigests = settingDigests(options);
    const misspelled = (options.process.misspelledKeys ?? []).map((text) => ({ level: "warning" as const, text }));
    this.#streaming.monitoring.startupProblems.report("keys", misspelled);
    const invalid = watchCertificates(options, this.#host.system);
    const problems = () => invalid().map((alarm) => ({ level: "warning" as const, ...alarm }));
    this.#streaming.monitoring.startupProblems.watch("certificates", problems);
  }

  /** Starts the streaming server again with JetStream. If that is not possible, removes JetStream from `options`. */
  async #enableJetStream(options: Options): Promise<void> {
    const { nats, server } = this.#streaming.lifecycle;
    if (nats?.startOver === undefined) return;
    const { log, files } = this.#host.system;
    const without = {
      nats: { ...options.nats, jetstream: false },
      streaming: withStoreOf(this.#streaming.options.streaming, options.streaming),
    };
    const { refusalOfLateJetStream } = await import("./late_jetstream.ts");
    const plugins = await pluginsOf(options, this.#host);
    // No request may be served between this check and the stop.
    const refusal = refusalOfLateJetStream(this.#streaming.options, options, server, files);
    if (refusal !== undefined) {
      log.warn(`Reload: JetStream is enabled with the next start, because ${refusal}`);
      return void Object.assign(options, without);
    }
    log.notice("Reload: JetStream is enabled, so the streaming server starts again");
    try {
      await this.#startOver(nats, options, plugins);
    } catch (error) {
      log.error(`Reload: JetStream cannot start: ${messageOf(error)}`);
      Object.assign(options, without);
      await this.#startOver(nats, options, await pluginsOf(options, this.#host))
        .catch((error: Error) => this.#streaming.fail(error.message, 1));
    }
  }

  async #startOver(nats: Nats, options: Options, plugins: Plugins): Promise<void> {
    this.#streaming.beginStop();
    await this.#streaming.close();
    if (this.#stopped !== undefined) return;
    const next = this.#streaming = new StreamingHost(options, plugins, this.#scope);
    next.lifecycle.nats = nats;
    await nats.startOver?.(options);
    const store = await next.prepareStore();
    next.report("store", "warning", storeWarnings(options, this.#host));
    const served = next.start(store, nats);
    if (!options.streaming.cluster.clustered) return await served;
    // A node may wait for peers that are reloaded after it.
    await Promise.race([served, next.lifecycle.readable]);
    served.catch((error: Error) => next.fail(error.message, 1));
  }

  async lameDuck(): Promise<void> {
    const { nats, server } = this.#streaming.lifecycle;
    this.#streaming.isLameDuck = true;
    // A kill at the end of a grace period then costs no election.
    await Promise.all([server?.journal.handOver?.(), nats?.lameDuck?.()]);
  }

  stop(): Promise<void> {
    return this.#stopped ??= this.#stop();
  }

  async #stop(): Promise<void> {
    const streaming = this.#streaming;
    this.#history?.stop();
    streaming.beginStop();
    const mqtt = streaming.lifecycle.nats?.mqtt;
    if (mqtt !== undefined) await mqtt.disconnectAll();
    await streaming.close();
    await this.#monitor?.close();
    await streaming.lifecycle.nats?.close();
  }
}
