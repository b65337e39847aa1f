/**
 * The server side of TLS before Deno 2.9, where `node:tls` cannot start on an established connection. The encrypted
 * bytes go through a {@link TlsPair} to the runtime's native TLS, which cannot verify client certificates.
 */
import type { Address, Connection, TlsInfo, TlsOptions } from "../../../ports/network.ts";
import { type Choice, serverChoice } from "./server_hello.ts";
import { systemClock } from "../../clock.ts";
import { TcpConnection } from "../../network/tcp_connection.ts";
import { returnLargePart, takeLargePart } from "../large_parts.ts";
import { openTlsPair, type TlsPair } from "./tls_pair.ts";
import { needsCurrentRuntime } from "../../runtime_version.ts";
import { networkFailure, withTimeLimit } from "../../network/network_failures.ts";
import type { Millis } from "../../../protocol/units.ts";

/** A buffer grows from the first size to the second while reads fill it, and falls back after some small reads. */
const SMALL_BUFFER = 1_024;
const LARGE_BUFFER = 262_144;
const SMALL_READS = 8;
/** A larger buffer is one of `large_parts.ts`. */
const RECORD_BUFFER = 16_384;
/**
 * The copy yields after this many bytes. Available data is read at once, so a flood would block all other connections.
 */
const YIELD_BYTES = 262_144;
/** How long pending output may take at a close. */
const DRAIN_TIMEOUT: Millis = 1_000;
/** How long a TLS alert may take to be sent. */
const REFUSAL_TIMEOUT: Millis = 100;
/** The ServerHello must be within this many bytes. */
const HELLO_LIMIT = 16_384;

const clock = systemClock();

/** Rejects with NetworkFailed when the handshake fails or takes longer than `timeout`; the connection is closed then. */
export async function secureBySplicing(
  raw: Connection,
  { certificate = "", key = "", verify, timeout }: TlsOptions & { readonly timeout: Millis },
): Promise<Connection> {
  const action = "TLS handshake error";
  if (verify === true) {
    void raw.close();
    throw needsCurrentRuntime("TLS with client certificates");
  }
  const opening = openTlsPair(certificate, key);
  const pair = await withTimeLimit(opening, timeout, "cannot connect to this process").catch((cause) => {
    // There are no free descriptors, or loopback is blocked. A pair that opens late is closed.
    opening.then(closePair, () => {});
    void raw.close();
    throw networkFailure(action, cause);
  });
  const splice = new Splice(raw, pair);
  try {
    await withTimeLimit(pair.plain.handshake(), timeout, action);
    return new SplicedConnection(raw, pair, splice);
  } catch (cause) {
    pair.plain.close();
    await splice.end(REFUSAL_TIMEOUT);
    throw networkFailure(action, cause);
  }
}

function closePair({ plain, encrypted }: TlsPair): void {
  plain.close();
  encrypted.close();
}

/** Carries encrypted bytes in both directions until either side ends. */
class Splice {
  /** What the server chose; known once the handshake is done. */
  choice: Choice = { version: "", cipher: "" };
  readonly #raw: Connection;
  readonly #encrypted: TcpConnection;
  /** Resolves when the connection to the peer is closed. */
  readonly #done: Promise<void>;
  #setDone: () => void = () => {};

  constructor(raw: Connection, pair: TlsPair) {
    this.#raw = raw;
    this.#encrypted = pair.encrypted;
    this.#done = new Promise((resolve) => this.#setDone = resolve);
    void this.#outward();
    void this.#inward();
  }

  /** Called after the plain end has closed. Flushes to the peer for at most `limit`, and disconnects. */
  async end(limit: Millis): Promise<void> {
    const timer = setTimeout(() => this.#disconnect(), limit);
    await this.#done;
    clearTimeout(timer);
  }

  async #inward(): Promise<void> {
    // A reset by the peer ends the stream like a close, so that the bytes before it are still read.
    await pass(this.#raw, this.#encrypted).catch(() => {});
    try {
      await (this.#encrypted.native as Deno.TcpConn).closeWrite();
    } catch {
      this.#encrypted.close();
    }
  }

  async #outward(): Promise<void> {
    try {
      await pass(this.#encrypted, this.#raw, this.#listenForHello());
    } catch {
      // The peer is gone, but its last bytes may be unread. The plain end closes when it has seen their end.
      await pass(this.#encrypted, { write: () => Promise.resolve() }).catch(() => {});
    }
    this.#disconnect();
  }

  #disconnect(): void {
    this.#encrypted.close();
    void this.#raw.close();
    // Older runtimes do not cancel a write in flight.
    this.#setDone();
  }

  /** Inspects the first bytes until they reveal the version and the suite. */
  #listenForHello(): (bytes: Uint8Array) => boolean {
    let seen = new Uint8Array(0);
    return (bytes) => {
      const all = new Uint8Array(seen.length + bytes.length);
      all.set(seen);
      all.set(bytes, seen.length);
      seen = all;
      const choice = serverChoice(seen);
      if (choice !== undefined) this.choice = choice;
      return choice === undefined && seen.length < HELLO_LIMIT;
    };
  }
}

/**
 * Copies until the end of the stream. `look` sees the bytes as long as it returns true. Rejects if either side fails.
 */
async function pass(
  from: Connection,
  to: Pick<Connection, "write">,
  look?: (bytes: Uint8Array) => boolean,
): Promise<void> {
  let buffer = new Uint8Array(SMALL_BUFFER);
  let smallReads = 0;
  let sinceYield = 0;
  let looking = look !== undefined;
  try {
    for (let count = await from.read(buffer); count > 0; count = await from.read(buffer)) {
      const bytes = buffer.subarray(0, count);
      if (looking) looking = look!(bytes);
      await to.write(bytes);
      sinceYield += count;
      if (sinceYield >= YIELD_BYTES) {
        sinceYield = 0;
        await new Promise<void>((resolve) => clock.soon(resolve));
      }
      smallReads = count < SMALL_BUFFER ? smallReads + 1 : 0;
      if (count === buffer.length) buffer = grown(buffer);
      else if (smallReads > SMALL_READS && buffer.length > SMALL_BUFFER) {
        release(buffer);
        buffer = new Uint8Array(SMALL_BUFFER);
      }
    }
  } finally {
    release(buffer);
  }
}

function grown(buffer: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const { length } = buffer;
  const mayGrow = length === RECORD_BUFFER ? takeLargePart() : length < LARGE_BUFFER;
  return mayGrow ? new Uint8Array(2 * length) : buffer;
}

function release({ length }: Uint8Array): void {
  if (length > RECORD_BUFFER) returnLargePart();
}

/** The decrypted side. */
class SplicedConnection implements Connection {
  readonly local: Address;
  readonly remote: Address;
  readonly tls: TlsInfo;
  readonly #plain: TcpConnection;
  readonly #splice: Splice;
  #closed: Promise<void> | undefined;

  constructor(raw: Connection, pair: TlsPair, splice: Splice) {
    this.local = raw.local;
    this.remote = raw.remote;
    this.tls = splice.choice;
    this.#plain = new TcpConnection(pair.plain);
    this.#splice = splice;
  }

  read(into: Uint8Array): Promise<number> {
    return this.#plain.read(into);
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#plain.write(bytes);
  }

  close(): Promise<void> {
    if (this.#closed === undefined) {
      this.#plain.close();
      this.#closed = this.#splice.end(DRAIN_TIMEOUT);
    }
    return this.#closed;
  }
}
