/**
 * Matches the requests that a follower receives against the decisions in the Raft log, so that as the next leader it
 * executes only undecided requests.
 *
 * The balance of a key is the number of copies received minus the number decided. A positive balance counts undecided
 * requests; a negative one counts decided requests that may still arrive. Identical requests are counted, not identified.
 *
 * A STAN connect, subscribe, unsubscribe or close leaves no reply subject in the log. Its executions are counted by content.
 *
 * Invariant: a balance is never too high. Whenever decisions may be missing, the ledger forgets the undecided requests.
 * Their clients time out, but no request is executed twice or after it was refused.
 */
import { kindOfKey, type RequestKey, RequestKind } from "../../protocol/operations/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";
import { KeyCounts } from "./key_counts.ts";
import { Windows } from "../../protocol/failover_windows.ts";

/** The table then takes 12 MiB. */
const MAX_KEYS = 250_000;
const MAX_EXECUTIONS = 100_000;

export class RequestLedger {
  readonly #balances = new KeyCounts();
  readonly #executions = new KeyCounts();
  #since: Millis = -Infinity;
  /** A STAN request that arrived before this time may have been executed without a trace here. */
  executionsSince: Millis = -Infinity;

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

  /** Counts an operation that a STAN request has caused. */
  executed(key: RequestKey, now: Millis): void {
    if (this.#executions.size >= MAX_EXECUTIONS) return this.missedExecutions(now);
    this.#executions.set(key, this.#executions.count(key) + 1, now + Windows.recent);
  }

  /** If `consumes`, the execution matches no further request. */
  wasExecuted(key: RequestKey, consumes: boolean): boolean {
    const count = this.#executions.count(key);
    if (count > 0 && consumes) this.#executions.set(key, count - 1, this.#executions.deadline(key));
    return count > 0;
  }

  /** Executions up to `time` may be missing. */
  missedExecutions(time: Millis): void {
    this.#executions.clear();
    this.executionsSince = time + Windows.skew;
  }

  /** Decisions that were made up to `time` may be missing. */
  missedDecisions(time: Millis): void {
    this.#since = Math.max(this.#since, time + Windows.skew);
    this.#balances.removeWhere((_, balance) => balance > 0);
  }

  /** This node stops counting JetStream publishes. It keeps the decisions, because their copies may still arrive. */
  forgetStreamPublishes(): void {
    this.#balances.removeWhere((key, balance) => balance > 0 && isStreamPublish(key));
  }

  /** Removes expired balances. Called about once per second. */
  maintain(now: Millis): void {
    this.#balances.removeExpired(now);
    this.#executions.removeExpired(now);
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
    balances.set(key, balance, balance >= 0 ? now + Windows.recent : this.#decidedUntil(key, before < 0, now));
    return balance;
  }

  #decidedUntil(key: RequestKey, isRepeated: boolean, now: Millis): Millis {
    const kind = kindOfKey(key);
    // A buffered STAN request is matched only at a fail-over, so its refusal must outlive it.
    if (kind === RequestKind.stan) return now + Windows.late;
    if (isRepeated) return Math.min(this.#balances.deadline(key), now + Windows.ambiguous);
    return now + (kind === RequestKind.streamPublishWithoutReply ? Windows.ambiguous : Windows.late);
  }
}

export function isStreamPublish(key: RequestKey): boolean {
  const kind = kindOfKey(key);
  return kind === RequestKind.streamPublish || kind === RequestKind.streamPublishWithoutReply;
}
