/**
 * Decides which followers receive entries first. Under light load, the leader replicates at once only to the fastest
 * quorum. The other followers receive the entries slightly later in one batch, which saves writes, fsyncs and replies.
 * No follower waits if the load is high or the fastest ones slow down.
 */
import { type NodeId, quorumOf, voterCount } from "./membership.ts";
import type { NodeState } from "./node_state.ts";
import type { Progress } from "./progress.ts";

/** A delayed follower is sent its entries once it lacks this many. */
const ENTRIES = 48;
/** With more uncommitted data than this, no follower is delayed. */
const LITTLE_ENTRIES = 3;
const LITTLE_BYTES = 16 * 1024;
/** The ticks between two measurements of which followers are fastest. */
const RACE_INTERVAL = 100;

export class AppendOrder {
  readonly #state: NodeState;
  readonly #peers: ReadonlyMap<NodeId, Progress>;
  /** The followers that acknowledged the last measured entry, in order. */
  #first: NodeId[] = [];
  #racedEntry = Infinity;
  #raceAt = 0;
  /** No follower is delayed before this tick. */
  #hurryUntil = 0;

  constructor(state: NodeState, peers: ReadonlyMap<NodeId, Progress>) {
    this.#state = state;
    this.#peers = peers;
  }

  /** Whether few entries are uncommitted. */
  isLittle(uncommittedBytes: number): boolean {
    const { log } = this.#state;
    return log.lastIndex - log.commit <= LITTLE_ENTRIES && uncommittedBytes <= LITTLE_BYTES;
  }

  /** Whether any follower may be delayed now. Call it before {@link mayWait}. */
  isRelaxed(uncommittedBytes: number): boolean {
    const { log, now, timeouts } = this.#state;
    if (timeouts.appendDelay === 0 || !this.isLittle(uncommittedBytes) || now < this.#hurryUntil) return false;
    const isDue = now >= this.#raceAt || !this.#first.every((id) => this.#isSteady(id));
    if (isDue && log.lastIndex > log.commit) this.#race();
    return this.#first.length >= this.#needed;
  }

  /** Whether the entries that `peer` lacks may be delayed. */
  mayWait(peer: Progress): boolean {
    const { log, now, timeouts } = this.#state;
    if (peer.state !== "replicate" || !peer.voter || this.#first.includes(peer.id)) return false;
    if (peer.next > log.lastIndex) return true;
    if (log.lastIndex - peer.next >= ENTRIES) return false;
    peer.waitsSince ??= now;
    if (now < peer.waitsSince + timeouts.appendDelay) return true;
    // The delayed entries should have been committed by now, so the fastest followers have slowed down.
    if (log.commit < peer.next) this.#hurryUntil = now + RACE_INTERVAL;
    return false;
  }

  acknowledged(peer: Progress): void {
    if (!peer.voter || peer.match < this.#racedEntry || this.#first.length >= this.#needed) return;
    if (!this.#first.includes(peer.id)) this.#first.push(peer.id);
  }

  /** The number of followers that a quorum needs. */
  get #needed(): number {
    return quorumOf(voterCount(this.#state.membership)) - 1;
  }

  #isSteady(id: NodeId): boolean {
    const peer = this.#peers.get(id);
    return peer !== undefined && peer.voter && peer.state === "replicate" && peer.disk === "ok";
  }

  /** Starts a measurement: all followers receive the newest entry at once. */
  #race(): void {
    const { log, now } = this.#state;
    this.#first = [];
    this.#racedEntry = log.lastIndex;
    this.#raceAt = now + RACE_INTERVAL;
  }
}
