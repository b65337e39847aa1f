/** Puts the streaming part of a file into the options. */
import { isChannelPattern } from "../protocol/subjects/subjects.ts";
import {
  ConfigError,
  ConfigMap,
  type Entry,
  type Node,
  parseDuration,
  shownValue,
  streamingKind,
} from "./language/mod.ts";
import {
  channelLimitRows,
  type KeyGroup,
  type OptionRow,
  rowOfKey,
  setField,
  UNSUPPORTED_NATS_KEYS,
  type ValueKind,
} from "./rows/mod.ts";
import type { ChannelLimitsEntry, Options } from "./options.ts";
import { keysOf, suggestionFor } from "./similar_keys.ts";
import type { StoreType } from "./store_type.ts";

/** Keys that distinguish a NATS `cluster` block from a streaming one in a file without a `streaming` block. */
const NATS_CLUSTER_KEYS = ["listen", "host", "net", "port", "routes", "name"];

/**
 * Binds the `streaming` block of a file, or all its top-level keys if it has none. Warnings about unknown keys are
 * appended to `warnings`. Throws {@link ConfigError} for the first mistake.
 *
 * Without a `streaming` block, a `cluster` block that can only be the NATS one does not enable streaming clustering.
 */
export function bindStreaming(
  tree: ConfigMap,
  options: Options,
  warnings: string[],
  stores: readonly StoreType[] | undefined,
): void {
  const section = tree.find("streaming");
  if (section !== undefined && !(section.value instanceof ConfigMap)) {
    throw new ConfigError(`expected streaming section to be a map/struct, got ${shownValue(section.value)}`);
  }
  const binder = new StreamingBinder(options, warnings, section === undefined, stores);
  if (section === undefined) {
    binder.group("streaming", tree);
    // A variable named `password`, which users refer to, is not a login of its own.
    const isVariable = ["password", "pass"].some((key) => tree.find(key)?.used === true);
    if (isVariable && options.streaming.username === "") options.streaming.password = "";
    return;
  }
  for (const entry of tree.entries.values()) if (entry !== section) binder.outside(entry);
  binder.group("streaming", section.value as ConfigMap);
}

class StreamingBinder {
  readonly #options: Options;
  readonly #warnings: string[];
  /** The keys of both parts share one map. */
  readonly #flat: boolean;
  readonly #stores: readonly StoreType[] | undefined;

  constructor(options: Options, warnings: string[], flat: boolean, stores: readonly StoreType[] | undefined) {
    this.#options = options;
    this.#warnings = warnings;
    this.#flat = flat;
    this.#stores = stores;
  }

  group(group: KeyGroup, map: ConfigMap): void {
    for (const entry of map.entries.values()) {
      const row = rowOfKey(group, entry.key);
      if (row === undefined) this.#other(group, entry);
      else if (row.kind === "special") this.#special(row, entry);
      else this.#plain(row, entry);
    }
  }

  /** Warns of a key outside the streaming block, unless it is a NATS key or a variable. */
  outside(entry: Entry): void {
    if (entry.used || isNatsKey("streaming", entry.key)) return;
    this.#ignored(
      entry,
      `option "${entry.key}"`,
      placeInStreaming(entry.key.toLowerCase()) || suggestionFor(entry.key, keysOf((group) => group === "nats")),
    );
  }

  #plain(row: OptionRow, entry: Entry): void {
    if (row.field === undefined) return;
    setField(this.#options, row.field, convert(row.kind, shownKey(row, entry), entry));
    if (row.field === "streaming.encryptionKey") this.#options.streaming.encrypt = true;
  }

  #special(row: OptionRow, entry: Entry): void {
    if (row.field === "streaming.store") this.#options.streaming.store = storeType(entry, this.#stores);
    if (row.field === "streaming.limits.channels") this.#channels(entry);
  }

  /** Handles a nested group or an unknown key. */
  #other(group: KeyGroup, entry: Entry): void {
    const nested = group === "streaming" ? NESTED_GROUPS.get(entry.key.toLowerCase()) : undefined;
    if (nested === undefined) return this.#unknown(group, entry);
    if (!(entry.value instanceof ConfigMap)) {
      throw new ConfigError(`expected ${nested.name} to be a map/struct, got ${shownValue(entry.value)}`);
    }
    if (nested.group === "streaming.cluster") {
      if (this.#flat && isNatsCluster(entry.value)) return;
      this.#options.streaming.cluster.clustered = true;
    }
    this.group(nested.group, entry.value);
  }

  #channels(entry: Entry): void {
    if (!(entry.value instanceof ConfigMap)) {
      throw new ConfigError(`expected per channel limits to be a map/struct, got ${shownValue(entry.value)}`);
    }
    const { limits } = this.#options.streaming;
    limits.channels = [];
    for (const channel of entry.value.entries.values()) limits.channels.push(this.#channel(channel));
  }

  #channel(entry: Entry): ChannelLimitsEntry {
    const name = entry.key;
    if (!(entry.value instanceof ConfigMap)) {
      throw new ConfigError(`expected channel limits to be a map/struct, got ${shownValue(entry.value)}`);
    }
    if (!isChannelPattern(name)) throw new ConfigError(`invalid channel name "${name}"`);
    const limits: ChannelLimitsEntry = {
      name,
      maxSubscriptions: 0,
      maxMessages: 0,
      maxBytes: 0,
      maxAge: 0n,
      maxInactivity: 0n,
    };
    for (const limit of entry.value.entries.values()) {
      const row = channelLimitRows.find((candidate) => candidate.keys?.includes(limit.key.toLowerCase()));
      if (row === undefined) this.#unknown("streaming.store_limits.channels", limit);
      else {
        const value = convert(row.kind, limit.key, limit);
        const problem = row.check?.(value as never);
        if (problem !== undefined) throw new ConfigError(`channel "${name}": ${problem}`);
        Object.assign(limits, { [row.entryField]: orUnlimited(value) });
      }
    }
    return limits;
  }

  #unknown(group: KeyGroup, entry: Entry): void {
    if (entry.used || (this.#flat && isNatsKey(group, entry.key))) return;
    const keys = keysOf((each) => each === group || (this.#flat && group === "streaming" && each === "nats"));
    const meant = suggestionFor(entry.key, group === "streaming" ? [...keys, ...NESTED_GROUPS.keys()] : keys);
    this.#ignored(entry, `streaming option "${entry.key}"`, suggestion(group, entry.key) || meant);
  }

  #ignored({ file, at }: Entry, what: string, remedy: string): void {
    this.#warnings.push(`${file}:${at.line}:${at.column}: unknown ${what} is ignored${remedy}`);
  }
}

const NESTED_GROUPS = new Map<string, { readonly group: KeyGroup; readonly name: string }>([
  ...["limits", "store_limits", "storelimits"].map((key) =>
    [key, { group: "streaming.store_limits", name: "store limits" }] as const
  ),
  ...["file", "file_options"].map((key) => [key, { group: "streaming.file_options", name: "file options" }] as const),
  ...["sql", "sql_options"].map((key) => [key, { group: "streaming.sql_options", name: "SQL options" }] as const),
  ["tls", { group: "streaming.tls", name: "TLS" }],
  ["cluster", { group: "streaming.cluster", name: "cluster" }],
]);

/** Returns the group that a key of the streaming block opens. */
export function nestedGroupOf(key: string): KeyGroup | undefined {
  return NESTED_GROUPS.get(key.toLowerCase())?.group;
}

/** The groups whose keys are sometimes misplaced outside the streaming block. */
const GROUPS: readonly KeyGroup[] = ["streaming", ...[...NESTED_GROUPS.values()].map(({ group }) => group)];

/** Errors of the SQL group show their key in lower case. */
function shownKey(row: OptionRow, entry: Entry): string {
  return row.group === "streaming.sql_options" ? entry.key.toLowerCase() : entry.key;
}

/** The value of an entry as the type that the options keep. */
function convert(kind: ValueKind, key: string, node: Node): unknown {
  switch (kind) {
    case "bool":
      return expect(node, "boolean", key, "bool");
    case "int":
    case "size":
      return Number(expect(node, "bigint", key, "int64"));
    case "duration":
      return Number(parseDuration(expect(node, "string", key, "string") as string)) / 1e6;
    case "age":
      return parseDuration(expect(node, "string", key, "string") as string);
    case "strings":
      if (!Array.isArray(node.value)) throw typeError(key, "slice", node);
      return node.value.map((element) => expect(element, "string", key, "string"));
    default:
      return expect(node, "string", key, "string");
  }
}

function expect(node: Node, type: "string" | "boolean" | "bigint", key: string, want: string): unknown {
  const { value } = node;
  const found = typeof value;
  if (found !== type && type === "string" && node.text !== undefined) return node.text;
  if (found !== type) throw typeError(key, want, node);
  return value;
}

function typeError(key: string, want: string, node: Node): ConfigError {
  return new ConfigError(`parameter "${key}" value is expected to be ${want}, got ${streamingKind(node.value)}`);
}

function storeType(entry: Entry, stores: readonly StoreType[] | undefined): string {
  const name = convert("string", entry.key, entry) as string;
  const type = name.toUpperCase();
  if (stores?.some((each) => each.name === type) === false) throw new ConfigError(`unknown store type: ${name}`);
  return type;
}

/** In a channel's entry 0 is unlimited, which the options keep as -1 since 0 inherits. */
function orUnlimited(value: unknown): unknown {
  if (value === 0) return -1;
  return value === 0n ? -1n : value;
}

function isNatsCluster(map: ConfigMap): boolean {
  return NATS_CLUSTER_KEYS.some((key) => map.find(key) !== undefined);
}

function isNatsKey(group: KeyGroup, key: string): boolean {
  if (group === "streaming.tls") return rowOfKey("nats.tls", key) !== undefined;
  return group === "streaming" &&
    (rowOfKey("nats", key) !== undefined || UNSUPPORTED_NATS_KEYS.includes(key.toLowerCase()));
}

/** Returns a hint for a key outside the streaming block, or an empty string if the key is unknown there too. */
function placeInStreaming(key: string): string {
  const block = "; it belongs into the streaming block";
  if (NESTED_GROUPS.has(key) || rowOfKey("streaming", key) !== undefined) return block;
  const group = GROUPS.find((each) => rowOfKey(each, key) !== undefined);
  const place = group === undefined ? undefined : GROUP_PLACES.get(group);
  return place === undefined ? "" : `${block}, ${place}`;
}

/** Where a misplaced key belongs. */
function suggestion(group: KeyGroup, key: string): string {
  const counterpart = group.replace("streaming", "nats") as KeyGroup;
  const groups = [...GROUP_PLACES.keys()].filter((each) => each !== group);
  const right = [counterpart, ...groups].find((each) => GROUP_PLACES.has(each) && rowOfKey(each, key) !== undefined);
  return right === undefined ? "" : `; it belongs ${GROUP_PLACES.get(right)}`;
}

const GROUP_PLACES = new Map<KeyGroup, string>([
  ["streaming", "into the streaming block itself"],
  ["streaming.tls", "into its tls group"],
  ["streaming.store_limits", "into its store_limits group"],
  ["streaming.file_options", "into its file_options group"],
  ["streaming.sql_options", "into its sql_options group"],
  ["streaming.cluster", "into its cluster group"],
  ["nats", "to the top level of the file, outside of the streaming block"],
  ["nats.cluster", "into a cluster block outside of the streaming block"],
  ["nats.tls", "into a tls block outside of the streaming block"],
]);
