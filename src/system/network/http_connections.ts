/**
 * `Deno.serve` keeps any number of connections for any time, and cannot close one. This accepts them itself, within
 * limits, and hands each to the same HTTP implementation.
 */
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import type { Millis } from "../../protocol/units.ts";
import { memoryLimit } from "../memory/memory_limit.ts";
import { isFailureOfOnePeer } from "./network_failures.ts";
import { shutDown } from "./socket_shutdown.ts";

/** What an incomplete request can hold. */
const CONNECTION_BYTES = 64 * 1024;
/** How often a full port looks for a connection to close. */
const RETRY_DELAY: Millis = 25;

export interface ConnectionLimits {
  /** At this number, a new connection waits until it can replace a silent one. */
  readonly connections: number;
  /** The time for the TLS handshake, and that for the head of the first request. */
  readonly firstRequest: Millis;
  /** The time for a response and the next request. */
  readonly idle: Millis;
}

/** How long a connection is not replaced in each phase. A burst of clients then only waits. */
const HANDSHAKE_GRACE: Millis = 1_000, REQUEST_GRACE: Millis = 250, RESPONSE_GRACE: Millis = 1_000;

export interface ServeOptions {
  readonly hostname: string;
  readonly port: number;
  readonly tls: { readonly cert: string; readonly key: string } | undefined;
  readonly signal: AbortSignal;
  readonly limits: ConnectionLimits | undefined;
  readonly onError: (error: unknown) => Response;
}

type Handler = (request: Request) => Promise<Response>;
type Server = Pick<Deno.HttpServer<Deno.NetAddr>, "addr" | "finished">;
type ServeConnection = (
  connection: Deno.Conn,
  signal: AbortSignal,
  handler: Handler,
  onError: ServeOptions["onError"],
  onListen: () => void,
) => Server;

/** This function is private to the runtime. Without it there are no limits, which a test reports. */
const serveConnection: ServeConnection | undefined = Reflect.get(Deno, Reflect.get(Deno, "internal"))
  ?.serveHttpOnConnection;

/** As `Deno.serve`. If an accept fails, the port and all connections are closed, and `finished` rejects. */
export function serveWithinLimits(options: ServeOptions, handler: Handler): Server {
  const { hostname, port, tls, signal, onError } = options;
  if (serveConnection === undefined) {
    return Deno.serve({ hostname, port, signal, onError, onListen() {}, ...tls }, handler);
  }
  const listener = tls === undefined
    ? Deno.listen({ hostname, port })
    : Deno.listenTls({ hostname, port, ...tls, alpnProtocols: ["h2", "http/1.1"] });
  return { addr: listener.addr, finished: new HttpConnections(options, handler, serveConnection).acceptFrom(listener) };
}

function usualLimits(): ConnectionLimits {
  const connections = Math.floor(bufferSizes(memoryLimit()).logins / CONNECTION_BYTES);
  return { connections, firstRequest: 10_000, idle: 300_000 };
}

class OpenConnection {
  readonly #stop = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  replaceableAt: Millis = 0;
  finished: Promise<void> = Promise.resolve();

  /** The runtime's listener throws if the connection has just ended, and an error in a listener ends the process. */
  constructor() {
    const { signal } = this.#stop;
    const add = signal.addEventListener.bind(signal);
    signal.addEventListener = (type: string, listener: unknown) =>
      add(type, (event) => {
        try {
          (listener as (event: unknown) => void)(event);
        } catch (error) {
          if (!(error instanceof Deno.errors.BadResource)) throw error;
        }
      });
  }

  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  keep(grace: Millis, timeout: Millis): void {
    if (this.signal.aborted) return;
    this.replaceableAt = performance.now() + grace;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.close(), timeout);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#stop.abort();
  }
}

class HttpConnections {
  readonly #open = new Set<OpenConnection>();
  readonly #options: ServeOptions;
  readonly #limits: ConnectionLimits;
  readonly #handler: Handler;
  readonly #serveConnection: ServeConnection;

  constructor(options: ServeOptions, handler: Handler, serveConnection: ServeConnection) {
    this.#options = options;
    this.#limits = options.limits ?? usualLimits();
    this.#handler = handler;
    this.#serveConnection = serveConnection;
  }

  async acceptFrom(listener: Deno.Listener): Promise<void> {
    const { signal } = this.#options;
    const close = () => listener.close();
    signal.addEventListener("abort", close);
    try {
      while (!signal.aborted) {
        try {
          const connection = await listener.accept();
          while (!signal.aborted && !this.#makeRoom()) await new Promise((go) => setTimeout(go, RETRY_DELAY));
          this.#add(connection);
        } catch (cause) {
          if (!signal.aborted && !isFailureOfOnePeer(cause)) throw cause;
        }
      }
    } finally {
      signal.removeEventListener("abort", close);
      if (!signal.aborted) close();
      for (const open of this.#open) open.close();
      await Promise.all([...this.#open].map(({ finished }) => finished));
    }
  }

  /** Returns whether a further connection fits. */
  #makeRoom(): boolean {
    if (this.#open.size < this.#limits.connections) return true;
    const first = [...this.#open].reduce((a, b) => b.replaceableAt < a.replaceableAt ? b : a);
    if (first.replaceableAt > performance.now()) return false;
    first.close();
    return this.#open.delete(first);
  }

  #add(connection: Deno.Conn): void {
    const open = new OpenConnection();
    const ended = () => {
      open.close();
      this.#open.delete(open);
    };
    open.keep(HANDSHAKE_GRACE, this.#limits.firstRequest);
    this.#open.add(open);
    // A failure concerns only this peer. The runtime may have closed its socket already.
    open.finished = this.#serve(connection, open).catch(() => connection[Symbol.dispose]()).finally(ended);
  }

  async #serve(connection: Deno.Conn, open: OpenConnection): Promise<void> {
    const { tls, onError } = this.#options;
    if (tls === undefined) (connection as Deno.TcpConn).setNoDelay(true);
    else await handshake(connection as Deno.TlsConn, open.signal);
    open.signal.throwIfAborted();
    open.keep(REQUEST_GRACE, this.#limits.firstRequest);
    const { idle } = this.#limits;
    const handle = (request: Request) => {
      // The handler of another method may wait for a body that never comes.
      open.keep(request.method === "GET" ? idle : RESPONSE_GRACE, idle);
      return this.#handler(request).finally(() => open.keep(RESPONSE_GRACE, idle));
    };
    await this.#serveConnection(connection, open.signal, handle, onError, () => {}).finished;
  }
}

async function handshake(connection: Deno.TlsConn, stop: AbortSignal): Promise<void> {
  let isOver = false;
  stop.addEventListener("abort", () => {
    if (isOver) return;
    shutDown(connection.localAddr.port, connection.remoteAddr.port);
    connection[Symbol.dispose]();
  });
  await connection.handshake().finally(() => isOver = true);
}
