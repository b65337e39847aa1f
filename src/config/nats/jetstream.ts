/** Reads the JetStream settings of the server and of accounts. */
import type { NatsOptions } from "../nats_options.ts";
import { ConfigMap, type Entry, natsKind } from "../language/mod.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readDeclaredStreams } from "./declared_streams.ts";
import type { NatsProblems } from "./problems.ts";

/** nats-server's cipher names, and this server's. */
const CIPHERS: ReadonlyMap<string, string> = new Map([["aes", "AES"], ["chacha", "CHACHA"], ["chachapoly", "CHACHA"]]);

/** The top-level key: a switch, or a map that switches it on. */
export function readJetStream(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) {
    nats.jetstream = switchOf(entry, problems) ?? nats.jetstream;
    return;
  }
  nats.jetstream = true;
  nats.jetstreamUnused = [];
  const sections = new Map<string, Entry>();
  const encryption = { key: "", cipher: "" };
  for (const part of entry.value.entries.values()) {
    const key = canonicalKey("nats.jetstream", part.key);
    if (key === undefined) problems.unknownField(part);
    else if (key === "enabled") nats.jetstream = problems.boolean(part) ?? nats.jetstream;
    else if (key === "domain") nats.jetstreamDomain = problems.string(part) ?? "";
    else if (key === "store_dir") nats.storeDir = problems.string(part) ?? nats.storeDir;
    else if (key === "streams" || key === "buckets" || key === "object_stores") sections.set(key, part);
    else if (key === "max_file_store") (nats.jetstreamLimits ??= {}).file = readStorageSize(part, problems);
    else if (key === "max_memory_store") (nats.jetstreamLimits ??= {}).memory = readStorageSize(part, problems);
    else if (key === "encryption_key") encryption.key = problems.string(part) ?? "";
    else if (key === "cipher") encryption.cipher = readCipher(part, problems);
    else if (key === "prev_encryption_key" || key === "tpm") {
      problems.error(part, `"${part.key}" of "jetstream" is not supported by this server: ${KEY_CHANGE}`);
    } else nats.jetstreamUnused.push(part.key);
  }
  if (sections.size > 0) nats.declaredStreams = readDeclaredStreams(sections, problems);
  if (encryption.key !== "") nats.jetstreamEncryption = encryption;
}

/** A number of bytes, or a string such as "10G" or "10Gi" whose unit is a power of 1024. Returns -1 for no limit. */
function readStorageSize(entry: Entry, problems: NatsProblems): number {
  const { value } = entry;
  if (typeof value === "bigint") return Number(value);
  const match = typeof value === "string" ? /^(-?\d+(?:\.\d+)?) ?(?:([kmgt])i?)?b?$/i.exec(value) : null;
  if (match !== null) return Math.floor(Number(match[1]) * 1024 ** " kmgt".indexOf(match[2]?.toLowerCase() ?? " "));
  if (value !== "") problems.error(entry, `${entry.key} must be a size, such as 10GB`);
  return -1;
}

const KEY_CHANGE = 'set "key" alone; to change the key, back up the store and restore it into a new one';

function readCipher(entry: Entry, problems: NatsProblems): string {
  const name = problems.string(entry);
  const cipher = CIPHERS.get(name?.toLowerCase() ?? "");
  if (name !== undefined && cipher === undefined) {
    problems.error(entry, `Unknown cipher type: "${name}"; use aes or chacha`);
  }
  return cipher ?? "";
}

/** Returns whether an account has JetStream. Per-account limits are not supported. */
export function readAccountJetStream(entry: Entry, problems: NatsProblems): boolean {
  return entry.value instanceof ConfigMap || (switchOf(entry, problems) ?? false);
}

function switchOf(entry: Entry, problems: NatsProblems): boolean | undefined {
  const { value } = entry;
  if (typeof value === "boolean") return value;
  if (typeof value !== "string") {
    problems.error(entry, `Expected map, bool or string to define JetStream, got ${natsKind(value)}`);
    return undefined;
  }
  const word = value.toLowerCase();
  if (word === "enabled" || word === "enable") return true;
  if (word === "disabled" || word === "disable") return false;
  problems.error(entry, `Expected 'enabled' or 'disabled' for string value, got '${value}'`);
  return undefined;
}
