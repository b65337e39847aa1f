/**
 * The server side of WebSocket, on any connection. The upgrade request is parsed here, because `node:http` cannot serve a
 * given stream before Deno 2.9. The package `ws` replies to it and handles the frames.
 */
import { Buffer } from "node:buffer";
import type { Duplex } from "node:stream";
import {
  type Address,
  type Connection,
  GoneBeforeHandshake,
  NetworkFailed,
  type ReserveInput,
  type TlsInfo,
  type WebSocketHandshake,
  type WebSocketOptions,
} from "../../ports/network.ts";
import { HTTP_HEAD_END, parseHttpHead } from "../../protocol/http_head.ts";
import type { Millis } from "../../protocol/units.ts";
import { byteStream } from "./byte_stream.ts";
import { networkFailure, withTimeLimit } from "./network_failures.ts";
import { StreamConnection } from "./stream_connection.ts";
import { Inflation } from "./web_socket_inflation.ts";
import { Intake } from "./web_socket_intake.ts";
import {
  DEFLATE_OPTIONS,
  loadWebSocketLibrary,
  NORMAL_CLOSURE,
  UNSUPPORTED_DATA,
  type UpgradeRequest,
  type WebSocketEnd,
  type WebSocketLibrary,
} from "./web_socket_library.ts";

/** Bytes. Browsers also send the cookies of single sign-on services, which can take tens of kilobytes. */
const MAX_REQUEST = 65_536;
const ACTION = "websocket handshake error";
const CLOSED = 3;
/** How long the peer may take to reply to a close frame. */
const CLOSE_TIMEOUT: Millis = 500;

/** A connection whose handshake is in progress. */
interface Handshake {
  readonly connection: Connection;
  readonly stream: Duplex;
  readonly options: WebSocketOptions;
  resolve(connection: Connection): void;
  reject(cause: Error): void;
}

export async function openWebSockets(): Promise<WebSocketHandshake> {
  const library = await loadWebSocketLibrary();
  return async (connection, options) => {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>();
    let Failure = GoneBeforeHandshake;
    const gone = () => reject(new Failure("ECONNRESET", `${ACTION}: the client went away`));
    const stream = byteStream(connection, gone);
    stream.once("data", () => Failure = NetworkFailed);
    stream.on("error", reject);
    const handshake = { connection, stream, options, resolve, reject };
    try {
      readRequest(handshake, (request, rest) => upgrade(library, handshake, request, rest));
      return await withTimeLimit(promise, options.timeout, ACTION);
    } catch (cause) {
      stream.destroy();
      void connection.close();
      throw networkFailure(ACTION, cause);
    }
  };
}

/** Calls `done` with the request and the bytes after it, unless the request is refused as malformed. */
function readRequest(handshake: Handshake, done: (request: UpgradeRequest, rest: Uint8Array) => void): void {
  const { stream } = handshake;
  let received = Buffer.alloc(0);
  const onData = (chunk: Uint8Array) => {
    received = Buffer.concat([received, chunk]);
    const end = received.subarray(0, MAX_REQUEST).indexOf(
      HTTP_HEAD_END,
      Math.max(0, received.length - chunk.length - 3),
    );
    const isGet = "GET ".startsWith(received.toString("latin1", 0, 4));
    if (isGet && end < 0 && received.length < MAX_REQUEST) return handshake.options.onInput?.(received.length);
    stream.off("data", onData).pause();
    if (isGet && end < 0) return refuse(handshake, 400, `the request is longer than ${MAX_REQUEST} bytes`);
    const head = isGet ? parseHttpHead(received.toString("latin1", 0, end)) : undefined;
    const url = /^GET (\S+) HTTP\/1\.[01]$/.exec(head?.firstLine ?? "")?.[1];
    if (head === undefined || url === undefined) return refuse(handshake, 400, "not an HTTP GET request");
    if (!/\bupgrade\b/i.test(head.fields.get("connection") ?? "")) {
      return refuse(handshake, 400, "no request for a WebSocket");
    }
    done(
      { method: "GET", url, headers: Object.fromEntries(head.fields) },
      received.subarray(end + HTTP_HEAD_END.length),
    );
    stream.resume();
  };
  stream.on("data", onData).resume();
}

function upgrade(
  library: WebSocketLibrary,
  handshake: Handshake,
  upgradeRequest: UpgradeRequest,
  rest: Uint8Array,
): void {
  const { connection, stream, options } = handshake;
  const { url, headers } = upgradeRequest;
  const { host = "", origin = headers["sec-websocket-origin"], cookie: cookies = "" } = headers;
  const protocols = headers["sec-websocket-protocol"]?.split(",").map((name) => name.trim());
  const isEncrypted = connection.tls !== undefined;
  const request = { path: url.split("?")[0]!, host, origin, cookies, isEncrypted, ...protocols && { protocols } };
  const refusal = options.refusalOf(request);
  if (refusal !== undefined) return refuse(handshake, 403, refusal);
  const allowsCompression = options.allowsCompression(request);
  const isDeflated = allowsCompression && /permessage-deflate/i.test(headers["sec-websocket-extensions"] ?? "");
  const server = new library.WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: options.maxMessageOf(request, isDeflated),
    perMessageDeflate: allowsCompression && DEFLATE_OPTIONS,
    handleProtocols: () => (options.protocolOf === undefined ? protocols?.[0] : options.protocolOf(request)) ?? false,
  });
  server.on("headers", (lines) => lines.push(...options.headers ?? []));
  server.on("wsClientError", (error) => refuse(handshake, 400, error.message));
  server.handleUpgrade(upgradeRequest, stream, rest, (socket) => {
    // This listener must precede the stream's, which would pass the text on.
    if (options.isBinaryOnly?.(request) === true) {
      socket.on("message", (_, isBinary) => {
        if (isBinary) return;
        socket.close(UNSUPPORTED_DATA);
        payloads.destroy();
      });
    }
    const deflate = socket._extensions["permessage-deflate"];
    if (deflate !== undefined) library.useStatelessDeflate(deflate, "server");
    const payloads = library.createWebSocketStream(socket);
    handshake.resolve(new WebSocketConnection(handshake, socket, payloads));
  });
}

/** Replies with an HTTP status. `reason` goes to the log, not to the client. */
function refuse({ stream, reject }: Handshake, status: 400 | 403, reason: string): void {
  const text = status === 400 ? "Bad Request" : "Forbidden";
  const fields = "Connection: close\r\nContent-Length: 0\r\nSec-WebSocket-Version: 13";
  stream.end(
    `HTTP/1.1 ${status} ${text}\r\n${fields}\r\n\r\n`,
    () => reject(new NetworkFailed("", `${ACTION}: ${reason}`)),
  );
}

/** The payload of the frames, as a byte stream. */
class WebSocketConnection extends StreamConnection {
  readonly isWebSocket = true;
  readonly isDeflated: boolean;
  #frameBytes = 0;
  readonly #plain: Connection;
  readonly #socket: WebSocketEnd;
  readonly #intake: Intake;
  readonly #inflation: Inflation | undefined;
  #onInput: ((bytes: number) => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor({ connection, stream }: Handshake, socket: WebSocketEnd, payloads: Duplex) {
    super(payloads);
    this.#plain = connection;
    this.#socket = socket;
    this.isDeflated = socket.extensions !== "";
    stream.on("data", (chunk: Uint8Array) => {
      this.#frameBytes += chunk.length;
      this.#reportInput();
    });
    this.#intake = new Intake(socket, () => this.isReaderWaiting && payloads.readableLength === 0);
    const inflater = socket._extensions["permessage-deflate"];
    this.#inflation = inflater && new Inflation(inflater, payloads, this.#intake, () => this.#reportInput());
  }

  get receivedBytes(): number {
    return this.#plain.receivedBytes ?? this.#frameBytes;
  }

  watchInput(listener: ((bytes: number) => void) | undefined): void {
    this.#onInput = listener;
    if (this.#inflation !== undefined) this.#inflation.isWatched = listener !== undefined;
  }

  limitInput(reserve: ReserveInput): void {
    this.#intake.limit(reserve);
  }

  protected override readerWaits(): void {
    this.#intake.drained();
  }

  #reportInput(): void {
    this.#onInput?.(this.#frameBytes + (this.#inflation?.bytes ?? 0));
  }

  get local(): Address {
    return this.#plain.local;
  }

  get remote(): Address {
    return this.#plain.remote;
  }

  get tls(): TlsInfo | undefined {
    return this.#plain.tls;
  }

  /** Sends a close frame first, so that the client sees a normal closure. */
  override close(): Promise<void> {
    return this.#closed ??= new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        super.close();
        void this.#plain.close();
        // The package would keep the input until a later turn, and other connections can read 2 MB each until then.
        Object.assign(this.#socket._receiver, { _buffers: [], _bufferedBytes: 0, _fragments: [] });
        resolve();
      };
      const mayReply = this.#socket.readyState !== CLOSED && !this.#intake.holdsLargeMessage;
      const timer = setTimeout(end, mayReply ? CLOSE_TIMEOUT : 0);
      this.#socket.once("close", end);
      this.#socket.close(NORMAL_CLOSURE);
      this.#intake.close();
      if (this.#onInput === undefined) return;
      // Nobody limits the watched input any longer, so a peer that has sent much gets no time to reply.
      this.#onInput = (bytes) => bytes > MAX_REQUEST && end();
      this.#reportInput();
    });
  }
}
