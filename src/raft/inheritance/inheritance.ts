/**
 * Takes over what a predecessor's cluster had agreed upon. The first leader sees to it that the node with the furthest of
 * the former logs leads; that one puts the state into this cluster's log, ahead of anything else, and every node applies
 * it. So it is agreed upon like everything later, and a crash at any moment leaves either the predecessor's files or this
 * state.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { MessageSource, Replica } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Predecessor } from "../../ports/predecessor.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Message } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import type { Discovery, Presence } from "../members/mod.ts";
import { chooseSuccessor, claimOf, type PreferredSuccessor, SETTLED } from "./claims.ts";
import { waitingText } from "./founding.ts";
import { InheritedEntry } from "./inherited_entry.ts";
import { inheritedMessages } from "./inherited_messages.ts";

export interface InheritanceDependencies {
  readonly directory: RaftDirectory;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

/** What a leader needs to bring it in. */
export interface LeaderDependencies {
  readonly discovery: Discovery;
  readonly replica: Replica;
  /** Answers whether it was taken. */
  propose(payload: Uint8Array): boolean;
  /** Has that node lead; answers when something came of it. */
  handOver(nodeId: string): Promise<void>;
  isOver(): boolean;
}

const SURVEY_DURATION: Millis = 200;
const SURVEY_INTERVAL: Millis = 250;
const REPORT_INTERVAL: Millis = 10_000;
/** A predecessor's followers were behind its leader by less than this. */
const NEWEST_BYTES = 8 * 1024 * 1024;
/** What travels between nodes as one message, and a little less. */
const LARGEST_ENTRY = 60 * 1024 * 1024;
const RETRY_INTERVAL: Millis = 1000;

export class Inheritance {
  readonly #parts: InheritanceDependencies;
  /** Nodes that know of it. */
  readonly #knowing = new Set<string>();
  #ended: (() => void)[] = [];

  constructor(parts: InheritanceDependencies) {
    this.#parts = parts;
  }

  /** The state that this node was left is not this cluster's yet. */
  get isOpen(): boolean {
    return this.#parts.directory.member.inheritance === "open";
  }

  heard({ nodeId, inheritance, identity }: Presence): void {
    if (inheritance !== 0) this.#knowing.add(nodeId);
    const { directory } = this.#parts;
    const { member } = directory;
    // Every later leader has that state: it was committed before any node said so.
    const isNews = inheritance === SETTLED && member.inheritance === undefined && directory.stateLoss === undefined;
    if (isNews && identity !== "" && identity === member.identity) directory.updateMember({ inheritance: "settled" });
  }

  /**
   * Whether a message may be listened to: no vote is for a node that knows nothing of all this. It would lead an empty
   * cluster.
   */
  mayHear({ kind, from }: Message): boolean {
    return !this.isOpen || (kind !== "vote" && kind !== "pre-vote") || this.#knowing.has(from);
  }

  /** This node leads: before it serves clients the state has to be there. Answers whether it is. */
  async settle(leader: LeaderDependencies): Promise<boolean> {
    const { directory, clock, log } = this.#parts;
    const { member, predecessor } = directory;
    let reportAt = 0;
    while (this.isOpen && !leader.isOver()) {
      const self = { nodeId: member.nodeId, ...claimOf(directory.member, predecessor) };
      const successorAmong = (found: ReadonlyMap<string, Presence>) => chooseSuccessor([self, ...found.values()])!;
      const successor: PreferredSuccessor = successorAmong(
        await leader.discovery.survey(SURVEY_DURATION, (found) => successorAmong(found).missing.length === 0),
      );
      if (leader.isOver()) break;
      if (!successor.isCertain) {
        if (clock.now() >= reportAt) log.notice(waitingText(successor));
        if (clock.now() >= reportAt) reportAt = clock.now() + REPORT_INTERVAL;
        await sleep(clock, SURVEY_INTERVAL);
      } else if (successor.nodeId !== member.nodeId) {
        log.notice(`node ${JSON.stringify(successor.nodeId)} holds the furthest log of the Go cluster: it is to lead`);
        await leader.handOver(successor.nodeId);
        if (!leader.isOver()) await sleep(clock, SURVEY_INTERVAL);
      } else {
        const ended = new Promise<void>((resolve) => this.#ended.push(resolve));
        if (leader.propose(this.#entry(predecessor!, leader.replica))) await ended;
        else await sleep(clock, SURVEY_INTERVAL);
      }
    }
    return !leader.isOver();
  }

  /** This node does not lead any more: the wait for what it proposed ends. */
  stepDown(): void {
    for (const resolve of this.#ended.splice(0)) resolve();
  }

  #entry(predecessor: Predecessor, replica: Replica): Uint8Array {
    const { state } = predecessor;
    const entry = InheritedEntry.encode({
      from: this.#parts.directory.member.nodeId,
      state: replica.snapshotOf(state),
      channels: state.channels.map(({ name, id, since }) => ({ name, id, since })),
      messages: predecessor.newestMessages(NEWEST_BYTES)
        .map(({ channel, first, lengths, bytes }) => ({ channel, first, lengths: [...lengths], bytes })),
    });
    if (entry.length <= LARGEST_ENTRY) return entry;
    throw new StartFailed(
      `the state of the Go cluster takes ${entry.length} bytes, and this server takes over ${LARGEST_ENTRY} at most: ` +
        "start the Go servers again, and have clients acknowledge what is pending or end subscriptions that nobody uses",
    );
  }

  /** The cluster has agreed on the state: makes it this node's. Answers `false` when this server stops first. */
  async apply(payload: Uint8Array, replica: Replica, others: MessageSource): Promise<boolean> {
    const { directory, clock, log, stopped } = this.#parts;
    const entry = InheritedEntry.decode(payload);
    log.notice(
      `taking over the Go cluster's state: ${entry.channels.length} channels, as node ${entry.from} knows them`,
    );
    const predecessor = this.isOpen ? directory.predecessor : undefined;
    const isOwn = entry.from === directory.member.nodeId;
    const source = inheritedMessages(entry, predecessor, isOwn, others);
    while (!stopped()) {
      try {
        if (predecessor !== undefined) replica.doubt();
        await replica.restore(entry.state, source);
        await replica.settle();
        if (stopped()) return false;
        await this.end(replica);
        return true;
      } catch (error) {
        if (stopped()) return false;
        log.error(`Unable to take over the Go cluster's state, trying again: ${(error as Error).message}`);
        await sleep(clock, RETRY_INTERVAL);
      }
    }
    return false;
  }

  /** This node has the cluster's state: what the predecessor left is not needed any more. */
  async end(replica: Replica): Promise<void> {
    const { directory, log } = this.#parts;
    if (directory.member.inheritance === undefined) directory.updateMember({ inheritance: "settled" });
    if (!this.isOpen) return;
    await replica.belongTo(directory.member.identity);
    const place = directory.endInheritance();
    log.notice(
      `the Go server's cluster log is not needed any more: it was set aside in ${place}. To go back to that server, stop ` +
        `all nodes and run "nats-streaming-server export-go" on each, followed by the node's own options`,
    );
    this.stepDown();
  }
}
