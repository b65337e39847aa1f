/** Mirrors and sources whose origins send more than a small server has memory for. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { CopyMemory } from "../../../src/protocol/copy_memory.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { client, create, MB, put, SMALL } from "./support.ts";

const COUNT = 6, SIZE = 900_000, COPIES = 12;

async function fill(nats: NatsWire, name: string, retention: string): Promise<void> {
  await create(nats, name, { retention });
  for (let i = 1; i <= COUNT; i++) await put(nats, `${name}.${i}`, "", "x".repeat(SIZE));
}

/** Follows what all copies hold, until it is disposed. */
function watchCopies() {
  const held = new Map<object, number>();
  const { set } = CopyMemory.prototype;
  const watch = { now: 0, peak: 0, [Symbol.dispose]: () => spy.mock.restore() };
  const spy = mock.method(CopyMemory.prototype, "set", function (this: CopyMemory, copy: object, bytes: number) {
    watch.now = held.set(copy, bytes).values().reduce((sum, each) => sum + each);
    watch.peak = Math.max(watch.peak, watch.now);
    set.call(this, copy, bytes);
  });
  return watch;
}

for (const retention of ["limits", "workqueue"]) {
  siteTest(
    `many sources of ${retention} origins hold little memory, and copy each message once`,
    SMALL,
    async (site) => {
      using memory = watchCopies();
      const nats = await client(site.leader ?? assert.fail("no leader"));
      const names = Array.from({ length: COPIES }, (_, i) => `O${i}`);
      for (const name of names) await fill(nats, name, retention);
      await create(nats, "ALL", { subjects: [], sources: names.map((name) => ({ name })) });
      await site.sleep(60_000);
      const { state } = await nats.api("STREAM.INFO.ALL");
      assert.deepEqual([state.messages, state.num_subjects], [COPIES * COUNT, COPIES * COUNT]);
      assert.equal((await nats.api("STREAM.INFO.O0")).state.messages, retention === "limits" ? COUNT : 0);
      assert.ok(memory.peak > 2 * MB && memory.peak < 9 * MB, `${memory.peak} bytes were held`);
      assert.equal(memory.now, 0);
    },
  );
}

siteTest("full mirrors stop no other, and their deletion frees their memory", SMALL, async (site) => {
  using memory = watchCopies();
  const nats = await client(site.leader ?? assert.fail("no leader"));
  await fill(nats, "O", "limits");
  const mirror = { subjects: [], mirror: { name: "O" } };
  for (const name of ["A", "B"]) await create(nats, name, { ...mirror, max_msgs: 1, discard: "new" });
  await site.sleep(10_000);
  assert.ok(memory.now > 2 * MB, `${memory.now} bytes are held`);
  await create(nats, "C", mirror);
  await site.sleep(30_000);
  assert.equal((await nats.api("STREAM.INFO.C")).state.messages, COUNT);
  for (const name of ["A", "B"]) await nats.api(`STREAM.DELETE.${name}`);
  await site.sleep(5_000);
  assert.equal(memory.now, 0);
});
