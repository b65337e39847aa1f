/** Options → the Raft journal. */
import { type NatsOptions, type Options, parseListenAddress } from "../../config/mod.ts";
import { goPredecessors } from "../../interop/go_cluster/mod.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import { checkOptions, openForcedMembership, openRaftJournal, type RaftOptions } from "../../raft/mod.ts";
import type { JournalContext, JournalPlugin } from "../registry.ts";
import { messagesOnly } from "../../store/messages_only_store.ts";
import { StartFailed } from "../../protocol/errors.ts";

export const raftJournal: JournalPlugin = {
  check(options) {
    checkOptions(raftOptions(options, NEW_STORE));
    const { forceMembers, forceDelete } = options.streaming.cluster;
    if (forceDelete.length > 0 && forceMembers.length === 0) {
      throw new StartFailed("cluster_force_delete needs cluster_force_members");
    }
  },
  wrap: messagesOnly,
  open(context) {
    const { options, system: { files, clock, random, log, network }, connect, onFatal } = context;
    const own = optionsOf(context);
    const ports = { files, clock, random, log };
    const { forceMembers, forceDelete } = options.streaming.cluster;
    if (forceMembers.length > 0) return openForcedMembership(own, forceMembers, ports, forceDelete);
    return openRaftJournal(own, { openBus: connect, ...ports, network, onFatal });
  },
};

/** Combines the configuration with what the store has recorded. */
export function optionsOf({ options, system, recovered, seal }: JournalContext): RaftOptions {
  const { files, log, hostName } = system;
  const { nodeId = "", clusterIdentity = "", mode } = recovered?.info ?? {};
  const unknown = recovered !== undefined && recovered.info === undefined;
  const store = {
    recovered: recovered !== undefined,
    nodeId,
    identity: clusterIdentity,
    unknown,
    apart: mode === "apart",
  };
  const progress = (entries: number) => log.notice(`read ${entries} entries of the Go server's cluster log`);
  const predecessors = goPredecessors(files, { open: seal?.openGo, progress });
  const limits = bufferSizes(system.usage?.().memoryLimit).log;
  return {
    ...raftOptions(options, store),
    limits,
    statusPage: statusPageOf(options.nats, hostName),
    seal,
    predecessors,
  };
}

/** Returns the URL at which other nodes can link to the status page; empty if there is none or it is unknown. */
function statusPageOf({ httpHost, httpPort, httpsPort }: NatsOptions, hostName: () => string = () => ""): string {
  const port = Math.max(httpPort, httpsPort);
  if (port <= 0) return "";
  const host = ["", "0.0.0.0", "::"].includes(httpHost) ? hostName() : httpHost;
  return host === "" ? "" : `${httpsPort > 0 ? "https" : "http"}://${hostPort(host, port)}/`;
}

/** The assumption before the store has been read. */
const NEW_STORE: RaftOptions["store"] = { recovered: false, nodeId: "" };

function raftOptions({ streaming }: Options, store: RaftOptions["store"]): RaftOptions {
  const { cluster } = streaming;
  return {
    clusterId: streaming.clusterId,
    nodeId: cluster.nodeId,
    store,
    peers: cluster.peers ?? [],
    leastNodes: cluster.leastNodes,
    bootstrap: cluster.bootstrap,
    logPath: cluster.logPath,
    // No channel name starts with a dot.
    ownLogPath: streaming.dir === "" ? "" : `${streaming.dir}/.raft`,
    logCacheSize: cluster.logCacheSize,
    logSnapshots: cluster.logSnapshots,
    trailingLogs: cluster.trailingLogs,
    sync: cluster.sync ?? true,
    proceedOnRestoreFailure: cluster.proceedOnRestoreFailure,
    raftLogging: cluster.raftLogging,
    secret: cluster.secret,
    links: cluster.links,
    ...(cluster.linksListen === "" ? {} : { linksListen: parseListenAddress(cluster.linksListen) }),
    allowAddRemoveNode: cluster.allowAddRemoveNode,
    heartbeatTimeout: cluster.raftHeartbeatTimeout,
    electionTimeout: cluster.raftElectionTimeout,
    leaseTimeout: cluster.raftLeaseTimeout,
    commitTimeout: cluster.raftCommitTimeout,
  };
}
