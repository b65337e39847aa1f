/** Loads the package `ws` on first use, and declares the parts of it that are used: it has no types of its own. */
import type { Duplex, Writable } from "node:stream";

/** A literal in `import()` would make every server fetch the package. */
const DRIVER = "./web_socket_driver.ts";

/** Compressing a smaller message costs more than it saves. nats-server requires that no context is kept. */
export const DEFLATE_OPTIONS = { threshold: 64, serverNoContextTakeover: true, clientNoContextTakeover: true } as const;
export const NORMAL_CLOSURE = 1000;
export const UNSUPPORTED_DATA = 1003;

export interface WebSocketEnd {
  /** 3 once it is closed. */
  readonly readyState: number;
  /** The names of the negotiated extensions. */
  readonly extensions: string;
  /** Not public in the package, which has no other way to limit or observe inflation. A test depends on it. */
  readonly _extensions: { readonly "permessage-deflate"?: DeflateExtension };
  readonly _receiver: FrameReceiver;
  close(code: number): void;
  once(event: "close", listener: () => void): void;
  on(event: "message", listener: (data: unknown, isBinary: boolean) => void): void;
}

/** Its fields are not public in the package. Tests depend on them. */
export interface FrameReceiver extends Writable {
  /** The package pauses its input once this many bytes wait. */
  readonly _writableState: { highWaterMark: number };
  _buffers: Uint8Array[];
  _bufferedBytes: number;
  readonly _maxPayload: number;
  /** Of the current frame. */
  readonly _state: number;
  _opcode: number;
  _payloadLength: number;
  readonly _mask: Uint8Array | undefined;
  /** Of the incomplete message: its opcode if it is fragmented, and the sum of the sizes that its frames announce. */
  _fragmented: number;
  _totalPayloadLength: number;
  readonly _compressed: boolean;
  /** Its complete fragments, and their size. */
  _fragments: Uint8Array[];
  _messageLength: number;
  consume(size: number): Uint8Array;
  flushConsumedBuffers(): void;
}

export interface DeflateExtension {
  /** The negotiated parameters. */
  readonly params: Readonly<Record<string, unknown>>;
  _maxPayload: number;
  decompress(data: Uint8Array, isLast: boolean, done: (error: Error | null, inflated?: Uint8Array) => void): void;
  compress(data: Uint8Array, isLast: boolean, done: (error: null, deflated: Uint8Array) => void): void;
}

export interface UpgradeRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
}

interface WebSocketServer {
  on(event: "headers", listener: (lines: string[]) => void): void;
  on(event: "wsClientError", listener: (error: Error) => void): void;
  handleUpgrade(request: UpgradeRequest, stream: Duplex, rest: Uint8Array, done: (socket: WebSocketEnd) => void): void;
}

export interface PerMessageDeflate extends DeflateExtension {
  offer(): object;
  /** Throws if the server's parameters are not acceptable. */
  accept(parameters: unknown): void;
}

type Sent = (error?: Error | null) => void;

export interface FrameSender {
  send(data: Uint8Array, options: { binary: true; fin: true; mask: true; compress: boolean }, done: Sent): void;
  pong(data: Uint8Array, mask: true, done: Sent): void;
  close(code: number, reason: undefined, mask: true, done: Sent): void;
}

export interface WebSocketLibrary {
  readonly WebSocketServer: new (options: object) => WebSocketServer;
  readonly PerMessageDeflate: new (options: object) => PerMessageDeflate;
  readonly Receiver: new (options: object) => FrameReceiver;
  readonly Sender: new (stream: Duplex, extensions: object) => FrameSender;
  readonly extension: { format(extensions: object): string; parse(field: string): Record<string, unknown> };
  useStatelessDeflate(extension: DeflateExtension, side: "client" | "server"): void;
  createWebSocketStream(socket: WebSocketEnd): Duplex;
}

export function loadWebSocketLibrary(): Promise<WebSocketLibrary> {
  return import(DRIVER);
}
