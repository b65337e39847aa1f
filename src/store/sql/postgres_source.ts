/** Parses a connection string of Go's Postgres driver: `key=value key='other value'`, or a URL. */
import { StartFailed } from "../../protocol/errors.ts";
import { type DatabaseAddress, type DatabaseSource, durationOf, portOf, type TlsSource } from "./source.ts";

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
  "channel_binding",
  "target_session_attrs",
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
export function parsePostgresSource(text: string, mode?: string): DatabaseSource {
  const isUrl = /^postgres(ql)?:\/\//.test(text);
  const values = isUrl ? urlValues(text) : keyValues(text);
  const timeout = (key: string) => values.has(key) ? durationOf(key, values.get(key)!) : 0;
  const [first = {}, ...fallbacks] = addressesOf(values);
  const seconds = values.get("connect_timeout") ?? "0";
  if (!/^\d+$/.test(seconds)) {
    throw new StartFailed(`sql_source: connect_timeout is a number of seconds, not ${JSON.stringify(seconds)}`);
  }
  const wanted = tlsOf(values, mode);
  // Unix sockets do not use TLS.
  const tls = [first, ...fallbacks].every(({ host }) => host?.startsWith("/")) ? undefined : wanted;
  return {
    ...first,
    ...(fallbacks.length === 0 ? {} : { fallbacks }),
    ...(needsPrimary(values) ? { needsPrimary: true } : {}),
    ...named("user", values.get("user")),
    ...named("password", values.get("password")),
    ...named("database", values.get("dbname")),
    ...(tls === undefined ? {} : { tls }),
    ...channelBindingOf(values, tls !== undefined),
    connectTimeout: Number(seconds) * 1000,
    readTimeout: Math.max(timeout("readtimeout"), timeout("writetimeout")),
    ...named("options", values.get("options")),
    settings: Object.fromEntries([...values].filter(([key]) => !OWN_KEYS.includes(key))),
  };
}

function named<K extends string>(key: K, value: string | undefined): Partial<Record<K, string>> {
  return value === undefined || value === "" ? {} : { [key]: value } as Record<K, string>;
}

/** `host` may be a list. `port` then has one entry for all hosts, or one for each. */
function addressesOf(values: ReadonlyMap<string, string>): DatabaseAddress[] {
  const hosts = (values.get("host") ?? "").split(",");
  const ports = (values.get("port") ?? "").split(",");
  if (ports.length > 1 && ports.length !== hosts.length) {
    throw new StartFailed(`sql_source: ${ports.length} ports for ${hosts.length} hosts: give one, or one for each`);
  }
  return hosts.map((host, i) => {
    const port = ports[ports.length > 1 ? i : 0] ?? "";
    return { ...named("host", host), ...(port === "" ? {} : { port: portOf(port) }) };
  });
}

function needsPrimary(values: ReadonlyMap<string, string>): boolean {
  const wanted = values.get("target_session_attrs") ?? "any";
  if (["any", "read-write", "primary"].includes(wanted)) return wanted !== "any";
  throw new StartFailed(
    `sql_source: target_session_attrs must be "read-write", "primary" or "any", because a store writes, not ${
      JSON.stringify(wanted)
    }`,
  );
}

function channelBindingOf(
  values: ReadonlyMap<string, string>,
  hasTls: boolean,
): Pick<DatabaseSource, "channelBinding"> {
  const wanted = values.get("channel_binding") ?? "disable";
  if (wanted === "disable" || (wanted === "prefer" && !hasTls)) return {};
  if (wanted !== "prefer" && wanted !== "require") {
    const given = JSON.stringify(wanted);
    throw new StartFailed(`sql_source: channel_binding must be "require", "prefer" or "disable", not ${given}`);
  }
  if (hasTls) return { channelBinding: wanted };
  throw new StartFailed("sql_source: channel_binding=require needs TLS, so neither sslmode=disable nor a unix socket");
}

function tlsOf(values: ReadonlyMap<string, string>, otherwise: string | undefined): TlsSource | undefined {
  const trustsSystem = values.get("sslrootcert") === "system";
  const mode = values.get("sslmode") ?? otherwise ?? (trustsSystem ? "verify-full" : "require");
  // Anybody can get a certificate from a public authority, so only the host name proves anything.
  if (trustsSystem && mode !== "verify-full") {
    throw new StartFailed(`sql_source: sslrootcert=system needs sslmode=verify-full, not ${JSON.stringify(mode)}`);
  }
  const files = {
    ...named("authorities", trustsSystem ? undefined : values.get("sslrootcert")),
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
  // The URL parser takes only one host, and drops port 80.
  const [, login = "", places = "", rest = ""] = /^\w+:\/\/([^/?#]*@)?([^/?#]*)(.*)$/s.exec(text) ?? [];
  const addresses = places.split(",").map((place) => /^(?:\[([^\]]*)\]|([^:]*))(?::(\d*))?$/.exec(place));
  const url = URL.parse(`http://${login}host${rest}`);
  if (url === null || addresses.includes(null)) {
    // The error omits the URL, which contains the password.
    throw new StartFailed(
      'sql_source is no URL: write postgres://user:password@host:port/database, with "%40" for "@"',
    );
  }
  const values = new Map<string, string>();
  const put = (key: string, value: string) => value === "" ? undefined : values.set(key, decode(value));
  put("host", addresses.map((parts) => parts?.[1] ?? parts?.[2]).join());
  put("port", addresses.map((parts) => parts?.[3]).join());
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
