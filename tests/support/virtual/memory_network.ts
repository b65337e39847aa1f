/**
 * Sockets in memory, with hosts and addresses that are private to one test. Bytes arrive in order and without real
 * delay, so whole servers can run on a virtual clock.
 */
import {
  type Address,
  type Connection,
  type Listener,
  type Network,
  NetworkFailed,
} from "../../../src/ports/network.ts";
import { hostPort } from "../../../src/protocol/addresses.ts";

/** The first ephemeral port. */
const FIRST_FREE_PORT = 40_000;

export class MemoryNetwork {
  readonly #listeners = new Map<string, MemoryListener>();
  /** The addresses of each host name. Any other name is taken as an address. */
  readonly names = new Map<string, readonly string[]>();
  #lastPort = FIRST_FREE_PORT;

  /** Returns the network of a host with these addresses. Outgoing connections use the first one. */
  host(...addresses: readonly [string, ...string[]]): Network {
    return {
      addresses: () => addresses,
      certificates: () => [],
      listen: ({ host, port }) => {
        const hosts = host === "0.0.0.0" ? addresses : [host];
        const listener = new MemoryListener({ host, port: port || ++this.#lastPort });
        const names = hosts.map((one) => hostPort(one, listener.address.port));
        if (names.some((name) => this.#listeners.has(name))) {
          return Promise.reject(new NetworkFailed("EADDRINUSE", `cannot listen on ${names[0]}`));
        }
        for (const name of names) this.#listeners.set(name, listener);
        listener.onClose = () => names.forEach((name) => this.#listeners.delete(name));
        return Promise.resolve(listener);
      },
      resolve: (host) => Promise.resolve(this.names.get(host) ?? [host]),
      dial: (to) => {
        const listener = this.#listeners.get(hostPort(to.host, to.port));
        if (listener === undefined) {
          return Promise.reject(new NetworkFailed("ECONNREFUSED", `nobody listens on ${hostPort(to.host, to.port)}`));
        }
        const from = { host: addresses[0], port: ++this.#lastPort };
        const [client, server] = joined(from, { host: to.host, port: to.port });
        listener.take(server);
        return Promise.resolve(client);
      },
      secureServer: () => Promise.reject(new NetworkFailed("ENOTSUP", "there is no TLS in memory")),
      secureClient: () => Promise.reject(new NetworkFailed("ENOTSUP", "there is no TLS in memory")),
    };
  }
}

class MemoryListener implements Listener {
  readonly address: Address;
  onClose: () => void = () => {};
  readonly #arrived: Connection[] = [];
  #waiting: ((connection: Connection | undefined) => void) | undefined;
  #closed = false;

  constructor(address: Address) {
    this.address = address;
  }

  take(connection: Connection): void {
    if (this.#waiting === undefined) this.#arrived.push(connection);
    else this.#hand(connection);
  }

  accept(): Promise<Connection | undefined> {
    const next = this.#arrived.shift();
    if (next !== undefined || this.#closed) return Promise.resolve(next);
    return new Promise((resolve) => this.#waiting = resolve);
  }

  close(): void {
    this.#closed = true;
    this.onClose();
    this.#hand(undefined);
  }

  #hand(connection: Connection | undefined): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    waiting?.(connection);
  }
}

/** The two ends of one connection. */
function joined(client: Address, server: Address): [MemoryConnection, MemoryConnection] {
  const near = new MemoryConnection(client, server);
  const far = new MemoryConnection(server, client);
  near.other = far;
  far.other = near;
  return [near, far];
}

class MemoryConnection implements Connection {
  readonly local: Address;
  readonly remote: Address;
  other: MemoryConnection | undefined;
  #arrived: Uint8Array[] = [];
  #ended = false;
  #wake: (() => void) | undefined;

  constructor(local: Address, remote: Address) {
    this.local = local;
    this.remote = remote;
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#arrived.length === 0) {
      if (this.#ended) return 0;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const first = this.#arrived[0]!;
    const count = Math.min(first.length, into.length);
    into.set(first.subarray(0, count));
    if (count === first.length) this.#arrived.shift();
    else this.#arrived[0] = first.subarray(count);
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    if (this.#ended) return Promise.reject(new NetworkFailed("EPIPE", "the connection is closed"));
    this.other!.#take(bytes.slice());
    return Promise.resolve();
  }

  close(): void {
    this.#end();
    this.other!.#end();
  }

  #take(bytes: Uint8Array): void {
    this.#arrived.push(bytes);
    this.#wake?.();
  }

  #end(): void {
    this.#ended = true;
    this.#wake?.();
  }
}
