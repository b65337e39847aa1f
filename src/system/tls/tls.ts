/**
 * TLS handshakes on any connection, and the checks of the peer's certificate. They use `node:tls`, because Deno's own
 * TLS can neither start as a server after plain bytes nor verify clients. Needs Deno 2.9.
 */
import { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { type Connection, NetworkFailed, type TlsInfo, type TlsOptions } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { networkFailure, withTimeLimit } from "../network/network_failures.ts";
import { hasInvalidAuthority, verifiedChain } from "./certificate_chain.ts";
import { peerOf, SHORTEST_RSA_KEY, versionOf } from "./certificates.ts";
import { hasTrustedKey, isKeyProved, refusalOfServer } from "./peer_checks.ts";
import { acceptHandshake } from "./server_pool.ts";
import { TlsConnection } from "./tls_connection.ts";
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
  const { secured, socket } = await secure(connection, options, (stream, ready, failed) => {
    // Only a server object verifies client certificates. It must not reject by itself, because it would disconnect
    // without a reason for the client or the log.
    const settings = { ...certificates(options), requestCert: verify };
    acceptHandshake(stream, settings, ready, (cause) => failed(verify ? explained(cause) : cause));
  });
  const fault = verify ? refusalOfClient(socket, options) : undefined;
  if (fault === undefined) return secured;
  await dismiss(secured, options.refusal);
  throw new NetworkFailed("", `${ACTION}: ${fault}`);
}

/** Returns why a client's certificate is refused, if it is. */
function refusalOfClient(socket: tls.TLSSocket, { authorities = "", trustedKeys }: TlsOptions): string | undefined {
  const { raw } = socket.getPeerCertificate() as Partial<tls.PeerCertificate> ?? {};
  if (raw === undefined) return "the client has shown no certificate";
  const certificate = new X509Certificate(raw);
  const named = `the client's certificate ${JSON.stringify(peerOf(certificate).subject)}`;
  if (trustedKeys !== undefined) {
    return hasTrustedKey(certificate, trustedKeys) ? undefined : `${named} has another key`;
  }
  // The runtime does not check that such a client has the private key, so it is refused even if its authority is
  // trusted.
  const version = versionOf(raw);
  if (version !== 3) return `${named} is of X.509 version ${version}, and this server takes version 3 only`;
  const reason = String(socket.authorizationError);
  if (reason === "CERT_HAS_EXPIRED" || certificate.validToDate.getTime() < Date.now()) {
    return `${named} has expired on ${certificate.validTo}`;
  }
  if (socket.authorized) {
    if (hasInvalidAuthority(authorities) && verifiedChain(socket.getPeerCertificate(true), authorities) === undefined) {
      return `the authority of ${named} has expired or is not yet valid`;
    }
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
export async function secureAsClient(connection: Connection, options: TlsOptions): Promise<Connection> {
  const name = options.serverName ?? connection.remote.host;
  const { trustedKeys = [], verify = true } = options;
  const refusalOfIdentity = (certificate: tls.PeerCertificate) => {
    const problem = tls.checkServerIdentity(name, certificate);
    if (options.otherName === undefined || problem === undefined) return problem;
    return tls.checkServerIdentity(options.otherName, certificate) && problem;
  };
  const refusalOf = (certificate: tls.PeerCertificate) =>
    refusalOfIdentity(certificate) ?? refusalOfServer(certificate, options.authorities);
  const { secured } = await secure(connection, options, (stream, ready, failed) => {
    const socket = tls.connect({
      socket: stream,
      ...certificates(options),
      rejectUnauthorized: verify && trustedKeys.length === 0,
      // An address cannot be announced, but the certificate is checked against it.
      ...(isAddress(name) ? {} : { servername: name }),
      checkServerIdentity: (_host, certificate) => verify ? refusalOf(certificate) : undefined,
    });
    socket.once("secureConnect", () => {
      if (!verify || socket.authorized || hasKey(socket, trustedKeys)) return ready(socket);
      const code = String(socket.authorizationError);
      failed(refusalOfIdentity(socket.getPeerCertificate()) ?? Object.assign(new Error(code), { code }));
    });
    socket.on("error", (cause) => failed(explainedToClient(cause)));
  });
  return secured;
}

/** The runtime reports most faults of a server's certificate as an unknown authority. */
function explainedToClient(cause: Error): Error {
  const { code } = cause as { code?: unknown };
  if (code !== "UNABLE_TO_VERIFY_LEAF_SIGNATURE") return cause;
  const reasons = "its authority is unknown, it is not valid by this host's clock, or it is not made for servers";
  return new NetworkFailed(code, `${ACTION}: ${cause.message}: ${reasons}`, { cause });
}

function hasKey(socket: tls.TLSSocket, digests: readonly string[]): boolean {
  return hasTrustedKey(new X509Certificate(socket.getPeerCertificate().raw), digests);
}

type Start = (stream: Duplex, ready: (socket: tls.TLSSocket) => void, failed: (cause: unknown) => void) => void;

async function secure(
  connection: Connection,
  options: TlsOptions,
  start: Start,
): Promise<{ secured: Connection; socket: tls.TLSSocket }> {
  const secured = new TlsConnection(connection);
  try {
    const ready = new Promise<tls.TLSSocket>((resolve, reject) => {
      secured.encrypted.on("error", reject);
      start(secured.encrypted, resolve, reject);
    });
    await withTimeLimit(secured.handshake(ready), options.timeout ?? usualTimeout, ACTION);
    const socket = await ready;
    secured.tls = infoOf(socket, options);
    return { secured, socket };
  } catch (cause) {
    await secured.close();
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

function infoOf(socket: tls.TLSSocket, { authorities = "", verify }: TlsOptions): TlsInfo {
  const { raw } = socket.getPeerCertificate() as Partial<tls.PeerCertificate> ?? {};
  const certificate = raw && new X509Certificate(raw);
  const session = { version: socket.getProtocol() ?? "", cipher: socket.getCipher()?.standardName ?? "" };
  // An operator may pin the key of a server that is not verified otherwise.
  if (certificate === undefined || verify === false && !isKeyProved(certificate)) return session;
  return {
    ...session,
    peer: peerOf(certificate),
    chain: () => verifiedChain(socket.getPeerCertificate(true) ?? {}, authorities) ?? [certificate.toString()],
    isTrustedBy: (others) =>
      others === authorities || verifiedChain(socket.getPeerCertificate(true) ?? {}, others) !== undefined,
  };
}
