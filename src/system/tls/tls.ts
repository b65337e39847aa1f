/**
 * TLS handshakes on any connection. They use `node:tls`, because Deno's own TLS can neither start as a server after
 * plain bytes nor ask for client certificates. Needs Deno 2.9.
 */
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { type Connection, NetworkFailed, type TlsInfo, type TlsOptions } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import { networkFailure, withTimeLimit } from "../network/network_failures.ts";
import { peerOf, SHORTEST_RSA_KEY } from "./certificates.ts";
import { acceptedClient, acceptedServer, presentedTo, provedCertificate, trustedPath } from "./peer_checks.ts";
import { serverSocket } from "./server_sockets.ts";
import { HandshakeAttempt } from "./stale_sessions.ts";
import { TlsConnection } from "./tls_connection.ts";
import type { Certificate } from "./x509/certificate.ts";
import { canonicalAddress } from "./x509/names.ts";
import type { Refusal, Role } from "./x509/rules.ts";
import { pemOf } from "./x509/pem.ts";

const ACTION = "TLS handshake error";
/** How long a handshake may take when the options do not say, in milliseconds. */
export const usualTimeout = 2_000;

/**
 * How long a refused client has to read the refusal. Closing with unread input would reset the connection and lose it.
 */
const LINGER_TIME: Millis = 100;
/** The fatal alert `handshake_failure`, at which a client discards the session that it has offered. */
const FAILURE_ALERT = Uint8Array.of(21, 3, 3, 0, 2, 2, 40);

/** Starts TLS as the server. Rejects with NetworkFailed when the handshake fails; the connection is closed then. */
export async function secureAsServer(connection: Connection, options: TlsOptions): Promise<Connection> {
  if (options.verify === true) return await secureVerifying(connection, options, "TLSv1.3");
  const { secured, socket } = await secure(connection, options, (stream) => serverSocket(stream, options, "TLSv1.3"));
  secured.tls = sessionOf(socket);
  return secured;
}

/** A resumed session is checked like a new one, with the certificates of its first handshake. */
async function secureVerifying(raw: Connection, options: TlsOptions, highest: tls.SecureVersion): Promise<Connection> {
  const attempt = new HandshakeAttempt(raw);
  const deadline = performance.now() + (options.timeout ?? usualTimeout);
  let verdict: Certificate | Refusal | undefined;
  const judge = (socket: tls.TLSSocket) => verdict ??= acceptedClient(presentedTo(socket), options);
  try {
    const { secured, socket } = await secure(attempt, options, (stream) => {
      const socket = serverSocket(stream, options, highest);
      attempt.isStale = () => socket.isSessionReused() && "reason" in judge(socket);
      return socket;
    });
    attempt.isStale = undefined;
    const own = judge(socket);
    // The socket's listeners keep this scope alive.
    verdict = undefined;
    if (!("reason" in own)) return Object.assign(secured, { tls: infoOf(socket, own, "client", options) });
    await dismiss(secured, options.refusal);
    throw new NetworkFailed("", `${ACTION}: ${own.reason}`);
  } catch (cause) {
    if (!attempt.isAbandoned) {
      // The client may not support the older version.
      if (highest !== "TLSv1.3" && !attempt.isAnswered) await raw.write(FAILURE_ALERT).catch(() => {});
      await raw.close();
      throw explained(networkFailure(ACTION, cause));
    }
  }
  // A session of TLS 1.3 cannot be resumed in TLS 1.2, which is the only way to make the runtime ignore it.
  const rewound = highest === "TLSv1.3" && options.needsTls13 !== true ? attempt.rewound() : undefined;
  if (rewound !== undefined) {
    return await secureVerifying(rewound, { ...options, timeout: deadline - performance.now() }, "TLSv1.2");
  }
  await dismiss(raw, FAILURE_ALERT);
  const reason = verdict !== undefined && "reason" in verdict ? verdict.reason : "";
  throw new NetworkFailed("", `${ACTION}: an earlier session cannot be resumed: ${reason}`);
}

/** The runtime reports a failed signature of the peer with the code of its unused verdict on the chain. */
function explained(cause: NetworkFailed): NetworkFailed {
  if (cause.cause === undefined || !/^(UNABLE_TO_|CERT_)|SELF_SIGNED/.test(cause.code)) return cause;
  const hint = `it has another key than its certificate, an RSA key below ${SHORTEST_RSA_KEY} bits, ` +
    "or an unsupported critical extension";
  return new NetworkFailed("", `${ACTION}: the peer's signature is not taken: ${hint}`, { cause });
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
  await connection.close();
}

/** Starts TLS as the client. Rejects with NetworkFailed when the handshake or the check of the server's certificate fails. */
export async function secureAsClient(connection: Connection, options: TlsOptions): Promise<Connection> {
  const { serverName = connection.remote.host, otherName, verify = true } = options;
  try {
    const { secured, socket } = await secure(
      connection,
      options,
      (stream) => clientSocket(stream, serverName, options),
    );
    const presented = presentedTo(socket);
    const hosts = otherName === undefined ? [serverName] : [serverName, otherName];
    // An operator may pin the key of a server that is not verified otherwise.
    const own = verify ? acceptedServer(presented, hosts, options) : provedCertificate(presented, "server");
    secured.tls = "reason" in own ? sessionOf(socket) : infoOf(socket, own, "server", options);
    if (!verify || !("reason" in own)) return secured;
    await secured.close();
    throw new NetworkFailed(own.code, `${ACTION}: ${own.reason}`);
  } catch (cause) {
    await connection.close();
    throw explained(networkFailure(ACTION, cause));
  }
}

function clientSocket(stream: Duplex, name: string, { certificate, key, alpn }: TlsOptions): tls.TLSSocket {
  const socket = tls.connect({
    socket: stream,
    ...alpn !== undefined && { ALPNProtocols: [...alpn] },
    ...certificate !== undefined && key !== undefined && { cert: certificate, key },
    // With a list of its own, the runtime resumes no session, whose certificate might have been replaced.
    ca: [],
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
    // An address cannot be announced.
    ...canonicalAddress(name) === undefined && { servername: name },
  });
  // The runtime calls this from an event, where the exception for a malformed certificate would end the process.
  return Object.assign(socket, { getPeerCertificate: () => ({}) });
}

/** Every error of the socket, now or later, ends only this connection. */
async function secure(
  connection: Connection,
  options: TlsOptions,
  start: (stream: Duplex) => tls.TLSSocket,
): Promise<{ secured: TlsConnection; socket: tls.TLSSocket }> {
  const secured = new TlsConnection(connection);
  let started: tls.TLSSocket | undefined;
  try {
    const ready = new Promise<tls.TLSSocket>((resolve, reject) => {
      secured.encrypted.on("error", reject);
      const socket = started = start(secured.encrypted);
      socket.once("secure", () => resolve(socket)).on("error", reject);
      // A server's socket reports the errors of its session only with this event.
      socket.on("_tlsError", (cause: Error) => socket.destroy(cause));
    });
    await withTimeLimit(secured.handshake(ready), options.timeout ?? usualTimeout, ACTION);
    return { secured, socket: await ready };
  } catch (cause) {
    await secured.close();
    started?.destroy();
    throw networkFailure(ACTION, cause);
  }
}

function sessionOf(socket: tls.TLSSocket): TlsInfo {
  return { version: socket.getProtocol() ?? "", cipher: socket.getCipher()?.standardName ?? "" };
}

/** The certificates stay in the runtime's session, so that a connection does not hold them twice. */
function infoOf(socket: tls.TLSSocket, own: Certificate, role: Role, { authorities = "" }: TlsOptions): TlsInfo {
  const pathTo = (trusted: string) => trustedPath(presentedTo(socket), role, trusted);
  return {
    ...sessionOf(socket),
    peer: peerOf(own),
    chain: () => {
      const path = pathTo(authorities);
      return ("reason" in path ? presentedTo(socket).slice(0, 1).map((raw) => ({ raw })) : path).map(pemOf);
    },
    isTrustedBy: (others) => others === authorities || !("reason" in pathTo(others)),
  };
}
