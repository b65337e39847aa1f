/** Reads the JetStream settings of the server and of accounts. */
import { type TierLimits, UNLIMITED_TIER } from "../../protocol/jetstream/account_limits.ts";
import type { BatchLimits } from "../../protocol/jetstream/server_limits.ts";
import type { NatsAccount, NatsOptions } from "../nats_options.ts";
import { ConfigMap, type Entry, natsKind } from "../language/mod.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readDeclaredStreams } from "./declared_streams.ts";
import { readDuration } from "./leaf_nodes_transport.ts";
import type { NatsProblems } from "./problems.ts";

/** nats-server's cipher names, and this server's. */
const CIPHERS: ReadonlyMap<string, string> = new Map([["aes", "AES"], ["chacha", "CHACHA"], ["chachapoly", "CHACHA"]]);

const COUNT_KEYS = ["max_ack_pending", "max_request_batch", "max_ha_assets", "default_max_consumers"] as const;
const BATCH_KEYS = ["max_inflight_per_stream", "max_inflight_total", "max_msgs", "timeout"] as const;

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
    else if (key === "strict" && typeof part.value === "boolean") nats.jetstreamStrict = part.value;
    else if (key === "store_dir") nats.storeDir = problems.string(part) ?? nats.storeDir;
    else if (key === "streams" || key === "buckets" || key === "object_stores") sections.set(key, part);
    else if (key === "max_file_store") (nats.jetstreamLimits ??= {}).file = readStorageSize(part, problems);
    else if (key === "max_memory_store") (nats.jetstreamLimits ??= {}).memory = readStorageSize(part, problems);
    else if (key === "limits" && part.value instanceof ConfigMap) readServerLimits(part.value, nats, problems);
    else if (key === "encryption_key") encryption.key = problems.string(part) ?? "";
    else if (key === "cipher") encryption.cipher = readCipher(part, problems);
    else if (key === "prev_encryption_key") nats.jetstreamPreviousKey = problems.string(part) ?? "";
    else if (key === "tpm" && namesKeysFile(part)) problems.error(part, NO_TPM);
    else nats.jetstreamUnused.push(part.key);
  }
  if (sections.size > 0) nats.declaredStreams = readDeclaredStreams(sections, problems);
  if (encryption.key !== "") nats.jetstreamEncryption = encryption;
}

function readServerLimits({ entries }: ConfigMap, nats: NatsOptions, problems: NatsProblems): void {
  const limits = nats.jetstreamServerLimits ??= {};
  for (const part of entries.values()) {
    const key = part.key.toLowerCase();
    const count = COUNT_KEYS.find((each) => each === key);
    if (count !== undefined) limits[count] = problems.integer(part) ?? 0;
    else if (key === "duplicate_window") limits[key] = readDuration(part, problems) * 1e6;
    else if (key === "batch" && part.value instanceof ConfigMap) {
      limits[key] = readBatchLimits(part.value, nats, problems);
    } else nats.jetstreamUnused.push(`limits.${part.key}`);
  }
}

/** As on nats-server, a value that is not positive selects the default. */
function readBatchLimits({ entries }: ConfigMap, nats: NatsOptions, problems: NatsProblems): BatchLimits {
  const limits: BatchLimits = {};
  for (const part of entries.values()) {
    const key = BATCH_KEYS.find((each) => each === part.key.toLowerCase());
    if (key === undefined) nats.jetstreamUnused.push(`limits.batch.${part.key}`);
    else if (key !== "timeout" || !String(part.value).startsWith("-")) {
      const value = key === "timeout" ? readDuration(part, problems) : problems.integer(part) ?? 0;
      if (value > 0) limits[key] = value;
    }
  }
  return limits;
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

const NO_TPM = '"tpm" of "jetstream" is not supported by this server: set "key" instead';

/** Without a keys file, a `tpm` block enables no encryption on nats-server either. */
function namesKeysFile({ value }: Entry): boolean {
  return !(value instanceof ConfigMap) || (value.find("keys_file")?.value ?? "") !== "";
}

function readCipher(entry: Entry, problems: NatsProblems): string {
  const name = problems.string(entry);
  const cipher = CIPHERS.get(name?.toLowerCase() ?? "");
  if (name !== undefined && cipher === undefined) {
    problems.error(entry, `Unknown cipher type: "${name}"; use aes or chacha`);
  }
  return cipher ?? "";
}

/** The keys of an account's `jetstream` map, by the limit that they set. */
const ACCOUNT_KEYS: readonly (readonly [keyof TierLimits, readonly string[]])[] = [
  ["max_memory", ["max_memory", "max_mem", "mem", "memory"]],
  ["max_storage", ["max_store", "max_file", "max_disk", "store", "disk"]],
  ["max_streams", ["max_streams", "streams"]],
  ["max_consumers", ["max_consumers", "consumers"]],
  ["max_ack_pending", ["max_ack_pending"]],
  ["memory_max_stream_bytes", ["mem_max_stream_bytes", "memory_max_stream_bytes"]],
  ["storage_max_stream_bytes", ["disk_max_stream_bytes", "store_max_stream_bytes"]],
  ["max_bytes_required", ["max_bytes_required", "max_stream_bytes", "max_bytes"]],
];

/** An account's key: a switch, or a map of limits that switches JetStream on. */
export function readAccountJetStream(entry: Entry, account: NatsAccount, problems: NatsProblems): void {
  account.jetstream = entry.value instanceof ConfigMap || (switchOf(entry, problems) ?? false);
  if (!(entry.value instanceof ConfigMap)) return;
  for (const part of entry.value.entries.values()) {
    const [limit] = ACCOUNT_KEYS.find(([, keys]) => keys.includes(part.key.toLowerCase())) ?? [];
    if (limit !== undefined) {
      const value = limit === "max_bytes_required" ? problems.boolean(part) ?? false : readStorageSize(part, problems);
      account.jetstreamLimits = { ...UNLIMITED_TIER, ...account.jetstreamLimits, [limit]: value };
    } else if (!part.used) (account.jetstreamUnused ??= []).push(part.key);
  }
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
