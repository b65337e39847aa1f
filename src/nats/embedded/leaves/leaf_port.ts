/** The port for leaf nodes: accepts and authenticates other servers. */
import { LimitedLog } from "../../../ports/limited_log.ts";
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  type Listener,
  NetworkFailed,
} from "../../../ports/network.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import { demandsCertificates, type LeafCompression, type LeafPortOptions } from "../embedded_nats_options.ts";
import { ownUrls } from "../addresses.ts";
import { acceptHandshake } from "../listeners/tls_handshake.ts";
import { newNonce } from "../identity.ts";
import type { Admission, Authenticator } from "../security/mod.ts";
import { AcceptedLeaf, type LeafAcceptor } from "./accepted_leaf.ts";
import { DEFAULT_COMPRESSION } from "./compression.ts";
import type { LeafRegistry } from "./leaf.ts";
import type { LeafHost } from "./leaf_host.ts";
import { hubInfoLine, type LeafConnect, type OwnLeafInfo, type Welcome } from "./leaf_info.ts";
import { LeafLink, READ_SIZE } from "./leaf_link.ts";
import { acceptConnections } from "../listeners/accepted_connections.ts";
import { LeafPortFailed } from "./leaf_table.ts";
import { LEAF_BUFFERS, memoryOfConnection, NO_MEMORY_TO_CONNECT } from "../sessions/mod.ts";

const AUTH_TIMEOUT: Millis = 2_000;
/** The limit on unauthenticated connections. */
const MAX_UNAUTHENTICATED = 256;
const CLIENT_CREDENTIALS_NEEDED = '"leafnodes" names no users, so a leaf node needs the credentials of a client: ' +
  'add them to its remote, or set "authorization" in "leafnodes" on this server';

export interface LeafPortDependencies {
  readonly listener: Listener;
  /** This machine's addresses, for a port that listens on all of them. */
  readonly localAddresses: readonly string[];
  authorizationOf(options: LeafPortOptions, type: "LEAFNODE" | "LEAFNODE_WS"): Authenticator;
  own(): OwnLeafInfo;
}

/** Opens the port. Rejects with {@link LeafPortFailed}. */
export async function listenForLeaves({ host, port, tls }: LeafPortOptions, { network }: LeafHost): Promise<Listener> {
  try {
    return await network.listen({ host, port, verifiesClients: demandsCertificates(tls) });
  } catch (cause) {
    if (!(cause instanceof NetworkFailed)) throw cause;
    throw new LeafPortFailed(cause.code, cause.message, { cause });
  }
}

export class LeafPort implements LeafAcceptor {
  readonly #host: LeafHost;
  readonly #board: LeafRegistry;
  readonly #deps: LeafPortDependencies;
  readonly #refusals: LimitedLog;
  /** The connections that are not authenticated yet. */
  readonly #unauthenticated = new Set<Connection>();
  readonly #accepting: Promise<void>;
  #options: LeafPortOptions;
  #authorization: Authenticator;
  #webSocketAuthorization: Authenticator;
  #isClosed = false;

  constructor(options: LeafPortOptions, host: LeafHost, board: LeafRegistry, deps: LeafPortDependencies) {
    this.#options = options;
    this.#host = host;
    this.#board = board;
    this.#deps = deps;
    this.#authorization = deps.authorizationOf(options, "LEAFNODE");
    this.#webSocketAuthorization = deps.authorizationOf(options, "LEAFNODE_WS");
    this.#refusals = new LimitedLog(host.log, host.clock, "refused connections");
    this.#accepting = this.#accept();
  }

  get address(): Address {
    return this.#deps.listener.address;
  }

  /** The `host:port` addresses at which leaf nodes reach the port. */
  get urls(): readonly string[] {
    const { host, advertise = "" } = this.#options;
    const { localAddresses } = this.#deps;
    return ownUrls({ host, clientAdvertise: advertise, localAddresses }, this.address.port);
  }

  get isolates(): boolean {
    return this.#options.isolates === true;
  }

  get minVersion(): string | undefined {
    return this.#options.minVersion;
  }

  get authTimeout(): Millis {
    return this.#options.authorization.timeout ?? AUTH_TIMEOUT;
  }

  reload(options: LeafPortOptions): void {
    this.#options = options;
    this.#authorization = this.#deps.authorizationOf(options, "LEAFNODE");
    this.#webSocketAuthorization = this.#deps.authorizationOf(options, "LEAFNODE_WS");
  }

  get compression(): LeafCompression {
    return this.#options.compression ?? DEFAULT_COMPRESSION;
  }

  acceptWebSocket(connection: Connection): void {
    void this.#welcome(connection);
  }

  /** Stops accepting. */
  stop(): void {
    this.#deps.listener.close();
  }

  /** Resolves when the port is free. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#refusals.close();
    this.stop();
    for (const connection of this.#unauthenticated) void connection.close();
    return this.#accepting;
  }

  admission(leaf: AcceptedLeaf, request: LeafConnect): Awaitable<Admission | undefined> {
    const { nonce, connection } = leaf;
    const explain = (reason: string) => leaf.refusalReason = reason;
    if (this.#options.usesClientCredentials === true) explain(CLIENT_CREDENTIALS_NEEDED);
    const authenticator = connection.isWebSocket === true ? this.#webSocketAuthorization : this.#authorization;
    // Older leaf nodes send the token in `nats://token@host` only as a user name.
    const token = request.token || (request.password === "" ? request.user : "");
    return authenticator.check({
      ...{ request: { ...request, token }, nonce, explain },
      peer: {
        ...{ id: leaf.id, kind: "Leafnode", type: "", name: request.serverName },
        ...{ lang: "", version: request.version, protocol: 0, tls: connection.tls },
      },
      ...{ certificate: connection.tls?.peer, address: connection.remote.host },
    });
  }

  /** Sends the current INFO to a leaf node. */
  tell(leaf: AcceptedLeaf): void {
    leaf.write(this.hello(leaf));
  }

  hello(leaf: Pick<AcceptedLeaf, "id" | "nonce" | "connection">, welcome?: Welcome): Uint8Array {
    const { host } = this.#options;
    const { isWebSocket } = leaf.connection;
    // The WebSocket port has its own TLS and its own compression.
    const tls = isWebSocket === true ? undefined : this.#options.tls;
    const compression = isWebSocket === true ? undefined : this.compression.mode;
    return hubInfoLine(
      this.#deps.own(),
      {
        host,
        port: this.address.port,
        leafUrls: [...this.urls, ...this.#host.cluster.peerLeafUrls],
        maxPayload: this.#host.limits.maxPayload,
        compression,
        tls: tls !== undefined,
        verifiesTls: demandsCertificates(tls),
      },
      leaf,
      welcome,
    );
  }

  #accept(): Promise<void> {
    const port = { listener: this.#deps.listener, host: this.#host, refusals: this.#refusals };
    return acceptConnections(
      { ...port, peer: "leaf node", isClosed: () => this.#isClosed },
      (connection) => void this.#welcome(connection),
    );
  }

  async #welcome(raw: Connection): Promise<void> {
    const name = hostPort(raw.remote.host, raw.remote.port);
    if (this.#unauthenticated.size >= MAX_UNAUTHENTICATED) {
      this.#refusals.error(() => `${name} - too many connections that are no leaf nodes yet`);
      return void raw.close();
    }
    if (!this.#hasMemoryFor(raw)) {
      this.#host.memory.refusedConnections++;
      this.#refusals.error(() => `${name} - ${NO_MEMORY_TO_CONNECT}`);
      return void raw.close();
    }
    this.#unauthenticated.add(raw);
    try {
      const nonce = newNonce(this.#host.random);
      const { connection, informed } = await this.#secured(raw, nonce);
      if (this.#isClosed) return void connection.close();
      const leaf = new AcceptedLeaf(new LeafLink(connection), this.#host, this.#board, this, nonce);
      const served = leaf.run(informed);
      await Promise.race([leaf.known, leaf.ended]);
      this.#unauthenticated.delete(raw);
      await served;
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      if (!(error instanceof GoneBeforeHandshake)) this.#refusals.error(() => `${name} - ${error.message}`);
      raw.close();
    } finally {
      this.#unauthenticated.delete(raw);
    }
  }

  /** The connections that have not logged in will take their buffers too. */
  #hasMemoryFor(raw: Connection): boolean {
    const own = raw.isWebSocket === true
      ? memoryOfConnection(raw)
      : memoryOfConnection(raw, this.#options.tls !== undefined) + READ_SIZE;
    return this.#host.memory.admitsClient((own + LEAF_BUFFERS.smallest) * (1 + this.#unauthenticated.size));
  }

  async #secured(raw: Connection, nonce: string): Promise<{ connection: Connection; informed: boolean }> {
    const { network, clock, handshakes } = this.#host;
    const { tls } = this.#options;
    if (tls === undefined || raw.isWebSocket === true) return { connection: raw, informed: false };
    return await acceptHandshake(raw, {
      network,
      clock,
      handshakes,
      tls,
      info: () => this.hello({ id: this.#host.nextConnectionId(), nonce, connection: raw }),
    });
  }
}
