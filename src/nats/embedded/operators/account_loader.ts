/**
 * Loads the accounts that JetStream must serve although no client of theirs is connected to this server: those that
 * have streams, and those whose clients are connected to another server of the cluster.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { ClaimedAccounts } from "./claimed_accounts.ts";

/** Backoff while the resolver is unreachable or lacks an account. */
const RETRY_FIRST: Millis = 1_000;
const RETRY_LAST: Millis = 60_000;

export class AccountLoader {
  readonly #accounts: Pick<ClaimedAccounts, "get" | "find" | "admits">;
  readonly #clock: Clock;
  readonly #needed = new Set<string>();
  #retryAfter = RETRY_FIRST;
  #cancel: Cancel | undefined;
  #isClosed = false;

  constructor(accounts: Pick<ClaimedAccounts, "get" | "find" | "admits">, clock: Clock) {
    this.#accounts = accounts;
    this.#clock = clock;
  }

  /** Loads the account now, and again whenever {@link retry} finds it missing. */
  need(key: string): void {
    if (this.#needed.has(key)) return;
    this.#needed.add(key);
    this.#retryAfter = RETRY_FIRST;
    void this.#load(key);
  }

  needs(key: string): boolean {
    return this.#needed.has(key);
  }

  /** Loads the needed accounts that are missing. */
  retry(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    for (const key of this.#needed) void this.#load(key);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
  }

  async #load(key: string): Promise<void> {
    if (this.#accounts.get(key) !== undefined || !this.#accounts.admits(key)) return;
    if (await this.#accounts.find(key) !== undefined || this.#isClosed || this.#cancel !== undefined) return;
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + this.#retryAfter, () => this.retry());
    this.#retryAfter = Math.min(2 * this.#retryAfter, RETRY_LAST);
  }
}
