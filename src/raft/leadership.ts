/**
 * Tells the replica when to lead and when to follow. When this node loses its leadership, its pending proposals fail
 * with an unknown outcome, because the next leader may still commit them.
 */
import type { Clock } from "../ports/clock.ts";
import type { Replica } from "../ports/journal.ts";
import type { Millis } from "../protocol/units.ts";
import type { RoleChange } from "./core/mod.ts";
import type { Inheritance } from "./inheritance/mod.ts";
import { leadershipLost, type Proposals } from "./node/mod.ts";
import type { Assembly } from "./assembly.ts";
import type { Network } from "./network.ts";

export interface LeadershipDependencies {
  readonly clock: Clock;
  readonly network: Network;
  readonly proposals: Proposals;
  readonly inheritance: Inheritance;
  /** Returns `undefined` before the node has started. */
  running(): Assembly | undefined;
  replica(): Replica | undefined;
  stopped(): boolean;
  /** Whether the member replies to a heartbeat that is sent after the call. */
  replies(member: string): Promise<boolean>;
  /** This node is no longer the leader. */
  follow(): void;
  failed(error: unknown): void;
}

/** The timeout of a leadership transfer. A new leader that has served no client uses the shorter one below. */
const HAND_OVER_TIMEOUT: Millis = 2000;
const YIELD_TIMEOUT: Millis = 250;
/** The target of a transfer buffers publishes for this long first, so that it has those that are in flight. */
const BUFFERING_TIME: Millis = 250;
/**
 * A follower buffers publishes for this long after it is told to skip them. One that was paused or partitioned may still
 * receive copies of the publishes that it catches up on, and recognizes them only if it has counted their decisions.
 */
const SKIP_DELAY: Millis = 5000;

export class Leadership {
  readonly #deps: LeadershipDependencies;
  /** The term in which the replica was told to lead, or 0 while it follows. */
  #servedTerm = 0;
  /** Whether the replica was told that only the preferred successor buffers publishes. */
  #skipsPublishes = false;
  /** When the replica stops buffering publishes; `undefined` unless the leader has named another successor. */
  #skipsFrom: Millis | undefined;
  #roleChanged: (() => void)[] = [];
  #handingOver: Promise<void> | undefined;

  constructor(deps: LeadershipDependencies) {
    this.#deps = deps;
  }

  /** Whether the core is in the leader role. */
  get isHeld(): boolean {
    return !this.#deps.stopped() && this.#deps.running()?.node.raft.role === "leader";
  }

  /** Whether the replica leads and holds the lease. */
  get mayServe(): boolean {
    const running = this.#deps.running();
    return running !== undefined && !this.#deps.stopped() && this.#servedTerm === running.node.raft.term &&
      running.node.mayServe;
  }

  roleChange({ role, term, leader }: RoleChange): void {
    this.#deps.replica()?.attend(role !== "follower" || leader === "");
    if (role !== "leader" || term !== this.#servedTerm) this.end();
    for (const resolve of this.#roleChanged.splice(0)) resolve();
  }

  /** Called after each turn. `leading` is true once this node leads and has applied its term's first entry. */
  turned(leading: boolean): void {
    const { term, skipsPublishes } = this.#deps.running()!.node.raft;
    this.#updateSkipping(skipsPublishes);
    if (!leading || this.#servedTerm === term || this.#deps.stopped()) return;
    this.#servedTerm = term;
    void this.#begin();
  }

  #updateSkipping(maySkip: boolean): void {
    const { clock, replica } = this.#deps;
    this.#skipsFrom = maySkip ? this.#skipsFrom ?? clock.now() + SKIP_DELAY : undefined;
    const skips = this.#skipsFrom !== undefined && (this.#skipsPublishes || clock.now() >= this.#skipsFrom);
    if (skips !== this.#skipsPublishes) replica()?.spare(this.#skipsPublishes = skips);
  }

  /** Stops the replica from serving, and only then fails the pending proposals. */
  end(): void {
    const { running, replica, follow, inheritance, proposals } = this.#deps;
    if (this.#servedTerm !== 0) {
      this.#servedTerm = 0;
      replica()?.follow();
      running()?.membershipService.serve(false);
    }
    follow();
    inheritance.stepDown();
    proposals.abandon(leadershipLost());
  }

  /**
   * Transfers the leadership to `target` or to the best voter, if this node leads. Concurrent callers share one
   * attempt.
   */
  handOver(target?: string): Promise<void> {
    this.#handingOver ??= this.#handOver(target).finally(() => this.#handingOver = undefined);
    return this.#handingOver;
  }

  async #handOver(target: string | undefined): Promise<void> {
    const { running, replies, clock } = this.#deps;
    const askedAt = clock.now();
    // A stopped node would campaign when it continues, long after the caller was told that it had not taken over.
    if (target !== undefined && !await replies(target)) return;
    if (this.isHeld && target !== undefined && running()!.node.update((raft) => raft.prepareTransfer(target))) {
      // The target's subscription takes effect after one round trip, as its reply did.
      await this.#changeWithin(BUFFERING_TIME + clock.now() - askedAt);
    }
    if (!this.isHeld || running()!.node.update((raft) => raft.transfer(target)).kind === "refused") return;
    await this.#changeWithin(HAND_OVER_TIMEOUT);
  }

  /** Waits until the role, term or leader changes, or until the timeout. */
  #changeWithin(timeout: Millis): Promise<void> {
    const { clock } = this.#deps;
    return new Promise((resolve) => {
      const cancel = clock.wakeAt(clock.now() + timeout, resolve);
      this.#roleChanged.push(() => {
        cancel();
        resolve();
      });
    });
  }

  async #begin(): Promise<void> {
    const { running, replica, failed } = this.#deps;
    try {
      running()!.membershipService.serve(true);
      if (!await this.#completeInheritance()) return;
      const term = this.#servedTerm;
      if (running()!.node.update((raft) => raft.yield())) await this.#changeWithin(YIELD_TIMEOUT);
      const { time } = running()!;
      for (let isHeard = time.isCurrent; !isHeard && this.#servedTerm === term;) isHeard = await time.surveyQuorum();
      if (this.#servedTerm !== term) return;
      await replica()!.lead(!running()!.node.raft.wasHandedOver);
    } catch (error) {
      failed(error);
    }
  }

  /** Imports a Go cluster's state if one is pending. Returns whether this node still leads and has that state. */
  async #completeInheritance(): Promise<boolean> {
    const { inheritance, network, running, replica, stopped } = this.#deps;
    if (!inheritance.isOpen) return true;
    const term = this.#servedTerm;
    return await inheritance.complete({
      discovery: network.discovery,
      replica: replica()!,
      propose: (payload) => running()!.node.propose("inheritance", [payload]).kind === "accepted",
      handOver: (nodeId) => this.handOver(nodeId),
      isOver: () => stopped() || this.#servedTerm !== term,
    });
  }
}
