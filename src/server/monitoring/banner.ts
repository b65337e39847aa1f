/** The startup banner: the log lines about the server, its cluster and its limits. */
import { formatBytes, goDuration } from "../../protocol/measures.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { type Nanos, nanosFromMillis } from "../../protocol/units.ts";
import { type ChannelLimits, DEFAULT_LIMITS, type ResolvedLimits, widerPatterns } from "../../protocol/limits.ts";

/** The line that ends the table, as wide as its titles. */
const LAST = "-".repeat(34);
/** The width of the value column. */
const VALUE_WIDTH = 13;
const TITLE = " List of Channels ";

/**
 * The first lines of every start, even a failed one. All but the first are the Go server's, which scripts may wait for.
 * `runtime` takes the place of its Go version.
 */
export function identityLines(
  { clusterId, release, version, serverId, runtime, build }: {
    readonly clusterId: string;
    readonly release: string;
    readonly version: string;
    readonly serverId: string;
    readonly runtime: string;
    readonly build: { readonly commit: string; readonly date: string };
  },
): string[] {
  return [
    `nats-streaming-deno ${release}, compatible with nats-server's JetStream and with NATS Streaming ${version}`,
    `Starting nats-streaming-server[${clusterId}] version ${version}`,
    `ServerID: ${serverId}`,
    `Go version: ${runtime}`,
    `Git commit: [${build.commit || "not set"}]`,
    ...(build.date === "" ? [] : [`Build date: ${build.date}`]),
  ];
}

/** The lines that a cluster node logs before the limits table. `peers` excludes this node. */
export function clusterLines(
  { nodeId, logPath }: { readonly nodeId: string; readonly logPath: string },
  peers: readonly string[] | null,
): string[] {
  const known = peers ?? [];
  return [
    `Cluster Node ID : ${nodeId}`,
    `Cluster Log Path: ${logPath}`,
    ...(known.length === 0 ? [] : ["Cluster known peers:"]),
    ...known.map((peer, index) => `peer ${index + 1}: ${JSON.stringify(peer)}`),
  ];
}

/** The configured limits: the global ones, and those of channels and patterns with inheritance resolved. */
export interface BannerLimits extends ChannelLimits {
  readonly maxChannels: number;
  /** The configured names and patterns. */
  readonly names: readonly string[];
  readonly resolved: ResolvedLimits;
}

/** Returns the lines of the limits table. */
export function limitsTable(limits: BannerLimits): string[] {
  const defaults = DEFAULT_LIMITS.channels[0]!;
  const row = (label: string, value: string, isDefault: boolean) =>
    `${label}${value.padStart(VALUE_WIDTH)}${isDefault ? " *" : ""}`;
  const shown = FIELDS.filter(({ isOwn, of }) => isOwn !== true || of(limits) !== of(defaults));
  const rows = shown.map(({ name, text, of }) =>
    row(`  ${name.padEnd(13)}: `, text(limits), of(limits) === of(defaults))
  );
  return [
    "---------- Store Limits ----------",
    row("Channels:        ", count(limits.maxChannels), limits.maxChannels === DEFAULT_LIMITS.maxChannels),
    "--------- Channels Limits --------",
    ...rows,
    ...channelLines(limits),
  ];
}

/** The subjects that clients use, for the debug log. */
export function subjectLines(info: ServerInfo): string[] {
  return [
    `Discover subject:           ${info.discovery}`,
    `Publish subject:            ${info.publish}.>`,
    `Subscribe subject:          ${info.subscribe}`,
    `Subscription Close subject: ${info.subClose}`,
    `Unsubscribe subject:        ${info.unsubscribe}`,
    `Close subject:              ${info.close}`,
  ];
}

interface Field {
  readonly name: string;
  readonly of: (limits: ChannelLimits) => number | bigint | string;
  readonly text: (limits: ChannelLimits) => string;
  /** The Go server has no such limit, so it is shown only when set. */
  readonly isOwn?: true;
}

const FIELDS: readonly Field[] = [
  { name: "Subscriptions", of: (limits) => limits.maxSubscriptions, text: (limits) => count(limits.maxSubscriptions) },
  { name: "Messages", of: (limits) => limits.maxMessages, text: (limits) => count(limits.maxMessages) },
  { name: "Bytes", of: (limits) => limits.maxBytes, text: (limits) => size(limits.maxBytes) },
  { name: "Age", of: (limits) => limits.maxAge, text: (limits) => span(limits.maxAge) },
  { name: "Inactivity", of: (limits) => limits.maxInactivity, text: (limits) => span(limits.maxInactivity) },
  {
    name: "Deliveries",
    of: ({ maxDeliver = 0 }) => maxDeliver,
    text: ({ maxDeliver = 0 }) => count(maxDeliver),
    isOwn: true,
  },
  { name: "Ack waits", of: waitsText, text: waitsText, isOwn: true },
  { name: "Dead letters", of: deadLetterText, text: deadLetterText, isOwn: true },
];

function waitsText({ backoff = [] }: ChannelLimits): string {
  return backoff.length === 0 ? "of clients" : backoff.map((wait) => goDuration(nanosFromMillis(wait))).join(", ");
}

function deadLetterText({ deadLetter = "" }: ChannelLimits): string {
  return deadLetter === "" ? "none" : JSON.stringify(deadLetter);
}

function count(value: number): string {
  return value === 0 ? "unlimited" : String(value);
}

function span(value: Nanos): string {
  return value === 0n ? "unlimited" : goDuration(value);
}

function size(bytes: number): string {
  return bytes === 0 ? "unlimited" : formatBytes(bytes);
}

/** Lists the channels that have their own limits, each below the patterns that it inherits from. */
function channelLines({ names, resolved, ...global }: BannerLimits): string[] {
  if (names.length === 0) return [LAST];
  const deepest = Math.max(...names.map((name) => name.split(".").length));
  const lines: string[] = [];
  for (const name of [...names].sort(byTokens)) {
    const wider = widerPatterns(name, names);
    const indent = " ".repeat(wider.length);
    const own = resolvedOf(name, resolved) ?? global;
    const parent = wider.length === 0 ? global : resolvedOf(wider[wider.length - 1]!, resolved) ?? global;
    lines.push(indent + name);
    for (const { name: field, of, text } of FIELDS) {
      if (of(own) === of(parent)) continue;
      const padding = " ".repeat(Math.max(0, deepest - wider.length));
      lines.push(`${indent} |-> ${field.padEnd(13)} ${padding}${text(own).padStart(VALUE_WIDTH)}`);
    }
  }
  const width = Math.max(LAST.length, ...lines.map((line) => line.length));
  const left = Math.floor((width - TITLE.length) / 2);
  return [(("-".repeat(left)) + TITLE).padEnd(width, "-"), ...lines, "-".repeat(width)];
}

function resolvedOf(name: string, { channels }: ResolvedLimits): ChannelLimits | undefined {
  return channels.find(({ pattern }) => pattern === name);
}

/** Token by token; `>` and `*` before names, so that wider entries come first. */
function byTokens(a: string, b: string): number {
  const left = a.split(".");
  const right = b.split(".");
  for (let i = 0; i < left.length && i < right.length; i++) {
    const difference = rank(left[i]!) - rank(right[i]!) || (left[i]! < right[i]! ? -1 : left[i]! > right[i]! ? 1 : 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

function rank(token: string): number {
  return token === ">" ? 0 : token === "*" ? 1 : 2;
}
