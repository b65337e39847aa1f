/** Builds the stream info of the JetStream API. */
import type { Clock } from "../../../ports/clock.ts";
import type { ClusterPage } from "../../../ports/journal.ts";
import { shownStreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { Nanos } from "../../../protocol/units.ts";
import type { Channel, StreamChannel } from "../../../streaming/mod.ts";
import { contentsOf } from "../read/contents.ts";
import { sharedGroups } from "./shared_groups.ts";
import { apiTime, type MessageStores, readHead } from "../read/stored_copy.ts";

/** The optional parts of stream info. */
export interface InfoDetails {
  readonly deleted?: boolean;
  /** Selects the subjects whose message counts are listed; absent for none. */
  readonly subjects?: string;
  /** The number of matching subjects to skip. */
  readonly offset?: number;
  /** The byte budget for the subjects of one reply. */
  readonly budget?: number;
}

/** The maximum number of subjects in one reply. */
const SUBJECTS_MAX = 100_000;
/** The bytes that a subject's entry takes in addition to its name. */
const COUNT_SIZE = 15;
/** What an entry takes until the reply is sent. Long lists are therefore built one after the other. */
const ENTRY_MEMORY = 256;

export async function streamInfo(
  stores: MessageStores & ClusterFacts & {
    readonly clock: Clock;
  },
  channel: StreamChannel,
  cluster: ClusterPage | undefined,
  details: InfoDetails = {},
): Promise<object> {
  const { config, created, omitsSubjects, purgedUnused } = channel.stream;
  const { messages } = stores.recorder.channels.get(channel.name)!;
  const { first, count, bytes, gone, subjects } = contentsOf(channel, messages);
  // The stream changes during the reads below.
  const [last, lastAt] = [channel.last, lastTime(channel)];
  const deleted = gone > 0 && details.deleted === true ? channel.stream.contents.gaps(first, last, DELETED_MAX) : [];
  const oldest = count === 0 ? undefined : await readHead(stores, channel, first, last);
  const listed = details.subjects === undefined ? 0 : Math.min(subjects, SUBJECTS_MAX);
  for (let turn; listed > 0 && (turn = stores.memory.output.wait(listed * ENTRY_MEMORY));) await turn;
  const list = details.subjects === undefined ? undefined : listSubjects(channel, details);
  return {
    ...list?.paging,
    config: {
      ...shownStreamConfig(config),
      // A promoted mirror has subjects.
      ...(config.mirror !== undefined && omitsSubjects && { subjects: undefined }),
    },
    created: apiTime(created),
    state: {
      messages: count,
      bytes,
      // nats-server reports 0 for a stream that never had a message or a purge.
      first_seq: last === 0 && !purgedUnused ? 0 : first,
      first_ts: apiTime(oldest?.time ?? 0n),
      last_seq: last,
      last_ts: apiTime(lastAt),
      ...(subjects === 0 ? {} : { num_subjects: subjects }),
      ...(list === undefined || list.paging.total === 0 ? {} : { subjects: list.counts }),
      ...(gone === 0 ? {} : { num_deleted: gone }),
      ...(gone > 0 && details.deleted === true ? { deleted } : {}),
      consumer_count: channel.consumers.size - channel.directConsumers + sharedGroups(channel).size,
    },
    // One replica is the default, and says nothing about the number that a health check expects.
    ...clusterInfo(cluster, stores, config.num_replicas > 1 ? config.num_replicas : 0),
  };
}

/** Returns one page of the matching subjects with their message counts. */
function listSubjects({ stream }: StreamChannel, details: InfoDetails) {
  const { subjects: pattern, offset = 0, budget = Infinity } = details;
  const entries: [string, number][] = [];
  const limitFor = (length: number) => Math.max(1, Math.min(SUBJECTS_MAX, Math.floor(budget / (length + COUNT_SIZE))));
  let [total, limit] = [0, limitFor(1)];
  for (const subject of stream.contents.subjects(pattern)) {
    // Clients expect the same limit on every page, so it depends on all names.
    limit = Math.min(limit, limitFor(subject.nameLength));
    if (total >= offset && entries.length < limit) entries.push([subject.name, subject.count]);
    total++;
  }
  // A list that fits into one page shows nats-server's page size.
  const shown = total === 0 ? 0 : total <= limit ? SUBJECTS_MAX : limit;
  const counts: Record<string, number> = Object.create(null);
  for (const [name, count] of entries.slice(0, limit)) counts[name] = count;
  return { paging: { total, offset, limit: shown }, counts };
}

/** The maximum number of deleted sequences in one reply. */
const DELETED_MAX = 100_000;

function lastTime({ last, lastTimestamp }: Channel): Nanos {
  return last === 0 ? 0n : lastTimestamp;
}

export interface ClusterFacts {
  /** The name of the NATS cluster; empty if it has none. */
  readonly clusterName: string;
  /** Returns when this server became leader; `undefined` while it follows. */
  readonly leaderSince?: () => Nanos | undefined;
  readonly systemAccount?: string | undefined;
}

/** One Raft group holds all streams and consumers. It has the name of nats-server's group of all nodes. */
const RAFT_GROUP = "_meta_";

/**
 * Returns the leader and the replicas; empty on a standalone server. If `copies` is positive, only that many nodes are
 * listed, those that lag least.
 */
export function clusterInfo(cluster: ClusterPage | undefined, facts: ClusterFacts, copies = 0): object {
  if (cluster === undefined) return {};
  const { leader, members, last_index: last } = cluster;
  const replicas = members.filter(({ id, voter }) => voter && id !== leader).map(({ id, match = 0, silent = 0 }) => ({
    name: id,
    peer: id,
    current: match >= last,
    ...(silent > 0 ? { offline: true } : {}),
    // 0 would mean that the replica was never seen.
    active: Math.max(1, silent * 1_000_000_000),
    ...(match < last ? { lag: last - match } : {}),
  }));
  if (copies > 0 && copies <= replicas.length) {
    replicas.sort((a, b) => Number(a.offline ?? 0) - Number(b.offline ?? 0) || (a.lag ?? 0) - (b.lag ?? 0));
    replicas.length = copies - 1;
  }
  const [name, since] = [facts.clusterName, facts.leaderSince?.()];
  const leadership = {
    raft_group: RAFT_GROUP,
    leader,
    ...(since === undefined ? {} : { leader_since: apiTime(since) }),
    // As on nats-server by default, replication uses none of the account's own traffic.
    system_account: true,
    traffic_account: facts.systemAccount || "$SYS",
  };
  return { cluster: { ...(name === "" ? {} : { name }), ...leadership, replicas } };
}
