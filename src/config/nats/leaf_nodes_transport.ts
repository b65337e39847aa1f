/** Reads the transport settings of leaf connections: `compression` and `proxy`. */
import type { Millis } from "../../protocol/units.ts";
import { ConfigMap, type Entry, natsKind, type Node, parseDuration, quoted } from "../language/mod.ts";
import type { NatsLeafCompression, NatsLeafRemote } from "../nats_options.ts";
import type { NatsProblems } from "./problems.ts";

const MODES: ReadonlyMap<string, NatsLeafCompression["mode"]> = new Map([
  ...["off", "false", "disabled", "not supported", "not_supported"].map((word) => [word, "off"] as const),
  ...["on", "true", "enabled", "auto", "s2_auto"].map((word) => [word, "s2_auto"] as const),
  ...(["fast", "better", "best"] as const).flatMap((level) =>
    [level, `s2_${level}`].map((word) => [word, `s2_${level}`] as const)
  ),
  ["accept", "accept"] as const,
]);

const PLAIN_PROXY = "use an http:// proxy, and a wss:// or tls:// remote";
const THRESHOLD_KEYS = ["rtt_thresholds", "thresholds", "rtts", "rtt"];

/** Reads a mode, or a map with `mode` and `rtt_thresholds`. */
export function readCompression(entry: Entry, problems: NatsProblems): NatsLeafCompression {
  if (!(entry.value instanceof ConfigMap)) return { mode: readMode(entry, problems) };
  const compression: NatsLeafCompression = { mode: "s2_auto" };
  for (const part of entry.value.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "mode") compression.mode = readMode(part, problems);
    else if (!THRESHOLD_KEYS.includes(key)) problems.unknownField(part);
    else if (!Array.isArray(part.value)) {
      problems.error(part, `Expected an array of durations, got ${natsKind(part.value)}`);
    } else {
      // The later thresholds choose among compression levels, and there is only one.
      const [first] = part.value.map((node) => readDuration(node, problems));
      if (first !== undefined) compression.rttThreshold = first;
    }
  }
  return compression;
}

function readMode(node: Node, problems: NatsProblems): NatsLeafCompression["mode"] {
  const word = String(node.value);
  const mode = MODES.get(word.toLowerCase());
  if (mode !== undefined) return mode;
  problems.error(node, `unsupported compression mode ${quoted(word)}: use off, accept, s2_auto or s2_fast`);
  return "off";
}

/** Reads a duration such as `"10ms"`, or a number of seconds. */
export function readDuration(node: Node, problems: NatsProblems): Millis {
  const { value } = node;
  try {
    const isNumber = typeof value === "bigint" || typeof value === "number";
    const duration = isNumber ? Number(value) * 1_000 : Number(parseDuration(String(value))) / 1e6;
    if (duration >= 0) return duration;
    problems.error(node, `the duration ${quoted(String(value))} must not be negative`);
  } catch (cause) {
    problems.error(node, (cause as Error).message);
  }
  return 0;
}

export function readProxy(entry: Entry, problems: NatsProblems): NonNullable<NatsLeafRemote["proxy"]> {
  const proxy = { url: "", username: "", password: "", timeout: 0 };
  if (!(entry.value instanceof ConfigMap)) {
    problems.error(entry, `Expected proxy to be a map, got ${natsKind(entry.value)}`);
    return proxy;
  }
  for (const part of entry.value.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "url" || key === "username" || key === "password") proxy[key] = problems.string(part) ?? "";
    else if (key === "timeout") proxy.timeout = readDuration(part, problems);
    else if (key === "tls") problems.error(part, `"tls" of "proxy" is not supported by this server: ${PLAIN_PROXY}`);
    else problems.unknownField(part);
  }
  const refusal = refusalOfProxy(proxy);
  if (refusal !== undefined) problems.error(entry, refusal);
  return proxy;
}

/** The texts do not quote the URL, which may contain a password. An empty URL means no proxy. */
function refusalOfProxy({ url, username, password }: NonNullable<NatsLeafRemote["proxy"]>): string | undefined {
  if (url === "") return undefined;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.protocol !== "http:") {
    return '"url" of "proxy" must be http://host:port; use a wss:// or tls:// remote to encrypt what the tunnel carries';
  }
  if (parsed.username !== "") return 'put the login of "proxy" in "username" and "password", not in "url"';
  return (username === "") === (password === "")
    ? undefined
    : "proxy username and password must both be specified or both be empty";
}
