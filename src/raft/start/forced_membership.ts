/**
 * Rebuilds a cluster that has permanently lost its majority, offline and at the operator's request. The first node of
 * the list continues alone with its whole log under a new identity. The other listed nodes discard their logs and join
 * it. A lost node can never return as its old incarnation. No other replica of the old history remains, so this is also the
 * only moment at which a node may delete a channel on its own.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Files } from "../../ports/files.ts";
import { type BaseJournal, NotCommitted, type Replica, type Role } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Predecessor } from "../../ports/predecessor.ts";
import type { Random } from "../../ports/random.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import { isNodeId } from "../core/mod.ts";
import { RaftDirectory } from "../disk/mod.ts";
import { drawIdentity } from "../members/mod.ts";
import { checkOptions, type RaftOptions } from "../raft_options.ts";
import { crc32c } from "../wire/mod.ts";
import { refuseStandaloneStore } from "./standalone_store.ts";
import { refuseCorruptStore } from "./store_repair.ts";
import { applyPredecessor, applyWholeLog } from "./whole_log.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

export interface ForcedMembershipPorts {
  readonly files: Files;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * Returns a journal whose start forces the membership on this node's disk. `members` lists the surviving nodes,
 * beginning with the one whose log is kept. `deleted` names channels that are deleted without being loaded.
 * Throws StartFailed, also if the directory is in use.
 */
export function openForcedMembership(
  options: RaftOptions,
  members: readonly string[],
  ports: ForcedMembershipPorts,
  deleted: readonly string[] = [],
): BaseJournal {
  const checked = checkOptions({ ...options, peers: [], bootstrap: false });
  for (const [i, name] of members.entries()) {
    if (!isNodeId(name)) throw new StartFailed(`cluster_force_members: ${JSON.stringify(name)} is no node ID`);
    if (members.indexOf(name) !== i) throw new StartFailed(`cluster_force_members: ${name} is listed twice`);
  }
  const directory = new RaftDirectory(ports.files, ports.random, checked);
  return new ForcedMembership(directory, members, checked.store.apart === true, ports, deleted);
}

class ForcedMembership implements BaseJournal {
  readonly nodeId: string;
  readonly commitsAtOnce = 1;
  readonly mayServe = false;
  readonly role: Role = "Follower";
  readonly logPath: string;
  readonly #directory: RaftDirectory;
  readonly #members: readonly string[];
  readonly #deleted: readonly string[];
  readonly #isSeparate: boolean;
  readonly #ports: ForcedMembershipPorts;

  constructor(
    directory: RaftDirectory,
    members: readonly string[],
    isSeparate: boolean,
    ports: ForcedMembershipPorts,
    deleted: readonly string[],
  ) {
    this.#deleted = deleted;
    this.nodeId = directory.member.nodeId;
    this.logPath = directory.logPath;
    this.#directory = directory;
    this.#members = members;
    this.#isSeparate = isSeparate;
    this.#ports = ports;
  }

  async start(replica: Replica): Promise<void> {
    const directory = this.#directory;
    const { log, random } = this.#ports;
    const { member } = directory;
    if (directory.stateLoss !== undefined && this.#isFirst) {
      const { text } = directory.stateLoss;
      throw new StartFailed(`${text}; the first node of the list needs an intact log: name another one first`);
    }
    if (this.#isSeparate && (!this.#isFirst || directory.predecessor !== undefined)) refuseStandaloneStore(directory);
    if (directory.predecessor !== undefined) return await this.#inherit(directory.predecessor, replica);
    const old = member.identity !== "" ? member.identity : directory.stateLoss?.identity ?? "";
    if (old === "") throw new StartFailed(`${directory.path}: this node was no member of a cluster: start it as usual`);
    if (!this.#members.includes(this.nodeId)) {
      throw new StartFailed(
        `this is node ${this.nodeId}, which is not among ${this.#members.join(", ")}: list the nodes that are left, ` +
          `the one with the longest log first; to have this one join them, wipe it`,
      );
    }
    // The identity does not depend on the deletions, because a run that lacks memory is repeated with further ones.
    const isDone = member.former.some((one) => forcedIdentity(one, this.#members) === old);
    if (this.#isFirst && !member.forcing) {
      for (const channel of this.#deleted) this.#checkDeletion(replica, channel, isDone);
    }
    const identity = isDone ? old : forcedIdentity(old, this.#members);
    if (this.#isFirst && (!isDone || member.forcing)) await this.#goOn(identity, replica);
    else if (!isDone) directory.renew(new Nuid(random).next(), identity);
    await replica.belongTo(identity);
    directory.markStopped();
    log.notice(
      isDone && !member.forcing
        ? `the membership was forced with this list before: nothing to do`
        : `the cluster's identity is ${identity} from now on: start node ${this.#members[0]} first, the others join it`,
    );
  }

  commit(): Promise<never> {
    return Promise.reject(new NotCommitted("not-leader", "the membership of this node is being forced"));
  }

  report(): void {}
  restate(): void {}
  flushReports(): void {}

  stop(): Promise<void> {
    this.#directory.close();
    return Promise.resolve();
  }

  get #isFirst(): boolean {
    return this.#members[0] === this.nodeId;
  }

  #checkDeletion(replica: Replica, channel: string, isDone: boolean): void {
    const isStored = replica.omissions?.isStored(channel) === true;
    if (isStored !== isDone) return;
    const name = JSON.stringify(channel);
    throw new StartFailed(
      isDone
        ? `cluster_force_delete: this list was forced before: to delete ${name}, ` +
          "reorder or shorten cluster_force_members after its first node, and run each node with the new list"
        : `cluster_force_delete: this node has no channel ${name}: a stream's channel is usually "$JS.<name>"`,
    );
  }

  /**
   * A Go cluster has lost its majority, so this node's Go log is imported alone. The Go server's files stay until the
   * end, so an interrupted import can be repeated.
   */
  async #inherit(predecessor: Predecessor, replica: Replica): Promise<void> {
    const directory = this.#directory;
    const { clock, random, log } = this.#ports;
    if (this.#deleted.length > 0) throw new StartFailed("cluster_force_delete is not for the state of a Go cluster");
    if (!this.#isFirst || this.#members.length > 1) {
      throw new StartFailed(
        `the state of a Go cluster can be taken over from one node alone: name only the one whose log goes furthest ` +
          `("nats-streaming-server inspect" tells); the others join it once their directories are moved away`,
      );
    }
    refuseCorruptStore(replica);
    const identity = drawIdentity(Number(clock.wall() / 1_000_000n), (bytes) => random.fill(bytes));
    directory.beginForcing(identity);
    await applyPredecessor(predecessor, replica, log);
    const state = await replica.snapshot();
    await replica.settle();
    // This node's own log begins after the snapshot.
    directory.wal.restart(1, Math.max(1, predecessor.term));
    await directory.replacePast(identity, state);
    await replica.belongTo(identity);
    const place = directory.endInheritance();
    directory.markStopped();
    log.notice(
      `node ${this.nodeId} goes on with the Go cluster's state alone: start it, then the others. ${place} has the old log`,
    );
  }

  /** Applies the whole log, because no other node is left to say what was committed. */
  async #goOn(identity: string, replica: Replica): Promise<void> {
    const directory = this.#directory;
    const { log } = this.#ports;
    refuseCorruptStore(replica);
    const { deleting = [] } = directory.member;
    if (deleting.some((channel, i) => channel !== this.#deleted[i])) {
      throw new StartFailed(
        `cluster_force_delete: an earlier run was interrupted: begin the list with ${deleting.join()}`,
      );
    }
    directory.beginForcing(identity, this.#deleted);
    for (const channel of this.#deleted) {
      const isStored = replica.omissions?.isStored(channel) === true;
      await replica.omissions?.delete(channel);
      log.notice(`${isStored ? "deleted" : "the store has no"} ${channelLabel(channel)}`);
    }
    directory.chooseSnapshot((state) => replica.lacks(state), true);
    const summary = directory.summary();
    const { wal } = directory;
    await applyWholeLog(directory, replica, this.#ports);
    log.notice(`applied the log up to entry ${summary.lastIndex} of term ${wal.lastTerm}`);
    const state = await replica.snapshot();
    await replica.settle();
    await directory.replacePast(identity, state);
  }
}

/**
 * Returns the same identity on every listed node. It is older than the one it replaces, so a node that still has the
 * old identity stops when the two meet.
 */
export function forcedIdentity(old: string, members: readonly string[]): string {
  const born = (parseInt(old.slice(0, 12), 16) - 1).toString(16).padStart(12, "0");
  const text = new TextEncoder();
  let digits = "";
  for (let i = 0; digits.length < 20; i++) {
    digits += crc32c(text.encode(`${i} ${old} ${members.join(" ")}`)).toString(16).padStart(8, "0");
  }
  return born + digits.slice(0, 20);
}
