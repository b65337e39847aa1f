/** The plugin for the embedded NATS server. */
import { isNatsOnly, type NatsOptions, type Options } from "../../config/mod.ts";
import {
  type EmbeddedNatsOptions,
  LeafPortFailed,
  MqttPortFailed,
  type NatsServer,
  RoutePortFailed,
  startNatsServer,
  WebSocketPortFailed,
} from "../../nats/embedded/mod.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { NetworkFailed } from "../../ports/network.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { BusPlugin, Nats, NatsPage, StoreOwner, System } from "../registry.ts";
import { certificateWarnings } from "../wiring/nats/certificate_warnings.ts";
import { embeddedOptions } from "../wiring/nats/embedded_options.ts";
import { leafNodesOf } from "../wiring/nats/leaf_nodes.ts";
import { loginWarnings } from "../wiring/nats/login_warnings.ts";
import { announceNats, introduceNats } from "../wiring/nats/nats_banner.ts";
import { ownLogin } from "../wiring/nats/own_login.ts";
import { foreignStoreText, logInAsOwner } from "../wiring/store_owner.ts";
import { listenFailure } from "../wiring/texts.ts";
import { ineffectiveNats, refusalOfJetStream } from "../wiring/nats/unsupported_nats.ts";

const ALONE =
  "Nobody can use streaming: with an operator it needs credentials of a user in the account that it is for, " +
  "named as streaming.credentials";

const WITHOUT_CREDENTIALS = "No streaming.credentials: STAN and admin commands are served in the system account, " +
  "or in the account that owns the store";

const PLAIN_LINKS = "Reload: the direct links between the streaming nodes are encrypted from the next start on";

export const embeddedNats: BusPlugin = {
  async start(options, system): Promise<Nats> {
    const { network, clock, random, passwords, natsLog: log } = system;
    const { host, port } = options.nats;
    for (const warning of warningsOf(options.nats, system)) log.warn(warning);
    const ports = { network, clock, random, passwords, log };
    const opening = Promise.withResolvers<void>();
    const started = startNatsServer(await optionsOf(options, system), ports, opening.promise);
    const server = await started.catch((error: unknown) => {
      if (!(error instanceof NetworkFailed)) throw error;
      const { cluster, webSocket, leafNodes } = options.nats;
      const mqtt = error instanceof MqttPortFailed && error.isTlsPort
        ? options.nats.mqtt?.tlsListen
        : options.nats.mqtt;
      const line = error instanceof RoutePortFailed
        ? `Error listening on router port: ${cluster.port} - ${listenFailure(cluster.host, cluster.port, error)}`
        : error instanceof LeafPortFailed
        ? `Error listening on leafnode port: ${leafNodes.port} - ${
          listenFailure(leafNodes.host, leafNodes.port, error)
        }`
        : error instanceof MqttPortFailed && mqtt !== undefined
        ? `Unable to listen for MQTT connections: ${listenFailure(mqtt.host, mqtt.port, error)}`
        : error instanceof WebSocketPortFailed
        ? `Unable to listen for websocket connections: ${listenFailure(webSocket.host, webSocket.port, error)}`
        : `Error listening on port: ${hostPort(host, port)}, "${listenFailure(host, port, error)}"`;
      throw new StartFailed(line, 1, { cause: error, isWholeLine: true });
    });
    introduceNats(server, options.nats, log);
    if (isNatsOnly(options)) system.log.warn(ALONE);
    else if (!await server.logIn(await ownLogin(options, system))) {
      await server.close();
      if (options.nats.operators.keys.length > 0) {
        log.error("The streaming credentials were refused: is the JWT of its account in resolver_preload?");
      }
      throw new StartFailed("nats: Authorization Violation");
    }
    const streaming = new StreamingLogin(server, options, system);
    const { address: routes } = server.routes;
    const { address: leaves } = server.leaves;
    const buses: MessageBus[] = [];
    return {
      url: server.url,
      ...(routes === undefined ? {} : { routeUrl: `nats://${hostPort(routes.host, routes.port)}` }),
      ...(server.webSocketUrl === "" ? {} : { webSocketUrl: server.webSocketUrl }),
      ...(leaves && { leafUrl: `nats://${hostPort(leaves.host, leaves.port)}` }),
      output: server.clients.output,
      ...(server.mqtt && { mqtt: server.mqtt, mqttUrl: server.mqtt.url }),
      announce() {
        server.leaves.announce();
        announceNats(server, options.nats, log);
        server.routes.announce();
      },
      clientUsage: () => ({ count: server.sessions.size, limit: server.options.maxConnections }),
      greetClients: () => opening.resolve(),
      connect(role) {
        const [bus, ...idle] = openBuses(server, options, role);
        buses.push(bus, ...idle);
        return bus;
      },
      connectUnlisted: () => server.openBus(`_NSS-${options.streaming.clusterId}-probe`),
      get account() {
        return account(server);
      },
      get leaves() {
        return server.leaves;
      },
      withheld: () => server.delivery.withheld.rows,
      jetStreamAccounts: server.localBuses.jetStream,
      get obstacleToJetStream() {
        return refusalOfJetStream(options.nats, account(server));
      },
      serveOwner: (owner) => streaming.serveOwner(owner),
      onReloadRequest: (reload) => server.onReloadRequest(reload),
      systemBus: () => server.systemEvents,
      onMetaRequest: (handler) => void (server.metaRequest = handler),
      answerWith: (page) => void (server.pages = page),
      page: (path, query) => monitoringPage(server, options.nats, path, query),
      pagePieces: (path, query) => server.monitoringPieces(belowBase(options.nats, path) ?? "", query),
      reload: async (changed) => await streaming.reload(await reload(server, options, changed, system)),
      async startOver(changed) {
        await Promise.all(buses.splice(0).map((bus) => bus.close()));
        options = changed;
        streaming.forgetOwner();
        await streaming.reload(await reload(server, options, changed, system));
      },
      lameDuck: () => server.lameDuck(),
      close: () => server.close(),
    };
  },
};

/**
 * Applies `changed` to a server that was started with `started`, and returns the options in effect. JetStream stays
 * loaded when it is disabled, so that its streams keep their owner and return when it is enabled again.
 */
async function reload(server: NatsServer, started: Options, changed: Options, system: System): Promise<Options> {
  const { natsLog: log } = system;
  const warnOfRestart = (name: string) => log.warn(`Reload: the change of ${name} takes effect with the next start`);
  const { jetstream, jetstreamDomain } = started.nats;
  const isSwitched = jetstream !== changed.nats.jetstream;
  const options = isSwitched ? { ...changed, nats: { ...changed.nats, jetstream, jetstreamDomain } } : changed;
  const isJetStreamOff = isSwitched && jetstream;
  if (isJetStreamOff) log.notice("Reload: JetStream is disabled");
  for (const warning of warningsOf(changed.nats, system)) log.warn(warning);
  server.reload({ ...await optionsOf(options, system), isJetStreamOff }).forEach(warnOfRestart);
  if (hasPlainLinks(started) && !hasPlainLinks({ ...started, nats: changed.nats })) log.warn(PLAIN_LINKS);
  return options;
}

/** The login of the streaming part, after the first one at start-up. */
class StreamingLogin {
  readonly #server: NatsServer;
  readonly #system: System;
  #options: Options;
  /** Absent until the store has been read. */
  #owner: StoreOwner | undefined;

  constructor(server: NatsServer, options: Options, system: System) {
    this.#server = server;
    this.#options = options;
    this.#system = system;
    warnIfUnreachable(server, options, system);
  }

  async serveOwner(owner: StoreOwner): Promise<void> {
    const configured = account(this.#server);
    if (owner.account !== "" && owner.account !== configured && !isNatsOnly(this.#options)) {
      if (!await this.#logIn(owner)) throw new StartFailed(foreignStoreText(owner.account, this.#options));
      if (account(this.#server) !== configured) {
        const name = JSON.stringify(owner.account);
        this.#system.log.warn(
          `Streaming serves account ${name}, which owns the store, instead of ${JSON.stringify(configured)}; ` +
            `previous_account: ${name} in the streaming block would hand the data over`,
        );
      }
    }
    this.#owner = { ...owner, account: account(this.#server) };
  }

  /** The next store may have another owner. */
  forgetOwner(): void {
    this.#owner = undefined;
  }

  async reload(options: Options): Promise<void> {
    this.#options = options;
    if (isNatsOnly(options)) return;
    const owner = this.#owner ?? { account: "", hasStreams: false };
    if (await this.#logIn(owner)) {
      this.#owner &&= { ...owner, account: account(this.#server) };
      return warnIfUnreachable(this.#server, options, this.#system);
    }
    const isGuarded = owner.account !== "" && (owner.hasStreams || options.nats.jetstream);
    const reason = isGuarded ? `; if the login is correct, ${foreignStoreText(owner.account, options)}` : "";
    this.#system.log.error(
      `Reload: nats: Authorization Violation: streaming stays in account "${account(this.#server)}"${reason}`,
    );
  }

  async #logIn(owner: StoreOwner): Promise<boolean> {
    const isIn = await logInAsOwner(this.#server, await ownLogin(this.#options, this.#system), this.#options, owner);
    const now = account(this.#server);
    if (owner.account !== "" && now !== owner.account) {
      this.#system.log.warn(`The store passes from account ${JSON.stringify(owner.account)} to ${JSON.stringify(now)}`);
    }
    return isIn;
  }
}

async function optionsOf(options: Options, system: System): Promise<EmbeddedNatsOptions> {
  const leafNodes = await leafNodesOf(options.nats, system);
  return { ...embeddedOptions(options, system), ...(leafNodes === undefined ? {} : { leafNodes }) };
}

function hasPlainLinks({ nats, streaming: { cluster } }: Options): boolean {
  const hasTls = nats.tls !== undefined || nats.cluster.tls !== undefined;
  return cluster.clustered && cluster.links && cluster.secret === "" && !hasTls;
}

function warningsOf(nats: NatsOptions, system: System): readonly string[] {
  return [...ineffectiveNats(nats), ...loginWarnings(nats), ...certificateWarnings(nats, system)];
}

/** Warns if no client, or not every account, can reach the streaming server. */
function warnIfUnreachable(server: NatsServer, { nats, streaming }: Options, { log }: System): void {
  if (nats.operators.keys.length > 0) {
    if (server.own.user === "" && nats.jetstream) log.notice(WITHOUT_CREDENTIALS);
    return;
  }
  if (server.own.user === "" && server.otherAccounts.length > 0) {
    const choice = 'choose by "username" in "streaming"';
    if (nats.jetstream) log.notice(`STAN clients are served in account "${account(server)}" only: ${choice}`);
    else {log.warn(
        `Streaming serves account "${account(server)}" only, not ${server.otherAccounts.join(", ")}: ${choice}`,
      );}
  }
  const subject = `${streaming.discoverPrefix}.${streaming.clusterId}`;
  if (server.isReachable(subject)) return;
  log.warn(`No client can connect: no user of account "${account(server)}" may publish to "${subject}"`);
}

function account(server: NatsServer): string {
  return server.own.account.name;
}

/** Dashboards expect connections with these names. One bus carries all traffic, and the others are idle at no cost. */
const IDLE_ROLES: ReadonlyMap<string, readonly string[]> = new Map([["general", ["send", "acks", "hb"]]]);

/** Returns the role's bus, followed by its idle ones. */
function openBuses(server: NatsServer, options: Options, role: string): [MessageBus, ...MessageBus[]] {
  const { nats, streaming: { clusterId } } = options;
  if (nats.jetstream && role.startsWith("raft")) {
    return [server.localBuses.openForRaft(`_NSS-${clusterId}-${role}`, `_STAN.raft.${clusterId}.`)];
  }
  // The Go server lists its own connections as clients. The tools of JetStream expect none, as on nats-server.
  const open = (name: string) => server.openBus(`_NSS-${clusterId}-${name}`, !nats.jetstream);
  return [open(role), ...(IDLE_ROLES.get(role) ?? []).map(open)];
}

/** Returns a page by its path, which must start with `http_base_path`. */
export function monitoringPage(
  server: NatsServer,
  options: NatsOptions,
  path: string,
  query: URLSearchParams,
): NatsPage | undefined {
  const below = belowBase(options, path);
  return below === undefined ? undefined : server.monitoring(below, query);
}

function belowBase({ httpBasePath: base }: NatsOptions, path: string): string | undefined {
  if (base === "" || base === "/") return path;
  if (path === base) return "/";
  const rest = path.slice(base.length);
  return path.startsWith(`${base}/`) && rest !== "/" ? rest : undefined;
}
