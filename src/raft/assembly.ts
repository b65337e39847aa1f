/** Wires the components of one node. A component knows the others only through the dependencies passed here. */
import type { DecisionObserver, FetchResult, Replica } from "../ports/journal.ts";
import type { MessageVisitor } from "../ports/store.ts";
import { definedBytes } from "../protocol/disk_budget.ts";
import type { Awaitable, Millis } from "../protocol/units.ts";
import {
  type Entry,
  foundersMembership,
  type LogSummary,
  type MembershipAt,
  type RoleChange,
  votersOf,
} from "./core/mod.ts";
import type { RaftDirectory } from "./disk/mod.ts";
import { drawIdentity, MembershipService, type Presence } from "./members/mod.ts";
import {
  EntryApplier,
  fullStoreText,
  type Proposals,
  RaftNode,
  ReadIndex,
  Snapshotter,
  StateDigests,
} from "./node/mod.ts";
import {
  Backfill,
  BulkClient,
  BulkService,
  ChannelLifetimes,
  fetchFromPeers,
  SnapshotTransfer,
  type WantedMessages,
} from "./snapshots/mod.ts";
import { AgreedTime, Alarms, Clocks, Divergence, LeaderProbe, MembershipWatch, type Notices } from "./watch/mod.ts";
import type { Inheritance } from "./inheritance/mod.ts";
import type { Transport } from "./wire/mod.ts";
import type { CheckedOptions } from "./raft_options.ts";
import type { Links } from "./network.ts";
import type { RaftPorts } from "./ports.ts";
import type { Roster } from "./roster.ts";

/** The dependencies of a node's components, and the events that they raise. */
export interface AssemblyContext {
  readonly options: CheckedOptions;
  readonly ports: Pick<RaftPorts, "clock" | "random" | "log">;
  readonly directory: RaftDirectory;
  readonly links: Links;
  readonly roster: Roster;
  readonly replica: Replica;
  readonly observer: DecisionObserver | undefined;
  readonly proposals: Proposals;
  readonly notices: Notices;
  readonly inheritance: Inheritance;
  /** Distinguishes this process from other processes with the same node id. */
  readonly boot: string;
  readonly beforeRead: () => Awaitable<void>;
  readonly end: NodeEnd;
  readonly events: NodeEvents;
}

/** The ways in which a node stops. */
export interface NodeEnd {
  stopped(): boolean;
  failed(error: unknown): void;
  die(reason: string): void;
  /** This node's state has diverged from the cluster's. */
  diverged(reason: string): void;
}

export interface NodeEvents {
  roleChange(change: RoleChange): void;
  /** Called after each turn. `leading` is true once this node leads and has applied its term's first entry. */
  turned(leading: boolean): void;
  membershipChange(membership: MembershipAt): void;
  /** The cluster's identity became known. */
  identity(identity: string): void;
}

/** The components of a running node. */
export interface Assembly {
  readonly node: RaftNode;
  readonly transport: Transport;
  readonly applier: EntryApplier;
  readonly readIndex: ReadIndex;
  readonly snapshotter: Snapshotter;
  readonly bulkService: BulkService;
  readonly membershipService: MembershipService;
  readonly leaderProbe: LeaderProbe;
  readonly membershipWatch: MembershipWatch;
  readonly digests: StateDigests;
  readonly divergence: Divergence;
  fetchFromPeers(wanted: WantedMessages, visit: MessageVisitor): Promise<FetchResult>;
  readonly alarms: Alarms;
  /** Another process has announced its presence. */
  heard(other: Presence, askedAt: Millis | undefined): void;
  readonly time: AgreedTime;
}

/** Returns the membership at the start of the log. */
export function firstMembership(summary: LogSummary, founders: readonly string[]): MembershipAt {
  return summary.snapshot?.membership ?? { index: 0, membership: foundersMembership(founders) };
}

/** Throws StartFailed if the log is unusable. The request handlers run at once; nothing else is started. */
export function assemble(context: AssemblyContext, summary: LogSummary): Assembly {
  const { options, directory, links: { transport, bulk }, replica, roster } = context;
  const { clock, random, log } = context.ports;
  const { stopped, failed } = context.end;
  const { member, snapshots } = directory;
  const { clusterId } = options;
  const identity = () => directory.member.identity;
  const recoveredEnd = { index: directory.wal.lastIndex, term: directory.wal.lastTerm };
  const node = makeNode(context, summary, () => snapshotter, () => leaderProbe);
  const digests = new StateDigests(replica.digestScheme);
  const isRecovered = ({ index, term }: Entry) => index <= recoveredEnd.index && term <= recoveredEnd.term;
  const applier: EntryApplier = new EntryApplier(
    replica,
    context.proposals,
    clock,
    firstMembership(summary, member.founders),
    {
      applied(entry, count, bytes) {
        digests.record(entry.index, replica.digest);
        node.applied(entry);
        // With a snapshot, the next start need not import the state again.
        if (entry.kind === "inheritance") void snapshotter.take(entry.index);
        else snapshotter.applied(entry, count, bytes);
      },
      decided(entry, operations, outcomes) {
        node.lowSpace.stateGrew(definedBytes(operations));
        context.observer?.applied(operations, outcomes, isRecovered(entry));
      },
      replied: (entry, keys) => isRecovered(entry) ? undefined : context.observer?.replied(keys),
      beforeLongEntry: () => node.beforeLongEntry(),
      afterLongEntry: (took) => node.afterLongEntry(took),
      deleting: (index) => node.persistCommitIndex(index),
      inherit: (payload) => context.inheritance.apply(payload, replica, snapshotter.ownSource),
      freeSpace: (failure) => node.lowSpace.spend(failure),
      full(reason) {
        if (reason !== undefined) log.error(fullStoreText(reason));
        node.setDisk("store", reason === undefined ? "ok" : "full");
      },
      failed,
    },
  );
  const client = makeBulkClient(context, node);
  const transfer = new SnapshotTransfer({ client, snapshots, clusterId, log, stopped });
  const backfill = new Backfill({
    ...{ client, replica, clock, log, stopped },
    proceedOnFailure: options.proceedOnRestoreFailure,
    lost: (text) => directory.report.lost(text),
    wantedIndex: (): number => snapshotter.wantedIndex,
  });
  const lifetimes = new ChannelLifetimes(() => directory.wal);
  const bulkService = new BulkService({
    ...{ bus: bulk, clusterId, nodeId: member.nodeId, replica, snapshots, clock, identity, lifetimes },
    stateIndex: (): number => snapshotter.isUsable ? Math.max(snapshotter.lastIndex, applier.applied) : 0,
    work: () => directory.wal.lastIndex,
  });
  const snapshotter = new Snapshotter({
    ...{ options, directory, node, applier, replica, transfer, backfill },
    ...{ clock, random, log, stopped, failed, digests },
    pinned: () => bulkService.pinned,
    installed: () => {
      if (context.inheritance.isOpen) context.inheritance.end(replica).catch(failed);
    },
    isDeleted: (channel, incarnation) =>
      (lifetimes.deletion(channel, incarnation) ?? Infinity) <= node.raft.status().commit,
  });
  const membershipService = makeMembershipService(context, node);
  const leaderProbe: LeaderProbe = makeLeaderProbe(context, node);
  const membershipWatch = makeMembershipWatch(context, node, snapshotter);
  const divergence = makeDivergence(context, node, digests);
  const clocks = new Clocks(clock, log);
  const { nodeId } = member;
  const voters = () => votersOf(context.roster.newest.membership);
  const { discovery } = context.links;
  const time = new AgreedTime({ clock, self: nodeId, discovery, voters });
  const { losses } = directory.report;
  const alarms = new Alarms({ clock, nodeId, node, replica, divergence, membershipWatch, clocks, discovery, losses });
  const readIndex = new ReadIndex({
    ...{ bus: context.links.control, clock, clusterId, nodeId, incarnation: member.incarnation, boot: context.boot },
    ...{ node, applier, transport, stopped, prepare: context.beforeRead },
  });
  return {
    ...{ node, transport, applier, readIndex, snapshotter, digests },
    ...{ bulkService, membershipService, leaderProbe, membershipWatch, divergence, alarms },
    fetchFromPeers: (wanted, visit) => fetchFromPeers(client, wanted, visit),
    heard(other, askedAt) {
      divergence.heard(other);
      if (!roster.has(other.nodeId, other.incarnation)) return;
      clocks.heard(other.nodeId, other.wall);
      if (askedAt !== undefined) {
        time.reported(other, askedAt);
        time.heard(other, askedAt);
      }
      alarms.heard(other);
    },
    time,
  };
}

/** Whether the core is in the leader role. */
function leads({ raft }: RaftNode, { stopped }: NodeEnd): boolean {
  return !stopped() && raft.role === "leader";
}

function makeNode(
  context: AssemblyContext,
  summary: LogSummary,
  snapshotter: () => Snapshotter,
  leaderProbe: () => LeaderProbe,
): RaftNode {
  const { options, directory, links: { transport }, ports: { clock, random, log }, events } = context;
  const node: RaftNode = new RaftNode({
    ...{ options, directory, summary, transport, clock, random, log },
    founders: directory.member.founders,
    storeReserve: context.replica.reserve,
    memory: context.replica.memory,
    newIdentity: drawIdentity(Number(clock.wall() / 1_000_000n), (bytes) => random.fill(bytes)),
    events: {
      role: (change) => events.roleChange(change),
      turned(leading) {
        if (node.isDiskFull) context.observer?.mayMissReplies();
        events.turned(leading);
      },
      membership: (membership) => events.membershipChange(membership),
      identity: (identity) => events.identity(identity),
      install: (from, mark) => void snapshotter().install(from, mark),
      ticked() {
        snapshotter().tick();
        leaderProbe().check();
      },
      notice: (notice) => context.notices.fromCore(notice),
      failed: (error) => context.end.failed(error),
    },
  });
  return node;
}

function makeBulkClient(context: AssemblyContext, node: RaftNode): BulkClient {
  const { directory, links: { transport }, ports: { clock } } = context;
  const { clusterId, nodeId } = directory.member;
  return new BulkClient({
    ...{ transport, clock, clusterId, nodeId },
    identity: () => directory.member.identity,
    membership: () => context.roster.newest,
    leader: () => node.raft.leader,
  });
}

function makeMembershipWatch(context: AssemblyContext, node: RaftNode, snapshotter: Snapshotter): MembershipWatch {
  const { links: { control: bus, discovery }, ports: { clock, log }, directory, boot, roster, end } = context;
  return new MembershipWatch({
    ...{ bus, clock, log, discovery, node, directory, boot, stopped: end.stopped },
    isMember: () => roster.hasThisNode,
    dropUnverified: () => snapshotter.dropUnverified(),
    die: end.die,
  });
}

function makeLeaderProbe(context: AssemblyContext, node: RaftNode): LeaderProbe {
  const { links: { transport, direct }, ports: { clock }, options, end } = context;
  return new LeaderProbe({
    ...{ transport, clock, direct },
    leader: () => leads(node, end) ? "" : node.raft.leader,
    heardAt: () => Math.max(node.leaderContactAt, node.leaderMayBeBusyUntil),
    gone: (leader) => node.update((raft) => raft.leaderGone(leader)),
  }, { suspicious: Math.max(100, options.heartbeatTimeout * 0.15), silenced: options.leaseTimeout * 0.9 });
}

function makeDivergence(context: AssemblyContext, node: RaftNode, digests: StateDigests): Divergence {
  const { directory, ports: { clock, log }, roster, end } = context;
  return new Divergence({
    ...{ digests, clock, log },
    member: () => directory.member,
    leader: () => ({ id: node.raft.leader, term: node.raft.term }),
    isMember: (id, incarnation) => roster.has(id, incarnation),
    voters: () => votersOf(node.raft.status().membership.membership),
    diverged: end.diverged,
  });
}

function makeMembershipService(context: AssemblyContext, node: RaftNode): MembershipService {
  const { options, directory, links: { control: bus, operators }, ports: { clock, log }, end } = context;
  return new MembershipService({
    ...{ bus, operators, clock, log, stopped: end.stopped },
    clusterId: options.clusterId,
    nodeId: directory.member.nodeId,
    boot: context.boot,
    allowAddRemoveNode: options.allowAddRemoveNode,
    change: (change) => node.update((raft) => raft.changeMembership(change)),
    status: () => node.raft.status(),
    leads: () => leads(node, end),
    contacted: (id) => context.notices.contacted(id),
  });
}
