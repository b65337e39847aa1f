/**
 * Listens through `node:net`, whose sockets the WebSocket library can take over directly, at half the CPU time of a
 * wrapper stream. Other traffic is slower here, so only the unencrypted WebSocket port listens this way.
 */
import net from "node:net";
import type { Address, Connection, Listener } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { networkFailure } from "./network_failures.ts";
import { StreamConnection } from "./stream_connection.ts";
import { plainHost } from "./tcp_connection.ts";

const BACKLOG = 511;
const RESUME_INTERVAL: Millis = 100;

/** A connection that is not read until its reader asks, so that WebSocket can take over its socket. */
export class SocketConnection extends StreamConnection {
  readonly local: Address;
  readonly remote: Address;
  readonly socket: net.Socket;

  constructor(socket: net.Socket) {
    super(socket);
    this.socket = socket;
    this.local = { host: plainHost(socket.localAddress ?? ""), port: socket.localPort ?? 0 };
    this.remote = { host: plainHost(socket.remoteAddress ?? ""), port: socket.remotePort ?? 0 };
  }
}

/** Rejects with NetworkFailed, e.g. `EADDRINUSE`. */
export async function listenWithSockets(address: Address): Promise<Listener> {
  const server = net.createServer({ pauseOnConnect: true, noDelay: true });
  const listener = new SocketListener(server);
  await new Promise<void>((resolve, reject) => {
    server.on("error", (cause) => {
      reject(networkFailure(`cannot listen on ${address.host}:${address.port}`, cause));
    });
    server.listen({ host: address.host, port: address.port, backlog: BACKLOG }, resolve);
  });
  return listener;
}

class SocketListener implements Listener {
  readonly #server: net.Server;
  readonly #arrived: SocketConnection[] = [];
  #waiting: ((connection: Connection | undefined) => void) | undefined;
  #address: Address | undefined;
  #resumer: ReturnType<typeof setInterval> | undefined;
  #closed = false;

  constructor(server: net.Server) {
    this.#server = server;
    server.on("connection", (socket) => {
      const connection = new SocketConnection(socket);
      // A peer that reset the connection before the accept has no address.
      if (socket.remoteAddress === undefined) connection.close();
      else if (this.#waiting === undefined) this.#arrived.push(connection);
      else this.#hand(connection);
    });
    server.once("listening", () => this.#keepAccepting());
  }

  get address(): Address {
    const { address, port } = this.#server.address() as net.AddressInfo ?? { address: "", port: 0 };
    return this.#address ??= { host: address, port };
  }

  accept(): Promise<Connection | undefined> {
    const next = this.#arrived.shift();
    if (next !== undefined) return Promise.resolve(next);
    if (this.#closed) return Promise.resolve(undefined);
    return new Promise((resolve) => this.#waiting = resolve);
  }

  close(): void {
    if (this.#closed) return;
    // The address is not available after the close.
    void this.address;
    this.#closed = true;
    clearInterval(this.#resumer);
    for (const connection of this.#arrived.splice(0)) connection.close();
    this.#server.close(() => this.#hand(undefined));
  }

  /**
   * After a failed accept, as without a free file descriptor, the runtime stops polling the socket and reports nothing.
   * Another `listen` on the handle resumes it. The property is private, but as old as Node.
   */
  #keepAccepting(): void {
    const { _handle: handle } = this.#server as unknown as { _handle: { listen(backlog: number): number } };
    this.#resumer = setInterval(() => handle.listen(BACKLOG), RESUME_INTERVAL);
    Deno.unrefTimer(this.#resumer);
  }

  #hand(connection: Connection | undefined): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    waiting?.(connection);
  }
}
