/** Serves one server's monitoring pages, including those of the embedded NATS server, from start-up to shutdown. */
import type { HealthProblems } from "../ports/journal.ts";
import { BUILD, type Options, RELEASE, VERSION } from "../config/mod.ts";
import type { Diagnosis, DiagnosisScope } from "../protocol/monitoring/diagnosis.ts";
import { isUpgradePending } from "../protocol/features.ts";
import type { Refusal } from "../protocol/operations/outcomes.ts";
import { jsonPage, jsonPieces, type Page } from "../protocol/json/json_page.ts";
import { type Awaitable, isLater } from "../protocol/units.ts";
import {
  healthOf,
  leaderHealthOf,
  loadReports,
  MessageTimes,
  type Monitored,
  Rates,
  type Reports,
  type Sampled,
  STARTING,
  StartupProblems,
  STORE_OFFLINE,
} from "../server/mod.ts";
import type { PausablePart } from "../disk_stall/mod.ts";
import { emptyState } from "../streaming/mod.ts";
import { limitsPage } from "./channel_limits.ts";
import { assetHealthPage, natsPage, pageOfPieces } from "./jetstream_pages.ts";
import type { ReportHost } from "../ports/mqtt_fleet.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Host } from "./running_server.ts";

const NOT_FRESH = "this node does not lead the cluster, or cannot reach a majority: ask the leader";
/** The other pages would show an offline store as empty. */
const OFFLINE_PAGES = new Set(["/streaming/healthz", "/streaming/statusz"]);
const NO_TRAFFIC = { inMessages: 0, inBytes: 0, outMessages: 0, outBytes: 0 };

/** An entry of `/connz`. */
interface Connection {
  readonly ip: string;
  readonly port: number;
  readonly subscriptions_list?: readonly string[];
}

export class Monitoring {
  /** The status page shows these. Reporting one does not log it. */
  readonly startupProblems: StartupProblems = new StartupProblems();
  readonly #options: Options;
  readonly #host: Host;
  readonly #lifecycle: Lifecycle;
  readonly #part: PausablePart | undefined;
  readonly #messageTimes: MessageTimes;
  /** For the status page. */
  readonly #memory: { readonly rates: Rates; readonly times: MessageTimes };

  /** `part` is the part of a cluster node that pauses during a disk stall. */
  constructor(options: Options, host: Host, lifecycle: Lifecycle, part: PausablePart | undefined) {
    this.#options = options;
    this.#host = host;
    this.#lifecycle = lifecycle;
    this.#part = part;
    this.#messageTimes = new MessageTimes(host.system.clock);
    this.#memory = { rates: new Rates(), times: new MessageTimes(host.system.clock) };
  }

  /** As {@link RunningServer.page}. */
  page(path: string, query: URLSearchParams, address: string): Awaitable<Page | undefined> {
    const reports = loadReports();
    if (isLater(reports)) return reports.then(() => this.page(path, query, address));
    const { errorPage, statusFile } = reports;
    const { server, readable, offline } = this.#lifecycle;
    if (path === "/metrics") return this.#metrics(reports, query, address);
    if (path === "/") return statusFile(path, this.#natsIndex());
    if (path !== "/streaming" && !path.startsWith("/streaming/")) return this.#natsPageAt(path, query);
    if (/^\/streaming\/status[._]/.test(path)) return statusFile(path);
    if (offline !== undefined && !OFFLINE_PAGES.has(path)) return errorPage(503, STORE_OFFLINE);
    const needsConsistency = query.get("consistent") === "1";
    if (needsConsistency && this.#part?.isStalled) return errorPage(503, NOT_FRESH);
    const confirm = needsConsistency ? server?.journal.confirm?.() : undefined;
    if (confirm !== undefined) {
      return confirm.then((fresh) => fresh ? this.#streamingPage(reports, path, query) : errorPage(503, NOT_FRESH));
    }
    return readable === undefined
      ? this.#streamingPage(reports, path, query)
      : readable.then(() => this.#streamingPage(reports, path, query));
  }

  /** What the history samples. It is much cheaper than the state that pages get. */
  get sampled(): Sampled | undefined {
    const { server } = this.#lifecycle;
    return server && {
      streaming: server.machine.state,
      stores: server.recorder.channels,
      leader: server.leader,
      traffic: server.traffic,
      places: server.health.places,
      memory: this.#host.system.usage?.(),
    };
  }

  async diagnose(scope: DiagnosisScope): Promise<Diagnosis | Refusal> {
    const { diagnose } = await loadReports();
    const [unresponsive = []] = await Promise.all([
      this.#lifecycle.server?.journal.unresponsiveMembers?.(),
      this.#lifecycle.server?.health.pingHubs(),
    ]);
    return await diagnose({ ...this.#monitored(), unresponsive }, scope, this.#host.system.clock, true);
  }

  /** Sends no pings, unlike {@link diagnose}, because it runs all the time. */
  async reportHost(account: string): ReturnType<ReportHost> {
    const { hostReport } = await loadReports();
    return await hostReport(this.#monitored(), account, this.#host.system.clock);
  }

  /** The embedded NATS server's index page, with links relative to the root; empty with an external server. */
  #natsIndex(): string {
    const { httpBasePath } = this.#options.nats;
    const path = httpBasePath === "" ? "/" : httpBasePath;
    const all = this.#lifecycle.nats?.page(path, new URLSearchParams())?.body ?? "";
    // This server has no gateways, so that link gives way to JetStream's page.
    const hasJetStream = this.#options.nats.jetstream && !all.includes('/jsz"');
    const index = all.replace(
      /<a href="([^"]*)gatewayz">[^<]*<\/a>/,
      hasJetStream ? '<a href="$1jsz">JetStream</a>' : "",
    );
    return index.replaceAll('href="./', () => `href=".${path.slice(0, path.lastIndexOf("/") + 1)}`);
  }

  #natsPageAt(path: string, query: URLSearchParams): Awaitable<Page | undefined> {
    const base = this.#base;
    const below = path.startsWith(`${base}/`) ? path.slice(base.length) : path;
    return this.natsPage(below, query, path);
  }

  /** The prefix that `http_base_path` adds to the NATS server's pages. */
  get #base(): string {
    return this.#options.nats.httpBasePath.replace(/\/$/, "");
  }

  /** Returns a page of the NATS server. `below` is its path without the base path. */
  natsPage(below: string, query: URLSearchParams, path = this.#base + below): Awaitable<Page | undefined> {
    const { streaming } = this.#options;
    if (below === "/healthz") return this.#healthz(path, query);
    if (below === "/jsz" && this.#lifecycle.offline !== undefined) return unavailable(STORE_OFFLINE, query);
    const folder = streaming.store === "FILE" ? streaming.dir : "";
    return natsPage(path, below, query, {
      nats: this.#lifecycle.nats,
      server: this.#lifecycle.server,
      folder,
      clock: this.#host.system.clock,
    });
  }

  /** Reports readiness of NATS and streaming, or only liveness with `live=1`. */
  #healthz(path: string, query: URLSearchParams): Page | undefined {
    const { nats, server } = this.#lifecycle;
    const page = nats?.page(path, query);
    if (page?.status !== 200) return page;
    const isLiveness = query.get("live") === "1";
    const reason = this.#lifecycle.offline === undefined ? STARTING : STORE_OFFLINE;
    if (server === undefined) return isLiveness || this.#lifecycle.isStandby ? page : unavailable(reason, query);
    const health = isLiveness ? page : this.#healthPage(query);
    return health.status === 200 ? assetHealthPage(query, server.jetstream) ?? health : health;
  }

  #healthPage(query: URLSearchParams): Page {
    const { importing } = this.#lifecycle;
    const check = query.get("leader") === "1" ? leaderHealthOf : healthOf;
    const { level, text } = importing === undefined
      ? check(this.#monitored())
      : { level: "error", text: `JetStream import: ${importing}` };
    return level === "error" ? unavailable(text, query) : jsonPage({ status: "ok" }, query.get("callback"), "");
  }

  async #metrics({ metricsPage, NATS_PAGES }: Reports, query: URLSearchParams, address: string): Promise<Page> {
    await this.#lifecycle.readable;
    const pages: [string, Record<string, unknown>][] = [];
    for (const [name, path] of Object.entries(NATS_PAGES)) {
      const content = await this.#natsContent(path, new URLSearchParams());
      if (content !== undefined) pages.push([name, content]);
    }
    const { server } = this.#lifecycle;
    const { syncTimes: syncs } = this.#host.system;
    return await metricsPage(
      {
        ...this.#monitored(),
        address,
        nats: Object.fromEntries(pages),
        ...server?.measures,
        ...(syncs === undefined ? {} : { syncs }),
      },
      query,
      this.#messageTimes,
    );
  }

  /** Returns the JSON of a page of the embedded NATS server. A long page is built in slices. */
  async #natsContent(path: string, query: URLSearchParams): Promise<Record<string, unknown> | undefined> {
    const { nats } = this.#lifecycle;
    const pieces = nats?.pagePieces?.(path, query);
    const page = pieces === undefined
      ? nats?.page(path, query)
      : await pageOfPieces(pieces, null, this.#host.system.clock);
    return page && JSON.parse(page.body);
  }

  #streamingPage(
    { statusPage, STREAMING_LISTS, streamingPage }: Reports,
    path: string,
    query: URLSearchParams,
  ): Awaitable<Page | undefined> {
    if (path === "/streaming/healthz") return this.#healthPage(query);
    if (path === "/streaming/statusz") return statusPage(query, this.#monitored(), this.#memory);
    const { clock } = this.#host.system;
    const render = (value: object, callback: string | null) =>
      pageOfPieces(jsonPieces(value, STREAMING_LISTS), callback, clock);
    return streamingPage(path, query, this.#monitored(), render);
  }

  /** Maps subscribed subjects to client addresses, for the first 1,024 connections. */
  async #addresses(): Promise<ReadonlyMap<string, string>> {
    const content = await this.#natsContent("/connz", new URLSearchParams({ subs: "1", limit: "1024" }));
    const { connections = [] } = (content ?? {}) as { connections?: readonly Connection[] };
    return new Map(
      connections.flatMap(({ ip, port, subscriptions_list: subjects = [] }) =>
        subjects.map((subject) => [subject, `${ip}:${port}`] as const)
      ),
    );
  }

  #monitored(): Monitored {
    const { server, store, serverId, startTime, state } = this.#lifecycle;
    const { streaming } = this.#options;
    const { clock } = this.#host.system;
    const isClustered = streaming.cluster.clustered && server !== undefined;
    const cluster = isClustered ? server.journal.describe?.() : undefined;
    return {
      // A standby has not read the store, so it does not know the store's cluster id.
      clusterId: (server ?? this.#lifecycle.offline) === undefined ? "" : streaming.clusterId,
      name: this.#options.nats.cluster.name || (isClustered ? "" : this.#options.nats.serverName),
      systemAccount: this.#options.nats.systemAccount || "$SYS",
      serverId,
      version: VERSION,
      release: RELEASE,
      account: server?.info.account ?? "",
      runtime: this.#host.runtime,
      build: BUILD,
      state,
      ...(isClustered ? { role: server.journal.role, nodeId: server.journal.nodeId } : {}),
      ...(cluster === undefined ? {} : { cluster }),
      leader: server?.leader ?? "unknown",
      isStarting: server?.isStarting ?? false,
      isUpgradePending: server?.leader === "here" && isUpgradePending(server.journal),
      now: clock.wall(),
      monotonic: clock.now(),
      startTime,
      storeType: store!.name,
      limits: limitsPage(this.#options, server !== undefined),
      traffic: server?.traffic ?? NO_TRAFFIC,
      files: this.#host.openFiles(),
      streaming: server?.machine.state ?? emptyState(),
      stores: server?.recorder.channels ?? new Map(),
      losses: server?.losses ?? [],
      problems: server?.health.present ?? problemsBeforeStart(this.#lifecycle.offline?.description),
      places: server?.health.places ?? [],
      startupProblems: this.startupProblems.all,
      declaring: this.#lifecycle.declaring,
      declared: this.#lifecycle.declared,
      isDuplicated: this.#lifecycle.isDuplicated(),
      jetstream: server?.jetstream?.inspector,
      mqtt: server?.mqtt,
      leaves: this.#lifecycle.nats?.leaves,
      withheld: () => this.#lifecycle.nats?.withheld?.() ?? [],
      connections: (query) => {
        const page = this.#lifecycle.nats?.page("/connz", query);
        return page?.status === 200 ? JSON.parse(page.body) : undefined;
      },
      hasLogin: streaming.pageLogin,
      memory: this.#host.system.usage?.(),
      memoryBudget: () => server?.memory,
      addresses: () => this.#addresses(),
    };
  }
}

function unavailable(error: string, query: URLSearchParams): Page {
  return jsonPage({ status: "unavailable", error }, query.get("callback"), "", 503);
}

function problemsBeforeStart(offline: string | undefined): HealthProblems {
  if (offline === undefined) return { failure: "", warnings: [] };
  return { failure: offline, warnings: [], details: [{ kind: "store_offline", text: offline }] };
}
