/** Accepts client connections, starts TLS, and enforces the limits on their number and rate. */
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  type Listener,
  type Network,
} from "../../../ports/network.ts";
import { LimitedLog } from "../../../ports/limited_log.ts";
import { NetworkFailed } from "../../../ports/network.ts";
import type { Random } from "../../../ports/random.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import { errorFrame, infoFrame } from "../../wire/frames.ts";
import { type Client, type ClientHost, ClientSession } from "../clients/mod.ts";
import { ConnectionRate } from "./connection_rate.ts";
import { HandshakeQueue } from "./handshake_queue.ts";
import { acceptHandshake } from "./tls_handshake.ts";
import { ProxiedConnection } from "./proxied_connection.ts";
import { newNonce } from "../identity.ts";
import { clientLimitOf, type EmbeddedNatsOptions } from "../embedded_nats_options.ts";
import { acceptConnections } from "./accepted_connections.ts";
import { memoryOfConnection, NO_MEMORY_TO_CONNECT } from "../sessions/mod.ts";
import { BeyondBudget, type Place } from "./beyond_budget.ts";

/** It begins as the error of `max_connections` does, which clients know. */
const NO_MEMORY_REFUSAL = `maximum connections exceeded: ${NO_MEMORY_TO_CONNECT}`;

export interface AcceptingServer extends ClientHost {
  readonly options: EmbeddedNatsOptions;
  readonly network: Network;
  readonly random: Random;
  readonly totals: { connections: number };
  /** The open sessions, by id. */
  readonly sessions: Map<number, Client>;
  nextConnectionId(): number;
}

/**
 * A handshake that precedes the NATS protocol. Returns `undefined` if the connection is not a client's and was handed on.
 * Rejects with NetworkFailed; the connection is closed then.
 */
export type Handshake = (connection: Connection) => Promise<Connection | undefined>;

export class ClientAcceptor {
  readonly handshakes: HandshakeQueue;
  readonly #listener: Listener;
  readonly #server: AcceptingServer;
  readonly #rate: ConnectionRate;
  readonly #refusals: LimitedLog;
  readonly #handshake: Handshake | undefined;
  /** Connections whose handshake is in progress. */
  readonly #arriving = new Set<Connection>();
  readonly #beyondBudget = new BeyondBudget();
  /** Resolves when the accept loop ends. Only then is the port free. */
  readonly #accepting: Promise<void>;
  #closed = false;

  constructor(listener: Listener, server: AcceptingServer, handshake?: Handshake) {
    this.#listener = listener;
    this.#server = server;
    this.#handshake = handshake;
    this.handshakes = new HandshakeQueue(server.clock);
    this.#rate = new ConnectionRate(server.clock, server.log);
    this.#refusals = new LimitedLog(server.log, server.clock, "refused connections");
    this.#accepting = this.#accept();
  }

  get address(): Address {
    return this.#listener.address;
  }

  /** Stops accepting. Handshakes in progress continue. */
  stop(): void {
    this.#listener.close();
  }

  /** Stops accepting and aborts handshakes in progress. Resolves when the port is free. */
  close(): Promise<void> {
    this.#closed = true;
    this.#rate.close();
    this.#refusals.close();
    this.#listener.close();
    for (const connection of this.#arriving) connection.close();
    return this.#accepting;
  }

  #accept(): Promise<void> {
    const port = { listener: this.#listener, host: this.#server, refusals: this.#refusals };
    const isPaused = () => this.#server.memory.defersClients;
    return acceptConnections({ ...port, peer: "client", isPaused, isClosed: () => this.#closed }, (connection) => {
      if (this.#handshake !== undefined) void this.#letThrough(connection, this.#handshake);
      else this.#welcome(this.#server.options.proxyProtocol === true ? new ProxiedConnection(connection) : connection);
    });
  }

  async #letThrough(connection: Connection, handshake: Handshake): Promise<void> {
    const { maxConnections } = this.#server.limits;
    if (maxConnections > 0 && this.#arriving.size >= maxConnections) return void connection.close();
    this.#arriving.add(connection);
    let inside: Connection | undefined;
    try {
      inside = await handshake(connection);
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      const { host, port } = connection.remote;
      if (!(error instanceof GoneBeforeHandshake)) {
        this.#refusals.error(() => `${hostPort(host, port)} - ${error.message}`);
      }
    } finally {
      this.#arriving.delete(connection);
    }
    if (inside === undefined) return;
    if (this.#closed) void inside.close();
    else this.#welcome(inside);
  }

  #welcome(connection: Connection): void {
    const id = this.#server.nextConnectionId();
    const nonce = this.#server.clientPorts.challenges ? newNonce(this.#server.random) : "";
    this.#server.totals.connections++;
    const tls = connection.isWebSocket === true ? undefined : this.#server.options.tls;
    const refuse = (text: string) => this.#refuse(new ClientSession(id, connection, this.#server, nonce), text);
    if (this.#server.sessions.size + this.#arriving.size >= clientLimitOf(this.#server.options)) {
      return refuse("maximum connections exceeded");
    }
    let place: Place | undefined;
    if (!this.#hasMemoryFor(connection, tls !== undefined)) {
      place = this.#beyondBudget.take(connection.remote, tls !== undefined);
      if (place !== "reserved") this.#server.memory.refusedConnections++;
      if (place === undefined) return refuse(NO_MEMORY_REFUSAL);
    }
    if (tls === undefined) {
      this.#begin(new ClientSession(id, connection, this.#server, nonce), false, place);
    } else if (!this.#rate.admits(tls.connectionRateLimit ?? 0)) {
      this.#release(place);
      refuse("Connection throttling is active. Please try again later.");
    } else {
      void this.#secure(id, connection, nonce, place);
    }
  }

  /** The handshakes in progress will become connections too. */
  #hasMemoryFor(connection: Connection, startsTls: boolean): boolean {
    const bytes = memoryOfConnection(connection, startsTls || connection.tls !== undefined);
    return this.#server.memory.admitsClient(bytes * (1 + (startsTls ? this.#arriving.size : 0)));
  }

  /** Sends the reason, unless a TLS handshake would have to come first. */
  #refuse(session: ClientSession, text: string, informed = false): void {
    const { isWebSocket, tls } = session.connection;
    if (isWebSocket === true || tls !== undefined || this.#server.options.tls?.handshakeFirst !== true) {
      if (!informed) session.outbox.write(infoFrame(this.#server.clientPorts.infoFor(session)));
      session.outbox.write(errorFrame(text));
    }
    this.#refusals.error(() => `${session} - ${text}`);
    session.close("Maximum Connections Exceeded", true);
  }

  /** The connection becomes a session only after the TLS handshake. */
  async #secure(id: number, connection: Connection, nonce: string, place: Place | undefined): Promise<void> {
    this.#arriving.add(connection);
    try {
      await this.handshakes.admit(connection);
      const handshake = await acceptHandshake(connection, {
        network: this.#server.network,
        clock: this.#server.clock,
        handshakes: this.#server.handshakes,
        tls: this.#server.options.tls!,
        info: () => infoFrame(this.#server.clientPorts.infoFor({ id, connection, nonce })),
      });
      if (this.#closed) handshake.connection.close();
      else this.#begin(new ClientSession(id, handshake.connection, this.#server, nonce), handshake.informed, place);
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      const session = new ClientSession(id, connection, this.#server, nonce);
      if (error instanceof GoneBeforeHandshake) this.#server.log.debug(`${session} - ${error.message}`);
      else this.#server.log.error(`${session} - ${error.message}`);
      session.close("TLS Handshake Failure");
      this.#release(place);
    } finally {
      this.#arriving.delete(connection);
    }
  }

  #begin(session: ClientSession, informed: boolean, place: Place | undefined): void {
    if (place !== undefined) void session.ended.then(() => this.#release(place));
    if (place === "explained") return this.#refuse(session, NO_MEMORY_REFUSAL, informed);
    session.isReserved = place === "reserved";
    this.#server.sessions.set(session.id, session);
    void session.run(informed);
  }

  #release(place: Place | undefined): void {
    if (place !== undefined) this.#beyondBudget.release(place);
  }
}
