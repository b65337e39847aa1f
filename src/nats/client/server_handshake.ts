/**
 * Connects to a NATS server up to its INFO, with TLS before or after it. A server that wants TLS first is as silent as
 * a slow one, so both orders are tried then, and the first reply decides.
 */
import type { Server, ServerInfo } from "./library.ts";
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Connection, Network } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { Frame, MessageParser } from "../wire/message_parser.ts";
import { connectFailure, NatsFailed } from "./errors.ts";
import type { ClientTls } from "./tls_options.ts";

/** The timeout of the TCP connect, and of the TLS handshake. */
const DIAL_TIMEOUT: Millis = 2_000;
/** A server that sends INFO first has done so by now, unless it is busy or far away. */
const SILENCE: Millis = 500;
const FIRST_SIZE = 4 * 1024;

export interface ServerHandshakeDependencies {
  readonly network: Network;
  readonly clock: Clock;
  /** If absent, TLS is used only when the server requires it, with the system's certificate authorities. */
  readonly tls?: ClientTls;
  /** The server is known to send INFO first, and would log an attempt at TLS before that as an error. */
  readonly isInfoFirst?: boolean | undefined;
}

/** A connection whose INFO has arrived. */
export interface HandshakeResult {
  readonly connection: Connection;
  /** INFO, and the bytes that arrived with it. */
  readonly received: Uint8Array<ArrayBuffer>;
}

/** The servers that are known to want TLS first. */
const tlsFirst = new WeakSet<Server>();

export class ServerHandshake {
  readonly #deps: ServerHandshakeDependencies;
  readonly #server: Server;
  readonly #connections = new Set<Connection>();
  #isGivenUp = false;
  /** The server has sent INFO before TLS, so a failure of the TLS-first attempt is irrelevant. */
  #sendsInfoFirst = false;

  constructor(server: Server, deps: ServerHandshakeDependencies) {
    this.#server = server;
    this.#deps = deps;
  }

  /** Rejects with NetworkFailed or NatsFailed. */
  async run(): Promise<HandshakeResult> {
    try {
      const result = await this.#negotiate();
      this.#connections.delete(result.connection);
      if (this.#isGivenUp) result.connection.close();
      return result;
    } finally {
      this.giveUp();
    }
  }

  /** Closes the connections that were opened. Idempotent. */
  giveUp(): void {
    this.#isGivenUp = true;
    for (const connection of this.#connections) connection.close();
    this.#connections.clear();
  }

  async #negotiate(): Promise<HandshakeResult> {
    if (tlsFirst.has(this.#server)) {
      // The server's configuration may have changed.
      tlsFirst.delete(this.#server);
      const result = await this.#encryptedFirst();
      tlsFirst.add(this.#server);
      return result;
    }
    const spoken = this.#spokenFirst();
    if (this.#deps.isInfoFirst === true || await this.#isSettled(spoken)) return await spoken;
    const encrypted = this.#encryptedFirst().then((result) => {
      tlsFirst.add(this.#server);
      return result;
    });
    // A server that shows a certificate never sends INFO first, and waiting for it would hide the reason by a timeout.
    void encrypted.catch((error) => connectFailure(error).code === "CERTIFICATE" && this.giveUp());
    try {
      return await Promise.any([encrypted, spoken]);
    } catch (error) {
      const [withTls, withoutTls] = (error as AggregateError).errors as [Error, Error];
      // The runtime reports this for a plain INFO in place of a TLS record.
      throw this.#sendsInfoFirst || withTls.message.includes("InvalidContentType") ? withoutTls : withTls;
    }
  }

  /** Whether the attempt succeeds or fails before the server counts as silent. */
  async #isSettled(spoken: Promise<HandshakeResult>): Promise<boolean> {
    const { clock } = this.#deps;
    let cancel: Cancel = () => {};
    const silence = new Promise<boolean>((resolve) => {
      // If this process was paused, the input that arrived meanwhile must be seen first.
      cancel = clock.wakeAt(clock.now() + SILENCE, () => clock.soon(() => resolve(false)));
    });
    const isSettled = await Promise.race([spoken.then(() => true, () => true), silence]);
    cancel();
    return isSettled;
  }

  async #spokenFirst(): Promise<HandshakeResult> {
    const connection = await this.#reach();
    const { info, received, length } = await readInfoLine(connection);
    this.#sendsInfoFirst = true;
    if (this.#deps.tls === undefined && info.tls_required !== true) return { connection, received };
    if (info.tls_required !== true && info.tls_available !== true) {
      throw new NatsFailed("SECURE_NOT_AVAILABLE", "nats: secure connection not available");
    }
    if (length !== received.length) throw failureAfterInfo(received.subarray(length));
    return { connection: await this.#secured(connection), received };
  }

  async #encryptedFirst(): Promise<HandshakeResult> {
    const connection = await this.#secured(await this.#reach());
    return { connection, received: (await readInfoLine(connection)).received };
  }

  /** Tries all addresses that the server's name resolves to, beginning with a different one each time. */
  async #reach(): Promise<Connection> {
    const { network } = this.#deps;
    const { hostname, port, reconnects } = this.#server;
    const hosts = await network.resolve(hostname, { timeout: DIAL_TIMEOUT });
    const timeout = DIAL_TIMEOUT / hosts.length;
    let failure: unknown = new NatsFailed("DISCONNECTED", "nats: connection closed");
    for (let i = 0; i < hosts.length && !this.#isGivenUp; i++) {
      const host = hosts[(reconnects + i) % hosts.length]!;
      try {
        return this.#keep(await network.dial({ host, port }, { timeout }));
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  async #secured(connection: Connection): Promise<Connection> {
    const { network, tls } = this.#deps;
    const { tlsName, hostname } = this.#server;
    const secured = await network.secureClient(connection, {
      ...(tls?.authorities === undefined ? {} : { authorities: tls.authorities }),
      ...(tls?.certificate === undefined ? {} : { certificate: tls.certificate }),
      ...(tls?.key === undefined ? {} : { key: tls.key }),
      serverName: tls?.serverName ?? (tlsName || hostname),
      ...(tls?.serverName === undefined ? { otherName: hostname } : {}),
      ...(tls?.trustedKeys === undefined ? {} : { trustedKeys: tls.trustedKeys }),
      verify: tls?.insecure !== true,
      timeout: DIAL_TIMEOUT,
    });
    this.#connections.delete(connection);
    return this.#keep(secured);
  }

  #keep(connection: Connection): Connection {
    if (this.#isGivenUp) connection.close();
    else this.#connections.add(connection);
    return connection;
  }
}

/** Reads the INFO line. `length` is its length within the received bytes. */
async function readInfoLine(
  connection: Connection,
): Promise<{ info: ServerInfo; received: Uint8Array<ArrayBuffer>; length: number }> {
  const parser = new MessageParser();
  let buffer = new Uint8Array(FIRST_SIZE);
  for (let filled = 0;;) {
    if (filled === buffer.length) {
      const larger = new Uint8Array(2 * filled);
      larger.set(buffer);
      buffer = larger;
    }
    const count = await connection.read(buffer.subarray(filled));
    if (count === 0) {
      throw new NatsFailed("DISCONNECTED", "nats: the server closed the connection before it said anything");
    }
    filled += count;
    const frame = parser.next(buffer, 0, filled);
    if (frame === Frame.partial) continue;
    const info = frame === Frame.line ? parseInfo(buffer.subarray(0, parser.end)) : undefined;
    const received = buffer.subarray(0, filled);
    if (info === undefined) throw protocolError(received);
    return { info, received, length: parser.end };
  }
}

/** A server that refuses a client before TLS says why in plain text. */
function failureAfterInfo(bytes: Uint8Array): NatsFailed {
  const [, reason] = /^-ERR '([ -~]*)'\r\n/.exec(new TextDecoder("latin1").decode(bytes)) ?? [];
  return reason === undefined ? protocolError(bytes) : new NatsFailed("OTHER", `nats: ${reason}`);
}

export function parseInfo(line: Uint8Array): ServerInfo | undefined {
  const text = new TextDecoder().decode(line);
  if (!/^INFO\s/i.test(text)) return undefined;
  try {
    const info: unknown = JSON.parse(text.slice(5));
    return typeof info === "object" && info !== null ? info as ServerInfo : undefined;
  } catch {
    return undefined;
  }
}

export function protocolError(bytes: Uint8Array): NatsFailed {
  const shown = JSON.stringify(new TextDecoder("latin1").decode(bytes.subarray(0, 64)));
  return new NatsFailed("PROTOCOL", `nats: the peer is no NATS server, it sent ${shown}`);
}
