/** Reads addresses of the NATS server that are a port or `host:port`. */
import { splitHostPort } from "../addresses.ts";
import type { NatsProblems } from "./problems.ts";
import { type Entry, natsKind, quoted } from "../language/mod.ts";

/** Returns the address of an entry, or `undefined` after recording an error. An integer leaves the host empty. */
export function readListen(entry: Entry, problems: NatsProblems): { host: string; port: number } | undefined {
  const { value } = entry;
  if (typeof value === "bigint") return { host: "", port: Number(value) };
  if (typeof value !== "string") {
    problems.error(entry, `expected port or host:port, got ${natsKind(value)}`);
    return undefined;
  }
  try {
    const { host, port } = splitHostPort(value);
    if (/^[+-]?\d{1,18}$/.test(port)) return { host, port: Number(port) };
    problems.error(entry, `could not parse port ${quoted(port)}`);
  } catch {
    problems.error(entry, `could not parse address string ${quoted(value)}`);
  }
  return undefined;
}

/** Reads the address keys that the `leafnodes`, `mqtt` and `websocket` blocks share. Returns `false` for any other key. */
export function readAddressKey(
  key: string | undefined,
  entry: Entry,
  to: { host: string; port: number; advertise?: string },
  problems: NatsProblems,
): boolean {
  if (key === "listen") Object.assign(to, readListen(entry, problems));
  else if (key === "host") to.host = problems.string(entry) ?? to.host;
  else if (key === "port") to.port = problems.integer(entry) ?? to.port;
  else if (key === "advertise") to.advertise = problems.string(entry) ?? to.advertise ?? "";
  else return false;
  return true;
}
