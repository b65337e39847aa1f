/** Database connection parameters, independent of the connection string's syntax. */
import type { Millis } from "../../protocol/units.ts";
import { StartFailed } from "../../protocol/errors.ts";

export interface DatabaseSource {
  /** A name or address; `undefined`: the driver's default. */
  readonly host?: string;
  readonly port?: number;
  /** Further servers, which are tried in order. */
  readonly fallbacks?: readonly DatabaseAddress[];
  /** Whether a server that takes no writes is passed over. */
  readonly needsPrimary?: boolean;
  /** A unix socket, instead of host and port. */
  readonly socket?: string;
  readonly user?: string;
  readonly password?: string;
  readonly database?: string;
  readonly tls?: TlsSource;
  /** Whether the login proves that the TLS connection ends at the database (SCRAM-SHA-256-PLUS). */
  readonly channelBinding?: "prefer" | "require";
  /** Whether the password is sent unhashed if the database asks for that. */
  readonly allowsCleartext?: boolean;
  /** 0: the driver's default. */
  readonly connectTimeout: Millis;
  /** The timeout for one response; 0: none. */
  readonly readTimeout: Millis;
  /** Further arguments for the database's process, as `-c name=value`. */
  readonly options?: string;
  /** Settings of the session. */
  readonly settings: Readonly<Record<string, string>>;
}

export type DatabaseAddress = Pick<DatabaseSource, "host" | "port">;

export interface TlsSource {
  /**
   * `nothing`: encrypt without verifying. `issuer`: verify the certificate chain. `host`: also verify the host name.
   */
  readonly verify: "nothing" | "issuer" | "host";
  /** Fall back to plain text if the server does not support TLS. */
  readonly optional?: boolean;
  /** Paths of PEM files. */
  readonly authorities?: string;
  readonly certificate?: string;
  readonly key?: string;
}

const UNITS = new Map<string, Millis>([
  ["ns", 1e-6],
  ["us", 1e-3],
  ["µs", 1e-3],
  ["ms", 1],
  ["s", 1000],
  ["m", 60_000],
  ["h", 3_600_000],
]);

/** A duration as `5s` or `1m30s`. Throws StartFailed that names `key`. */
export function durationOf(key: string, text: string): Millis {
  if (text === "0") return 0;
  const parts = [...text.matchAll(/(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== text) {
    throw new StartFailed(`sql_source: ${key} is no duration such as 5s: ${JSON.stringify(text)}`);
  }
  return parts.reduce((sum, [, number, unit]) => sum + Number(number) * UNITS.get(unit!)!, 0);
}

/** A port as text. Throws StartFailed. */
export function portOf(text: string): number {
  const port = Number(text);
  if (/^\d+$/.test(text) && port > 0 && port < 65_536) return port;
  throw new StartFailed(`sql_source: the port must be 1 to 65535, not ${JSON.stringify(text)}`);
}
