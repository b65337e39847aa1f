/**
 * TLS over any connection, through `node:tls`, because Deno's own TLS cannot start as a server after plain bytes. It
 * takes over the sockets of an upgradable listener, and uses a wrapper stream for other connections. Both read only
 * when TLS asks, so no byte is lost. Needs Deno 2.9.
 */
import { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { type Address, type Connection, NetworkFailed, type TlsInfo, type TlsOptions } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { networkFailure, withTimeLimit } from "../network/network_failures.ts";
import { type EncryptedStream, encryptedStream } from "./encrypted_stream.ts";
import { StreamConnection } from "../network/stream_connection.ts";
import { verifiedChain } from "./certificate_chain.ts";
import { peerOf, SHORTEST_RSA_KEY, versionOf } from "./certificates.ts";
import { VerifiedClients } from "./verified_clients.ts";

const ACTION = "TLS handshake error";
const provedClients = new VerifiedClients();
/** How long a handshake may take when the options do not say, in milliseconds. */
export const usualTimeout = 2_000;

/**
 * How long a refused client has to read the refusal. Closing with unread input would reset the connection and lose it.
 */
const LINGER_TIME: Millis = 100;

/** Starts TLS as the server. Rejects with NetworkFailed when the handshake fails; the connection is closed then. */
export async function secureAsServer(connection: Connection, options: TlsOptions): Promise<Connection> {
  const verify = options.verify === true;
  const secured = await secure(connection, options, (stream, ready, failed) => {
    // Only a server object verifies client certificates. This one gets a single stream and never listens. It must not
    // reject by itself, because it would disconnect without a reason for the client or the log.
    const server = tls.createServer({ ...certificates(options), requestCert: verify, rejectUnauthorized: false });
    server.once("secureConnection", ready);
    server.once("tlsClientError", (cause) => failed(verify ? explained(cause) : cause));
    server.emit("connection", stream);
  });
  const fault = verify ? refusalOfClient(secured.socket, options.authorities ?? "") : undefined;
  if (fault === undefined) return secured;
  await dismiss(secured, options.refusal);
  throw new NetworkFailed("", `${ACTION}: ${fault}`);
}

/** Returns why a client's certificate is refused, if it is. */
function refusalOfClient(socket: tls.TLSSocket, authorities: string): string | undefined {
  const { raw } = socket.getPeerCertificate() as Partial<tls.PeerCertificate> ?? {};
  if (raw === undefined) return "the client has shown no certificate";
  const certificate = new X509Certificate(raw);
  const named = `the client's certificate ${JSON.stringify(peerOf(certificate).subject)}`;
  // The runtime does not check that such a client has the private key, so it is refused even if its authority is
  // trusted.
  if (versionOf(certificate) < 3) return `${named} is of X.509 version 1, and this server takes version 3 only`;
  const reason = String(socket.authorizationError);
  if (reason === "CERT_HAS_EXPIRED" || certificate.validToDate.getTime() < Date.now()) {
    return `${named} has expired on ${certificate.validTo}`;
  }
  if (socket.authorized) {
    const { fingerprint256 } = certificate;
    if (!socket.isSessionReused()) provedClients.add(authorities, fingerprint256);
    else if (!provedClients.has(authorities, fingerprint256)) return `${named} was not proved to this port`;
    return undefined;
  }
  if (reason === "CERT_NOT_YET_VALID") return `${named} is not valid before ${certificate.validFrom}`;
  if (reason === "INVALID_PURPOSE") return `${named} is not made for clients`;
  return `no authority in the CA file vouches for ${named} (${reason})`;
}

/** The runtime reports a failed client signature as an unknown authority. */
function explained(cause: Error): Error {
  if ((cause as { code?: unknown }).code !== "UNABLE_TO_VERIFY_LEAF_SIGNATURE") return cause;
  const hint = `it has another key than its certificate, or an RSA key below ${SHORTEST_RSA_KEY} bits`;
  return new NetworkFailed("", `${ACTION}: the client's signature is not taken: ${hint}`, { cause });
}

async function dismiss(connection: Connection, refusal: Uint8Array | undefined): Promise<void> {
  const timer = setTimeout(() => connection.close(), LINGER_TIME);
  const rest = new Uint8Array(4_096);
  try {
    if (refusal !== undefined) await connection.write(refusal);
    while (await connection.read(rest) > 0);
  } catch {
    // The client has already disconnected.
  }
  clearTimeout(timer);
  connection.close();
}

/** Starts TLS as the client. Rejects with NetworkFailed when the handshake or the check of the server's certificate fails. */
export function secureAsClient(connection: Connection, options: TlsOptions): Promise<Connection> {
  const name = options.serverName ?? connection.remote.host;
  const { trustedKeys = [], verify = true } = options;
  const identityFault = (certificate: tls.PeerCertificate) => {
    const problem = tls.checkServerIdentity(name, certificate);
    if (options.otherName === undefined || problem === undefined) return problem;
    return tls.checkServerIdentity(options.otherName, certificate) && problem;
  };
  return secure(connection, options, (stream, ready, failed) => {
    const socket = tls.connect({
      socket: stream,
      ...certificates(options),
      rejectUnauthorized: verify && trustedKeys.length === 0,
      // An address cannot be announced, but the certificate is checked against it.
      ...(isAddress(name) ? {} : { servername: name }),
      checkServerIdentity: (_host, certificate) => identityFault(certificate),
    });
    socket.once("secureConnect", () => {
      if (!verify || socket.authorized || hasKey(socket, trustedKeys)) return ready(socket);
      const code = String(socket.authorizationError);
      failed(identityFault(socket.getPeerCertificate()) ?? Object.assign(new Error(code), { code }));
    });
    socket.on("error", failed);
  });
}

/** The runtime does not check that a server has the private key of a version 1 certificate. */
function hasKey(socket: tls.TLSSocket, digests: readonly string[]): boolean {
  const certificate = new X509Certificate(socket.getPeerCertificate().raw);
  return versionOf(certificate) >= 3 && digests.includes(peerOf(certificate).keyDigest);
}

type Start = (stream: Duplex, ready: (socket: tls.TLSSocket) => void, failed: (cause: unknown) => void) => void;

async function secure(connection: Connection, options: TlsOptions, start: Start): Promise<TlsConnection> {
  let encrypted: EncryptedStream | undefined;
  try {
    const socket = new Promise<tls.TLSSocket>((resolve, reject) => {
      const gone = () => reject(new NetworkFailed("ECONNRESET", `${ACTION}: the peer went away`));
      encrypted = encryptedStream(connection, gone);
      encrypted.stream.on("error", reject);
      start(encrypted.stream, resolve, reject);
    });
    return new TlsConnection(
      connection,
      encrypted!,
      await withTimeLimit(socket, options.timeout ?? usualTimeout, ACTION),
      options.authorities ?? "",
    );
  } catch (cause) {
    encrypted?.stream.destroy();
    connection.close();
    throw networkFailure(ACTION, cause);
  }
}

function certificates(options: TlsOptions): tls.SecureContextOptions {
  return {
    ...(options.certificate === undefined ? {} : { cert: options.certificate }),
    ...(options.key === undefined ? {} : { key: options.key }),
    ...(options.authorities === undefined ? {} : { ca: options.authorities }),
  };
}

function isAddress(name: string): boolean {
  return name.includes(":") || /^[0-9.]+$/.test(name);
}

function infoOf(socket: tls.TLSSocket, authorities: string): TlsInfo {
  const { raw } = socket.getPeerCertificate() as Partial<tls.PeerCertificate> ?? {};
  const certificate = raw && new X509Certificate(raw);
  const session = { version: socket.getProtocol() ?? "", cipher: socket.getCipher()?.standardName ?? "" };
  if (certificate === undefined) return session;
  return {
    ...session,
    peer: peerOf(certificate),
    chain: () => verifiedChain(socket, authorities) ?? [certificate.toString()],
  };
}

/** The decrypted side. */
class TlsConnection extends StreamConnection {
  readonly tls: TlsInfo;
  readonly socket: tls.TLSSocket;
  readonly #plain: Connection;

  constructor(plain: Connection, encrypted: EncryptedStream, socket: tls.TLSSocket, authorities: string) {
    super(socket, encrypted);
    this.#plain = plain;
    this.socket = socket;
    this.tls = infoOf(socket, authorities);
    this.attach();
  }

  get local(): Address {
    return this.#plain.local;
  }

  get remote(): Address {
    return this.#plain.remote;
  }

  override close(): void {
    super.close();
    this.#plain.close();
  }
}
