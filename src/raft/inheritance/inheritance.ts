/**
 * Imports the committed state of a Go cluster. The first leader transfers the leadership to the node with the most
 * up-to-date Go log. That node proposes the state as the first data entry, and every node applies it. A crash at any
 * point therefore leaves either the Go server's files or the imported state.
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
import { chooseDonor, claimOf, type Donor, SETTLED } from "./claims.ts";
import { waitingText } from "./founding.ts";
import { InheritedEntry } from "./inherited_entry.ts";
import { inheritedMessages } from "./inherited_messages.ts";

export interface InheritanceDependencies {
  readonly directory: RaftDirectory;
  readonly clock: Clock;
  readonly log: Log;
  stopped(): boolean;
}

/** What a leader needs for the import. */
export interface LeaderDependencies {
  readonly discovery: Discovery;
  readonly replica: Replica;
  /** Returns whether the proposal was accepted. */
  propose(payload: Uint8Array): boolean;
  /** Transfers the leadership to that node. Resolves when the leader has changed or the attempt timed out. */
  handOver(nodeId: string): Promise<void>;
  isOver(): boolean;
}

const SURVEY_DURATION: Millis = 200;
const SURVEY_INTERVAL: Millis = 250;
const REPORT_INTERVAL: Millis = 10_000;
/** The Go cluster's followers are assumed to lag by less than this. */
const NEWEST_BYTES = 8 * 1024 * 1024;
/** Slightly less than the largest message between nodes. */
const LARGEST_ENTRY = 60 * 1024 * 1024;
const RETRY_INTERVAL: Millis = 1000;

export class Inheritance {
  readonly #deps: InheritanceDependencies;
  /** The nodes that know of the import. */
  readonly #knowing = new Set<string>();
  #ended: (() => void)[] = [];

  constructor(deps: InheritanceDependencies) {
    this.#deps = deps;
  }

  /** Whether the Go server's state has not been imported yet. */
  get isOpen(): boolean {
    return this.#deps.directory.member.inheritance === "open";
  }

  heard({ nodeId, inheritance, identity }: Presence): void {
    if (inheritance !== 0) this.#knowing.add(nodeId);
    const { directory } = this.#deps;
    const { member } = directory;
    // A node reports this only after the state was committed, so every later leader has it.
    const isNews = inheritance === SETTLED && member.inheritance === undefined && directory.stateLoss === undefined;
    if (isNews && identity !== "" && identity === member.identity) directory.updateMember({ inheritance: "settled" });
  }

  /**
   * Whether to accept a message. A node that knows nothing of the import gets no vote, because it would lead an empty
   * cluster.
   */
  mayHear({ kind, from }: Message): boolean {
    return !this.isOpen || (kind !== "vote" && kind !== "pre-vote") || this.#knowing.has(from);
  }

  /** Imports the state before this leader serves clients. Returns whether the state is in place. */
  async complete(leader: LeaderDependencies): Promise<boolean> {
    const { directory, clock, log } = this.#deps;
    const { member, predecessor } = directory;
    let reportAt = 0;
    while (this.isOpen && !leader.isOver()) {
      const self = { nodeId: member.nodeId, ...claimOf(directory.member, predecessor) };
      const donorAmong = (found: ReadonlyMap<string, Presence>) => chooseDonor([self, ...found.values()])!;
      const donor: Donor = donorAmong(
        await leader.discovery.survey(SURVEY_DURATION, (found) => donorAmong(found).missing.length === 0),
      );
      if (leader.isOver()) break;
      if (!donor.isCertain) {
        if (clock.now() >= reportAt) log.notice(waitingText(donor));
        if (clock.now() >= reportAt) reportAt = clock.now() + REPORT_INTERVAL;
        await sleep(clock, SURVEY_INTERVAL);
      } else if (donor.nodeId !== member.nodeId) {
        log.notice(`node ${JSON.stringify(donor.nodeId)} holds the furthest log of the Go cluster: it is to lead`);
        await leader.handOver(donor.nodeId);
        if (!leader.isOver()) await sleep(clock, SURVEY_INTERVAL);
      } else {
        const ended = new Promise<void>((resolve) => this.#ended.push(resolve));
        if (leader.propose(this.#entry(predecessor!, leader.replica))) await ended;
        else await sleep(clock, SURVEY_INTERVAL);
      }
    }
    return !leader.isOver();
  }

  /** Ends the wait for the proposal, because this node no longer leads. */
  stepDown(): void {
    for (const resolve of this.#ended.splice(0)) resolve();
  }

  #entry(predecessor: Predecessor, replica: Replica): Uint8Array {
    const { state } = predecessor;
    const entry = InheritedEntry.encode({
      from: this.#deps.directory.member.nodeId,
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

  /** Applies the committed state. Returns false if this server stops first. */
  async apply(payload: Uint8Array, replica: Replica, others: MessageSource): Promise<boolean> {
    const { directory, clock, log, stopped } = this.#deps;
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

  /** Archives the Go server's files, because this node has the cluster's state. */
  async end(replica: Replica): Promise<void> {
    const { directory, log } = this.#deps;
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
