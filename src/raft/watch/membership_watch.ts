/**
 * Checks this node's membership once per second. A non-member asks to join, and a leader looks for another cluster with
 * the same name.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import { memberOf } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { type Discovery, joinCluster, listedIncarnation, type Presence } from "../members/mod.ts";
import type { RaftNode } from "../node/mod.ts";
import { LogComparison } from "./log_comparison.ts";
import { type LostState, lostState } from "./lost_majority.ts";

export interface MembershipWatchDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly discovery: Discovery;
  readonly bus: MessageBus;
  readonly node: RaftNode;
  readonly directory: RaftDirectory;
  readonly boot: string;
  isMember(): boolean;
  /** Ends the verification of the store's messages. */
  dropUnverified(): Promise<void>;
  stopped(): boolean;
  die(reason: string): void;
}

const ROUND_INTERVAL: Millis = 1000;
const SURVEY_DURATION: Millis = 200;
/** A waiting node logs a warning this often. */
const WARNING_INTERVAL: Millis = 10_000;
/** A lost majority is logged after this many rounds, without waiting for that interval. */
const CERTAIN_ROUNDS = 2;
/** A node that is never idle grows its reserve anyway after this many rounds. */
const BUSY_ROUNDS = 30;
const NOBODY: ReadonlyMap<string, Presence> = new Map();

export class MembershipWatch {
  readonly #deps: MembershipWatchDependencies;
  #cancel: Cancel = () => {};
  #warnedAt: Millis;
  #isJoining = false;
  readonly #logComparison: LogComparison;
  /** The result of the latest round. */
  #lost: LostState | undefined;
  /** The consecutive rounds in which the majority was permanently lost. */
  #finalRounds = 0;
  /** The commit index at the last round. */
  #commit = 0;
  #busyRounds = 0;

  constructor(deps: MembershipWatchDependencies) {
    this.#deps = deps;
    this.#warnedAt = deps.clock.now();
    this.#logComparison = new LogComparison(deps);
  }

  start(): void {
    void this.#round(true);
  }

  stop(): void {
    this.#cancel();
  }

  /** Why there is no leader, if waiting will not help. */
  get lostState(): string | undefined {
    return this.#deps.node.raft.leader === "" ? this.#lost?.text : undefined;
  }

  async #round(first: boolean): Promise<void> {
    const { clock, stopped, node, directory } = this.#deps;
    if (this.#mustJoin()) void this.#join();
    if (node.raft.distrustsLog) await this.#logComparison.run();
    const leaderless = node.raft.leader === "";
    const isEstablished = !first && !leaderless && this.#hasPlace();
    const looksAround = !isEstablished || node.raft.role === "leader";
    const found = looksAround ? await this.#survey(isEstablished) : NOBODY;
    if (stopped()) return;
    if (looksAround) this.#checkPlace(found);
    this.#recordLoss(found);
    if (directory.member.isStoreUnverified && this.#hasCaughtUp()) void this.#deps.dropUnverified();
    this.#growReserve();
    this.#warnWithoutLeader();
    this.#logComparison.endWaiting();
    this.#cancel = clock.wakeAt(clock.now() + ROUND_INTERVAL, () => void this.#round(false));
  }

  /** A stable leader asks only once, because a node that misses the request receives the next round's. */
  #survey(isEstablished: boolean): Promise<Map<string, Presence>> {
    return this.#deps.discovery.survey(SURVEY_DURATION, undefined, isEstablished ? SURVEY_DURATION : undefined);
  }

  /** The reserve grows while the disk is idle, so that its writes do not delay publishers. */
  #growReserve(): void {
    const { node, directory } = this.#deps;
    // The last free space must be left to the work that frees more.
    if (node.lowSpace.isLow || directory.reserve.isWhole || node.isDiskFull) return;
    const { commit } = node.raft.status();
    this.#busyRounds = commit === this.#commit ? 0 : this.#busyRounds + 1;
    this.#commit = commit;
    if (this.#busyRounds === 0 || this.#busyRounds > BUSY_ROUNDS) directory.reserve.grow();
  }

  /** This node has applied its own promotion to voter, which happens only when it has caught up. */
  #hasCaughtUp(): boolean {
    const { node, directory } = this.#deps;
    const { membership, applied } = node.raft.status();
    const self = memberOf(membership.membership, directory.member.nodeId);
    return self?.voter === true && self.incarnation === directory.member.incarnation && applied >= membership.index;
  }

  #hasPlace(): boolean {
    return this.#deps.directory.member.identity !== "" && this.#deps.isMember();
  }

  /** Whether this node is neither a founder nor a member, and was not removed. */
  #mustJoin(): boolean {
    const { directory, node } = this.#deps;
    return !this.#deps.isMember() && directory.member.removedAt === 0 && !node.raft.isBeingRemoved;
  }

  /** Checks only this node's own membership. The notices handle an older cluster with the same name. */
  #checkPlace(found: ReadonlyMap<string, Presence>): void {
    const { directory, isMember } = this.#deps;
    const { nodeId, incarnation, identity, removedAt } = directory.member;
    if (removedAt > 0) return;
    if (identity !== "" && isMember()) return this.#joinIfReplaced(found.values());
    for (const presence of found.values()) {
      if (presence.identity === "" || (identity !== "" && presence.identity !== identity)) continue;
      const known = listedIncarnation(presence.members, nodeId);
      if (known !== "" && known !== incarnation) return void this.#join();
    }
  }

  /**
   * This node's log lists it as a member, but the leader's has another incarnation, because an old disk was restored.
   */
  #joinIfReplaced(found: Iterable<Presence>): void {
    const { node, directory } = this.#deps;
    const { nodeId, incarnation, identity } = directory.member;
    if (node.raft.leader !== "") return;
    for (const presence of found) {
      const leads = presence.identity === identity && presence.leader === presence.nodeId;
      if (!leads || presence.term < node.raft.term) continue;
      const known = listedIncarnation(presence.members, nodeId);
      if (known !== "" && known !== incarnation) return void this.#join(() => node.raft.leader !== "");
    }
  }

  /** Asks to join an existing cluster of which this incarnation is not a member. */
  async #join(enough = () => this.#hasPlace()): Promise<void> {
    if (this.#isJoining) return;
    this.#isJoining = true;
    const { bus, clock, log, directory, boot, die, stopped } = this.#deps;
    const { clusterId, nodeId, incarnation } = directory.member;
    const applicant = () => ({ nodeId, incarnation, boot, identity: directory.member.identity });
    const announce = () => this.#deps.discovery.tell();
    const refusal = await joinCluster({ bus, clock, log, clusterId, announce }, applicant, () => stopped() || enough());
    this.#isJoining = false;
    if (refusal !== undefined && !stopped()) die(`failed to join Raft group ${clusterId}: ${refusal}`);
  }

  /** Nodes that are just starting may briefly appear lost. */
  #recordLoss(found: ReadonlyMap<string, Presence>): void {
    const { node, discovery } = this.#deps;
    this.#lost = node.raft.leader === "" ? lostState([discovery.self, ...found.values()]) : undefined;
    this.#finalRounds = this.#lost?.isFinal === true ? this.#finalRounds + 1 : 0;
  }

  /** Logs a periodic warning while there is no leader. */
  #warnWithoutLeader(): void {
    const { clock, log, node, directory } = this.#deps;
    const now = clock.now();
    if (node.raft.leader !== "" && this.#hasPlace()) this.#warnedAt = now;
    if (now - this.#warnedAt < WARNING_INTERVAL && this.#finalRounds !== CERTAIN_ROUNDS) return;
    this.#warnedAt = now;
    if (directory.member.removedAt > 0) {
      log.warn("this node was removed from the cluster and waits to be added again");
    } else if (node.raft.leader === "") {
      const voters = node.raft.status().membership.membership.members.map((member) => member.id).join(", ");
      const wait = `no leader: waiting for a majority of ${voters === "" ? "the cluster" : voters}`;
      log.warn(this.#lost === undefined ? wait : `${wait}. ${this.#lost.text}`);
    }
  }
}
