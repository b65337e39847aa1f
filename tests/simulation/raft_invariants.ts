/**
 * The invariants of the Raft simulation. Each observes the simulation through the hooks that it implements, and throws
 * a Violation.
 */
import {
  type Entry,
  ENTRY_OVERHEAD_BYTES,
  entryBytes,
  type Member,
  type Message,
  type Ready,
} from "../../src/raft/core/mod.ts";
import { majorityOf, voterChanges } from "./raft_memberships.ts";
import { LARGEST_ENTRY, LARGEST_PROPOSAL, LIMITS, type RaftNode } from "./raft_node.ts";
import type { RaftSimulation } from "./raft_simulation.ts";
import { type InvariantName, Violation } from "./simulation.ts";

/** Slack for what admission does not count: the entry overhead of one more proposal, and the leader's own entries. */
const UNCOUNTED = 16 * ENTRY_OVERHEAD_BYTES;

export interface Invariant {
  readonly name: InvariantName;
  /** `node` took `ready`; its entries are already in `node.disk.written`. */
  observe?(sim: RaftSimulation, node: RaftNode, ready: Ready): void;
  /** `node` is about to apply `entry`. */
  applying?(sim: RaftSimulation, node: RaftNode, entry: Entry): void;
  /** `node` sends a message. */
  sent?(sim: RaftSimulation, node: RaftNode, message: Message): void;
  /** Called after every event on `node`. */
  happened?(sim: RaftSimulation, node: RaftNode): void;
  /** `node` completed a read that began when `acknowledged` was the last index known to clients. */
  replied?(node: RaftNode, index: number, acknowledged: number): void;
}

/** At most one leader a term. */
class OneLeaderATerm implements Invariant {
  readonly name = "one leader a term";
  readonly #leaders = new Map<number, string>();

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    if (ready.roleChange?.role !== "leader") return;
    const { term } = ready.roleChange;
    const self = `${node.id} (boot ${node.boot})`;
    const other = this.#leaders.get(term) ?? self;
    if (other !== self) throw new Violation(this.name, `${other} and ${self} both lead in term ${term}`);
    this.#leaders.set(term, self);
  }
}

/** Equal index and term mean equal entries and equal prefixes. */
class LogsMatch implements Invariant {
  readonly name = "log matching";
  readonly #entries = new Map<string, { readonly entry: Entry; readonly previousTerm: number | undefined }>();

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    for (const entry of ready.entries) {
      const key = `${entry.index}/${entry.term}`;
      const previousTerm = node.disk.written.termAt(entry.index - 1);
      const known = this.#entries.get(key);
      if (known === undefined) this.#entries.set(key, { entry, previousTerm });
      else if (known.entry !== entry || known.previousTerm !== previousTerm) {
        throw new Violation(this.name, `entry ${key} on ${node.id} differs in content or in what precedes it`);
      }
    }
  }
}

/** A committed entry is in the log of every later leader. */
class LeadersAreComplete implements Invariant {
  readonly name = "leader completeness";

  observe(sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    if (ready.roleChange?.role !== "leader") return;
    const last = sim.committed.length - 1;
    const { written } = node.disk;
    const entry = sim.committed[last];
    if (entry === undefined || last <= written.baseIndex || entry.term >= ready.roleChange.term) return;
    if (written.at(last) !== entry) {
      throw new Violation(
        this.name,
        `${node.id} leads in term ${ready.roleChange.term} without committed entry ${last}`,
      );
    }
  }
}

/** No two nodes commit or apply different entries at one index; states at one index are equal. */
class StatesAgree implements Invariant {
  readonly name = "state machine safety";
  readonly #digests: number[] = [];

  observe(sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    for (let i = node.committed + 1; i <= ready.commit; i++) {
      const entry = node.disk.written.at(i);
      const known = sim.committed[i];
      if (entry !== undefined && known !== undefined && entry !== known) {
        throw new Violation(this.name, `${node.id} commits another entry at ${i} than others did`);
      }
    }
  }

  applying(sim: RaftSimulation, node: RaftNode, entry: Entry): void {
    if (entry.index !== node.machine.index + 1) {
      throw new Violation(this.name, `${node.id} applies ${entry.index} after ${node.machine.index}`);
    }
    if (sim.committed[entry.index] !== entry) {
      throw new Violation(this.name, `${node.id} applies another entry at ${entry.index} than was committed`);
    }
  }

  happened(_sim: RaftSimulation, node: RaftNode): void {
    const { index, digest } = node.machine;
    const known = this.#digests[index] ??= digest;
    if (known !== digest) throw new Violation(this.name, `the state of ${node.id} at ${index} differs`);
  }
}

/** The commit index and term never decrease on a running node, and the term not even across crashes. */
class NothingSinks implements Invariant {
  readonly name = "nothing sinks";
  readonly #spokenTerms = new Map<string, number>();

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    if (ready.commit < node.committed) {
      throw new Violation(this.name, `${node.id} goes back from commit ${node.committed} to ${ready.commit}`);
    }
  }

  sent(_sim: RaftSimulation, node: RaftNode, message: Message): void {
    const self = `${node.id}/${node.disk.incarnation}/${node.disk.epoch}`;
    const spoken = this.#spokenTerms.get(self) ?? 0;
    // A message may have waited for the disk while the term advanced. Only a forgotten term is a violation.
    if (message.term < spoken && node.raft!.term < spoken) {
      throw new Violation(this.name, `${node.id} spoke in term ${spoken} and is back in term ${node.raft!.term}`);
    }
    if (message.term > spoken) this.#spokenTerms.set(self, message.term);
  }
}

/** Base ≤ applied ≤ commit ≤ last, durable ≤ last. */
class MarksAreOrdered implements Invariant {
  readonly name = "marks in order";

  happened(_sim: RaftSimulation, node: RaftNode): void {
    const status = node.raft?.status();
    if (status === undefined) return;
    const { baseIndex, applied, commit, lastIndex, durableIndex } = status;
    if (baseIndex > applied || applied > commit || commit > lastIndex || durableIndex > lastIndex) {
      throw new Violation(this.name, `${node.id}: ${JSON.stringify(status)}`);
    }
  }
}

/**
 * Replication windows, uncommitted entries, entries being applied and the cache stay within their limits. All but the
 * cache are measured here, from what the node sends, writes and applies.
 */
class BoundsAreKept implements Invariant {
  readonly name = "bounds";

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    const { cachedBytes, durableIndex } = node.raft!.status();
    if (cachedBytes <= LIMITS.cacheBytes) return;
    const handedOut = ready.committed.at(-1)?.index ?? node.machine.index;
    const needed = bytesIn(node, Math.min(durableIndex, handedOut), node.disk.written.lastIndex);
    if (cachedBytes > LIMITS.cacheBytes + needed) {
      throw new Violation(this.name, `${node.id} has ${cachedBytes} bytes of entries in memory and needs ${needed}`);
    }
  }

  happened(_sim: RaftSimulation, node: RaftNode): void {
    const status = node.raft?.status();
    if (status === undefined) return;
    for (const { id, bytesInFlight, messagesInFlight } of status.peers) {
      if (bytesInFlight <= LIMITS.windowBytes + LARGEST_ENTRY && messagesInFlight <= LIMITS.windowMessages) continue;
      throw new Violation(this.name, `${node.id} sent too much to ${id}: ${messagesInFlight}, ${bytesInFlight} bytes`);
    }
    const applying = bytesIn(node, status.applied, node.machine.index);
    if (applying > 2 * LIMITS.applyBytes + LARGEST_ENTRY) {
      throw new Violation(this.name, `${node.id} is applying ${applying} bytes at a time`);
    }
    if (status.termStart === 0) return;
    const uncommitted = bytesIn(node, Math.max(status.commit, status.termStart), status.lastIndex);
    if (uncommitted > Math.max(LIMITS.uncommittedBytes, LARGEST_PROPOSAL) + UNCOUNTED) {
      throw new Violation(this.name, `${node.id} has ${uncommitted} bytes that nobody agreed on`);
    }
  }
}

/** Returns the accounted size of the entries after `from`, up to `to`. */
function bytesIn(node: RaftNode, from: number, to: number): number {
  let bytes = 0;
  for (let i = Math.max(from, node.disk.written.baseIndex) + 1; i <= to; i++) {
    const entry = node.disk.written.at(i);
    if (entry !== undefined) bytes += entryBytes(entry);
  }
  return bytes;
}

/** Each incarnation of a node votes at most once per term. */
class OneVoteATerm implements Invariant {
  readonly name = "one vote a term";

  sent(sim: RaftSimulation, node: RaftNode, message: Message): void {
    const granted = message.kind === "vote reply" && message.reason === "granted";
    if (!granted && message.kind !== "vote") return;
    const candidate = message.kind === "vote" ? node.id : message.to;
    const earlier = sim.recordVote(node, message.term, candidate);
    if (earlier !== candidate) {
      throw new Violation(this.name, `${node.id} votes for ${earlier} and ${candidate} in term ${message.term}`);
    }
  }
}

/** Only durable state is acknowledged. */
class AcknowledgedIsDurable implements Invariant {
  readonly name = "acknowledged is durable";

  sent(sim: RaftSimulation, node: RaftNode, message: Message): void {
    const { disk } = node;
    const { term, vote } = disk.hardState;
    if (message.kind === "append reply") {
      const leader = sim.nodes.get(message.to);
      const mine = disk.log.at(message.match);
      const theirs = leader?.raft?.role === "leader" && leader.raft.term === message.term
        ? leader.disk.written.at(message.match)
        : undefined;
      const covered = disk.snapshot?.mark.index ?? 0;
      const differ = message.match > covered && mine !== undefined && theirs !== undefined && mine !== theirs;
      const held = Math.max(disk.log.lastIndex, covered);
      if (held < message.match || differ) {
        throw new Violation(
          this.name,
          `${node.id} acknowledges ${message.match}, its disk ends at ${held}${differ ? " and differs" : ""}`,
        );
      }
    }
    const candidate = message.kind === "vote" ? node.id : message.to;
    const votes = message.kind === "vote" || (message.kind === "vote reply" && message.reason === "granted");
    if (votes && (term < message.term || (term === message.term && vote !== candidate))) {
      throw new Violation(this.name, `${node.id} speaks of its vote in term ${message.term} before it is on disk`);
    }
  }
}

/** One voter at a time, one change at a time, and none before an entry of the leader's own term is committed. */
class MembershipsOverlap implements Invariant {
  readonly name = "one membership change";
  readonly #seen = new Set<Entry>();

  observe(sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    for (const entry of ready.entries) {
      if (entry.kind !== "membership" || this.#seen.has(entry)) continue;
      this.#seen.add(entry);
      const before = sim.membershipBefore(node, entry.index);
      if (before === undefined) continue;
      if (voterChanges(before.membership, entry.membership) > 1) {
        throw new Violation(this.name, `entry ${entry.index} of ${node.id} changes more than one voter`);
      }
      if (before.index > ready.commit) {
        throw new Violation(this.name, `entry ${entry.index} of ${node.id} comes before ${before.index} is committed`);
      }
      if (node.disk.written.termAt(ready.commit) !== entry.term) {
        throw new Violation(this.name, `entry ${entry.index} of ${node.id} comes before its term committed anything`);
      }
    }
  }
}

/** Only voters, in the incarnation that is a member, elect leaders and commit entries. */
class OnlyVotersCount implements Invariant {
  readonly name = "only voters count";
  /** Announced snapshots, as index/term. Their contents are committed whatever the current membership is. */
  readonly #announced = new Set<string>();

  sent(_sim: RaftSimulation, _node: RaftNode, message: Message): void {
    if (message.kind !== "snapshot announce") return;
    this.#announced.add(`${message.snapshot.index}/${message.snapshot.term}`);
  }

  observe(sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    if (ready.roleChange?.role === "leader") this.#elected(sim, node, ready.roleChange.term);
    if (node.raft?.role === "leader" && ready.commit > node.committed) this.#committed(sim, node, ready.commit);
  }

  #elected(sim: RaftSimulation, node: RaftNode, term: number): void {
    const { membership } = node.raft!.status().membership;
    // The first entries of the term may already have changed the membership; the previous one elected the leader.
    const elector = sim.membershipBefore(node, node.raft!.status().termStart)?.membership ?? membership;
    const votes = sim.votesOf(term, node.id);
    if (!majorityOf(elector, (member) => votes.some((vote) => isVoteOf(vote, member)))) {
      throw new Violation(this.name, `${node.id} leads in term ${term} without a majority of votes`);
    }
  }

  #committed(sim: RaftSimulation, node: RaftNode, commit: number): void {
    const { written } = node.disk;
    const entry = written.at(commit);
    if (entry === undefined) return;
    const { membership } = node.raft!.status().membership;
    if (entry.term !== node.raft!.term && this.#announced.has(`${commit}/${entry.term}`)) return;
    const holds = (member: Member) => {
      const other = sim.nodes.get(member.id);
      if (other === undefined || (member.incarnation !== "" && other.disk.incarnation !== member.incarnation)) {
        return false;
      }
      return other.disk.log.at(commit) === entry || other.disk.log.baseIndex >= commit;
    };
    // A voter whose disk was wiped or lost its tail may have held the entry when it acknowledged it.
    const held = (member: Member) => holds(member) || sim.isWiped(member) || sim.lostEnds.has(member.id);
    if (!majorityOf(membership, held)) {
      throw new Violation(this.name, `${node.id} commits ${commit}, which is not on the disks of a majority`);
    }
    if (entry.term !== node.raft!.term) {
      throw new Violation(this.name, `${node.id} commits ${commit} of term ${entry.term} by counting`);
    }
  }
}

function isVoteOf(vote: { readonly id: string; readonly incarnation: string }, member: Member): boolean {
  return vote.id === member.id && (member.incarnation === "" || member.incarnation === vote.incarnation);
}

/** The leases of two leaders never overlap. */
class LeasesDoNotOverlap implements Invariant {
  readonly name = "one lease at a time";

  happened(sim: RaftSimulation, node: RaftNode): void {
    if (!node.serves) return;
    for (const other of sim.nodes.values()) {
      if (other !== node && other.serves) {
        throw new Violation(this.name, `${node.id} and ${other.id} may both serve at ${sim.queue.now}`);
      }
    }
  }
}

/** A read sees everything that was acknowledged to clients before it began. */
class ReadsAreFresh implements Invariant {
  readonly name = "fresh reads";

  replied(node: RaftNode, index: number, acknowledged: number): void {
    if (index < acknowledged) {
      throw new Violation(this.name, `${node.id} reads at ${index}, but ${acknowledged} had been acknowledged`);
    }
  }
}

/** A log drops a committed entry only if a snapshot covers it. */
class CommittedStays implements Invariant {
  readonly name = "committed entries stay";

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    const first = ready.entries[0];
    if (first !== undefined && first.index <= node.committed) {
      throw new Violation(this.name, `${node.id} overwrites ${first.index}, but ${node.committed} is committed`);
    }
    const cut = ready.cutThrough;
    if (cut > 0 && cut > (node.disk.snapshot?.mark.index ?? 0)) {
      throw new Violation(this.name, `${node.id} cuts its log through ${cut} without a snapshot`);
    }
  }
}

/** There is one identity in the cluster. */
class OneIdentity implements Invariant {
  readonly name = "one identity";
  #identity = "";

  observe(_sim: RaftSimulation, node: RaftNode, ready: Ready): void {
    if (ready.identity === undefined) return;
    this.#identity ||= ready.identity;
    if (ready.identity !== this.#identity) {
      throw new Violation(this.name, `${node.id} learns identity ${ready.identity}, others have ${this.#identity}`);
    }
  }
}

/** Returns new instances of all invariants. */
export function raftInvariants(): Invariant[] {
  return [
    new OneLeaderATerm(),
    new LogsMatch(),
    new LeadersAreComplete(),
    new StatesAgree(),
    new NothingSinks(),
    new MarksAreOrdered(),
    new BoundsAreKept(),
    new OneVoteATerm(),
    new AcknowledgedIsDurable(),
    new MembershipsOverlap(),
    new OnlyVotersCount(),
    new LeasesDoNotOverlap(),
    new ReadsAreFresh(),
    new CommittedStays(),
    new OneIdentity(),
  ];
}
