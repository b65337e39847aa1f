/** The lock in the database, in virtual time, on a table of one row. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Database, DatabaseRow, Query, Statement } from "../../ports/database.ts";
import { silentLog } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import { postgresDialect } from "./postgres_dialect.ts";
import { StoreLock } from "./store_lock.ts";

/** A fake of the StoreLock table that supports only the lock's statements. */
class LockTable implements Database {
  row: DatabaseRow | undefined;

  // deno-lint-ignore require-await
  async query({ text, values = [] }: Statement): Promise<readonly DatabaseRow[]> {
    if (text.startsWith("SELECT")) return this.row === undefined ? [] : [this.row];
    const isOwners = text.includes("WHERE id = ");
    if (isOwners && this.row?.[0] !== values[0]) return [];
    if (isOwners) this.row = text.includes("tick + 1") ? [values[0], Number(this.row![1]) + 1] : ["", 0];
    else if (!text.startsWith("LOCK")) this.row = values;
    return [];
  }

  async apply(statements: readonly Statement[]): Promise<void> {
    for (const statement of statements) await this.query(statement);
  }

  transactions = 0;

  transaction<T>(run: (query: Query) => Promise<T>): Promise<T> {
    this.transactions++;
    return run((statement) => this.query(statement));
  }

  async close(): Promise<void> {}
}

/** A process with its own clock, which can be paused. */
function server(owner: string, database: Database) {
  const clock = new VirtualClock();
  return { clock, lock: new StoreLock({ database, dialect: postgresDialect, clock, log: silentLog, owner }) };
}

Deno.test("a paused holder has lost the lock even if its successor has released it", async () => {
  const table = new LockTable();
  const [former, other] = [server("former", table), server("other", table)];
  assert.equal(await former.lock.take(), true);
  await former.clock.advance(10_000);
  await former.lock.confirm();
  const taken = other.lock.take();
  await other.clock.advance(10_000);
  assert.equal(await taken, true);
  await other.lock.release();
  await former.clock.advance(10_000);
  await assert.rejects(
    async () => await former.lock.confirm(),
    (error) => error instanceof StoreFailed && error.code === "io" && /^lost store lock: /.test(error.message),
  );
  assert.deepEqual(table.row, ["", 0]);
});

Deno.test("a holder that vanishes at any moment leaves no transaction behind that others wait for", async () => {
  const table = new LockTable();
  const { clock, lock } = server("holder", table);
  assert.equal(await lock.take(), true);
  const { transactions, row } = table;
  await clock.advance(5_000);
  await lock.confirm();
  assert.equal(table.transactions, transactions);
  assert.deepEqual(table.row, ["holder", Number(row![1]) + 5]);
});
