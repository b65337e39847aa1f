/**
 * Matches the requests that a follower receives against the decisions in the Raft log, so that as the next leader it
 * executes only undecided requests.
 *
 * The balance of a key is the number of copies received minus the number decided. A positive balance counts undecided
 * requests; a negative one counts decided requests that may still arrive. Identical requests are counted, not identified.
 *
 * Invariant: a balance is never too high. Whenever decisions may be missing, the ledger forgets the undecided requests.
 * Their clients time out, but no request is executed twice or after it was refused.
 */
import { kindOfKey, type RequestKey, RequestKind } from "../../protocol/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";
import { KeyCounts } from "./key_counts.ts";

/** A request is assumed to reach a follower at most this long after the leader, where nothing else proves its fate. */
export const ARRIVAL_SKEW: Millis = 1_000;
/** Longer than any fail-over buffer keeps a request. */
const UNDECIDED_LIFETIME: Millis = 10_000;
/** A paused or partitioned host may forward a request long after the leader received it. */
const DECIDED_LIFETIME: Millis = 120_000;
/** The lifetime of a decision whose key a new request may have too: that request would be dropped as a late copy. */
const AMBIGUOUS_LIFETIME: Millis = 3_000;
/** The table then takes 12 MiB. */
const MAX_KEYS = 250_000;

export class RequestLedger {
  readonly #balances = new KeyCounts();
  #since: Millis = -Infinity;

  /** A request that arrived before this time may have been decided without a trace here, and must not be replayed. */
  get since(): Millis {
    return this.#since;
  }

  /** While true, callers need not compute keys for {@link takeDecided}. */
  get isEmpty(): boolean {
    return this.#balances.size === 0;
  }

  /** Counts a request that arrives at a follower. Returns whether it is undecided. STAN requests are not counted. */
  received(key: RequestKey, now: Millis): boolean {
    if (now < this.#since) return false;
    return this.#change(key, 1, now) > 0;
  }

  /** Counts a request that the log has stored, refused or replied to. */
  decided(key: RequestKey, now: Millis): void {
    this.#change(key, -1, now);
  }

  isUndecided(key: RequestKey): boolean {
    return this.#balances.count(key) > 0;
  }

  /** Returns whether a buffered request is undecided, and stops counting it. Callers ask for the newest copy first. */
  takeUndecided(key: RequestKey): boolean {
    const balance = this.#balances.count(key);
    if (balance > 0) this.#balances.set(key, balance - 1, this.#balances.deadline(key));
    return balance > 0;
  }

  /** Returns whether an earlier leader has decided a request that was not counted as received, and counts it. */
  takeDecided(key: RequestKey, now: Millis): boolean {
    if (this.#balances.count(key) >= 0) return false;
    this.#change(key, 1, now);
    return true;
  }

  /** Decisions that were made up to `time` may be missing. */
  missedDecisions(time: Millis): void {
    this.#since = Math.max(this.#since, time + ARRIVAL_SKEW);
    this.#balances.removeWhere((_, balance) => balance > 0);
  }

  /** This node stops counting JetStream publishes. It keeps the decisions, because their copies may still arrive. */
  forgetStreamPublishes(): void {
    this.#balances.removeWhere((key, balance) => balance > 0 && isStreamPublish(key));
  }

  /** Removes expired balances. Called about once per second. */
  maintain(now: Millis): void {
    this.#balances.removeExpired(now);
  }

  #change(key: RequestKey, step: 1 | -1, now: Millis): number {
    const balances = this.#balances;
    if (balances.size >= MAX_KEYS) {
      balances.clear();
      this.missedDecisions(now);
      if (step > 0) return 0;
    }
    const before = balances.count(key);
    const balance = before + step;
    balances.set(key, balance, balance >= 0 ? now + UNDECIDED_LIFETIME : this.#decidedUntil(key, before < 0, now));
    return balance;
  }

  #decidedUntil(key: RequestKey, isRepeated: boolean, now: Millis): Millis {
    const kind = kindOfKey(key);
    // A buffered STAN request is matched only at a fail-over, so its refusal must outlive it.
    if (kind === RequestKind.stan) return now + DECIDED_LIFETIME;
    if (isRepeated) return Math.min(this.#balances.deadline(key), now + AMBIGUOUS_LIFETIME);
    return now + (kind === RequestKind.streamPublishWithoutReply ? AMBIGUOUS_LIFETIME : DECIDED_LIFETIME);
  }
}

export function isStreamPublish(key: RequestKey): boolean {
  const kind = kindOfKey(key);
  return kind === RequestKind.streamPublish || kind === RequestKind.streamPublishWithoutReply;
}
