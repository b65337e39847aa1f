/** Mirrors and sources whose origins send more than a small server has memory for. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { CopyMemory } from "../../../src/protocol/copy_memory.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { client, create, MB, put, SMALL } from "./support.ts";

const COUNT = 24, SIZE = 200_000;
const NAMES = Array.from({ length: 12 }, (_, i) => `copy${i}`);
const FULL = { max_msgs: 1, discard: "new" };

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
    `full sources of ${retention} origins hold little memory, and then copy each message once`,
    SMALL,
    async (site) => {
      using memory = watchCopies();
      const nats = await client(site.leader ?? assert.fail("no leader"));
      const configOf = (name: string) => ({ name, subjects: [], sources: [{ name: `O${name}` }] });
      for (const name of NAMES) await fill(nats, `O${name}`, retention);
      for (const name of NAMES) await create(nats, name, { ...configOf(name), ...FULL });
      await site.sleep(20_000);
      for (const name of NAMES) await nats.api(`STREAM.UPDATE.${name}`, configOf(name));
      await site.sleep(60_000);
      for (const name of NAMES) {
        const [copy, origin] = [await nats.api(`STREAM.INFO.${name}`), await nats.api(`STREAM.INFO.O${name}`)];
        assert.deepEqual(
          [copy.state.messages, copy.state.num_subjects, origin.state.messages],
          [COUNT, COUNT, retention === "limits" ? COUNT : 0],
        );
      }
      assert.ok(memory.peak > 2 * MB && memory.peak < 8 * MB + SIZE, `${memory.peak} bytes were held`);
      assert.equal(memory.now, 0);
    },
  );
}

siteTest("full mirrors stop no other, and their deletion frees their memory", SMALL, async (site) => {
  using memory = watchCopies();
  const nats = await client(site.leader ?? assert.fail("no leader"));
  await fill(nats, "O", "limits");
  const mirror = { subjects: [], mirror: { name: "O" } };
  for (const name of NAMES) await create(nats, name, { ...mirror, ...FULL });
  await site.sleep(20_000);
  assert.ok(memory.now > 2 * MB && memory.now <= 4 * MB, `${memory.now} bytes are held`);
  const { lag, error } = (await nats.api("STREAM.INFO.copy0")).mirror;
  assert.deepEqual([lag, error.description], [COUNT - 1, "maximum messages exceeded"]);
  await create(nats, "M", mirror);
  await site.sleep(30_000);
  assert.equal((await nats.api("STREAM.INFO.M")).state.messages, COUNT);
  for (const name of NAMES) await nats.api(`STREAM.DELETE.${name}`);
  await site.sleep(5_000);
  assert.equal(memory.now, 0);
});
