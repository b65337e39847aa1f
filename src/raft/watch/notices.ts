/**
 * Handles the events that operators must know of or that stop this node: another cluster with the same name, another
 * process with this node's id, and removals.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import { type Membership, type MembershipAt, type Notice, votersOf } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { type Presence, younger } from "../members/mod.ts";
import { isShortage } from "../../ports/files.ts";

export interface NoticesDependencies {
  readonly log: Log;
  readonly clock: Clock;
  readonly clusterId: string;
  readonly directory: RaftDirectory;
  self(): Presence;
  /** Surveys until the process with this boot id has replied or turns out to be gone. */
  confirm(boot: string): Promise<unknown>;
  isMember(id: string, incarnation: string): boolean;
  checkLeader(): void;
  die(reason: string, exitCode?: number): void;
}

/** A node that contacted this one can be added for this long. */
const CONTACT_LIFETIME: Millis = 60_000;
const MAX_CONTACTS = 1000;
/** A removed node waits this long before it exits, so that the requester gets its reply. */
const REMOVAL_GRACE: Millis = 50;
/** Processes that started within this interval are ordered by their boot ids. */
const AGE_TOLERANCE: Millis = 200;

export class Notices {
  readonly #deps: NoticesDependencies;
  readonly #logged = new Set<string>();
  readonly #contacts = new Map<string, { readonly incarnation: string; readonly at: Millis }>();
  #members = "";
  #isConfirming = false;

  constructor(deps: NoticesDependencies) {
    this.#deps = deps;
  }

  /** A message was dropped because it is malformed or not for this node. */
  dropped(reason: string): void {
    this.#once(`dropped a message: ${reason}`, (text) => this.#deps.log.warn(text));
  }

  /** Handles another process's presence. `isResponse` is true if it replies to a current survey and so is alive. */
  heard(other: Presence, isResponse: boolean): void {
    const self = this.#deps.self();
    if (other.nodeId === self.nodeId) return this.#sameName(other, self, isResponse);
    if (other.identity !== "" && self.identity !== "" && other.identity !== self.identity) {
      return this.#otherCluster(other.nodeId, other.identity, self.identity);
    }
    if (other.identity === "" && self.identity === "") {
      this.#compareFounders(other.nodeId, other.founders, self.founders);
    }
    if (!this.#deps.isMember(other.nodeId, other.incarnation)) this.#remember(other);
  }

  /** Returns the incarnation with which a non-member was recently seen. */
  contacted(nodeId: string): string | undefined {
    const contact = this.#contacts.get(nodeId);
    return contact !== undefined && this.#deps.clock.now() - contact.at < CONTACT_LIFETIME
      ? contact.incarnation
      : undefined;
  }

  membership({ membership }: MembershipAt): void {
    const line = membership.members.map((member) => member.voter ? member.id : `${member.id} (learner)`).join(", ");
    if (line === this.#members || line === "") return;
    this.#members = line;
    this.#deps.log.notice(`cluster members: ${line}`);
    for (const warning of evenVotersWarning(membership)) this.#once(warning, (text) => this.#deps.log.warn(text));
  }

  fromCore(notice: Notice): void {
    const { log } = this.#deps;
    switch (notice.kind) {
      case "other identity":
        if (notice.ours !== "") this.#otherCluster(notice.peer, notice.theirs, notice.ours);
        return;
      case "other founders":
        return this.#compareFounders(notice.peer, notice.theirs, notice.ours);
      case "other incarnation":
        return log.warn(`node ${JSON.stringify(notice.peer)} comes with an empty cluster log; it has to join again`);
      case "removed":
        return this.#removed(notice.index);
      case "check leader":
        return this.#deps.checkLeader();
      case "transfer aborted":
        return log.warn(`leadership could not be handed to node ${JSON.stringify(notice.target)}`);
      case "learner too slow":
        return log.warn(`node ${JSON.stringify(notice.peer)} does not catch up, and stays without a vote for now`);
      case "log lost":
        return this.#logLost(notice.peer, notice.last, notice.acknowledged);
    }
  }

  /** Handles this node's removal once. After a restart, the node waits to be added again. */
  #removed(index: number): void {
    const { directory, clock, die, log } = this.#deps;
    if (directory.member.removedAt > 0) return;
    try {
      directory.updateMember({ removedAt: index });
    } catch (error) {
      // A full disk is a reason to remove a node. The cluster tells it again after a restart.
      if (!isShortage(error)) throw error;
      log.warn(`Cannot record that this node was removed: ${error.message}`);
    }
    clock.wakeAt(clock.now() + REMOVAL_GRACE, () => die("this node was removed from the cluster", 0));
  }

  #logLost(peer: string, last: number, acknowledged: number): void {
    const { log, directory } = this.#deps;
    const what =
      `the log ends at entry ${last} although entry ${acknowledged} had been acknowledged: the disk went back in time`;
    if (peer === directory.member.nodeId) log.error(`${what}; this node does not vote before it has caught up`);
    else log.error(`node ${JSON.stringify(peer)}: ${what}`);
  }

  #sameName(other: Presence, self: Presence, isResponse: boolean): void {
    const difference = self.age - other.age;
    const weAreYounger = Math.abs(difference) > AGE_TOLERANCE ? difference < 0 : self.boot > other.boot;
    const text = `node ID ${JSON.stringify(self.nodeId)} is in use by another process of this cluster`;
    if (weAreYounger) {
      const remedy = "if that is another node, start this one with an ID of its own and an empty store";
      return isResponse ? this.#deps.die(`${text}: ${remedy}`) : void this.#confirm(other.boot);
    }
    this.#once(text, (line) => this.#deps.log.error(`${line}; it has to stop`));
  }

  /** A message from an earlier process of this node may arrive late, so only a process that replies is a duplicate. */
  async #confirm(boot: string): Promise<void> {
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    await this.#deps.confirm(boot);
    this.#isConfirming = false;
  }

  #otherCluster(peer: string, theirs: string, ours: string): void {
    const { clusterId, log, die } = this.#deps;
    const text = `node ${JSON.stringify(peer)} belongs to another cluster with the ID ${JSON.stringify(clusterId)} ` +
      `(identity ${theirs}, ours is ${ours})`;
    if (younger(ours, theirs)) return die(`${text}, which is older: this node stops. Its data is untouched`);
    this.#once(text, (line) => log.error(`${line}, which is younger: it has to stop`));
  }

  #compareFounders(peer: string, theirs: string, ours: string): void {
    if (theirs === "" || ours === "" || theirs === ours) return;
    this.#deps.die(
      `the cluster peers of node ${JSON.stringify(peer)} are ${theirs}, those of this node are ${ours}: ` +
        `give the same list to all nodes`,
    );
  }

  #remember(other: Presence): void {
    if (this.#contacts.size >= MAX_CONTACTS) this.#contacts.delete(this.#contacts.keys().next().value!);
    this.#contacts.set(other.nodeId, { incarnation: other.incarnation, at: this.#deps.clock.now() });
  }

  #once(text: string, say: (text: string) => void): void {
    if (this.#logged.has(text) || this.#logged.size > 1000) return;
    this.#logged.add(text);
    say(text);
  }
}

/**
 * An even number of voters tolerates no more failures than one voter fewer. It is only temporary while a learner
 * exists.
 */
export function evenVotersWarning({ members }: Membership): string[] {
  const voters = votersOf({ members }).length;
  if (voters === 0 || voters % 2 !== 0 || members.length > voters) return [];
  return [`The cluster has ${voters} voters: an odd number survives as many failures with one node less`];
}
