/** The client side of WebSocket, on a connection that is already dialed, tunneled and encrypted as needed. */
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import type { Duplex } from "node:stream";
import { exchangeHttpHeads } from "../../ports/http_request.ts";
import {
  type Address,
  type Connection,
  NetworkFailed,
  type TlsInfo,
  type WebSocketClientOptions,
} from "../../ports/network.ts";
import { statusOf } from "../../protocol/http_head.ts";
import type { Millis } from "../../protocol/units.ts";
import { byteStream } from "./byte_stream.ts";
import { networkFailure, withTimeLimit } from "./network_failures.ts";
import {
  DEFLATE_OPTIONS,
  type FrameReceiver,
  type FrameSender,
  loadWebSocketLibrary,
  NORMAL_CLOSURE,
  type PerMessageDeflate,
  type WebSocketLibrary,
} from "./web_socket_library.ts";
import { passOnParts } from "./web_socket_parts.ts";

/** RFC 6455, section 1.3. */
const ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const DEFLATE = "permessage-deflate";
const READ_SIZE = 64 * 1024;
/** How long a close frame may take to be written. */
const CLOSE_TIMEOUT: Millis = 500;

/** Rejects with NetworkFailed, and closes the connection, if the handshake fails. */
export async function upgradeToWebSocket(connection: Connection, options: WebSocketClientOptions): Promise<Connection> {
  try {
    const library = await loadWebSocketLibrary();
    const deflate = await handshake(library, connection, options);
    return new WebSocketClientConnection(library, connection, deflate, options.maxMessage);
  } catch (cause) {
    void connection.close();
    throw new NetworkFailed("", `websocket handshake error: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the compression extension if the server has accepted it. */
async function handshake(
  library: WebSocketLibrary,
  connection: Connection,
  { host, path, protocol, compression, maxMessage }: WebSocketClientOptions,
): Promise<PerMessageDeflate | undefined> {
  const key = randomBytes(16).toString("base64");
  const deflate = compression
    ? new library.PerMessageDeflate({ ...DEFLATE_OPTIONS, isServer: false, maxPayload: maxMessage })
    : undefined;
  const response = await exchangeHttpHeads(connection, [
    ...[`GET ${path} HTTP/1.1`, `Host: ${host}`, "Upgrade: websocket", "Connection: Upgrade"],
    ...[`Sec-WebSocket-Key: ${key}`, "Sec-WebSocket-Version: 13"],
    ...protocol === undefined ? [] : [`Sec-WebSocket-Protocol: ${protocol}`],
    ...deflate ? [`Sec-WebSocket-Extensions: ${library.extension.format({ [DEFLATE]: deflate.offer() })}`] : [],
  ]);
  if (statusOf(response) !== 101) throw new Error(`the server replied ${JSON.stringify(response.firstLine)}`);
  if (response.fields.get("sec-websocket-accept") !== createHash("sha1").update(key + ACCEPT_SUFFIX).digest("base64")) {
    throw new Error("the server's Sec-WebSocket-Accept is wrong");
  }
  const accepted = response.fields.get("sec-websocket-extensions");
  if (accepted === undefined) return undefined;
  const { [DEFLATE]: parameters, ...others } = library.extension.parse(accepted);
  if (deflate === undefined || Object.keys(others).length > 0) {
    throw new Error("the server chose an extension that was not offered");
  }
  deflate.accept(parameters);
  if (deflate.params["server_no_context_takeover"] !== true) {
    throw new Error("the server keeps a compression context between messages: turn ws_compression off");
  }
  library.useStatelessDeflate(deflate, "client");
  return deflate;
}

/** Reads the underlying connection only inside `read`, so a slow reader holds the server back. */
class WebSocketClientConnection implements Connection {
  readonly isWebSocket = true;
  readonly isDeflated: boolean;
  readonly local: Address;
  readonly remote: Address;
  readonly tls: TlsInfo | undefined;
  receivedBytes = 0;
  readonly #inner: Connection;
  /** Serializes the writes of data and control frames. */
  readonly #output: Duplex;
  readonly #sender: FrameSender;
  readonly #receiver: FrameReceiver;
  readonly #buffer = new Uint8Array(READ_SIZE);
  /** Messages and their parts that were not read yet. */
  readonly #messages: Uint8Array[] = [];
  #isPongPending = false;
  #hasEnded = false;
  #closed: Promise<void> | undefined;

  constructor(
    library: WebSocketLibrary,
    inner: Connection,
    deflate: PerMessageDeflate | undefined,
    maxPayload: number,
  ) {
    this.#inner = inner;
    this.isDeflated = deflate !== undefined;
    this.local = inner.local;
    this.remote = inner.remote;
    this.tls = inner.tls;
    const extensions = deflate === undefined ? {} : { [DEFLATE]: deflate };
    // Errors are also passed to the callbacks of the writes, where they are handled.
    this.#output = byteStream(inner, () => {}).on("error", () => {});
    this.#sender = new library.Sender(this.#output, extensions);
    this.#receiver = new library.Receiver({ extensions, maxPayload, isServer: false, skipUTF8Validation: true })
      .on("error", () => {})
      .on("message", (data: Uint8Array) => data.length > 0 && this.#messages.push(data))
      .on("ping", (data: Uint8Array) => this.#pong(data))
      .on("conclude", () => this.#hasEnded = true);
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#messages.length === 0) {
      const count = this.#hasEnded ? 0 : await this.#inner.read(this.#buffer);
      if (count === 0 || this.#hasEnded) return 0;
      this.receivedBytes += count;
      // The receiver keeps the chunks of an incomplete frame, so it gets a copy.
      await completed(
        "cannot read",
        (done) => this.#receiver.write(Buffer.from(this.#buffer.subarray(0, count)), done),
      );
      passOnParts(this.#receiver);
    }
    const message = this.#messages[0]!;
    const count = Math.min(message.length, into.length);
    into.set(message.subarray(0, count));
    if (count < message.length) this.#messages[0] = message.subarray(count);
    else this.#messages.shift();
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    if (this.#closed !== undefined) {
      return Promise.reject(new NetworkFailed("ECLOSED", "cannot write: the connection is closed"));
    }
    // The sender masks a plain Uint8Array in place, and copies a Buffer.
    const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const options = { binary: true, fin: true, mask: true, compress: this.isDeflated } as const;
    return completed("cannot write", (done) => this.#sender.send(data, options, done));
  }

  close(): Promise<void> {
    this.#hasEnded = true;
    return this.#closed ??= this.#close();
  }

  async #close(): Promise<void> {
    const sent = completed("cannot close", (done) => this.#sender.close(NORMAL_CLOSURE, undefined, true, done));
    await withTimeLimit(sent, CLOSE_TIMEOUT, "cannot close").catch(() => {});
    this.#output.destroy();
    await this.#inner.close();
  }

  /** At most one pong is queued, so a server that pings without reading cannot fill the memory. */
  #pong(data: Uint8Array): void {
    if (this.#isPongPending) return;
    this.#isPongPending = true;
    this.#sender.pong(data, true, () => this.#isPongPending = false);
  }
}

function completed(action: string, start: (done: (error?: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => error ? reject(networkFailure(action, error)) : resolve()));
}
