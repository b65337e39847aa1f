/**
 * The cluster options, which are validated before anything touches the disk. Error texts are the Go server's where it
 * has one.
 */
import type { Address } from "../ports/network.ts";
import type { Predecessors } from "../ports/predecessor.ts";
import type { Seal } from "../ports/seal.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { Millis } from "../protocol/units.ts";
import { DEFAULT_LIMITS, isNodeId, MAX_ID_BYTES, type RaftLimits } from "./core/mod.ts";
import { RESERVE_BYTES, SEGMENT_BYTES } from "./log/mod.ts";

export interface RaftOptions {
  readonly clusterId: string;
  /** Option `node_id`. If it is empty, the id is recovered or generated. */
  readonly nodeId?: string;
  /** What the store knows: whether it held a server's state, and that server's node id and cluster. */
  readonly store: {
    readonly recovered: boolean;
    readonly nodeId: string;
    readonly identity?: string;
    /** The store holds messages that were stored in standalone mode and that the cluster does not know. */
    readonly apart?: boolean;
    /** The store has lost its record of this node, so only the log identifies it. */
    readonly unknown?: boolean;
  };
  readonly bootstrap?: boolean;
  readonly peers?: readonly string[];
  /**
   * Without `peers`, this many nodes, a majority, found a cluster once they see each other. With 0 or no value, nodes
   * only join.
   */
  readonly leastNodes?: number;
  /** Option `log_path`, by default {@link ownLogPath}. The files go to `<log_path>/<cluster id>/`. */
  readonly logPath?: string;
  /**
   * The default log path. `<cluster id>/<node id>` in the working directory, which the Go server and earlier releases
   * used, applies instead if a log exists there or this value is empty.
   */
  readonly ownLogPath?: string;
  /** With 0 or no value, {@link DEFAULT_TIMEOUTS} applies. */
  readonly heartbeatTimeout?: Millis;
  readonly electionTimeout?: Millis;
  readonly leaseTimeout?: Millis;
  readonly commitTimeout?: Millis;
  /** Whether entries are fsynced before they are acknowledged; true by default. */
  readonly sync?: boolean;
  readonly logCacheSize?: number;
  readonly logSnapshots?: number;
  readonly trailingLogs?: number;
  /** A snapshot is taken after this many entries, or after `snapshotBytes`. */
  readonly snapshotEntries?: number;
  readonly snapshotBytes?: number;
  /** Limits the size of the entries that `trailingLogs` retains. */
  readonly trailingBytes?: number;
  /** The segment size: 8 MiB by default, at least 256 bytes. */
  readonly segmentBytes?: number;
  /** Positive integers that override {@link DEFAULT_LIMITS}. */
  readonly limits?: Partial<Omit<RaftLimits, "trailingEntries">>;
  readonly allowAddRemoveNode?: boolean;
  readonly proceedOnRestoreFailure?: boolean;
  readonly raftLogging?: boolean;
  /** This node's status page URL, or empty. */
  readonly statusPage?: string;
  /** If set, nodes sign their messages with it. At least 16 characters. */
  readonly secret?: string;
  /** Whether nodes use direct links where they can; true by default. */
  readonly links?: boolean;
  /**
   * The listen address for direct links. An empty host selects the local address of the NATS connection, and port 0 any
   * free port.
   */
  readonly linksListen?: Address;
  /** Encrypts the log and snapshots on this node's disk. */
  readonly seal?: Seal | undefined;
  /** Finds a Go server's files in the Raft directory. */
  readonly predecessors?: Predecessors | undefined;
  /** Identifies the machine's current boot, by default Linux's boot id. It matters only if `sync` is off. */
  readonly machineBoot?: string;
  /** The disk space reserved for votes: 16 MiB by default, 0 for none. */
  readonly reserveBytes?: number;
}

/** Validated {@link RaftOptions} with defaults. An empty `nodeId` or `logPath` is still to be determined. */
export interface CheckedOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly store: {
    readonly recovered: boolean;
    readonly nodeId: string;
    readonly identity: string;
    readonly apart?: boolean;
  };
  readonly bootstrap: boolean;
  /** Sorted, without duplicates and without this node. */
  readonly peers: readonly string[];
  readonly leastNodes: number;
  readonly logPath: string;
  readonly ownLogPath: string;
  readonly heartbeatTimeout: Millis;
  readonly electionTimeout: Millis;
  readonly leaseTimeout: Millis;
  readonly commitTimeout: Millis;
  readonly sync: boolean;
  readonly logCacheSize: number;
  readonly logSnapshots: number;
  readonly snapshotEntries: number;
  readonly snapshotBytes: number;
  readonly trailingBytes: number;
  readonly segmentBytes: number;
  readonly limits: RaftLimits;
  readonly allowAddRemoveNode: boolean;
  readonly proceedOnRestoreFailure: boolean;
  readonly raftLogging: boolean;
  readonly statusPage: string;
  readonly secret: string;
  readonly links: boolean;
  readonly linksListen: Address;
  readonly seal: Seal | undefined;
  readonly predecessors: Predecessors | undefined;
  readonly machineBoot: string;
  readonly reserveBytes: number;
  /** Warnings to log. */
  readonly warnings: readonly string[];
}

/**
 * These are shorter than the Go server's 2 s, 2 s and 1 s, with which a fail-over without a hint takes 2 to 4 seconds.
 */
const DEFAULT_TIMEOUTS = { heartbeat: 1000, election: 1000, lease: 800, commit: 100 } as const;

/** Checks all options. Throws StartFailed. */
export function checkOptions(options: RaftOptions): CheckedOptions {
  const warnings: string[] = [];
  const nodeId = chooseNodeId(options, warnings);
  const timeouts = checkTimeouts(options);
  if (options.logSnapshots !== undefined && options.logSnapshots < 1) {
    throw new StartFailed("must retain at least one snapshot");
  }
  if ((options.trailingLogs ?? 0) < 0) {
    throw new StartFailed(`cluster trailing logs cannot be negative: ${options.trailingLogs}`);
  }
  if ((options.logCacheSize ?? 0) < 0) {
    throw new StartFailed(`cluster log cache size cannot be negative: ${options.logCacheSize}`);
  }
  const secret = options.secret ?? "";
  if (secret !== "" && secret.length < 16) {
    throw new StartFailed(`cluster secret is too short (${secret.length} characters): give at least 16`);
  }
  const peers = checkPeers(options, nodeId, warnings);
  return {
    clusterId: options.clusterId,
    nodeId,
    store: { ...options.store, identity: options.store.identity ?? "" },
    bootstrap: options.bootstrap ?? false,
    peers,
    leastNodes: options.leastNodes ?? 0,
    logPath: options.logPath ?? "",
    ownLogPath: options.ownLogPath ?? "",
    ...timeouts,
    sync: options.sync ?? true,
    logCacheSize: options.logCacheSize ?? 512,
    logSnapshots: options.logSnapshots ?? 2,
    snapshotEntries: options.snapshotEntries ?? 8192,
    snapshotBytes: options.snapshotBytes ?? 64 * 1024 * 1024,
    // One entry holds a batch of up to 512 KiB, so the count alone would retain gigabytes.
    trailingBytes: options.trailingBytes ??
      32 * 1024 * 1024 * Math.max(1, (options.trailingLogs ?? 0) / DEFAULT_LIMITS.trailingEntries),
    ...checkSizes(options),
    allowAddRemoveNode: options.allowAddRemoveNode ?? false,
    proceedOnRestoreFailure: options.proceedOnRestoreFailure ?? false,
    raftLogging: options.raftLogging ?? false,
    statusPage: options.statusPage ?? "",
    secret,
    links: options.links ?? true,
    linksListen: options.linksListen ?? { host: "", port: 0 },
    seal: options.seal,
    predecessors: options.predecessors,
    machineBoot: options.machineBoot ?? "",
    reserveBytes: options.reserveBytes ?? RESERVE_BYTES,
    warnings,
  };
}

/** Smaller files would hold little more than their headers. */
const MIN_SEGMENT_BYTES = 256;

function checkSizes(options: RaftOptions): { readonly segmentBytes: number; readonly limits: RaftLimits } {
  const { segmentBytes = SEGMENT_BYTES } = options;
  if (!Number.isSafeInteger(segmentBytes) || segmentBytes < MIN_SEGMENT_BYTES) {
    throw new StartFailed(
      `cluster log segment of ${segmentBytes} bytes is too small: give at least ${MIN_SEGMENT_BYTES}`,
    );
  }
  const limits = { ...DEFAULT_LIMITS, ...options.limits, trailingEntries: options.trailingLogs ?? 10_240 };
  for (const [name, value] of Object.entries(options.limits ?? {})) {
    if (Number.isSafeInteger(value) && value > 0) continue;
    throw new StartFailed(`cluster limit ${name} is ${value}: a whole number above 0 is needed`);
  }
  return { segmentBytes, limits };
}

function chooseNodeId(options: RaftOptions, warnings: string[]): string {
  const { store } = options;
  if (store.recovered && store.nodeId === "" && store.unknown !== true) {
    throw new StartFailed("stan: cannot restart server in clustered mode if it was not previously clustered");
  }
  const given = options.nodeId ?? "";
  if (given !== "") checkName(given, "cluster node ID");
  if (store.nodeId !== "" && given !== "" && given !== store.nodeId) {
    warnings.push(
      `Cluster node ID ${JSON.stringify(given)} is ignored: the store knows this node as ${
        JSON.stringify(store.nodeId)
      }`,
    );
  }
  return store.nodeId !== "" ? store.nodeId : given;
}

function checkName(name: string, what: string): void {
  if (isNodeId(name)) return;
  const start = JSON.stringify(`${name.slice(0, 32)}…`);
  throw new StartFailed(`${what} ${start} is too long: give it ${MAX_ID_BYTES} bytes at most`);
}

function checkTimeouts(options: RaftOptions) {
  const or = (given: Millis | undefined, otherwise: Millis) => given === undefined || given === 0 ? otherwise : given;
  const heartbeatTimeout = or(options.heartbeatTimeout, atMost(options.electionTimeout, DEFAULT_TIMEOUTS.heartbeat));
  const electionTimeout = or(options.electionTimeout, Math.max(DEFAULT_TIMEOUTS.election, heartbeatTimeout));
  const leaseTimeout = or(options.leaseTimeout, Math.min(DEFAULT_TIMEOUTS.lease, heartbeatTimeout));
  const commitTimeout = or(options.commitTimeout, DEFAULT_TIMEOUTS.commit);
  if (heartbeatTimeout < 5) throw new StartFailed("HeartbeatTimeout is too low");
  if (electionTimeout < 5) throw new StartFailed("ElectionTimeout is too low");
  if (commitTimeout < 1) throw new StartFailed("CommitTimeout is too low");
  if (leaseTimeout < 5) throw new StartFailed("LeaderLeaseTimeout is too low");
  if (leaseTimeout > heartbeatTimeout) {
    throw new StartFailed(
      `LeaderLeaseTimeout (${seconds(leaseTimeout)}) cannot be larger than heartbeat timeout (${
        seconds(heartbeatTimeout)
      })`,
    );
  }
  if (electionTimeout < heartbeatTimeout) {
    throw new StartFailed(
      `ElectionTimeout (${seconds(electionTimeout)}) must be equal or greater than Heartbeat Timeout (${
        seconds(heartbeatTimeout)
      })`,
    );
  }
  return { heartbeatTimeout, electionTimeout, leaseTimeout, commitTimeout };
}

function atMost(given: Millis | undefined, otherwise: Millis): Millis {
  return given === undefined || given === 0 ? otherwise : Math.min(given, otherwise);
}

/** Formats a duration as Go does: `2s`, `1.5s`, `100ms`. */
function seconds(millis: Millis): string {
  return millis < 1000 ? `${millis}ms` : `${millis / 1000}s`;
}

function checkPeers(options: RaftOptions, nodeId: string, warnings: string[]): string[] {
  const given = options.peers ?? [];
  if (given.length === 0) return [];
  for (const [i, peer] of given.entries()) {
    if (peer === "") {
      throw new StartFailed(`empty ID in configuration: ${given.map((p) => JSON.stringify(p)).join(" ")}`);
    }
    if (given.indexOf(peer) !== i) throw new StartFailed(`found duplicate ID in configuration: ${peer}`);
    if (peer.includes(",")) {
      warnings.push("Peer name contains ',' make sure you provided an array of peer names, not a string with commas");
    } else checkName(peer, "cluster peer");
  }
  if (nodeId === "") {
    throw new StartFailed(
      "cluster peers are given without a cluster node ID: no node of that list would ever be this one",
    );
  }
  const others = given.filter((peer) => peer !== nodeId).sort();
  if (others.length === 0 && options.bootstrap !== true) {
    warnings.push(
      `the cluster peers name only this node, ${
        JSON.stringify(nodeId)
      }: it forms no cluster of its own, which bootstrap would`,
    );
  }
  return others;
}
