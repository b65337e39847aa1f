/** The start of a connection: INFO and the TLS handshake, in the configured order. */
import { type ClientTlsOptions, demandsCertificates } from "../embedded_nats_options.ts";
import type { Clock } from "../../../ports/clock.ts";
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  type Network,
  NetworkFailed,
  type TlsInfo,
} from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import { errorFrame } from "../../wire/frames.ts";
import { refusalOfTls } from "../security/mod.ts";
import type { SessionHost } from "../sessions/mod.ts";

/** The first byte of a TLS handshake. */
const HANDSHAKE = 0x16;
/** Sent to a client whose certificate is refused, so that it sees a reason rather than a lost connection. */
const REFUSAL = errorFrame("Authorization Violation");
/** The size of the read that peeks at the first byte. The rest stays available to the next reader. */
const PEEKED_BYTES = 512;

/** A connection that is ready for its session, and whether INFO has been sent. */
export interface HandshakeResult {
  readonly connection: Connection;
  readonly informed: boolean;
}

export interface HandshakeDependencies {
  readonly network: Network;
  readonly clock: Clock;
  readonly tls: ClientTlsOptions;
  readonly handshakes: SessionHost["handshakes"];
  /** The INFO line for this client. */
  info(): Uint8Array;
}

async function sendInfo(connection: Connection, { info }: HandshakeDependencies): Promise<void> {
  try {
    await connection.write(info());
  } catch (cause) {
    throw cause instanceof NetworkFailed ? new GoneBeforeHandshake(cause.code, cause.message, { cause }) : cause;
  }
}

/** Sends INFO and performs the TLS handshake. Rejects with NetworkFailed, after which the connection is unusable. */
export async function acceptHandshake(raw: Connection, deps: HandshakeDependencies): Promise<HandshakeResult> {
  const { tls } = deps;
  const first = tls.handshakeFirst ?? false;
  if (typeof first === "boolean" && tls.allowNonTls !== true) {
    if (!first) await sendInfo(raw, deps);
    return { connection: await secure(raw, deps, REFUSAL), informed: !first };
  }
  const connection = new PeekableConnection(raw);
  if (first === true) return { connection: await secure(connection, deps, REFUSAL), informed: false };
  if (first !== false && await startsTlsWithin(connection, first, deps.clock)) {
    return { connection: await secure(connection, deps, REFUSAL), informed: false };
  }
  await sendInfo(connection, deps);
  if (tls.allowNonTls === true && await connection.peek() !== HANDSHAKE) return { connection, informed: true };
  return { connection: await secure(connection, deps, REFUSAL), informed: true };
}

/** Performs the TLS handshake and checks the TLS rules. Rejects with NetworkFailed. */
export async function secure(
  connection: Connection,
  { network, tls, handshakes }: Pick<HandshakeDependencies, "network" | "tls" | "handshakes">,
  refusal?: Uint8Array,
): Promise<Connection> {
  // Evicting the oldest instead would let no handshake finish while many clients reconnect.
  if (handshakes.count >= handshakes.limit) {
    void connection.close();
    throw new NetworkFailed(
      "",
      `TLS handshake error: ${handshakes.limit} are in progress: give the server more memory`,
    );
  }
  handshakes.count++;
  const secured = await network.secureServer(connection, {
    ...{ ...tls, verify: demandsCertificates(tls) },
    ...(refusal === undefined ? {} : { refusal }),
  }).finally(() => handshakes.count--);
  const fault = refusalOfTls(secured.tls, tls);
  if (fault === undefined) return secured;
  secured.close();
  throw new NetworkFailed("", `TLS handshake error: ${fault}`);
}

/** Whether a TLS handshake begins within `wait`. The peeked bytes stay readable. */
async function startsTlsWithin(connection: PeekableConnection, wait: Millis, clock: Clock): Promise<boolean> {
  let cancel = () => {};
  const silence = new Promise<number>((resolve) => {
    cancel = clock.wakeAt(clock.now() + wait, () => resolve(-1));
  });
  const look = connection.peek();
  // The next reader gets the same error.
  look.catch(() => {});
  try {
    return await Promise.race([look, silence]) === HANDSHAKE;
  } finally {
    cancel();
  }
}

/** A connection whose first byte can be inspected without consuming it, to tell TLS from plain text. */
class PeekableConnection implements Connection {
  readonly #inner: Connection;
  #first: Promise<number> | undefined;
  #bytes = new Uint8Array(PEEKED_BYTES);
  #start = 0;
  #end = 0;

  constructor(inner: Connection) {
    this.#inner = inner;
  }

  get local(): Address {
    return this.#inner.local;
  }
  get remote(): Address {
    return this.#inner.remote;
  }
  get tls(): TlsInfo | undefined {
    return this.#inner.tls;
  }

  /** The first byte; -1 when the peer has closed. Rejects with NetworkFailed. */
  async peek(): Promise<number> {
    this.#first ??= this.#inner.read(this.#bytes);
    this.#end = await this.#first;
    return this.#end === 0 ? -1 : this.#bytes[0]!;
  }

  async read(into: Uint8Array): Promise<number> {
    if (this.#first === undefined) return await this.#inner.read(into);
    if (this.#start === 0 && this.#end === 0) {
      this.#end = await this.#first;
      if (this.#end === 0) return 0;
    }
    const count = Math.min(into.length, this.#end - this.#start);
    into.set(this.#bytes.subarray(this.#start, this.#start + count));
    this.#start += count;
    if (this.#start === this.#end) this.#first = undefined;
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    return this.#inner.write(bytes);
  }

  close(): void | Promise<void> {
    return this.#inner.close();
  }
}
