/** A small web server for the monitoring pages. */
import { type Address, NetworkFailed } from "../../ports/network.ts";
import { listeningHosts } from "./any_address.ts";
import { type ConnectionLimits, serveWithinLimits } from "./http_connections.ts";
import { isFailureOfOnePeer, networkFailure } from "./network_failures.ts";
import { listenWithNoDelay } from "./no_delay.ts";
import type { Millis } from "../../protocol/units.ts";
import { VERSION_1_FOR_HTTPS } from "../tls/certificates.ts";

export interface HttpRequest {
  /** The path as it was sent, still escaped, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly method: string;
  /** Scheme, host and port as the client named them. */
  readonly address?: string;
  /** The User-Agent header. */
  readonly agent?: string;
  /** Returns a header's value, or `null` if it is missing. */
  readonly header?: (name: string) => string | null;
  /** Returns the body, or `undefined` if it exceeds `most` bytes. */
  readonly text?: (most: number) => Promise<string | undefined>;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** For a HEAD request only the length is sent. Chunks are copied one at a time, as the client takes them. */
  readonly body: string | Uint8Array | readonly Uint8Array[];
}

export interface HttpOptions extends Address {
  /** PEM texts; with them the server speaks HTTPS. */
  readonly tls?: { readonly certificate: string; readonly key: string };
  /** By default they follow from the memory limit. */
  readonly limits?: ConnectionLimits;
  /** Called when a handler throws. The client gets status 500. */
  readonly onError?: (error: unknown) => void;
  /** Called when the port has failed. It is opened again after a second. */
  readonly onClosed?: (failure: Error) => void;
}

export interface HttpServer {
  readonly address: Address;
  /** Stops listening and ends open requests. Idempotent. */
  close(): Promise<void>;
}

export type HttpHandler = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;

/** A listener that has failed is opened again after this time. */
const RESTART_DELAY: Millis = 1_000;

/** Serves until closed. Rejects with NetworkFailed, e.g. `EADDRINUSE`. */
export async function serveHttp(options: HttpOptions, handler: HttpHandler): Promise<HttpServer> {
  const stop = new AbortController();
  const serving: Promise<void>[] = [];
  const close = async () => {
    stop.abort();
    await Promise.all(serving);
  };
  let { port } = options;
  try {
    for (const hostname of listeningHosts(options.host)) {
      const first = listen({ ...options, host: hostname, port }, handler, stop.signal);
      const address = { ...options, host: hostname, port: port = first.port };
      serving.push(keepListening(first, () => listen(address, handler, stop.signal), options, stop.signal));
    }
  } catch (cause) {
    await close();
    if (cause instanceof Error && cause.message.includes("UnsupportedCertVersion")) {
      throw new NetworkFailed("", VERSION_1_FOR_HTTPS, { cause });
    }
    throw networkFailure(`cannot listen on ${options.host}:${options.port}`, cause);
  }
  return { address: { host: options.host, port }, close };
}

interface Listening {
  readonly port: number;
  /** Resolves after `stop`. Rejects if a connection cannot be accepted. The port and all connections are closed then. */
  readonly finished: Promise<void>;
}

function listen(options: HttpOptions, handler: HttpHandler, stop: AbortSignal): Listening {
  // Deno 2.4 collects a signal of `AbortSignal.any` that only a server refers to, and that server then never ends.
  const own = new AbortController();
  const end = () => {
    stop.removeEventListener("abort", end);
    own.abort();
  };
  const serve = () =>
    serveWithinLimits({
      hostname: options.host,
      port: options.port,
      tls: options.tls && { cert: options.tls.certificate, key: options.tls.key },
      signal: own.signal,
      limits: options.limits,
      onError: (error) => {
        options.onError?.(error);
        return new Response("500 internal server error\n", { status: 500 });
      },
    }, async (request) => toResponse(request.method, await handler(requestOf(request))));
  // The runtime's TLS connections cannot turn Nagle's algorithm off.
  const server = options.tls === undefined ? serve() : listenWithNoDelay(serve).listener;
  stop.addEventListener("abort", end);
  return { port: server.addr.port, finished: server.finished.finally(end) };
}

/**
 * A server ends if its accept fails, as that does without a free file descriptor. Closing its connections returns
 * their descriptors to the store.
 */
async function keepListening(
  first: Listening,
  listenAgain: () => Listening,
  { onClosed }: HttpOptions,
  stop: AbortSignal,
): Promise<void> {
  for (let next = () => first;; next = listenAgain) {
    try {
      return await next().finished;
    } catch (cause) {
      if (isFailureOfOnePeer(cause) && !stop.aborted) continue;
      onClosed?.(networkFailure("cannot accept a connection", cause));
    }
    if (!await isRunningAfter(RESTART_DELAY, stop)) return;
  }
}

function isRunningAfter(delay: Millis, stop: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      stop.removeEventListener("abort", end);
      resolve(!stop.aborted);
    };
    const timer = setTimeout(end, stop.aborted ? 0 : delay);
    stop.addEventListener("abort", end);
  });
}

function requestOf(request: Request): HttpRequest {
  // Not by `new URL`, which would resolve `//x` and `/./` before the handler sees them.
  const afterHost = request.url.indexOf("/", request.url.indexOf("://") + 3);
  const target = afterHost < 0 ? "/" : request.url.slice(afterHost);
  const mark = target.indexOf("?");
  return {
    path: mark < 0 ? target : target.slice(0, mark),
    query: new URLSearchParams(mark < 0 ? "" : target.slice(mark + 1)),
    method: request.method,
    address: afterHost < 0 ? request.url : request.url.slice(0, afterHost),
    agent: request.headers.get("User-Agent") ?? "",
    header: (name) => request.headers.get(name),
    text: (most) => textOf(request, most),
  };
}

async function textOf({ body }: Request, most: number): Promise<string | undefined> {
  const decoder = new TextDecoder();
  let text = "";
  let size = 0;
  for await (const piece of body ?? []) {
    size += piece.length;
    if (size > most) return undefined;
    text += decoder.decode(piece, { stream: true });
  }
  return text + decoder.decode();
}

function toResponse(method: string, { status, headers, body }: HttpResponse): Response {
  // An empty string would get a default content type.
  if (body === "" || status === 204 || status === 304) return new Response(null, { status, headers });
  const isWhole = typeof body === "string" || body instanceof Uint8Array;
  if (isWhole && method !== "HEAD") return new Response(body as string | Uint8Array<ArrayBuffer>, { status, headers });
  const chunks = !isWhole ? body : [typeof body === "string" ? new TextEncoder().encode(body) : body];
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const init = { status, headers: { ...headers, "Content-Length": `${length}` } };
  return new Response(method === "HEAD" ? null : ReadableStream.from(chunks), init);
}
