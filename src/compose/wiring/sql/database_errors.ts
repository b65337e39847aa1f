/** Error handling and TLS settings that both database drivers share. */
import type { ServerCheck } from "../../../ports/network.ts";
import type { DatabaseSource } from "../../../store/sql/mod.ts";

/** PEM texts and checks for connections with TLS. */
export interface TlsFiles {
  readonly ca?: string | readonly string[];
  readonly cert?: string;
  readonly key?: string;
  /** Must accept the server before a password is sent. Absent: the runtime verifies the server, if anything does. */
  readonly check?: ServerCheck;
}

/** A driver's socket of `node:tls`. */
export interface TlsSocket {
  getPeerCertificate(detailed?: boolean): object;
  prependOnceListener(event: "secureConnect", listener: () => void): void;
  destroy(error: Error): void;
}

/** Keeps the runtime from parsing the chain in an event, where a malformed certificate would end the process. */
export function hideChain(socket: TlsSocket): void {
  const { getPeerCertificate } = socket;
  socket.getPeerCertificate = () => getPeerCertificate.call(socket);
}

/**
 * Seconds after which the database ends an idle transaction. That of a vanished client would hold its locks for hours.
 */
export const IDLE_TRANSACTION = 30;

/** Shorter passwords occur in text by coincidence, and masking them there would reveal them. */
const SHORTEST_HIDDEN = 6;

/** Masks a password in driver messages, which can reach the log or a client. */
export function hiding(
  { password = "", user = "", database = "", host = "" }: DatabaseSource,
): (text: string) => string {
  const isSaid = [user, database, host].some((name) => name.includes(password));
  if (password.length < SHORTEST_HIDDEN || isSaid) return (text) => text;
  return (text) => text.replaceAll(password, "***");
}

/** A statement has timed out. */
export class NoReply extends Error {
  readonly code = "NO_ANSWER";
}

/** The server takes no writes, and the data source asks for one that does. */
export class ReadOnlyServer extends Error {
  readonly code = "READ_ONLY";
}

/** Reasons by the operating system's error code. */
const REASONS = new Map<string, string>([
  ["ECONNREFUSED", "connection refused"],
  ["ECONNRESET", "connection reset by the database"],
  ["ENOENT", "no such socket"],
  ["ENOTFOUND", "no such host"],
  ["EHOSTUNREACH", "no route to it"],
  ["ETIMEDOUT", "no reply"],
  ["EPIPE", "connection lost"],
  ["PROTOCOL_CONNECTION_LOST", "connection lost"],
  ["READ_ONLY", "it is read-only, which target_session_attrs excludes"],
  ["NO_ANSWER", "no reply in time"],
]);

/** Hints by the driver's error text. */
const HINTS = new Map<string, string>([
  ["timeout exceeded when trying to connect", "no reply in time"],
  ["Connection terminated unexpectedly", "connection lost"],
  ["This socket has been ended by the other party", "connection lost"],
  ["The server does not support SSL connections", "it has no TLS; sslmode=disable goes without"],
  ["Server does not support secure connection", "it has no TLS; without the parameter tls it is not asked for"],
]);

/** Where a database server listens. */
export interface Place {
  readonly host?: string | undefined;
  readonly port?: number | undefined;
  readonly socket?: string | undefined;
}

/** Describes a failure of the connection, as opposed to an error from the database. */
export function linkFailure({ host, port, socket }: Place, error: Error): string {
  const { code } = error as { code?: unknown };
  const reason = REASONS.get(String(code)) ?? HINTS.get(error.message);
  if (reason === undefined) return error.message;
  const place = socket ?? (port === undefined ? host : `${host}:${port}`);
  return `cannot reach the database${place === undefined ? "" : ` at ${place}`}: ${reason}`;
}
