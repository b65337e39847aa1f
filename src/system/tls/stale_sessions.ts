/**
 * Keeps the runtime from resuming a session that the port would refuse. The runtime has one ticket key for all ports and
 * cannot replace it, so a session outlives a reload. It knows the session's certificates before it replies.
 */
import { Buffer } from "node:buffer";
import type { Address, Connection } from "../../ports/network.ts";
import { ReplayedConnection } from "./replayed_connection.ts";

/** One attempt at a handshake. It sends nothing for a stale session. Its owner closes the connection if it fails. */
export class HandshakeAttempt implements Connection {
  /** Asked before each reply, until it is removed. */
  isStale: (() => boolean) | undefined;
  isAbandoned = false;
  readonly #raw: Connection;
  /** What the client has sent before the first reply. */
  #hello: Uint8Array[] | undefined = [];

  constructor(raw: Connection) {
    this.#raw = raw;
  }

  get local(): Address {
    return this.#raw.local;
  }

  get remote(): Address {
    return this.#raw.remote;
  }

  get isAnswered(): boolean {
    return this.#hello === undefined;
  }

  /** Returns the connection as it was before this attempt; `undefined` if the client has had a reply. */
  rewound(): Connection | undefined {
    return this.#hello && new ReplayedConnection(this.#raw, Buffer.concat(this.#hello));
  }

  read(into: Uint8Array): Promise<number> {
    if (this.isAbandoned) return Promise.resolve(0);
    if (this.#hello === undefined) return this.#raw.read(into);
    return this.#raw.read(into).then((count) => {
      this.#hello?.push(into.slice(0, count));
      return count;
    });
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.isStale === undefined ? this.#raw.write(bytes) : this.#reply(bytes, this.isStale);
  }

  async #reply(bytes: Uint8Array, isStale: () => boolean): Promise<void> {
    this.isAbandoned ||= isStale();
    if (this.isAbandoned) return;
    this.#hello = undefined;
    await this.#raw.write(bytes);
  }

  close(): void | Promise<void> {
    if (!this.isAbandoned && this.isAnswered) return this.#raw.close();
  }
}
