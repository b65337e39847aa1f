/**
 * Byte streams. Buffers belong to the caller; a buffer handed to `write` must not change until its promise settles
 * (the runtime does not copy), and at most one read and one write are under way per connection.
 */

import type { Millis, Nanos } from "../protocol/units.ts";

/** A connection could not be made, or broke. `code` is the operating system's (`ECONNREFUSED` …) where there is one. */
export class NetworkFailed extends Error {
  override readonly name = "NetworkFailed";
  constructor(readonly code: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** What a TLS peer proved about itself. */
export interface PeerCertificate {
  /** Distinguished name in RFC 2253 order, e.g. `CN=client,OU=test`. */
  readonly subject: string;
  readonly dnsNames: readonly string[];
  readonly emails: readonly string[];
  readonly uris: readonly string[];
  /** SHA-256 of its public key (SubjectPublicKeyInfo, DER) in lower-case hex: what operators pin. */
  readonly keyDigest: string;
}

export interface CertificateFacts extends PeerCertificate {
  readonly validFrom: Nanos;
  readonly validUntil: Nanos;
}

export interface TlsInfo {
  /** e.g. `TLSv1.3`. */
  readonly version: string;
  /** As IANA names it, e.g. `TLS_AES_128_GCM_SHA256`; empty when unknown. */
  readonly cipher: string;
  readonly peer?: PeerCertificate;
}

/** PEM texts and choices for one side of a TLS session. */
export interface TlsOptions {
  readonly certificate?: string;
  readonly key?: string;
  readonly authorities?: string;
  /** Server: demand and verify a client certificate. Client: verify the server (true unless told otherwise). */
  readonly verify?: boolean;
  /** Client: the name to expect in the server's certificate. */
  readonly serverName?: string;
  /** Client: a name that may stand in the server's certificate instead. */
  readonly otherName?: string;
  /** Client: digests as in {@link PeerCertificate}. Nobody has to vouch for a server with one of these keys, nor for its name. */
  readonly trustedKeys?: readonly string[];
  /** Server: what a client is told, inside of TLS, before it is hung up on because of its certificate. */
  readonly refusal?: Uint8Array;
  /** Server: how long a handshake may take, milliseconds. */
  readonly timeout?: number;
}

export interface Connection {
  readonly local: Address;
  readonly remote: Address;
  /** Set once the stream is encrypted. */
  readonly tls?: TlsInfo | undefined;
  /** Whether its bytes travel in the frames of WebSocket. */
  readonly isWebSocket?: boolean;
  /** Whether WebSocket's own compression was negotiated. */
  readonly isDeflated?: boolean;
  /** The bytes received so far, including those of an incomplete WebSocket message that `read` cannot return yet. */
  readonly receivedBytes?: number;
  /** Resolves with the count of bytes put at the start of `into`; 0 when the peer has closed. Rejects with NetworkFailed. */
  read(into: Uint8Array): Promise<number>;
  /** Resolves when all of `bytes` is handed to the operating system. Rejects with NetworkFailed. */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Idempotent; pending reads resolve with 0 or reject. With a promise the last of what was written is still on its way to
   * the operating system: it resolves when that is done or given up, after a second at most.
   */
  close(): void | Promise<void>;
}

export interface Listener {
  /** The bound address, with the real port when 0 was asked for. */
  readonly address: Address;
  /** Resolves with the next connection, or `undefined` once the listener is closed. */
  accept(): Promise<Connection | undefined>;
  close(): void;
}

export interface ListenOptions extends Address {
  /**
   * {@link Network.secureServer} will demand client certificates: asks for streams on which that is cheaper. Plain bytes
   * are slower on them.
   */
  readonly upgradable?: boolean;
  /** A hint that unencrypted WebSocket will be served, which is cheaper on the same streams where the runtime has them. */
  readonly forWebSocket?: boolean;
}

/** What a WebSocket client asks with. */
export interface WebSocketRequest {
  /** Without the query. */
  readonly path: string;
  /** As it calls this server: `host` or `host:port`. */
  readonly host: string;
  /** Of the page that asks; `undefined` for programs. */
  readonly origin: string | undefined;
  /** What the page's site has given the browser to keep, as `name=value; name=value`; empty: nothing. */
  readonly cookies: string;
  readonly isEncrypted: boolean;
}

export interface WebSocketOptions {
  /** Whether compression is accepted if the client offers it. */
  allowsCompression(request: WebSocketRequest): boolean;
  /** The size limit of a message after decompression, in bytes. */
  maxMessageOf(request: WebSocketRequest): number;
  /** How long the handshake may take, milliseconds. */
  readonly timeout: number;
  /** Why a client may not connect; `undefined` when it may. */
  refusalOf(request: WebSocketRequest): string | undefined;
}

/** WebSocket as the server side. Rejects with NetworkFailed when the handshake fails; the connection is closed then. */
export type WebSocketHandshake = (connection: Connection, options: WebSocketOptions) => Promise<Connection>;

export interface WebSocketClientOptions {
  /** The value of the Host field. */
  readonly host: string;
  readonly path: string;
  /** Offers compression to the server. */
  readonly compression: boolean;
  /** The size limit of a message after decompression, in bytes. */
  readonly maxMessage: number;
}

export interface Network {
  /** This machine's addresses that other machines can reach: neither loopback nor of one link only. */
  addresses(): readonly string[];
  /** PEM texts of the authorities that this machine trusts; `undefined`, or absent: those of the runtime. */
  authorities?(): string | undefined;
  /** What the certificates in a PEM text say. */
  certificates(pem: string): readonly CertificateFacts[];
  /** Rejects with NetworkFailed, e.g. `EADDRINUSE`. */
  listen(options: ListenOptions): Promise<Listener>;
  /**
   * The addresses that a host name stands for at this moment, at least one; an address stands for itself. `timeout` in
   * milliseconds. Rejects with NetworkFailed, e.g. `ENOTFOUND`.
   */
  resolve(host: string, options: { timeout: number }): Promise<readonly string[]>;
  /** `timeout` in milliseconds. `upgradable` as in {@link ListenOptions}. */
  dial(address: Address, options: { timeout: number; upgradable?: boolean }): Promise<Connection>;
  /** TLS as the server side; no byte may be lost between. Rejects when the handshake fails; the connection is closed then. */
  secureServer(connection: Connection, options: TlsOptions): Promise<Connection>;
  /** TLS as the client side. */
  secureClient(connection: Connection, options: TlsOptions): Promise<Connection>;
  /** Loads the server side of WebSocket. Absent on a network without it. */
  webSockets?(): Promise<WebSocketHandshake>;
  /** Upgrades a dialed connection to WebSocket. The caller limits the time by closing it. Rejects with NetworkFailed. */
  webSocketClient?(connection: Connection, options: WebSocketClientOptions): Promise<Connection>;
  /** What a web server answers. Absent where there are none. Rejects with NetworkFailed. */
  download?(
    url: string,
    timeout: Millis,
    tls?: Pick<TlsOptions, "authorities" | "certificate" | "key">,
  ): Promise<{ readonly status: number; readonly text: string }>;
}
