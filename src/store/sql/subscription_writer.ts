/** Writes the subscription changes of all channels in batches, and assigns database ids. */
import type { Database, Statement } from "../../ports/database.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { REPLY_TIMEOUT, storeFailure } from "./context.ts";
import type { Dialect } from "./dialect.ts";
import type { SqlSubscriptionLog, SubscriptionChanges } from "./subscription_log.ts";

/** The most rows per statement. Some MySQL servers limit a statement to one megabyte. */
const ROWS_AT_ONCE = 500;
/** The same limit for pending rows, which list up to 1,000 sequences each. */
const LISTS_AT_ONCE = 50;

export class SubscriptionWriter {
  readonly #database: Database;
  readonly #dialect: Dialect;
  /** Whether changes are written without waiting for a flush. */
  readonly #isEager: boolean;
  #changed = new Set<SqlSubscriptionLog>();
  readonly #deleted = new WeakSet<SqlSubscriptionLog>();
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  /** The highest subscription id in the database. */
  highest = 0;

  constructor(database: Database, dialect: Dialect, isEager: boolean) {
    this.#database = database;
    this.#dialect = dialect;
    this.#isEager = isEager;
  }

  /** Returns an id that no subscription of any channel has had: `wanted`, if possible. */
  numberFor(wanted: number): number {
    return this.highest = Math.max(wanted, this.highest + 1);
  }

  markChanged(log: SqlSubscriptionLog): void {
    if (this.#deleted.has(log)) return;
    this.#changed.add(log);
    if (!this.#isEager || this.#next !== undefined) return;
    // A failed write is retried by the next flush, whose caller sees any error.
    Promise.resolve(this.flush()).catch(() => {});
  }

  /** Nothing of a deleted channel is written. */
  forget(log: SqlSubscriptionLog): void {
    this.#deleted.add(log);
    this.#changed.delete(log);
  }

  /** Resolves when all earlier changes are written. Rejects with StoreFailed; the next flush retries them. */
  flush(): Awaitable<void> {
    if (this.#next !== undefined) return this.#next;
    if (this.#running === undefined && this.#changed.size === 0) return;
    const before = this.#running ?? Promise.resolve();
    return this.#next = before.catch(() => {}).then(() => {
      this.#next = undefined;
      return this.#running = this.#write().finally(() => this.#running = undefined);
    });
  }

  async #write(): Promise<void> {
    const logs = [...this.#changed];
    this.#changed = new Set();
    const statements = this.#statements(logs.map((log) => log.takeChanges()));
    if (statements.length === 0) return;
    try {
      await this.#database.apply(statements, REPLY_TIMEOUT);
    } catch (error) {
      for (const log of logs) log.again();
      throw storeFailure(error);
    }
  }

  #statements(changes: readonly SubscriptionChanges[]): Statement[] {
    const removed = changes.flatMap((each) => each.removed);
    return [
      ...inParts(removed, (part) => ({ text: `DELETE FROM Subscriptions WHERE subid IN (${part.join()})` })),
      ...inParts(removed, (part) => ({ text: `DELETE FROM SubsPending WHERE subid IN (${part.join()})` })),
      ...inParts(changes.flatMap((each) => each.put), (part) => this.#dialect.putSubscriptions(part)),
      ...changes.flatMap((each) => each.removedPending).map(({ subscription, rows }) =>
        this.#dialect.deletePending(subscription, rows)
      ),
      ...inParts(changes.flatMap((each) => each.pending), (part) => this.#dialect.putPending(part), LISTS_AT_ONCE),
    ];
  }
}

function inParts<T>(
  all: readonly T[],
  statementOf: (part: readonly T[]) => Statement,
  count = ROWS_AT_ONCE,
): Statement[] {
  const statements: Statement[] = [];
  for (let i = 0; i < all.length; i += count) statements.push(statementOf(all.slice(i, i + count)));
  return statements;
}
