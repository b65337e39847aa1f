/** Reads the streams, consumers, buckets and object stores of the jetstream block, and validates them as the API would. */
import type { ApiConfig, DeclaredStream } from "../../protocol/declared_streams.ts";
import {
  type ApiError,
  readConsumerConfig,
  readStreamConfig,
  type StreamConfig,
} from "../../protocol/jetstream/mod.ts";
import { overlap } from "../../protocol/subjects/subjects.ts";
import { ConfigDate, ConfigError, ConfigMap, type Entry, type Node, parseDuration } from "../language/mod.ts";
import { suggestionFor } from "../similar_keys.ts";
import type { NatsProblems } from "./problems.ts";

/** The fields that the API takes in nanoseconds. */
const DURATIONS: ReadonlySet<string> = new Set([
  ...["max_age", "duplicate_window", "subject_delete_marker_ttl", "ttl", "limit_marker_ttl"],
  ...["ack_wait", "backoff", "idle_heartbeat", "inactive_threshold", "max_expires", "priority_timeout"],
]);
/** The size of the cluster is unknown here; the server checks the replica count when it applies the declaration. */
const ANY_CLUSTER = { replicas: Infinity, isClustered: true };
/** The common fields, which are suggested for a misspelled one. */
const STREAM_FIELDS = [
  ...["subjects", "description", "retention", "storage", "discard", "num_replicas", "consumers", "sources", "mirror"],
  ...["max_age", "max_bytes", "max_msgs", "max_msg_size", "max_msgs_per_subject", "max_consumers", "duplicate_window"],
  ...["compression", "republish", "subject_transform", "allow_direct", "allow_msg_ttl", "deny_delete", "deny_purge"],
];
const CONSUMER_FIELDS = [
  ...["filter_subject", "filter_subjects", "description", "deliver_policy", "deliver_subject", "deliver_group"],
  ...["ack_policy", "ack_wait", "backoff", "max_deliver", "max_ack_pending", "max_waiting", "inactive_threshold"],
];
const HISTORY_MAX = 64;

type Fields = Record<string, unknown>;

interface Kind {
  readonly noun: string;
  /** Returns the stream's configuration. Throws ConfigError. */
  streamOf(name: string, fields: Fields): ApiConfig & { readonly name: string };
}

const KINDS: ReadonlyMap<string, Kind> = new Map([
  ["streams", { noun: "stream", streamOf: (name: string, fields: Fields) => ({ ...fields, name }) }],
  ["buckets", { noun: "bucket", streamOf: bucketStream }],
  ["object_stores", { noun: "object store", streamOf: objectStream }],
]);

/** `sections`: the entries of the jetstream block that declare something, by their canonical key. */
export function readDeclaredStreams(sections: ReadonlyMap<string, Entry>, problems: NatsProblems): DeclaredStream[] {
  const found: { readonly declared: DeclaredStream; readonly config: StreamConfig }[] = [];
  for (const [key, section] of sections) {
    const { noun, streamOf } = KINDS.get(key)!;
    for (const entry of namedMaps(section, problems)) {
      const label = `${noun} ${JSON.stringify(entry.key)}`;
      attempt(entry, label, problems, () => {
        const request = streamOf(entry.key, fieldsOf(entry, "name"));
        const config = accepted(readStreamConfig(request, ANY_CLUSTER), STREAM_FIELDS);
        const rival = found.find((other) => clashes(config, other.config));
        if (rival !== undefined) throw new ConfigError(`its name or subjects overlap with ${rival.declared.label}`);
        const consumers = readConsumers((entry.value as ConfigMap).find("consumers"), config, problems);
        found.push({ declared: { label, name: config.name, config: request, consumers }, config });
      });
    }
  }
  return found.map(({ declared }) => declared);
}

function readConsumers(
  section: Entry | undefined,
  stream: StreamConfig,
  problems: NatsProblems,
): DeclaredStream["consumers"] {
  return namedMaps(section, problems).flatMap((entry) =>
    attempt(entry, `consumer ${JSON.stringify(entry.key)}`, problems, () => {
      // The API's default is "none", which loses messages; the clients' default is "explicit".
      const config = { ack_policy: "explicit", ...fieldsOf(entry, "name", "durable_name"), durable_name: entry.key };
      accepted(readConsumerConfig(config, stream, true), CONSUMER_FIELDS);
      return { name: entry.key, config };
    }) ?? []
  );
}

function clashes(one: StreamConfig, other: StreamConfig): boolean {
  return one.name === other.name || one.subjects.some((a) => other.subjects.some((b) => overlap(a, b)));
}

/** Returns the stream that the official clients create for a key-value bucket. */
function bucketStream(bucket: string, fields: Fields): ReturnType<Kind["streamOf"]> {
  const { history = 1, max_value_size: max_msg_size, limit_marker_ttl: marker, republish, ...rest } = fields;
  if (!Number.isInteger(history) || (history as number) < 1 || (history as number) > HISTORY_MAX) {
    throw new ConfigError(`history must be between 1 and ${HISTORY_MAX}`);
  }
  return {
    ...commonStream(bucket, rest),
    ...{ name: `KV_${bucket}`, subjects: [`$KV.${bucket}.>`], max_msgs_per_subject: history, deny_delete: true },
    ...(max_msg_size === undefined ? {} : { max_msg_size }),
    ...(republish === undefined ? {} : { republish }),
    ...(marker ? { allow_msg_ttl: true, subject_delete_marker_ttl: marker } : {}),
  };
}

function objectStream(bucket: string, fields: Fields): ReturnType<Kind["streamOf"]> {
  return { ...commonStream(bucket, fields), name: `OBJ_${bucket}`, subjects: [`$O.${bucket}.C.>`, `$O.${bucket}.M.>`] };
}

const COMMON_FIELDS = ["description", "max_bytes", "storage", "num_replicas", "placement", "metadata"];
const BUCKET_FIELDS = ["history", "ttl", "compression", "max_value_size", "limit_marker_ttl", "republish"];

function commonStream(bucket: string, { ttl = 0, compression = false, ...rest }: Fields): ApiConfig {
  if (!/^[\w-]+$/.test(bucket)) throw new ConfigError("the name may contain only letters, digits, - and _");
  const unknown = Object.keys(rest).find((field) => !COMMON_FIELDS.includes(field));
  if (unknown !== undefined) {
    throw new ConfigError(`unknown field "${unknown}"${suggestionFor(unknown, [...COMMON_FIELDS, ...BUCKET_FIELDS])}`);
  }
  if (typeof compression !== "boolean") throw new ConfigError("compression must be true or false");
  const stream = { ...rest, max_age: ttl, discard: "new", allow_rollup_hdrs: true, allow_direct: true };
  return compression ? { ...stream, compression: "s2" } : stream;
}

/** Returns the entries of a map of names to maps. */
function namedMaps(section: Entry | undefined, problems: NatsProblems): Entry[] {
  if (section === undefined) return [];
  const expected = `"${section.key}" must be a map of names to maps, such as { NAME { ... } }`;
  if (!(section.value instanceof ConfigMap)) return problems.error(section, expected) ?? [];
  for (const { gone, by } of section.value.replaced) {
    problems.error(by, `${JSON.stringify(gone.key)} is declared twice`);
  }
  return [...section.value.entries.values()].filter((entry) => {
    if (!(entry.value instanceof ConfigMap) && !entry.used) problems.error(entry, expected);
    return entry.value instanceof ConfigMap;
  });
}

/** Returns a declaration's fields as JSON, without its consumers. The `nameFields` may only repeat its name. */
function fieldsOf(entry: Entry, ...nameFields: readonly string[]): Fields {
  const fields = new Map(Object.entries(jsonOf(entry, "") as Fields));
  for (const field of nameFields) {
    if ((fields.get(field) ?? entry.key) !== entry.key) throw new ConfigError(`${field} differs from its key`);
    fields.delete(field);
  }
  if (!nameFields.includes("durable_name")) fields.delete("consumers");
  return Object.fromEntries(fields);
}

function jsonOf({ value }: Node, key: string): unknown {
  if (Array.isArray(value)) return value.map((element) => jsonOf(element, key));
  if (value instanceof ConfigMap) {
    return Object.fromEntries([...value.entries.values()].map((entry) => {
      // The keys of metadata are the user's own, and consumers are read separately.
      if (key === "metadata") return [entry.key, jsonOf(entry, "")];
      const name = entry.key.toLowerCase();
      return [name, name === "consumers" ? true : jsonOf(entry, name)];
    }));
  }
  if (DURATIONS.has(key)) return durationOf(key, value);
  return value instanceof ConfigDate ? value.text : typeof value === "bigint" ? Number(value) : value;
}

/** A bare `10m` is the number ten million, which as nanoseconds would expire messages at once. So numbers are refused. */
function durationOf(key: string, value: unknown): number {
  if (value === 0n) return 0;
  if (typeof value === "string") return Number(parseDuration(value));
  throw new ConfigError(`${key} must be a duration in quotes, such as "30s", "10m" or "24h"`);
}

function accepted<T extends object>(result: T | ApiError, fields: readonly string[]): T {
  if (!("err_code" in result)) return result;
  const [, unknown] = /option "(.*)"$/.exec(result.description) ?? [];
  throw new ConfigError(result.description + (unknown === undefined ? "" : suggestionFor(unknown, fields)));
}

function attempt<T>(entry: Entry, label: string, problems: NatsProblems, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.error(entry, `${label}: ${error.message}`);
    return undefined;
  }
}
