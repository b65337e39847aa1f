/** Rows of streaming clustering. */
import { parseListenAddress } from "../addresses.ts";
import type { OptionRow } from "./option_row.ts";

const CLUSTER = { group: "streaming.cluster", section: "Streaming Server Clustering Options" } as const;
const KEY_ONLY = { group: "streaming.cluster" } as const;

const memberRows: readonly OptionRow[] = [
  {
    section: "Streaming Server Clustering Options",
    field: "streaming.cluster.clustered",
    default: false,
    kind: "bool",
    flags: ["clustered"],
    help: "Run as a node of a Raft cluster; requires a FILE or SQL store",
    more: "A `cluster` group in the streaming block, even an empty one, enables it; `-clustered=false` overrides that.",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.nodeId",
    default: "",
    kind: "string",
    flags: ["cluster_node_id"],
    keys: ["node_id"],
    help: "ID of this node; used only if the store has none yet",
    defaultText: "a random ID",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.bootstrap",
    default: false,
    kind: "bool",
    flags: ["cluster_bootstrap"],
    keys: ["bootstrap"],
    help: "Bootstrap a new single-node cluster if this node has no state",
    more: "Set it on one node only. Ignored if peers are given.",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.peers",
    default: null,
    kind: "strings",
    flags: ["cluster_peers"],
    keys: ["peers"],
    help: "IDs of the nodes that form the initial cluster",
    more: "May include this node's ID. The file overrides the flag.",
    defaultText: "none",
  },
  {
    field: "streaming.cluster.forceMembers",
    default: [],
    kind: "strings",
    flags: ["cluster_force_members"],
    help: "Disaster recovery: rewrite this node's membership to the surviving nodes, then exit",
    section: "Streaming Server Clustering Options",
    more: "For a cluster that has permanently lost its quorum; see [Clusters](cluster.md).",
    defaultText: "none",
  },
  {
    field: "streaming.cluster.forceDelete",
    default: [],
    kind: "strings",
    flags: ["cluster_force_delete"],
    help: "With -cluster_force_members: delete these channels and their streams without loading them",
    section: "Streaming Server Clustering Options",
    more: "For streams that [do not fit into the memory](guarantees.md#full-memory) of a majority. " +
      "The channel of an indexed stream is usually `$JS.<name>`. Pass the same value on every node. " +
      "If the run itself runs out of memory, repeat it with further channels at the end. " +
      "The node's snapshot files must still fit into the memory.",
    defaultText: "none",
  },
];

const logRows: readonly OptionRow[] = [
  {
    ...CLUSTER,
    field: "streaming.cluster.logPath",
    default: "",
    kind: "string",
    flags: ["cluster_log_path"],
    keys: ["log_path"],
    help: "Directory of the Raft log and snapshots",
    more:
      "An existing log in the Go server's default location, `<cluster id>/<node id>` in the working directory, is used instead of the default.",
    defaultText: "`.raft` in the store's directory",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.logCacheSize",
    default: 512,
    kind: "int",
    flags: ["cluster_log_cache_size"],
    keys: ["log_cache_size"],
    help: "Number of Raft log entries cached in memory",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.logSnapshots",
    default: 2,
    kind: "int",
    flags: ["cluster_log_snapshots"],
    keys: ["log_snapshots"],
    help: "Number of snapshots to retain",
    check: (value: number) => value < 1 ? "must retain at least one snapshot" : undefined,
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.trailingLogs",
    default: 10240,
    kind: "int",
    flags: ["cluster_trailing_logs"],
    keys: ["trailing_logs"],
    help: "Number of Raft log entries to retain after a snapshot",
    check: (value: number) => value < 0 ? `trailing logs value must not be negative (${value})` : undefined,
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.sync",
    default: undefined,
    kind: "bool",
    flags: ["cluster_sync"],
    keys: ["sync"],
    help: "Fsync the Raft log before acknowledging, and fsync the message store",
    more: "In a cluster it replaces `file_options.sync`.",
    defaultText: "true",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.raftLogging",
    default: false,
    kind: "bool",
    flags: ["cluster_raft_logging"],
    keys: ["raft_logging"],
    help: "Log Raft activity",
  },
  {
    ...CLUSTER,
    field: "streaming.cluster.allowAddRemoveNode",
    default: false,
    kind: "bool",
    flags: ["cluster_allow_add_remove_node"],
    keys: ["allow_add_remove_node"],
    help: "Accept the Go server's NATS requests that add and remove nodes",
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.secret",
    default: "",
    kind: "string",
    keys: ["secret"],
    help: "Shared secret that authenticates messages between nodes",
    more: "At least 16 characters, identical on all nodes. `secret: $NAME` reads it from the environment.",
    defaultText: "none",
    check: (value: string) =>
      value !== "" && value.length < 16
        ? `cluster secret is too short (${value.length} characters): give at least 16`
        : undefined,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.proceedOnRestoreFailure",
    default: false,
    kind: "bool",
    flags: ["cluster_proceed_on_restore_failure"],
    keys: ["proceed_on_restore_failure"],
    help: "Start even if a snapshot's messages cannot be fetched from peers; may lose messages",
    section: "Streaming Server Clustering Options",
  },
];

const linkRows: readonly OptionRow[] = [
  {
    ...KEY_ONLY,
    field: "streaming.cluster.links",
    default: true,
    kind: "bool",
    flags: ["cluster_links"],
    keys: ["links"],
    help: "Use direct TCP links between nodes where possible, and NATS otherwise",
    section: "Streaming Server Clustering Options",
    more: "See [Clusters](cluster.md).",
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.linksListen",
    default: "",
    kind: "string",
    flags: ["cluster_links_listen"],
    keys: ["links_listen"],
    help: "Listen address for direct links",
    section: "Streaming Server Clustering Options",
    more: "`host:port` or `:port`; port 0 picks a free port.",
    defaultText: "a free port on the interface that reaches NATS",
    check: refusalOfListen,
  },
];

function refusalOfListen(value: string): string | undefined {
  if (value === "") return undefined;
  try {
    parseListenAddress(value);
    return undefined;
  } catch (error) {
    return `cluster links cannot listen there: ${(error as Error).message}`;
  }
}

const timingRows: readonly OptionRow[] = [
  {
    ...KEY_ONLY,
    field: "streaming.cluster.raftHeartbeatTimeout",
    default: 0,
    kind: "duration",
    keys: ["raft_heartbeat_timeout"],
    help: "Time without contact from the leader after which a follower starts an election",
    defaultText: "1s",
    check: (value: number) => value !== 0 && value < 5 ? "HeartbeatTimeout is too low" : undefined,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.raftElectionTimeout",
    default: 0,
    kind: "duration",
    keys: ["raft_election_timeout"],
    help: "Time after which an undecided election is retried",
    more: "At least the heartbeat timeout; set it too if that exceeds 2s.",
    defaultText: "1s",
    check: (value: number) => value !== 0 && value < 5 ? "ElectionTimeout is too low" : undefined,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.raftLeaseTimeout",
    default: 0,
    kind: "duration",
    keys: ["raft_lease_timeout"],
    help: "Time without contact from a quorum after which the leader steps down",
    more: "At most the heartbeat timeout.",
    defaultText: "800ms, at most the heartbeat timeout",
    check: (value: number) => value !== 0 && value < 5 ? "LeaderLeaseTimeout is too low" : undefined,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.raftCommitTimeout",
    default: 0,
    kind: "duration",
    keys: ["raft_commit_timeout"],
    help: "Idle time after which the leader sends followers the commit index",
    defaultText: "100ms",
    check: (value: number) => value !== 0 && value < 1 ? "CommitTimeout is too low" : undefined,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.nodesConnections",
    default: false,
    kind: "bool",
    keys: ["nodes_connections"],
    help: "all peers share the same NATS connections, and use direct links where possible",
    idle: true,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.boltFreeListSync",
    default: false,
    kind: "bool",
    keys: ["bolt_free_list_sync"],
    help: "the Raft log is not a bbolt database",
    idle: true,
  },
  {
    ...KEY_ONLY,
    field: "streaming.cluster.boltFreeListMap",
    default: false,
    kind: "bool",
    keys: ["bolt_free_list_map"],
    help: "the Raft log is not a bbolt database",
    idle: true,
  },
];

export const clusterRows: readonly OptionRow[] = [...memberRows, ...logRows, ...linkRows, ...timingRows];
