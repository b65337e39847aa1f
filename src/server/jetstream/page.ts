/** Builds the JetStream part of `/jsz`, on leaders and followers. */
import type { ClusterPage } from "../../ports/journal.ts";
import { type AccountLimits, ALL_TIERS } from "../../protocol/jetstream/account_limits.ts";
import { clampToInt64 } from "../../protocol/jetstream/json_fields.ts";
import type { ServerLimits } from "../../protocol/jetstream/server_limits.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { API_LEVEL } from "../../protocol/jetstream_level.ts";
import { qualifiedName } from "../../protocol/jetstream/account_channels.ts";
import { reservedBytes, type StreamChannel } from "../../streaming/mod.ts";
import { usageOf } from "./limits/account_quota.ts";
import type { ConsumerDependencies } from "./api/consumer_commits.ts";
import { consumersOf } from "./api/consumers.ts";
import { consumerInfo } from "./api/consumer_info.ts";
import { contentsOf } from "./read/contents.ts";
import { sharedGroups } from "./api/shared_groups.ts";
import { apiTime } from "./read/stored_copy.ts";
import { clusterInfo, streamInfo } from "./api/stream_info.ts";
import { messagesOf } from "./api/streams.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { shownStreamConfig } from "../../protocol/jetstream/mod.ts";

/** The options of `/jsz`. `consumers` implies `streams`, which implies `accounts`. */
export interface PageQuery {
  readonly accounts: boolean;
  readonly streams: boolean;
  readonly consumers: boolean;
  readonly config: boolean;
  /** List only this account. */
  readonly account?: string;
  /** The page of accounts to list. */
  readonly offset?: number;
  readonly limit?: number;
  /** Include the names of Raft groups. */
  readonly raft?: boolean;
  /** List only the streams that this server leads. */
  readonly streamLeaderOnly?: boolean;
}

export type PageDependencies = ConsumerDependencies;

export interface ShownAccount {
  readonly name: string;
  /** `undefined` for an account that has streams, but no JetStream any more. */
  readonly limits: AccountLimits | undefined;
  /** API request counters. */
  readonly api: { readonly total: number; readonly errors: number };
  /** `undefined` for an idle account. */
  readonly deps: PageDependencies | undefined;
}

type ServerDependencies =
  & Pick<
    PageDependencies,
    "machine" | "journal" | "domain" | "outbound" | "clusterName" | "storeLimits" | "serverLimits"
  >
  & { readonly isLenient?: boolean | undefined };

/** Each stream's state takes a store read, and this many reads run concurrently. */
const CONCURRENT_READS = 32;

/** Returns the page without `server_id` and `now`. */
export async function jetStreamPage(
  server: ServerDependencies,
  accounts: readonly ShownAccount[],
  options: PageQuery,
): Promise<object> {
  const { machine: { state }, journal, domain, storeLimits } = server;
  const cluster = journal.describe?.();
  const totals = { streams: 0, consumers: 0, messages: 0, bytes: 0 };
  const api = { level: API_LEVEL, total: 0, errors: 0 };
  for (const { deps, api: { total, errors } } of accounts) {
    api.total += total;
    api.errors += errors;
    if (deps === undefined) continue;
    const pauses = new Pauses(deps.clock);
    for (const channel of streamsIn(deps)) {
      if (pauses.isDue) await pauses.pause();
      if (!exists(deps, channel)) continue;
      const { count, bytes } = contentsOf(channel, messagesOf(deps, channel));
      totals.streams++;
      totals.messages += count;
      totals.bytes += bytes;
      totals.consumers += channel.consumers.size + sharedGroups(channel).size;
    }
  }
  const { file = -1, memory = -1 } = storeLimits ?? {};
  const summary = {
    config: {
      max_memory: memory,
      max_storage: file,
      ...(domain === "" ? {} : { domain }),
      strict: server.isLenient !== true,
    },
    limits: shownLimits(server.serverLimits ?? {}),
    total: accounts.length,
    streams_leader: server.outbound.leading ? totals.streams : 0,
    consumers_leader: server.outbound.leading ? totals.consumers : 0,
    ...{ memory: state.usage.memory, storage: state.usage.file },
    reserved_memory: clampToInt64(reservedBytes(state, "memory")),
    reserved_storage: clampToInt64(reservedBytes(state, "file")),
    ...{ accounts: accounts.length, ha_assets: cluster === undefined ? 0 : totals.streams, api, ...totals },
    ...(cluster === undefined ? {} : { meta_cluster: metaCluster(server, cluster) }),
  };
  const details: object[] = [];
  for (const account of listed(accounts, options)) details.push(await accountDetail(account, cluster, options));
  return details.length === 0 ? summary : { ...summary, account_details: details };
}

function shownLimits({ duplicate_window: window, batch = {}, ...others }: ServerLimits): object {
  return {
    ...others,
    max_duplicate_window: window,
    max_batch_inflight_per_stream: batch.max_inflight_per_stream,
    max_batch_inflight_total: batch.max_inflight_total,
    max_batch_size: batch.max_msgs,
    max_batch_timeout: batch.timeout && Number(nanosFromMillis(batch.timeout)),
  };
}

function listed(accounts: readonly ShownAccount[], options: PageQuery): readonly ShownAccount[] {
  const { account, offset = 0, limit = Infinity } = options;
  if (account !== undefined) return accounts.filter(({ name }) => name === account);
  return options.accounts || options.streams || options.consumers ? accounts.slice(offset, offset + limit) : [];
}

/** As in nats-server, an account's reservations are its limits. */
async function accountDetail(
  { name, limits, api, deps }: ShownAccount,
  cluster: ClusterPage | undefined,
  options: PageQuery,
): Promise<object> {
  const channels = deps === undefined ? [] : streamsIn(deps);
  const { memory, storage } = usageOf(channels);
  const { max_memory: maxMemory = 0, max_storage: maxStorage = 0 } = limits?.get(ALL_TIERS) ?? {};
  const isListed = deps !== undefined && (options.streams || options.consumers) &&
    (options.streamLeaderOnly !== true || deps.outbound.leading);
  const streams = isListed ? await streamDetails(deps, channels, cluster, options) : [];
  return {
    ...{ name, id: name, memory, storage },
    ...{ reserved_memory: Math.max(0, maxMemory), reserved_storage: Math.max(0, maxStorage) },
    ...{ accounts: 1, ha_assets: cluster === undefined ? 0 : channels.length },
    api: { level: API_LEVEL, total: api.total, errors: api.errors },
    ...(limits === undefined ? { disabled: true } : {}),
    ...(streams.length === 0 ? {} : { stream_detail: streams }),
  };
}

function streamsIn(deps: PageDependencies): StreamChannel[] {
  return ([...deps.machine.state.streams.values()] as StreamChannel[]).filter((each) => exists(deps, each));
}

/** A stream can be deleted while the page yields. */
function exists({ machine, recorder }: PageDependencies, channel: StreamChannel): boolean {
  return machine.state.channels.get(channel.name) === channel && channel.stream !== undefined &&
    recorder.channels.has(channel.name);
}

/** Only the leader knows the replicas' progress, so a follower lists none. */
function metaCluster({ clusterName, outbound }: ServerDependencies, cluster: ClusterPage): object {
  const info = clusterInfo(cluster, { clusterName }) as { cluster: { replicas?: object; raft_group: string } };
  const { replicas, raft_group: _name, ...group } = info.cluster;
  const voters = cluster.members.filter(({ voter }) => voter).length;
  return {
    ...group,
    ...(cluster.leader === "" ? {} : { peer: cluster.leader }),
    ...(outbound.leading ? { replicas } : {}),
    cluster_size: voters,
    quorum_needed: Math.floor(voters / 2) + 1,
  };
}

async function streamDetails(
  deps: PageDependencies,
  channels: readonly StreamChannel[],
  cluster: ClusterPage | undefined,
  options: PageQuery,
): Promise<object[]> {
  const { clock, mirrors, outbound } = deps;
  const pauses = new Pauses(clock);
  const placement = clusterInfo(cluster, deps);
  const details: object[] = [];
  let states: (object | undefined)[] = [];
  for (const [i, channel] of channels.entries()) {
    if (pauses.isDue) await pauses.pause();
    if (i % CONCURRENT_READS === 0) {
      states = await Promise.all(channels.slice(i, i + CONCURRENT_READS).map((each) => stateOf(deps, each)));
    }
    const state = states[i % CONCURRENT_READS];
    if (state === undefined || !exists(deps, channel)) continue;
    const { config, created, account } = channel.stream;
    const consumers = options.consumers ? consumersOf(channel) : [];
    const consumerDetails: object[] = [];
    for (const shown of consumers) {
      if (pauses.isDue) await pauses.pause();
      if (!exists(deps, channel)) break;
      const consumer = channel.consumers.get(shown.name);
      // `useOf` would create a service for a consumer that was deleted meanwhile.
      if (consumer === undefined && "sub" in shown) continue;
      const use = consumer === undefined ? { waiting: 0, isBound: undefined } : deps.useOf(consumer);
      const info = consumerInfo(channel, consumer ?? shown, messagesOf(deps, channel), use, placement);
      // Exporters add up `num_pending` over all servers, so only the leader reports it.
      consumerDetails.push({ ...info, ...(!outbound.leading && { num_pending: 0 }), ts: apiTime(clock.wall()) });
    }
    const origins = mirrors.shown(channel.name);
    details.push({
      name: config.name,
      created: apiTime(created),
      ...placement,
      ...(options.config ? { config: shownStreamConfig(config) } : {}),
      state,
      ...(consumerDetails.length === 0 ? {} : { consumer_detail: consumerDetails }),
      ...origins,
      ...(options.raft === true && cluster !== undefined
        ? raftGroups(qualifiedName(account, config.name), consumers)
        : {}),
    });
  }
  return details;
}

async function stateOf(deps: PageDependencies, channel: StreamChannel): Promise<object | undefined> {
  return exists(deps, channel) ? (await streamInfo(deps, channel, undefined) as { state: object }).state : undefined;
}

/**
 * One Raft group replicates everything here, but tools match the replicas of a stream or consumer by the group's name, so each
 * gets its own. The names are escaped because those tools join them with `|`.
 */
function raftGroups(stream: string, consumers: readonly { readonly name: string }[]): object {
  const escape = (name: string) => name.replaceAll("%", "%25").replaceAll("|", "%7C");
  const groups = consumers.map(({ name }) => ({ name, raft_group: `C.${escape(stream)}.${escape(name)}` }));
  return { stream_raft_group: `S.${escape(stream)}`, ...(groups.length === 0 ? {} : { consumer_raft_groups: groups }) };
}
