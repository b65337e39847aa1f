/**
 * Byte streams. Buffers belong to the caller, and a buffer passed to `write` must not change until the promise settles.
 * A connection has at most one read and one write in flight.
 */

import type { NameAttribute } from "../protocol/accounts/name_attributes.ts";
import type { Millis, Nanos } from "../protocol/units.ts";

/** A connection could not be made, or broke. `code` is the operating system's (`ECONNREFUSED` ...) where there is one. */
export class NetworkFailed extends Error {
  override readonly name = "NetworkFailed";
  constructor(readonly code: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

/** The peer has left without beginning a handshake, as the check of a load balancer does. */
export class GoneBeforeHandshake extends NetworkFailed {}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The verified certificate of a TLS peer. */
export interface PeerCertificate {
  /** Distinguished name in RFC 2253 order, e.g. `CN=client,OU=test`. */
  readonly subject: string;
  /** The subject with only the common attributes, without `DC` for example; absent if that is the whole subject. */
  readonly shortSubject?: string;
  /** The relative names of the subject, in the certificate's order. Absent: only the texts above are compared. */
  readonly subjectParts?: readonly (readonly NameAttribute[])[];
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
  /** Returns the peer's certificate in PEM, followed by its issuers up to a configured authority if there is one. */
  readonly chain?: () => readonly string[];
  /** Whether these authorities, in PEM, vouch for the peer too. They may differ from those of the handshake. */
  readonly isTrustedBy?: (authorities: string) => boolean;
}

/** The PEM texts and settings for one side of a TLS session. */
export interface TlsOptions {
  readonly certificate?: string;
  readonly key?: string;
  /** Server: used instead of `certificate` and `key` for a client that asks for a name that only one of these has. */
  readonly otherCertificates?: readonly { readonly certificate: string; readonly key: string }[];
  readonly authorities?: string;
  /** Server: demand and verify a client certificate. Client: verify the server (true unless told otherwise). */
  readonly verify?: boolean;
  /** Client: the name to expect in the server's certificate. */
  readonly serverName?: string;
  /** Client: the application protocols to offer. */
  readonly alpn?: readonly string[];
  /** Client: another name that is accepted in the server's certificate. */
  readonly otherName?: string;
  /**
   * Digests as in {@link PeerCertificate}. A peer with one of these keys is trusted, whatever its issuer or name. A
   * server that has this list trusts no other client.
   */
  readonly trustedKeys?: readonly string[];
  /** Server: the bytes that are sent inside TLS before a client is disconnected because of its certificate. */
  readonly refusal?: Uint8Array;
  /** Server: the caller refuses older versions, so the handshake must not choose one. */
  readonly needsTls13?: boolean;
  /** Server: how long a handshake may take, milliseconds. */
  readonly timeout?: number;
}

/** A key and a self-signed certificate, in PEM. */
export interface TlsIdentity {
  readonly certificate: string;
  readonly key: string;
  /** As in {@link PeerCertificate}. */
  readonly keyDigest: string;
}

/** Returns why a server is refused. `certificate` is a socket of `node:tls`, or its `getPeerCertificate(true)`. */
export type ServerCheck = (host: string, certificate: object) => Error | undefined;

/** Sets the bytes that a connection is about to hold; 0 for none. If it returns a promise, the input waits for that. */
export type ReserveInput = (bytes: number) => Promise<void> | undefined;

export interface Connection {
  readonly local: Address;
  readonly remote: Address;
  /** Set once the stream is encrypted. */
  readonly tls?: TlsInfo | undefined;
  /** Whether the bytes travel in WebSocket frames. */
  readonly isWebSocket?: boolean;
  /** Whether WebSocket's own compression was negotiated. */
  readonly isDeflated?: boolean;
  /** The bytes received so far, including those of an incomplete WebSocket message or TLS record that `read` cannot return yet. */
  readonly receivedBytes?: number;
  /** The bytes that this layer holds now without a reservation. */
  readonly bufferBytes?: number;
  /**
   * Reports at least the bytes that the connection holds before `read` can return them, whenever they grow. `undefined`
   * ends that. Absent: it holds no more than a socket.
   */
  watchInput?(listener: ((bytes: number) => void) | undefined): void;
  /** From now on, the connection holds a message that `read` cannot return yet only after reserving its size. */
  limitInput?(reserve: ReserveInput): void;
  /** Resolves with the count of bytes put at the start of `into`; 0 when the peer has closed. Rejects with NetworkFailed. */
  read(into: Uint8Array): Promise<number>;
  /** Resolves when all of `bytes` is handed to the operating system. Rejects with NetworkFailed. */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Idempotent. Pending reads resolve with 0 or reject. A returned promise resolves when the last written bytes have
   * reached the operating system, or after a second.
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
  /** Client certificates will be demanded, so a runtime that cannot verify them refuses to listen. */
  readonly verifiesClients?: boolean;
  /** A hint that unencrypted WebSocket will be served, which is cheaper on other streams where the runtime has them. */
  readonly forWebSocket?: boolean;
}

/** A WebSocket upgrade request. */
export interface WebSocketRequest {
  /** Without the query. */
  readonly path: string;
  /** The Host header: `host` or `host:port`. */
  readonly host: string;
  /** The Origin header, which only browsers send. */
  readonly origin: string | undefined;
  /** The Cookie header; empty if there is none. */
  readonly cookies: string;
  /** The subprotocols that the client offers; absent if it offers none. */
  readonly protocols?: readonly string[];
  readonly isEncrypted: boolean;
}

export interface WebSocketOptions {
  /** Whether compression is accepted if the client offers it. */
  allowsCompression(request: WebSocketRequest): boolean;
  /** The size limit of a message after decompression, in bytes. */
  maxMessageOf(request: WebSocketRequest, isDeflated: boolean): number;
  /** Called with the size of the incomplete request. */
  onInput?(bytes: number): void;
  /** How long the handshake may take, milliseconds. */
  readonly timeout: number;
  /** The lines that are added to the handshake's response, each as `Name: value`. */
  readonly headers?: readonly string[] | undefined;
  /** Returns why the request is refused, if it is. */
  refusalOf(request: WebSocketRequest): string | undefined;
  /** Returns the subprotocol to select, if any. By default it is the first one offered. */
  protocolOf?(request: WebSocketRequest): string | undefined;
  /** Whether a text frame closes the connection. */
  isBinaryOnly?(request: WebSocketRequest): boolean;
}

/** The server side of the WebSocket handshake. Rejects with NetworkFailed, and closes the connection, if it fails. */
export type WebSocketHandshake = (connection: Connection, options: WebSocketOptions) => Promise<Connection>;

export interface WebSocketClientOptions {
  /** The value of the Host field. */
  readonly host: string;
  readonly path: string;
  /** The subprotocol to ask for. */
  readonly protocol?: string;
  /** Offers compression to the server. */
  readonly compression: boolean;
  /** The size limit of a message after decompression, in bytes. */
  readonly maxMessage: number;
}

export interface Network {
  /** Whether a client connection that was just accepted leaves enough file descriptors. Absent: always. */
  admitsClient?(): boolean;
  /** Returns this machine's addresses, except loopback and link-local ones. */
  addresses(): readonly string[];
  /** Returns the PEM texts of the system's certificate authorities, or `undefined` to use the runtime's. */
  authorities?(): string | undefined;
  /** Parses the certificates in a PEM text. */
  certificates(pem: string): readonly CertificateFacts[];
  /** Returns why these PEM texts cannot be used whole, if so. Absent: they are not checked. */
  refusalOfPem?(texts: Pick<TlsOptions, "authorities" | "certificate" | "key">): string | undefined;
  /** Rejects with NetworkFailed, e.g. `EADDRINUSE`. */
  listen(options: ListenOptions): Promise<Listener>;
  /**
   * Resolves a host name to at least one address; an address resolves to itself. `timeout` is in milliseconds. Rejects
   * with NetworkFailed, e.g. `ENOTFOUND`.
   */
  resolve(host: string, options: { timeout: number }): Promise<readonly string[]>;
  /** `timeout` in milliseconds. */
  dial(address: Address, options: { timeout: number }): Promise<Connection>;
  /** Starts TLS as the server, without losing a byte. Rejects, and closes the connection, if the handshake fails. */
  secureServer(connection: Connection, options: TlsOptions): Promise<Connection>;
  /** Starts TLS as the client. */
  secureClient(connection: Connection, options: TlsOptions): Promise<Connection>;
  /** Generates a key. Absent where TLS cannot identify peers by their keys. */
  readonly newIdentity?: (() => TlsIdentity) | undefined;
  /** Returns the check that a library must add if it uses `node:tls` itself, if this runtime needs one. */
  serverCheck?(authorities: string | undefined, checksName: boolean): Promise<ServerCheck | undefined>;
  /** Loads the server side of WebSocket. Absent on a network without it. */
  webSockets?(): Promise<WebSocketHandshake>;
  /** Upgrades a dialed connection to WebSocket. The caller limits the time by closing it. Rejects with NetworkFailed. */
  webSocketClient?(connection: Connection, options: WebSocketClientOptions): Promise<Connection>;
  /** Performs an HTTP GET. Absent on a network without HTTP. Rejects with NetworkFailed. */
  download?(
    url: string,
    timeout: Millis,
    tls?: Pick<TlsOptions, "authorities" | "certificate" | "key">,
  ): Promise<{ readonly status: number; readonly text: string }>;
}
