/** What runs around JetStream in one server: loading it, the declared streams, and the watch for a second JetStream. */
import { type NatsOptions, RELEASE } from "../config/mod.ts";
import type { Nuid } from "../protocol/nuid.ts";
import { accountMemory } from "../protocol/buffer_sizes.ts";
import type { ServerDependencies, StartupProblem } from "../server/mod.ts";
import type { Declarations } from "./declarations.ts";
import { duplicateJetStreamText, watchForDuplicateJetStream } from "./duplicate_jetstream.ts";
import type { JetStreamLeader } from "./wiring/nats/jetstream_leader.ts";
import type { ReportHost } from "../ports/mqtt_fleet.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Nats, System } from "./registry.ts";

/** Logs problems and shows them on the status page, in place of the earlier ones from `source`. */
export type Report = (source: string, level: StartupProblem["level"], texts: readonly string[]) => void;

export class JetStreamHost {
  readonly #system: Pick<System, "clock" | "log" | "usage">;
  readonly #lifecycle: Lifecycle;
  readonly #report: Report;
  /** The options of the start, or of the last reload. */
  #options: NatsOptions;
  /** JetStream reads this object at each admission, so a reload changes it in place. */
  readonly #storeLimits = { file: -1, memory: -1 };
  #declarations: Promise<Declarations> | undefined;
  #stopWatching: (() => void) | undefined;
  #leader: JetStreamLeader | undefined;

  constructor(
    options: NatsOptions,
    system: Pick<System, "clock" | "log" | "usage">,
    lifecycle: Lifecycle,
    report: Report,
  ) {
    this.#options = options;
    this.#system = system;
    this.#lifecycle = lifecycle;
    this.#report = report;
    this.applyStoreLimits(options);
  }

  applyStoreLimits({ jetstream, jetstreamLimits }: NatsOptions): void {
    // The streaming account's streams keep storing while JetStream is disabled, so they keep their limits.
    if (!jetstream) return;
    Object.assign(this.#storeLimits, { file: -1, memory: -1, ...jetstreamLimits });
  }

  /** Loads JetStream if it is enabled. Which accounts have it is known only once the store's owner is. */
  async load(
    nats: Nats,
    reportHost: ReportHost,
  ): Promise<Pick<ServerDependencies, "jetstream" | "systemAccount" | "mqtt">> {
    const { jetstream: isEnabled, jetstreamDomain: domain, serverName } = this.#options;
    if (!isEnabled) return {};
    const { JetStream } = await import("../server/jetstream/mod.ts");
    const varz = `${this.#options.httpBasePath.replace(/\/$/, "")}/varz`;
    let natsName: string | undefined = serverName || undefined;
    const settings = {
      domain,
      serverName,
      natsName: () => natsName ??= JSON.parse(nats.page(varz, new URLSearchParams())?.body ?? "{}").server_name ?? "",
      systemBus: () => nats.systemBus?.(),
      ...this.placement,
      storeLimits: this.#storeLimits,
      accountMemory: accountMemory(this.#system.usage?.()),
      serverLimits: this.#options.jetstreamServerLimits,
      isLenient: this.#options.jetstreamStrict === false,
    };
    return {
      ...await loadBroker(nats, reportHost),
      systemAccount: nats.jetStreamAccounts?.system,
      jetstream: (deps) => {
        const { obstacleToJetStream: obstacle, jetStreamAccounts: accounts } = nats;
        if (obstacle !== undefined && [...accounts?.names() ?? []].length === 0) {
          this.#report("jetstream", "warning", [`JetStream is not served here: ${obstacle}`]);
        }
        // A reload can give JetStream to an account of the embedded server.
        const isServed = obstacle === undefined || accounts !== undefined;
        return isServed ? new JetStream({ ...deps, ...settings, accounts }) : undefined;
      },
    };
  }

  /** What the placement in a step-down request is compared with. */
  get placement(): { readonly clusterName: string; readonly hasTag: JetStreamLeader["hasTag"] } {
    return { clusterName: this.#options.cluster.name, hasTag: (node, tag) => this.#leader?.hasTag(node, tag) === true };
  }

  get hasDeclarations(): boolean {
    return (this.#options.declaredStreams ?? []).length > 0;
  }

  /** Resolves after the first attempt to create or update what the configuration declares. */
  async applyDeclarations(options: NatsOptions = this.#options): Promise<void> {
    this.#options = options;
    const { server, nats } = this.#lifecycle;
    if (server === undefined || (!this.hasDeclarations && this.#declarations === undefined)) return;
    if (nats?.connectUnlisted === undefined || server.jetstream?.isEnabled(nats.account ?? "") !== true) {
      const warning = "The declared streams are ignored: JetStream is not served in the streaming account";
      return this.#report("declarations", "warning", [warning]);
    }
    const retrying = (streams: readonly string[]) => void (this.#lifecycle.declaring = streams);
    this.#lifecycle.declared = options.declaredStreams ?? [];
    retrying(this.#lifecycle.declared.map(({ name }) => name));
    await server.jetstream.ready;
    const report = (problems: readonly string[]) => this.#report("declarations", "error", problems);
    const declarations = await (this.#declarations ??= import("./declarations.ts")
      .then(({ Declarations }) =>
        new Declarations({ ...this.#system, bus: nats.connectUnlisted!(), report, retrying })
      ));
    if (!this.#lifecycle.isStopping) await declarations.apply(this.#options.declaredStreams ?? []);
  }

  /** For a server that is not a cluster node: other servers on its routes must not serve JetStream too. */
  watchForDuplicates(nuid: Nuid): void {
    const { server, nats, isStopping } = this.#lifecycle;
    if (server?.jetstream === undefined || nats?.routeUrl === undefined || isStopping) return;
    const bus = nats.connectUnlisted?.();
    if (bus === undefined) return;
    this.#stopWatching = watchForDuplicateJetStream({
      bus,
      clock: this.#system.clock,
      inbox: `_INBOX.${nuid.next()}`,
      onChange: (others) => this.#report("duplicates", "error", others === 0 ? [] : [duplicateJetStreamText(others)]),
    });
  }

  /** For a cluster node: keeps the leadership with the nodes that have JetStream. */
  async guideLeadership(): Promise<void> {
    const { server, nats } = this.#lifecycle;
    if (server?.jetstream === undefined || nats?.connectUnlisted === undefined) return;
    const { JetStreamLeader } = await import("./wiring/nats/jetstream_leader.ts");
    if (this.#lifecycle.isStopping) return;
    this.#leader ??= new JetStreamLeader(server, nats.connectUnlisted(), this.#system.clock);
    this.#leader.set(this.#options.jetstream);
    this.#leader.setTags(this.#options.jetstream ? this.#options.serverTags : []);
  }

  stop(): void {
    this.#leader?.stop();
    this.#stopWatching?.();
    void this.#declarations?.then((declarations) => declarations.stop());
  }
}

async function loadBroker(
  { mqtt: host, jetStreamAccounts: accounts }: Nats,
  reportHost: ReportHost,
): Promise<Pick<ServerDependencies, "mqtt">> {
  if (host === undefined || accounts === undefined) return {};
  const { Broker, loadBridges } = await import("../server/mqtt/mod.ts");
  if (host.bridges.length > 0) await loadBridges();
  return { mqtt: (deps) => new Broker({ ...deps, host, accounts, reportHost, release: RELEASE }) };
}
