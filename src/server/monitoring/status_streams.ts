/** The status page's lists of streams, buckets and object stores. Rows contain no keys and no payloads. */
import type { Pauses } from "../../ports/time_slices.ts";
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import { qualifiedName } from "../../protocol/jetstream/account_channels.ts";
import type { AccountLimits } from "../../protocol/jetstream/account_limits.ts";
import { type Channel, type Consumer, isIndexed, type StorageBytes, type StreamChannel } from "../../streaming/mod.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import type { CopyDoubts } from "../../protocol/monitoring/diagnosis.ts";
import type { Monitored } from "./pages.ts";
import { highestFirst, measureAhead, sortedPage } from "./paging.ts";
import type { RateOf } from "./rates.ts";
import { type ListPage, type ListQuery, measureOf, type Measures, millisOf } from "./status_query.ts";
import { required } from "../../protocol/assert.ts";
import type { Nanos } from "../../protocol/units.ts";

/** What the status page reads from the JetStream service. */
export interface JetStreamState {
  contents(channel: StreamChannel): { first: number; count: number; bytes: number; subjects: number };
  sources(channel: Channel): readonly (Partial<CopyDoubts> & {
    readonly name: string;
    readonly lag: number;
    /** Nanoseconds since the last contact; -1 before the first. */
    readonly active: number;
    readonly error?: { readonly description: string; readonly err_code?: number };
    readonly external?: { readonly api: string };
  })[];
  /** Sends a request to each idle origin. It does not wait for the replies. */
  askOrigins?(channel: Channel): void;
  waitingPulls(consumer: Consumer): number | undefined;
  hasSubscriber(consumer: Consumer): boolean;
  ackedAt(consumer: Consumer): Nanos | undefined;
  /** `max_file_store` and `max_memory_store`; negative if unlimited. */
  readonly storeLimits: Readonly<StorageBytes> | undefined;
  /** The accounts that have streams. `limits` is `undefined` if one has lost JetStream. */
  accounts(): readonly {
    readonly name: string;
    readonly limits: AccountLimits | undefined;
    readonly streams: number;
    readonly consumers: number;
    readonly memory: number;
    readonly storage: number;
  }[];
}

export const STREAM_KINDS = ["streams", "buckets", "objects"] as const;
export type StreamKind = typeof STREAM_KINDS[number];

/** A bucket or object store has its prefix in both its name and its subjects. Its mirror has no subjects. */
export function kindOf({ name, subjects }: StreamConfig): StreamKind {
  const captures = (prefix: string) => subjects.length === 0 || subjects.some((each) => each.startsWith(prefix));
  if (/^KV_./.test(name) && captures("$KV.")) return "buckets";
  return /^OBJ_./.test(name) && captures("$O.") ? "objects" : "streams";
}

/** Subjects and sources in a row of a list, and in the details of one stream. */
const LISTED_MAX = 3;
const DETAILED_MAX = 50;

export async function streamRows(
  server: Monitored,
  kind: StreamKind,
  query: ListQuery,
  rateOf: RateOf,
  pauses: Pauses,
): Promise<ListPage> {
  const { jetstream, streaming } = server;
  if (jetstream === undefined) return { total: 0, rows: [] };
  const isMatch = (text: string) => text.toLowerCase().includes(query.search);
  const found = [...streaming.streams.values()].filter((channel) => {
    const config = configOf(channel);
    return kindOf(config) === kind && (isMatch(nameOf(channel)) || config.subjects.some(isMatch));
  });
  const measures: Measures<StreamChannel> = {
    rate: ({ name }) => rateOf(name) ?? 0,
    msgs: (channel) => jetstream.contents(channel).count,
    bytes: (channel) => jetstream.contents(channel).bytes,
    subjects: (channel) => jetstream.contents(channel).subjects,
    newest: ({ lastTimestamp }) => millisOf(lastTimestamp) ?? 0,
    consumers: ({ consumers }) => consumers.size,
  };
  // The server's own streams come last.
  const rank = (channel: StreamChannel) => Number(configOf(channel).name.startsWith("$"));
  const compare = highestFirst(
    measureOf(measures, query.sort),
    (a, b) => rank(a) - rank(b) || byBytes(nameOf(a), nameOf(b)),
  );
  const exists = (channel: StreamChannel) => streaming.channels.get(channel.name) === channel;
  await measureAhead(found, compare, exists, pauses);
  const rows = sortedPage(found.filter(exists), compare, query).map((channel) =>
    rowOf(server, channel, rateOf, LISTED_MAX)
  );
  return { total: found.length, rows };
}

/** Returns `undefined` if the stream does not exist. */
export function streamDetails(server: Monitored, name: string, rateOf: RateOf): object | undefined {
  const channel = server.streaming.streams.get(name);
  if (channel === undefined || server.jetstream === undefined) return undefined;
  const { description, discard, max_msg_size, duplicate_window, sealed } = configOf(channel);
  const declared = channel.stream.account ? undefined : server.declared?.find((each) => each.name === name);
  const copies = copiesOf(server, channel);
  return {
    ...rowOf(server, channel, rateOf, DETAILED_MAX),
    ...{ description, discard, max_msg_size, duplicate_window, sealed },
    created: millisOf(channel.stream.created),
    declared: declared && { consumers: declared.consumers.map((each) => each.name) },
    copies: copies.slice(0, LISTED_MAX),
    more_copies: Math.max(0, copies.length - LISTED_MAX),
    channel: channel.name,
    indexed: isIndexed(channel),
    stan_subscriptions: channel.subscriptions.size - channel.consumers.size,
  };
}

/** The streams of the same account that mirror or source this one. */
function copiesOf({ streaming }: Monitored, { stream: origin }: StreamChannel): string[] {
  const copies: string[] = [];
  for (const { stream: { account, config } } of streaming.streams.values()) {
    const sources = config.mirror === undefined ? config.sources : [config.mirror];
    const isCopy = sources?.some(({ name, external }) => name === origin.config.name && !external?.api);
    if (isCopy && account === origin.account) copies.push(config.name);
  }
  return copies;
}

function rowOf(server: Monitored, channel: StreamChannel, rateOf: RateOf, listed: number): object {
  const config = configOf(channel);
  const { name, subjects, retention, max_msgs, max_bytes, max_age, max_msgs_per_subject } = config;
  const contents = required(server.jetstream, "JetStream").contents(channel);
  const sources = required(server.jetstream, "JetStream").sources(channel);
  return {
    ...{ name, kind: kindOf(config), retention, max_msgs, max_bytes, max_age, max_msgs_per_subject },
    account: channel.stream.account || undefined,
    subjects: subjects.slice(0, listed),
    more_subjects: Math.max(0, subjects.length - listed),
    rate: rateOf(channel.name),
    msgs: contents.count,
    bytes: contents.bytes,
    num_subjects: contents.subjects,
    first: contents.count === 0 ? undefined : contents.first,
    last: channel.last,
    newest: channel.last === 0 ? undefined : millisOf(channel.lastTimestamp),
    consumers: channel.consumers.size,
    mirror: config.mirror !== undefined,
    // Failing sources come first, so that a shortened list shows them.
    sources: sources.toSorted((a, b) => Number(b.error !== undefined) - Number(a.error !== undefined) || b.lag - a.lag)
      .slice(0, listed)
      .map(({ name, lag, active, error }) => ({ name, lag: active < 0 ? undefined : lag, error: error?.description })),
    more_sources: Math.max(0, sources.length - listed),
  };
}

/** Returns the name by which the page addresses a stream. It includes the account, unless that is the streaming account. */
export function nameOf({ stream }: StreamChannel): string {
  return qualifiedName(stream.account, stream.config.name);
}

function configOf({ stream }: StreamChannel): StreamConfig {
  return stream.config;
}
