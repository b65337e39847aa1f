import assert from "node:assert/strict";
import { mock } from "node:test";
// The server loads this on demand, which virtual time does not wait for.
import "../../../src/interop/nats_backup/mod.ts";
import { MemoryBudget } from "../../../src/protocol/memory_budget.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { client, create, put, SMALL } from "./support.ts";

siteTest("a backup on a small server lets its garbage be collected after every 64 kB", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "S");
  for (let i = 0; i < 200; i++) await put(nats, "S.a", "", "x".repeat(5_000));
  await nats.subscribe("archive");
  const reclaims = mock.method(MemoryBudget.prototype, "reclaim").mock;
  try {
    await nats.api("STREAM.SNAPSHOT.S", { deliver_subject: "archive" });
    while (!(await nats.next("archive")).headers.includes("204"));
    assert.ok(reclaims.callCount() >= 14, `${reclaims.callCount()} calls`);
  } finally {
    reclaims.restore();
  }
});
