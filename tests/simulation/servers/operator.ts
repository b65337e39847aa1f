/**
 * The simulated operator: restarts stopped nodes, follows the remedies in error messages, and adds removed nodes again.
 * It also tracks disks that lost data, because a cluster survives only one of those at a time.
 */
import type { Millis } from "../../../src/protocol/units.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { Violation } from "../simulation.ts";
import type { Host } from "./host.ts";
import type { ServerSimulation } from "./server_simulation.ts";

/** Matches startup errors that tell the operator to remove the node's data. */
export const BEYOND_REPAIR =
  /unable to recover|damaged|Move this directory|cannot be read|is empty|edited|checksum|corrupt/i;
/** A server exits if NATS is unreachable at startup, or if it is stopped while starting. */
const NO_START = /connection to NATS is down|stopped while starting/;
/** Disk errors, which only injected faults cause here. */
const INJECTED = /injected failure|no space left/;
/** Both sides of a peer list mismatch report it and exit. */
const OTHER_PEERS = /give the same list to all nodes/;
const REMOVED = /^this node was removed from the cluster$/;
/** A node logs this when it detects its own data loss. */
const LOSS = /the disk went back in time; this node does not vote|this node does not vote before a leader/;
const DISTRUST = /does not vote: its log may lack/;
const ROUND: Millis = 60;

export class Operator {
  /** The host whose disk lost data, until it is a full member again. */
  weak: Host | undefined;
  /** The weak host's disk was rolled back. No other fault may happen until that is detected. */
  fragile = false;
  /** The incarnation of the weak host when its disk was rolled back. */
  #turnedBack = "";
  #unnoticed: { readonly counted: number; readonly term: number } | undefined;
  /** With `sync` off: the hosts that lost power and still distrust their logs. */
  readonly #forgetful = new Set<Host>();
  /** The time of the last scheduled start. */
  busyUntil: Millis = 0;
  readonly #sim: ServerSimulation;
  readonly #planned = new Set<Host>();
  readonly #removed = new Set<Host>();
  /** Hosts whose removal request got no reply, and may still take effect. */
  readonly #leaving = new Set<Host>();
  readonly #wiped = new Set<Host>();
  readonly #rotten = new Set<Host>();
  /** A founder was given a different peer list than the others. */
  #mistaken = false;
  /** Functions that stop duplicate processes. */
  #stopExtras: (() => void)[] = [];

  constructor(sim: ServerSimulation) {
    this.#sim = sim;
  }

  get isSettled(): boolean {
    return this.#planned.size === 0 && this.weak === undefined && this.#forgetful.size === 0 && this.#everybodyVotes();
  }

  get lack(): string {
    const planned = [...this.#planned].map((host) => host.name);
    const names = (hosts: ReadonlySet<Host>) => [...hosts].map(({ name }) => name);
    const { weak } = this;
    return `planned ${planned}, weak ${weak?.name}, removed ${names(this.#removed)}, forgetful ${
      names(this.#forgetful)
    }`;
  }

  /** Starts `host` again later. */
  startLater(host: Host, after: Millis): void {
    if (this.#planned.has(host)) return;
    this.#planned.add(host);
    this.busyUntil = Math.max(this.busyUntil, this.#sim.clock.now() + after);
    this.#sim.later(after, () => {
      this.#planned.delete(host);
      host.start();
    });
  }

  /** Returns whether the disk of `host` may lose data now: no other has, and the rest of the cluster can survive it. */
  mayLose(host: Host): boolean {
    const leader = this.#sim.leader();
    if (leader?.serving !== true || this.weak !== undefined || !this.#sim.injectsFaults) return false;
    if (this.#sim.storeFaults?.victim !== undefined) return false;
    if (this.#removed.size > 0 || this.#forgetful.size > 0) return false;
    if (!this.#everybodyVotes() || this.#sim.hosts.size < 3) return false;
    const { members } = leader.node!.journal!.status();
    // A founder that has been down since the cluster formed knows as little as a wiped node. A node that is shutting
    // down acknowledges nothing.
    const knows = ({ node }: Host) => {
      const status = node?.journal?.status();
      return status !== undefined && status.identity !== "" && status.role !== "Shutdown";
    };
    const isBound = (member: { readonly id: string; readonly incarnation?: string }) =>
      (member.incarnation ?? "") !== "";
    if (![...this.#sim.hosts.values()].every(knows)) return false;
    return members.length >= 3 && members.every(isBound) && host.readIncarnation() !== "";
  }

  /** Returns whether `host` may lose unsynced writes: only a minority has, and the others are up to repair its log. */
  mayForget(host: Host): boolean {
    if (this.weak !== undefined || this.#removed.size > 0 || host.logAside !== undefined) return false;
    return new Set([...this.#forgetful, host]).size <= (this.#sim.hosts.size - 1) / 2;
  }

  /** Whether all hosts may lose power at once: all know the cluster identity, and none is joining or leaving. */
  get mayForgetAll(): boolean {
    if (this.weak !== undefined || this.#removed.size > 0 || this.#wiped.size > 0) return false;
    return [...this.#sim.hosts.values()].every((host) => host.knowsCluster && host.logAside === undefined);
  }

  /** Simulates a power loss with `sync` off. */
  forget(host: Host): void {
    this.#forgetful.add(host);
    host.losePower();
    this.#sim.note(
      `${host.name} lost power without syncing: its log is (${host.log.baseIndex}, ${host.log.lastIndex}]`,
    );
  }

  /**
   * A node that returns as a new incarnation has quarantined its data, which is allowed only after corruption or loss.
   */
  begun(host: Host): void {
    const before = host.incarnation;
    const now = host.readIncarnation();
    if (before === "" || before === now || this.#wiped.delete(host)) return;
    this.#sim.note(`${host.name} comes back as another incarnation`);
    if (!this.#rotten.delete(host)) {
      throw new Violation("committed entries stay", `${host.name} sets its log aside, which nothing happened to`);
    }
    this.#sim.book.lost.add(`${host.name}/${before}`);
  }

  /** Wipes the disk of `host`. */
  wipe(host: Host): void {
    this.loseDisk(host, new MemoryFiles());
  }

  loseDisk(host: Host, left: MemoryFiles): void {
    this.#sim.book.lost.add(`${host.name}/${host.readIncarnation()}`);
    this.#sim.network.forgetOld();
    this.weak = host;
    this.#rotten.delete(host);
    this.#wiped.add(host);
    host.exchangeDisk(left);
  }

  /** Rolls the disk of `host` back to `left`. The node must detect missing entries that a leader relies on. */
  turnBack(host: Host, left: MemoryFiles): void {
    const leader = this.#sim.leader()!;
    const { peers, commit, term } = leader.node!.journal!.status();
    const counted = Math.min(commit, peers.find(({ id }) => id === host.name)?.match ?? 0);
    this.fragile = true;
    this.loseDisk(host, left);
    this.#turnedBack = host.readIncarnation();
    this.#unnoticed = host.log.lastIndex < counted ? { counted, term } : undefined;
  }

  /** Checks that the weak host has reported its loss, provided that the leader has not changed. */
  #notice(weak: Host, term: number): void {
    if (this.#unnoticed === undefined || this.#unnoticed.term !== term) return;
    const { counted } = this.#unnoticed;
    if (weak.node!.log.lines.some((line) => LOSS.test(line))) return;
    throw new Violation(
      "acknowledged is durable",
      `${weak.name} has lost entries up to ${counted}, which it had acknowledged, and goes on as if it had not`,
    );
  }

  /** Marks a disk as corrupt. A start may refuse it, and it is eventually replaced. */
  suspect(host: Host): void {
    this.#sim.book.lost.add(`${host.name}/${host.readIncarnation()}`);
    this.weak = host;
    host.excuse = BEYOND_REPAIR;
    host.isRotten = true;
    this.#rotten.add(host);
  }

  remove(host: Host, force: boolean): void {
    this.#removed.add(host);
    this.#leaving.add(host);
    void this.#ask("remove", `${host.name}${force ? " force" : ""}`).then((replied) => {
      if (replied) this.#leaving.delete(host);
    });
  }

  /** Registers an extra process to be stopped. */
  alsoStop(stop: () => void): void {
    this.#stopExtras.push(stop);
  }

  stopExtras(): void {
    for (const stop of this.#stopExtras.splice(0)) stop();
  }

  /** Restarts a server that stopped itself, if it had cause to stop. */
  supervise(host: Host): void {
    const { node } = host;
    if (node === undefined || node.alive || node.fatal === undefined || this.#planned.has(host)) return;
    const reason = node.fatal;
    node.fatal = undefined;
    const excuses = [host.excuse, NO_START, INJECTED, this.#rotten.has(host) ? BEYOND_REPAIR : undefined];
    host.excuse = undefined;
    if (OTHER_PEERS.test(reason) && this.#correctPeers()) {
      host.files = host.files.afterKill();
      return this.startLater(host, this.#sim.random.pick([10, 100, 600]));
    }
    if (REMOVED.test(reason)) this.#removed.add(host);
    else if (!excuses.some((excuse) => excuse?.test(reason))) {
      throw new Violation("recovery", `${host.name} stopped: ${reason}`);
    }
    host.files = host.files.afterKill();
    if (!REMOVED.test(reason) && BEYOND_REPAIR.test(reason)) this.wipe(host);
    this.startLater(host, this.#sim.random.pick([10, 100, 600]));
  }

  /** Gives all hosts the same peer list. Returns whether any had, or had heard of, a different one. */
  #correctPeers(): boolean {
    for (const host of this.#sim.hosts.values()) {
      if (host.peers === undefined) continue;
      this.#mistaken = true;
      host.peers = undefined;
    }
    return this.#mistaken;
  }

  /** Starts the periodic checks. */
  watch(): void {
    const sim = this.#sim;
    const round = () => {
      this.#strengthen();
      this.#trust();
      if (!sim.injectsFaults || sim.random.chance(0.2)) this.#addRemoved();
      sim.later(ROUND, round);
    };
    sim.later(ROUND, round);
  }

  /** Heals all faults of all hosts. */
  heal(): void {
    this.stopExtras();
    this.#correctPeers();
    for (const host of this.#sim.hosts.values()) {
      if (host.node?.frozen) host.node.thaw();
      this.healDisk(host);
      host.node?.clock.stopWall(false);
      if (this.#rotten.has(host)) this.wipe(host);
      if (!host.up) this.startLater(host, 1);
      else for (const bus of host.node!.buses) bus.reconnect();
    }
    for (const client of this.#sim.population.clients) client.bus.reconnect();
  }

  healDisk({ files }: Host): void {
    if (files.lies) files.settle();
    files.onCall = undefined;
    files.failsRead = undefined;
    files.capacity = Infinity;
    files.onSync = (done) => done();
  }

  /** Clears the weak host once it is a voter and has caught up. */
  #strengthen(): void {
    const { weak } = this;
    const leader = this.#sim.leader();
    if (weak === undefined || this.#rotten.has(weak) || leader?.serving !== true || !weak.running) return;
    const { members, peers, commit, term } = leader.node!.journal!.status();
    const member = members.find(({ id }) => id === weak.name) as { voter: boolean; incarnation?: string } | undefined;
    if (member?.voter !== true || member.incarnation !== weak.readIncarnation()) return;
    const peer = peers.find(({ id }) => id === weak.name);
    // The leader's match index may predate the data loss.
    const held = this.#sim.synced ? weak.log.durableIndex : weak.log.lastIndex;
    if (weak !== leader && (peer === undefined || Math.min(peer.match, held) < commit)) return;
    if (member.incarnation === this.#turnedBack) this.#notice(weak, term);
    this.#unnoticed = undefined;
    this.weak = undefined;
    this.fragile = false;
    this.#sim.note(`${weak.name} is whole again`);
  }

  /** A host that trusts its log again has caught up. */
  #trust(): void {
    for (const host of this.#forgetful) {
      const status = host.running ? host.node!.journal!.status() : undefined;
      if (status === undefined || status.term === 0 || status.alarms.some((alarm) => DISTRUST.test(alarm))) continue;
      this.#forgetful.delete(host);
      host.logsBefore.length = 0;
      this.#sim.note(`${host.name} trusts its log again`);
    }
  }

  #addRemoved(): void {
    const leader = this.#sim.leader();
    const members = leader?.serving === true ? leader.node!.journal!.status().members : undefined;
    for (const host of this.#sim.hosts.values()) {
      // A removal that got no reply took effect after all.
      if (members?.some(({ id }) => id === host.name) === false) this.#removed.add(host);
    }
    for (const host of this.#removed) {
      if (!host.up) this.startLater(host, 20);
      else if (!this.#isVoter(host)) void this.#ask("add", host.name);
      else if (!this.#leaving.has(host)) this.#removed.delete(host);
    }
  }

  #isVoter(host: Host): boolean {
    const leader = this.#sim.leader();
    const members = leader?.serving === true ? leader.node!.journal!.status().members : [];
    return members.some(({ id, voter }) => id === host.name && voter);
  }

  #everybodyVotes(): boolean {
    return [...this.#sim.hosts.values()].every((host) => this.#isVoter(host));
  }

  /** Returns whether there was a reply. */
  async #ask(what: "add" | "remove", payload: string): Promise<boolean> {
    const bus = this.#sim.net.connect("operator");
    const response = await bus.request(`_STAN.raft.sim.node.${what}`, new TextEncoder().encode(payload), 3_000);
    const replied = response.kind === "reply";
    this.#sim.note(`${what} ${payload}: ${replied ? new TextDecoder().decode(response.payload) : response.kind}`);
    void bus.close();
    return replied;
  }
}
