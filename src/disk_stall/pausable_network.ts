/** The network of the pausable part. During a stall, connections stay open and carry no data. */
import type { Address, Connection, Listener, ListenOptions, Network } from "../ports/network.ts";
import type { DiskStall } from "./disk_stall.ts";

export function pausableNetwork(inner: Network, stall: DiskStall): Network {
  const pausable = (connection: Connection) => new PausableConnection(connection, stall);
  return {
    addresses: () => inner.addresses(),
    certificates: (pem) => inner.certificates(pem),
    resolve: (host, options) => stall.after(inner.resolve(host, options)),
    listen: async (options: ListenOptions) => pausableListener(await inner.listen(options), stall),
    dial: async (address, options) => pausable(await stall.after(inner.dial(address, options))),
    secureServer: async (connection, options) => pausable(await inner.secureServer(bare(connection), options)),
    secureClient: async (connection, options) => pausable(await inner.secureClient(bare(connection), options)),
    // Offline commands such as `inspect`, and some tests, have no network.
    get newIdentity() {
      return inner?.newIdentity;
    },
  };
}

function pausableListener(inner: Listener, stall: DiskStall): Listener {
  return {
    address: inner.address,
    async accept() {
      for (;;) {
        const connection = await inner.accept();
        if (connection === undefined) return undefined;
        if (!stall.isOn) return new PausableConnection(connection, stall);
        // A peer that connects during a stall will dial again.
        void connection.close();
      }
    },
    close: () => inner.close(),
  };
}

/** Returns the underlying connection. */
function bare(connection: Connection): Connection {
  return connection instanceof PausableConnection ? connection.inner : connection;
}

class PausableConnection implements Connection {
  readonly #stall: DiskStall;
  readonly local: Address;
  readonly remote: Address;

  constructor(readonly inner: Connection, stall: DiskStall) {
    this.#stall = stall;
    this.local = inner.local;
    this.remote = inner.remote;
  }

  get tls() {
    return this.inner.tls;
  }

  read(into: Uint8Array): Promise<number> {
    return this.#stall.after(this.inner.read(into));
  }

  write(bytes: Uint8Array): Promise<void> {
    if (!this.#stall.isOn) return this.inner.write(bytes);
    return this.#stall.over().then(() => this.inner.write(bytes));
  }

  close(): void | Promise<void> {
    return this.inner.close();
  }
}
