/**
 * The life cycle of one cluster node. It starts the components in order, and stops for good when continuing is unsafe.
 */
import { sleep } from "../ports/clock.ts";
import { FileFailed } from "../ports/files.ts";
import type {
  ClusterJournal,
  DecisionObserver,
  FetchResult,
  FollowerReads,
  MemberChange,
  Replica,
  Role,
} from "../ports/journal.ts";
import { StoreFailed } from "../ports/store.ts";
import { StartFailed, Text } from "../protocol/errors.ts";
import type { Awaitable, Millis } from "../protocol/units.ts";
import type { DataKind, ProposalResult, RoleChange } from "./core/mod.ts";
import type { RaftDirectory } from "./disk/mod.ts";
import type { Presence } from "./members/mod.ts";
import { HEARTBEATS_PER_TIMEOUT, type Proposals } from "./node/mod.ts";
import { repairStore } from "./start/mod.ts";
import { announcedReport, Notices, unresponsivePeers } from "./watch/mod.ts";
import { Announcements } from "./announcements.ts";
import { assemble, type Assembly, firstMembership } from "./assembly.ts";
import { Leadership } from "./leadership.ts";
import { type Links, Network } from "./network.ts";
import type { CheckedOptions } from "./raft_options.ts";
import { Inheritance } from "./inheritance/mod.ts";
import type { RaftPorts } from "./ports.ts";
import { presenceOf, rejoiningPresence } from "./presence.ts";
import { Roster } from "./roster.ts";
import { Startup } from "./startup.ts";
import { type RaftJournalStatus, statusOf } from "./status.ts";
import { Feature, OPERATIONS_VERSION, supports } from "../protocol/features.ts";

/** A leader steps down after a disk stall of this length, because an election takes less time. */
const MAX_STALL: Millis = 300;

export interface ClusterEvents {
  /** This node is no longer the leader. */
  follow(): void;
  /** The node's loop has ended a turn. */
  turned(): void;
  /** This node has failed and must stop. */
  failed(): void;
}

export class Cluster {
  readonly #options: CheckedOptions;
  readonly #ports: RaftPorts;
  readonly #directory: RaftDirectory;
  readonly #proposals: Proposals;
  readonly #events: ClusterEvents;
  readonly #boot: string;
  readonly #startedAt: number;
  readonly #notices: Notices;
  readonly #network: Network;
  readonly #inheritance: Inheritance;
  readonly #startup: Startup;
  readonly leadership: Leadership;
  observer: DecisionObserver | undefined;
  #beforeRead: () => Awaitable<void> = () => {};
  #replica: Replica | undefined;
  #running: Assembly | undefined;
  readonly #roster: Roster;
  #stopped = false;
  /** The number of terms that began since the start. */
  #elections = 0;
  readonly #announcements: Announcements;
  #seenTerm = 0;

  constructor(
    options: CheckedOptions,
    ports: RaftPorts,
    directory: RaftDirectory,
    proposals: Proposals,
    events: ClusterEvents,
  ) {
    this.#options = options;
    this.#ports = ports;
    this.#directory = directory;
    this.#proposals = proposals;
    this.#events = events;
    this.#roster = new Roster(directory);
    this.#announcements = new Announcements(this.#roster);
    this.#startedAt = ports.clock.now();
    const boot = new Uint8Array(8);
    ports.random.fill(boot);
    this.#boot = Array.from(boot, (byte) => byte.toString(16).padStart(2, "0")).join("");
    this.#notices = new Notices({
      log: ports.log,
      clock: ports.clock,
      clusterId: options.clusterId,
      directory,
      self: () => this.#presence(),
      confirm: (boot) => this.#network.confirm(boot),
      isMember: (id, incarnation) => this.#roster.has(id, incarnation),
      checkLeader: () => this.#running?.leaderProbe.probe(),
      die: (reason, code) => this.die(reason, code),
    });
    this.#inheritance = new Inheritance({
      directory,
      clock: ports.clock,
      log: ports.log,
      stopped: () => this.#stopped,
    });
    this.#network = new Network({
      options,
      ports,
      nodeId: directory.member.nodeId,
      boot: this.#boot,
      self: () => this.#presence(),
      heard: (other, askedAt) => this.#heard(other, askedAt),
      message: (message) => {
        if (this.#announcements.needsSurvey(message.from, ports.clock)) void this.#network.survey();
        if (this.#inheritance.mayHear(message)) this.#running?.node.receive(message);
      },
      readFrame: (frame, from) => this.#running?.readIndex.receive(frame, from),
      batchEnded: () => {
        this.#running?.node.endReplies();
        this.#running?.readIndex.endBatch();
      },
      dropped: (reason) => this.#notices.dropped(reason),
      identity: () => directory.member.identity,
      isMember: (id, incarnation) => this.#roster.has(id, incarnation),
      linkBroken: (id) => this.#running?.leaderProbe.linkBroken(id),
    });
    this.#startup = new Startup({
      ...{ options, ports, directory, network: this.#network, boot: this.#boot },
      stopped: () => this.#stopped,
      run: (replica, links) => this.#run(replica, links),
      failed: (error) => this.#failed(error),
    });
    this.leadership = new Leadership({
      ...{ clock: ports.clock, network: this.#network, proposals, inheritance: this.#inheritance },
      running: () => this.#running,
      replica: () => this.#replica,
      stopped: () => this.#stopped,
      replies: async (member) => (await this.#silentPeers(member)).length === 0,
      follow: () => events.follow(),
      failed: (error) => this.#failed(error),
    });
  }

  async start(replica: Replica): Promise<void> {
    try {
      this.#replica = replica;
      await this.#startup.begin(replica);
    } catch (error) {
      this.#directory.report.tell(this.#ports.log, true);
      await this.#tearDown();
      throw error;
    }
  }

  get role(): Role {
    if (this.#stopped) return "Shutdown";
    const role = this.#running?.node.raft.role ?? "follower";
    if (role === "leader") return "Leader";
    return role === "follower" ? "Follower" : "Candidate";
  }

  get isTransferring(): boolean {
    return !this.#stopped && this.#running?.node.raft.isTransferring === true;
  }

  propose(kind: DataKind, payloads: readonly Uint8Array[]): ProposalResult {
    if (this.#stopped || this.#running === undefined) return { kind: "refused", reason: "not leader" };
    return this.#running.node.propose(kind, payloads);
  }

  /** Admits messages into the disks, while this node runs. */
  get space(): Assembly["node"]["lowSpace"] | undefined {
    return this.#stopped ? undefined : this.#running?.node.lowSpace;
  }

  /** Ends a batch of proposals, so that they are written and sent together. */
  endBatch(): void {
    this.#running?.node.endBatch();
  }

  confirm(): Promise<boolean> {
    return this.#running?.readIndex.confirm() ?? Promise.resolve(false);
  }

  unresponsiveMembers(): Promise<readonly string[]> {
    const silent = this.#silentPeers();
    return this.#running?.alarms.examine(silent) ?? silent;
  }

  #silentPeers(only?: string): Promise<readonly string[]> {
    const peers = () => this.#running?.node.raft.status().peers.filter(({ id }) => id === (only ?? id)) ?? [];
    return unresponsivePeers(peers, this.#ports.clock, this.#options.heartbeatTimeout / HEARTBEATS_PER_TIMEOUT);
  }

  get followerReads(): FollowerReads {
    const readIndex = this.#stopped ? undefined : this.#running?.readIndex;
    return {
      isAvailable: readIndex?.isAvailable === true && this.#running?.node.keepsUp === true,
      catchUp: () => readIndex?.catchUp() ?? Promise.resolve(false),
      beforeRead: (prepare) => this.#beforeRead = prepare,
    };
  }

  /** Whether this node holds the lease and every other voter currently reports a full disk. */
  get areAllDisksFull(): boolean {
    return this.leadership.mayServe && this.#running!.node.arePeerDisksFull;
  }

  knownSince(nodeId: string): Millis | undefined {
    return this.#announcements.knownSince(nodeId);
  }

  get outdatedMembers(): readonly string[] {
    const { members } = this.#roster.newest.membership;
    return members.filter(({ id }) => !supports({ version: this.#versionOf(id) }, Feature.jetStream)).map(({ id }) =>
      id
    );
  }

  get operationsVersion(): number {
    const announced = Math.min(...this.#roster.newest.membership.members.map(({ id }) => this.#versionOf(id)));
    // A member that is down has announced nothing to a new leader, and no member is ever downgraded.
    return Math.min(OPERATIONS_VERSION, Math.max(announced, this.#replica?.provenVersion ?? 0));
  }

  #versionOf(id: string): number {
    if (id === this.#directory.member.nodeId) return OPERATIONS_VERSION;
    return this.#announcements.of(id)?.operations ?? Feature.jetStream;
  }

  status(): Omit<RaftJournalStatus, "role" | "nodeId"> {
    return {
      ...statusOf(this.#directory, this.#running, this.#roster.newest),
      elections: this.#elections,
      statusPageOf: (id) => this.#announcements.of(id)?.statusPage ?? "",
    };
  }

  async fetchFromPeers(
    ...[channel, incarnation, from, to, visit]: Parameters<ClusterJournal["recall"]>
  ): Promise<FetchResult> {
    return await this.#running?.fetchFromPeers({ channel, incarnation, from, to }, visit) ?? { kind: "unknown" };
  }

  changeMembers(what: MemberChange, nodeId: string, force: boolean): Promise<string | undefined> {
    return this.#running?.membershipService.order(what, nodeId, force) ?? Promise.resolve(Text.notLeader);
  }

  /** See {@link ClusterJournal.standsStill}. */
  diskStalled(since: Millis): void {
    const lasting = this.#ports.clock.now() - since >= Math.min(MAX_STALL, this.#options.leaseTimeout / 2);
    if (!this.#stopped) this.#running?.node.diskStalled(lasting);
  }

  get agreedTime(): ClusterJournal["agreedTime"] {
    return this.#running?.time.bounds;
  }

  get timeReports(): ClusterJournal["timeReports"] {
    return this.#running?.time.reports ?? [];
  }

  /** Steps down, syncs the log and releases all resources. Idempotent. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    const running = this.#running;
    running?.node.update((raft) => raft.leave());
    running?.node.turn();
    this.#stopped = true;
    this.leadership.end();
    running?.applier.hurry();
    await Promise.race([this.#network.flush(), sleep(this.#ports.clock, 200)]);
    await Promise.race([running?.applier.hold(), sleep(this.#ports.clock, 1000)]);
    try {
      running?.node.stop();
      this.#directory.markStopped();
    } catch (error) {
      this.#ports.log.error(`cluster log: this stop is not an orderly one: ${(error as Error).message}`);
    }
    await this.#tearDown();
  }

  /** Stops serving at once and ends the process, because continuing is unsafe. */
  die(reason: string, exitCode = 1): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#events.failed();
    this.leadership.end();
    this.#running?.node.abandon();
    const end = () => this.#ports.onFatal(reason, exitCode);
    const flushed = Promise.race([this.#network.flush(), sleep(this.#ports.clock, 100)]);
    void flushed.then(() => this.#tearDown()).then(end, end);
  }

  async #run(replica: Replica, links: Links): Promise<void> {
    const directory = this.#directory;
    repairStore(directory, replica);
    this.#belongTo(directory.member.identity);
    const running = this.#assemble(replica, links);
    this.#running = running;
    await links.transport.ready();
    running.node.start(running.applier);
    void running.snapshotter.recover();
    running.membershipWatch.start();
    running.time.start();
    // While the import is open, a snapshot can only hold the imported state.
    if (directory.snapshot !== undefined && this.#inheritance.isOpen) await this.#inheritance.end(replica);
  }

  /** Records the cluster's identity in the store. */
  #belongTo(identity: string): void {
    if (identity === "" || this.#inheritance.isOpen) return;
    Promise.resolve(this.#replica?.belongTo(identity)).catch((error: unknown) => this.#failed(error));
  }

  #assemble(replica: Replica, links: Links): Assembly {
    const directory = this.#directory;
    const summary = directory.summary();
    const newest = summary.memberships.at(-1) ?? firstMembership(summary, directory.member.founders);
    this.#roster.begin(newest);
    this.#notices.membership(newest);
    const running = assemble({
      ...{ options: this.#options, ports: this.#ports, directory, links, roster: this.#roster, replica },
      ...{ proposals: this.#proposals, notices: this.#notices, inheritance: this.#inheritance, boot: this.#boot },
      observer: this.observer,
      beforeRead: () => this.#beforeRead(),
      end: {
        stopped: () => this.#stopped,
        failed: (error) => this.#failed(error),
        die: (reason) => this.die(reason),
        diverged: (reason) => this.#diverged(reason),
      },
      events: {
        roleChange: (change) => this.#roleChange(change),
        turned: (leading) => {
          this.leadership.turned(leading);
          this.#events.turned();
        },
        membershipChange: (membership) => {
          this.#roster.change(membership);
          this.#notices.membership(membership);
        },
        identity: (identity) => {
          directory.updateMember({ identity });
          this.#belongTo(identity);
        },
      },
    }, summary);
    this.#seenTerm = running.node.raft.term;
    return running;
  }

  #roleChange(change: RoleChange): void {
    // Several terms may have passed since the last call.
    this.#elections += change.term - this.#seenTerm;
    this.#seenTerm = change.term;
    if (this.#options.raftLogging) {
      this.#ports.log.notice(`raft: ${change.role} in term ${change.term}, leader ${JSON.stringify(change.leader)}`);
    }
    this.#running?.readIndex.abort();
    this.leadership.roleChange(change);
  }

  /** A node that has lost its state is not a member, so it only watches for another process with its id. */
  #heard(other: Presence, askedAt: Millis | undefined): void {
    if (this.#directory.stateLoss !== undefined && other.nodeId !== this.#directory.member.nodeId) return;
    this.#inheritance.heard(other);
    this.#notices.heard(other, askedAt !== undefined);
    this.#announcements.heard(other);
    this.#announcements.heardProcess(other, this.#ports.clock.now());
    if (!this.#stopped) this.#running?.heard(other, askedAt);
  }

  /** The next start quarantines this node's state and fetches it again from the other nodes. */
  #diverged(reason: string): void {
    if (this.#stopped) return;
    this.#directory.updateMember({ renewal: "due" });
    this.die(
      `${reason}: this node stops. Started again, it sets its cluster log aside and gets everything from the others`,
    );
  }

  #presence(): Presence {
    const age = Math.floor(this.#ports.clock.now() - this.#startedAt);
    const { member, stateLoss } = this.#directory;
    if (stateLoss !== undefined) return rejoiningPresence(member, this.#boot, age);
    return presenceOf(this.#directory, this.#running, this.#roster.newest.membership, {
      boot: this.#boot,
      bootstrapping: this.#startup.isDeciding && this.#options.bootstrap,
      age,
      wall: Number(this.#ports.clock.wall() / 1_000_000n),
      time: announcedReport(this.#replica?.timeReport, this.#ports.clock.now()),
      isMember: this.#roster.hasThisNode,
      messages: () => this.#replica?.messageCount ?? 0,
      statusPage: this.#options.statusPage,
      link: this.#network.linkOffer,
    });
  }

  #failed(error: unknown): void {
    if (error instanceof FileFailed || error instanceof StoreFailed || error instanceof StartFailed) {
      return this.die(`cluster log: ${error.message}`);
    }
    this.die(`cluster log: ${error instanceof Error ? error.stack ?? error.message : String(error)}`);
  }

  async #tearDown(): Promise<void> {
    this.#stopped = true;
    const running = this.#running;
    running?.readIndex.close();
    running?.leaderProbe.stop();
    running?.membershipWatch.stop();
    running?.time.stop();
    running?.membershipService.close();
    running?.bulkService.close();
    running?.applier.stop();
    running?.node.abandon();
    await this.#network.close();
    this.#directory.close();
  }
}
