/** A client connection that may begin with a header of the PROXY protocol. */
import { type Address, type Connection, NetworkFailed } from "../../../ports/network.ts";
import { parseProxyHeader } from "../../wire/proxy_header.ts";

/** Holds every header of version 1, and the usual ones of version 2. */
const FIRST_READ_BYTES = 512;

/**
 * The first read removes the header, so it precedes TLS and the login. INFO does not wait for it: a direct client sends
 * no header, and some load balancers send theirs only with the client's first bytes.
 */
export class ProxiedConnection implements Connection {
  readonly local: Address;
  /** The client's address once the header is read; until then, and without a header, the peer's. */
  remote: Address;
  readonly #inner: Connection;
  /** The bytes that arrived after the header; `undefined` until the header is read. */
  #unread: Uint8Array | undefined;

  constructor(inner: Connection) {
    this.local = inner.local;
    this.remote = inner.remote;
    this.#inner = inner;
  }

  /** Whether {@link remote} may still be the load balancer's address. */
  get awaitsHeader(): boolean {
    return this.#unread === undefined;
  }

  /** An invalid header rejects with the code `EPROTO`. */
  read(into: Uint8Array): Promise<number> {
    return this.#unread?.length === 0 ? this.#inner.read(into) : this.#readStart(into);
  }

  async #readStart(into: Uint8Array): Promise<number> {
    this.#unread ??= await this.#readHeader();
    if (this.#unread.length === 0) return await this.#inner.read(into);
    const part = this.#unread.subarray(0, into.length);
    into.set(part);
    this.#unread = this.#unread.slice(part.length);
    return part.length;
  }

  /** Returns the bytes after the header; none if the peer has closed. */
  async #readHeader(): Promise<Uint8Array> {
    let buffer = new Uint8Array(FIRST_READ_BYTES);
    for (let filled = 0;;) {
      const count = await this.#inner.read(buffer.subarray(filled));
      if (count === 0) return new Uint8Array(0);
      filled += count;
      const header = parseProxyHeader(buffer.subarray(0, filled));
      if (header.kind === "invalid") throw new NetworkFailed("EPROTO", `invalid PROXY header: ${header.reason}`);
      if (header.kind === "complete") {
        this.remote = header.client ?? this.remote;
        return buffer.slice(header.length, filled);
      }
      if (header.needed > buffer.length) {
        const larger = new Uint8Array(header.needed);
        larger.set(buffer);
        buffer = larger;
      }
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#inner.write(bytes);
  }

  close(): void | Promise<void> {
    return this.#inner.close();
  }
}

/** Returns the host for a client's INFO, which must not reveal the address of a load balancer. */
export function shownHostOf(connection: Connection): string | undefined {
  return connection instanceof ProxiedConnection && connection.awaitsHeader ? undefined : connection.remote.host;
}
