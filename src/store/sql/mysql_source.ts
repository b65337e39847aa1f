/** Parses a DSN of Go's MySQL driver: `user:password@tcp(host:port)/database?key=value`. */
import { StartFailed } from "../../protocol/errors.ts";
import { type DatabaseSource, durationOf, portOf, type TlsSource } from "./source.ts";

const LOCAL = "127.0.0.1";
const PORT = 3306;

/** The driver's own parameters. All others are session variables. */
const OWN_KEYS = [
  "allowAllFiles",
  "allowCleartextPasswords",
  "allowFallbackToPlaintext",
  "allowNativePasswords",
  "allowOldPasswords",
  "checkConnLiveness",
  "clientFoundRows",
  "collation",
  "columnsWithAlias",
  "compress",
  "connectionAttributes",
  "interpolateParams",
  "loc",
  "maxAllowedPacket",
  "multiStatements",
  "parseTime",
  "readTimeout",
  "rejectReadOnly",
  "serverPubKey",
  "timeTruncate",
  "timeout",
  "tls",
  "writeTimeout",
  "charset",
];

/** Throws StartFailed with the Go driver's text where it has one. */
export function parseMysqlSource(text: string): DatabaseSource {
  const slash = text.lastIndexOf("/");
  if (slash < 0) throw new StartFailed("invalid DSN: missing the slash separating the database name");
  const place = text.slice(0, slash);
  const at = place.lastIndexOf("@");
  const login = at < 0 ? "" : place.slice(0, at);
  const colon = login.indexOf(":");
  const question = text.indexOf("?", slash);
  const database = text.slice(slash + 1, question < 0 ? undefined : question);
  const parameters = parametersOf(question < 0 ? "" : text.slice(question + 1));
  const timeout = (key: string) => parameters.has(key) ? durationOf(key, parameters.get(key)!) : 0;
  const tls = tlsOf(parameters.get("tls") ?? "false");
  return {
    ...addressOf(place.slice(at + 1)),
    ...(login === "" ? {} : { user: colon < 0 ? login : login.slice(0, colon) }),
    ...(colon < 0 ? {} : { password: login.slice(colon + 1) }),
    ...(database === "" ? {} : { database: decoded(database) }),
    ...(tls === undefined ? {} : { tls }),
    ...(isTrue(parameters, "allowCleartextPasswords") ? { allowsCleartext: true } : {}),
    connectTimeout: timeout("timeout"),
    readTimeout: Math.max(timeout("readTimeout"), timeout("writeTimeout")),
    settings: Object.fromEntries([...parameters].filter(([key]) => !OWN_KEYS.includes(key))),
  };
}

/** `tcp(host:port)`, `unix(/path)`, or nothing. */
function addressOf(text: string): Pick<DatabaseSource, "host" | "port" | "socket"> {
  const open = text.indexOf("(");
  const network = open < 0 ? text : text.slice(0, open);
  if (open >= 0 && !text.endsWith(")")) {
    const isInside = text.includes(")", open);
    throw new StartFailed(
      isInside
        ? "invalid DSN: did you forget to escape a param value?"
        : "invalid DSN: network address not terminated (missing closing brace)",
    );
  }
  const address = open < 0 ? "" : text.slice(open + 1, -1);
  if (network === "unix") return { socket: address === "" ? "/tmp/mysql.sock" : address };
  // The error omits `network`: if the "@" is missing, it contains the user name and password.
  if (network !== "" && network !== "tcp") {
    throw new StartFailed("invalid DSN: unknown network; write user:password@tcp(host:port)/database");
  }
  const [, host = "", port] = /^(\[[^\]]*\]|[^:]*)(?::(.*))?$/.exec(address) ?? [];
  return {
    host: host === "" ? LOCAL : host.replace(/^\[(.*)\]$/, "$1"),
    port: port === undefined || port === "" ? PORT : portOf(port),
  };
}

function parametersOf(text: string): Map<string, string> {
  const parameters = new Map<string, string>();
  for (const each of text.split("&")) {
    const equals = each.indexOf("=");
    if (equals > 0) parameters.set(each.slice(0, equals), decoded(each.slice(equals + 1)));
  }
  return parameters;
}

function isTrue(parameters: ReadonlyMap<string, string>, key: string): boolean {
  const value = parameters.get(key) ?? "false";
  if (/^(1|true|0|false)$/i.test(value)) return /^(1|true)$/i.test(value);
  throw new StartFailed(`invalid bool value: ${value} (${key} is true or false)`);
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", "%20"));
  } catch {
    throw new StartFailed(`sql_source: "%" must be written "%25" after the slash`);
  }
}

function tlsOf(mode: string): TlsSource | undefined {
  switch (mode.toLowerCase()) {
    case "":
    case "0":
    case "false":
      return undefined;
    case "1":
    case "true":
      return { verify: "host" };
    case "skip-verify":
      return { verify: "nothing" };
    case "preferred":
      return { verify: "nothing", optional: true };
  }
  throw new StartFailed(`invalid value / unknown config name: ${mode}`);
}
