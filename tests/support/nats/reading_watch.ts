/** Detects that a server has processed its input, even without a reply, by observing its next read. */
import type { Connection, Network } from "../../../src/ports/network.ts";
import { deadline } from "../deadline.ts";

export class ReadingWatch {
  /** The network to give to the server. */
  readonly network: Network;
  #last: WatchedConnection | undefined;

  constructor(network: Network) {
    this.network = {
      ...network,
      listen: async (options) => {
        const listener = await network.listen(options);
        const accept = async () => {
          const connection = await listener.accept();
          return connection && (this.#last = new WatchedConnection(connection));
        };
        return { address: listener.address, accept, close: () => listener.close() };
      },
    };
  }

  /** Resolves when the server has processed `bytes` bytes on its newest connection, or has closed it. */
  async hasTaken(bytes: number): Promise<void> {
    const connection = this.#last!;
    while (!connection.closed && connection.taken < bytes) {
      const problem = () => new Error(`the server took ${connection.taken} bytes of ${bytes}`);
      await deadline(connection.change(), problem);
    }
  }
}

class WatchedConnection implements Connection {
  readonly #inner: Connection;
  /** The bytes processed before the current read. */
  taken = 0;
  closed = false;
  #read = 0;
  #changed = Promise.withResolvers<void>();

  constructor(inner: Connection) {
    this.#inner = inner;
  }

  get local() {
    return this.#inner.local;
  }
  get remote() {
    return this.#inner.remote;
  }

  change(): Promise<void> {
    return this.#changed.promise;
  }

  async read(into: Uint8Array): Promise<number> {
    this.taken = this.#read;
    this.#wake();
    const count = await this.#inner.read(into);
    this.#read += count;
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#inner.write(bytes);
  }

  close(): void | Promise<void> {
    this.closed = true;
    this.#wake();
    return this.#inner.close();
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
