/** Writing subscriptions to the database. */
import assert from "node:assert/strict";
import type { Statement } from "../../ports/database.ts";
import { mysqlDialect } from "./mysql_dialect.ts";
import { SqlSubscriptionLog } from "./subscription_log.ts";
import { SubscriptionWriter } from "./subscription_writer.ts";
import { subscriptionOf } from "../../../tests/support/store/store_messages.ts";

Deno.test("statements stay below a megabyte, which is all that some MySQL servers take", async () => {
  const applied: Statement[] = [];
  const database = { apply: (statements: readonly Statement[]) => Promise.resolve(void applied.push(...statements)) };
  const writer = new SubscriptionWriter(database as never, mysqlDialect, false);
  const log = new SqlSubscriptionLog(1, writer);
  for (let id = 1; id <= 600; id++) {
    log.create(subscriptionOf(id));
    for (let i = 0; i < 1000; i++) log.addPending(id, 10_000_000_000 + i);
  }
  await log.flush();
  const largest = Math.max(...applied.map(({ text }) => text.length));
  assert.ok(largest < 1024 * 1024, `${largest} characters`);
});
