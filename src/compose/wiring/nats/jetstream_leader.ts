/**
 * A cluster's leader serves JetStream for all nodes, so one on which a reload has disabled it hands over to a node that
 * still has it. Each node shows that by a subscription, which needs no message and ends with the node. It shows its tags
 * in the same way.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import { isClusterJournal, type Journal } from "../../../ports/journal.ts";
import type { BusSubscription, MessageBus } from "../../../ports/message_bus.ts";
import type { Millis } from "../../../protocol/units.ts";
import { nodeSubject, nodeToken } from "../../../raft/mod.ts";

const CHECK_INTERVAL: Millis = 1_000;
const encoder = new TextEncoder();

interface ClusterNode {
  readonly journal: Journal;
  /** "here" while this node leads and serves. */
  readonly leader: string;
  readonly info: { readonly clusterId: string };
}

export class JetStreamLeader {
  readonly #server: ClusterNode;
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  #offer: BusSubscription | undefined;
  #tags: readonly BusSubscription[] = [];
  #cancel: Cancel | undefined;

  constructor(server: ClusterNode, bus: MessageBus, clock: Clock) {
    this.#server = server;
    this.#bus = bus;
    this.#clock = clock;
  }

  /** Sets whether this node has JetStream. */
  set(isEnabled: boolean): void {
    if (isEnabled && this.#offer !== undefined) return;
    this.stop();
    if (isEnabled) this.#offer = this.#bus.subscribe(this.#subjectOf(this.#server.journal.nodeId), () => {});
    else this.#check();
  }

  setTags(tags: readonly string[]): void {
    const former = this.#tags;
    this.#tags = tags.map((tag) => this.#bus.subscribe(this.#tagSubject(this.#server.journal.nodeId, tag), () => {}));
    for (const subscription of former) subscription.unsubscribe();
  }

  hasTag(nodeId: string, tag: string): boolean {
    return this.#bus.hasLiteralSubscriber?.(encoder.encode(this.#tagSubject(nodeId, tag)), "") === true;
  }

  stop(): void {
    this.setTags([]);
    this.#cancel?.();
    this.#offer?.unsubscribe();
    this.#offer = undefined;
  }

  #check(): void {
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + CHECK_INTERVAL, () => this.#check());
    const { journal, leader } = this.#server;
    if (leader !== "here" || !isClusterJournal(journal)) return;
    const successor = journal.describe().members.find(({ id, voter, silent }) =>
      voter && silent === undefined && this.#bus.hasLiteralSubscriber?.(encoder.encode(this.#subjectOf(id)), "")
    );
    if (successor !== undefined) void journal.handOver(successor.id);
  }

  #tagSubject(nodeId: string, tag: string): string {
    return `${this.#subjectOf(nodeId)}.t${nodeToken(tag.toLowerCase())}`;
  }

  #subjectOf(nodeId: string): string {
    return nodeSubject(this.#server.info.clusterId, nodeId, "j");
  }
}
