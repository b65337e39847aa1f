/**
 * Compares the states of the members: the leader hears every member's digest once a second. A member whose state went its
 * own way is told to stop, one at a time and only while a majority agrees with the leader; where a majority agrees
 * otherwise, the leader is the one that stops. A node that stops so gets everything anew when it is started again.
 * Members that tell no digest, because they are of an older release, are left alone.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Millis } from "../../protocol/units.ts";
import { type NodeId, quorumOf } from "../core/mod.ts";
import { type MemberRecord, memberText, type Presence } from "../members/mod.ts";
import type { StateDigests } from "../node/mod.ts";

export interface DivergenceDependencies {
  readonly digests: StateDigests;
  readonly clock: Clock;
  readonly log: Log;
  /** This node's own record. */
  member(): Pick<MemberRecord, "nodeId" | "incarnation" | "identity">;
  /** Whom this node follows, itself when it leads. */
  leader(): { readonly id: NodeId; readonly term: number };
  isMember(id: NodeId, incarnation: string): boolean;
  voters(): readonly NodeId[];
  /** This node's state is wrong: it must not go on, and has to get everything anew. */
  diverged(reason: string): void;
}

/** What a member said counts for so long. */
const COMPARISON_LIFETIME: Millis = 5000;

interface Comparison {
  readonly result: "equal" | "different";
  readonly incarnation: string;
  /** Where the states were compared, and what the member's hashed to. */
  readonly index: number;
  readonly digest: number;
  readonly at: Millis;
}

export class Divergence {
  readonly #parts: DivergenceDependencies;
  readonly #comparisons = new Map<NodeId, Comparison>();
  #lastWarning = "";

  constructor(parts: DivergenceDependencies) {
    this.#parts = parts;
  }

  /** Somebody said who it is and what its state hashes to. */
  heard(other: Presence): void {
    const { member, leader, isMember } = this.#parts;
    const { nodeId, incarnation, identity } = member();
    if (identity === "" || other.identity !== identity || !isMember(other.nodeId, other.incarnation)) return;
    if (this.#leads) return this.#compare(other);
    this.#comparisons.clear();
    const { id, term } = leader();
    const isLeader = other.nodeId === id && other.leader === id && other.term === term;
    if (!isLeader || other.toStop !== memberText(nodeId, incarnation)) return;
    this.#parts.diverged(`the state of this node differs from that of the leader, node ${JSON.stringify(id)}`);
  }

  #compare({ nodeId, incarnation, ...marks }: Presence): void {
    const { digests, clock } = this.#parts;
    const { result, index } = digests.compare(marks);
    if (result === "unknown") return;
    const digest = index === marks.index ? marks.digest : marks.roundDigest;
    this.#comparisons.set(nodeId, { result, incarnation, index, digest, at: clock.now() });
    this.#judge();
  }

  get #leads(): boolean {
    return this.#parts.leader().id === this.#parts.member().nodeId;
  }

  /** The members whose states differ from this leader's; for monitoring. */
  get different(): readonly NodeId[] {
    return this.#leads ? this.#recent().filter(([, { result }]) => result === "different").map(([id]) => id) : [];
  }

  /** The member that this leader tells to stop, as {@link memberText}; empty when none. */
  get memberToStop(): string {
    const { voters, member } = this.#parts;
    if (!this.#leads) return "";
    const { nodeId } = member();
    const recent = this.#recent();
    const equal = voters().filter((id) =>
      id === nodeId || recent.some(([peer, comparison]) => peer === id && comparison.result === "equal")
    );
    if (equal.length < quorumOf(voters().length)) return "";
    const [first] = recent.filter(([, { result }]) => result === "different");
    return first === undefined ? "" : memberText(first[0], first[1].incarnation);
  }

  #judge(): void {
    const { log, voters } = this.#parts;
    const different = this.#recent().filter(([, { result }]) => result === "different");
    const line = different.map(([id]) => JSON.stringify(id)).join(", ");
    if (line !== this.#lastWarning && line !== "") {
      const index = different[0]![1].index;
      log.error(`the state of node ${line} differs from this leader's as of entry ${index}`);
    }
    this.#lastWarning = line;
    const majority = quorumOf(voters().length);
    for (const [, { index, digest }] of different) {
      const agreed = different.filter(([id, other]) =>
        other.index === index && other.digest === digest && voters().includes(id)
      );
      if (agreed.length < majority) continue;
      return this.#parts.diverged("the state of this leader differs from that of a majority");
    }
  }

  #recent(): [NodeId, Comparison][] {
    const now = this.#parts.clock.now();
    return [...this.#comparisons].filter(([, comparison]) => now - comparison.at < COMPARISON_LIFETIME);
  }
}
