/**
 * Detects diverged state. The leader compares every member's digest once per second. It stops diverged members one at a
 * time, and only while a majority agrees with it; if a majority agrees on another digest, the leader stops itself. A
 * stopped node fetches its whole state again at its next start. Members of releases without digests are ignored.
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
  /** Returns this node's member record. */
  member(): Pick<MemberRecord, "nodeId" | "incarnation" | "identity">;
  /** Returns the current leader, which may be this node. */
  leader(): { readonly id: NodeId; readonly term: number };
  isMember(id: NodeId, incarnation: string): boolean;
  voters(): readonly NodeId[];
  /** This node's state is wrong, so it must stop and fetch everything again. */
  diverged(reason: string): void;
}

/** A comparison expires after this long. */
const COMPARISON_LIFETIME: Millis = 5000;

interface Comparison {
  readonly result: "equal" | "different";
  readonly incarnation: string;
  /** The index at which the states were compared. */
  readonly index: number;
  readonly digest: number;
  readonly at: Millis;
}

export class Divergence {
  readonly #deps: DivergenceDependencies;
  readonly #comparisons = new Map<NodeId, Comparison>();
  #lastWarning = "";

  constructor(deps: DivergenceDependencies) {
    this.#deps = deps;
  }

  /** Compares the digests in another node's presence. */
  heard(other: Presence): void {
    const { member, leader, isMember } = this.#deps;
    const { nodeId, incarnation, identity } = member();
    if (identity === "" || other.identity !== identity || !isMember(other.nodeId, other.incarnation)) return;
    if (this.#leads) return this.#compare(other);
    this.#comparisons.clear();
    const { id, term } = leader();
    const isLeader = other.nodeId === id && other.leader === id && other.term === term;
    if (!isLeader || other.toStop !== memberText(nodeId, incarnation)) return;
    this.#deps.diverged(`the state of this node differs from that of the leader, node ${JSON.stringify(id)}`);
  }

  #compare({ nodeId, incarnation, ...marks }: Presence): void {
    const { digests, clock } = this.#deps;
    const { result, index } = digests.compare(marks);
    if (result === "unknown") return;
    const digest = index === marks.index ? marks.digest : marks.roundDigest;
    this.#comparisons.set(nodeId, { result, incarnation, index, digest, at: clock.now() });
    this.#check();
  }

  get #leads(): boolean {
    return this.#deps.leader().id === this.#deps.member().nodeId;
  }

  /** The members whose states differ from this leader's; for monitoring. */
  get different(): readonly NodeId[] {
    return this.#leads ? this.#recent().filter(([, { result }]) => result === "different").map(([id]) => id) : [];
  }

  /** The member that this leader tells to stop, as {@link memberText}, or empty. */
  get memberToStop(): string {
    const { voters, member } = this.#deps;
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

  #check(): void {
    const { log, voters } = this.#deps;
    const different = this.#recent().filter(([, { result }]) => result === "different");
    const line = different.map(([id]) => JSON.stringify(id)).join(", ");
    if (line !== this.#lastWarning && line !== "") {
      const index = different[0]![1].index;
      log.error(`the state of node ${line} differs from this leader's as of entry ${index}`);
    }
    this.#lastWarning = line;
    const majority = quorumOf(voters().length);
    for (const [, { index, digest }] of different) {
      const matching = different.filter(([id, other]) =>
        other.index === index && other.digest === digest && voters().includes(id)
      );
      if (matching.length < majority) continue;
      return this.#deps.diverged("the state of this leader differs from that of a majority");
    }
  }

  #recent(): [NodeId, Comparison][] {
    const now = this.#deps.clock.now();
    return [...this.#comparisons].filter(([, comparison]) => now - comparison.at < COMPARISON_LIFETIME);
  }
}
