/** Parses a connection string of Go's Postgres driver: `key=value key='other value'`, or a URL. */
import { StartFailed } from "../../protocol/errors.ts";
import { type DatabaseSource, durationOf, portOf, type TlsSource } from "./source.ts";

/** The driver's own parameters. All others are session settings. */
const OWN_KEYS = [
  "host",
  "port",
  "user",
  "password",
  "dbname",
  "options",
  "sslmode",
  "sslrootcert",
  "sslcert",
  "sslkey",
  "connect_timeout",
  "readtimeout",
  "writetimeout",
  "binary_parameters",
  "disable_prepared_binary_result",
  "fallback_application_name",
  "sslinline",
  "sslsni",
  "krbspn",
  "krbsrvname",
];

/** `mode` is the default `sslmode`. Throws StartFailed, with the Go driver's text if it has one. */
export function parsePostgresSource(text: string, mode = "require"): DatabaseSource {
  const isUrl = /^postgres(ql)?:\/\//.test(text);
  const values = isUrl ? urlValues(text) : keyValues(text);
  const timeout = (key: string) => values.has(key) ? durationOf(key, values.get(key)!) : 0;
  const host = values.get("host") ?? "";
  const port = values.get("port") ?? "";
  const seconds = values.get("connect_timeout") ?? "0";
  if (!/^\d+$/.test(seconds)) {
    throw new StartFailed(`sql_source: connect_timeout is a number of seconds, not ${JSON.stringify(seconds)}`);
  }
  const tls = tlsOf(values, mode);
  return {
    ...(host === "" ? {} : { host }),
    ...(port === "" ? {} : { port: portOf(port) }),
    ...named("user", values.get("user")),
    ...named("password", values.get("password")),
    ...named("database", values.get("dbname")),
    // Unix sockets do not use TLS.
    ...(tls === undefined || host.startsWith("/") ? {} : { tls }),
    connectTimeout: Number(seconds) * 1000,
    readTimeout: Math.max(timeout("readtimeout"), timeout("writetimeout")),
    ...named("options", values.get("options")),
    settings: Object.fromEntries([...values].filter(([key]) => !OWN_KEYS.includes(key))),
  };
}

function named<K extends string>(key: K, value: string | undefined): Partial<Record<K, string>> {
  return value === undefined || value === "" ? {} : { [key]: value } as Record<K, string>;
}

function tlsOf(values: ReadonlyMap<string, string>, otherwise: string): TlsSource | undefined {
  const mode = values.get("sslmode") ?? otherwise;
  const files = {
    ...named("authorities", values.get("sslrootcert")),
    ...named("certificate", values.get("sslcert")),
    ...named("key", values.get("sslkey")),
  };
  switch (mode) {
    case "disable":
      return undefined;
    case "":
    case "require":
      return { verify: files.authorities === undefined ? "nothing" : "issuer", ...files };
    case "verify-ca":
      return { verify: "issuer", ...files };
    case "verify-full":
      return { verify: "host", ...files };
  }
  throw new StartFailed(
    `unsupported sslmode ${
      JSON.stringify(mode)
    }; only "require" (default), "verify-full", "verify-ca", and "disable" supported`,
  );
}

function urlValues(text: string): Map<string, string> {
  let url: URL;
  try {
    url = new URL(text.replace(/^postgres(ql)?:/, "http:"));
  } catch {
    // The error omits the URL, which contains the password.
    throw new StartFailed(
      'sql_source is no URL: write postgres://user:password@host:port/database, with "%40" for "@"',
    );
  }
  const values = new Map<string, string>();
  const put = (key: string, value: string) => value === "" ? undefined : values.set(key, decode(value));
  put("host", url.hostname.replace(/^\[(.*)\]$/, "$1"));
  // The URL parser drops port 80, the default of http.
  put("port", url.port === "" && /^[^/]*\/\/[^/?]*:80(?=[/?]|$)/.test(text) ? "80" : url.port);
  put("user", url.username);
  put("password", url.password);
  put("dbname", url.pathname.slice(1));
  for (const [key, value] of url.searchParams) values.set(ownKey(key), value);
  return values;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new StartFailed('sql_source: "%" must be written "%25" in a URL');
  }
}

/** The timeout keys are case-insensitive. */
function ownKey(key: string): string {
  const lower = key.toLowerCase();
  return lower === "readtimeout" || lower === "writetimeout" ? lower : key;
}

/** Values may be quoted with `'…'`, and a backslash escapes the next character. */
function keyValues(text: string): Map<string, string> {
  const values = new Map<string, string>();
  let at = 0;
  const skipBlanks = () => {
    while (/\s/.test(text[at] ?? "")) at++;
  };
  for (skipBlanks(); at < text.length; skipBlanks()) {
    const start = at;
    while (at < text.length && !/[\s=]/.test(text[at]!)) at++;
    const key = text.slice(start, at);
    skipBlanks();
    if (text[at] !== "=") throw new StartFailed(missingEquals(key, values.has("password")));
    at++;
    skipBlanks();
    const isQuoted = text[at] === "'";
    if (isQuoted) at++;
    let value = "";
    for (; at < text.length && (isQuoted ? text[at] !== "'" : !/\s/.test(text[at]!)); at++) {
      if (text[at] === "\\") at++;
      if (at >= text.length) throw new StartFailed("missing character after backslash");
      value += text[at];
    }
    if (isQuoted && at++ >= text.length) {
      throw new StartFailed("unterminated quoted string literal in connection string");
    }
    values.set(ownKey(key), value);
  }
  return values;
}

/** After the password, a word without "=" may be part of it, so the error does not quote the word. */
function missingEquals(key: string, isAfterPassword: boolean): string {
  // This may be a malformed URL that contains a password.
  if (/[:@]/.test(key)) return "sql_source is neither postgres://user:password@host:port/database nor host=… dbname=…";
  if (!isAfterPassword) return `missing "=" after ${JSON.stringify(key)} in connection info string"`;
  return "missing \"=\" in connection info string, after the password: write a value with spaces as '…'";
}
