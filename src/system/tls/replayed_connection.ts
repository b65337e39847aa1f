/** A connection that first yields bytes that were already read from it. */
import type { Address, Connection } from "../../ports/network.ts";

export class ReplayedConnection implements Connection {
  readonly #raw: Connection;
  #unread: Uint8Array;

  constructor(raw: Connection, unread: Uint8Array) {
    this.#raw = raw;
    this.#unread = unread;
  }

  get local(): Address {
    return this.#raw.local;
  }

  get remote(): Address {
    return this.#raw.remote;
  }

  read(into: Uint8Array): Promise<number> {
    if (this.#unread.length === 0) return this.#raw.read(into);
    const part = this.#unread.subarray(0, into.length);
    into.set(part);
    this.#unread = this.#unread.subarray(part.length);
    return Promise.resolve(part.length);
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#raw.write(bytes);
  }

  close(): void | Promise<void> {
    return this.#raw.close();
  }
}
