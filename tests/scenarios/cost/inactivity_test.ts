/** Consumers notice their clients without frequent polls, and are never deleted early. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { addConsumer, client, create, put } from "../memory/support.ts";

const THRESHOLD = 40_000;
const INACTIVE = { inactive_threshold: THRESHOLD * 1e6 };

for (const [kind, lateness] of [["push", 0], ["pull", THRESHOLD / 4]] as const) {
  for (const stay of [1_000, 19_000, 95_000]) {
    siteTest(`a ${kind} consumer outlives a client that stayed ${stay} ms by its threshold`, {}, async (site) => {
      const [nats, worker] = [await client(site.leader!), await client(site.leader!)];
      const exists = async () => (await nats.api("CONSUMER.NAMES.S")).total === 1;
      await create(nats, "S");
      await addConsumer(nats, "S", "c", { ...INACTIVE, ...kind === "push" && { deliver_subject: "out" } });
      await worker.subscribe("out");
      if (kind === "pull") await worker.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", "1", { reply: "out" });
      await site.sleep(stay);
      worker.connection.close();
      await site.sleep(THRESHOLD - 100);
      assert.ok(await exists());
      await site.sleep(lateness + 200);
      assert.ok(!await exists());
    });
  }
}

for (const nodes of [1, 3] as const) {
  siteTest(
    `on ${nodes} nodes a late subscriber gets its backlog at once, also after an update`,
    { nodes },
    async (site) => {
      const nats = await client(site.nodes.find((node) => !node.leads) ?? site.leader!);
      await create(nats, "S");
      await put(nats, "S.a");
      for (const subject of ["first", "second"]) await addConsumer(nats, "S", "c", { deliver_subject: subject });
      await site.sleep(5_000);
      const began = site.clock.now();
      await nats.subscribe("second");
      assert.equal((await nats.next("S.a")).payload, "1");
      assert.ok(site.clock.now() - began < 50);
    },
  );
}

siteTest("consumers that began at different times share the wake-ups for heartbeats and checks", {}, async (site) => {
  const { clock } = site.leader!;
  const nats = await client(site.leader!);
  await create(nats, "S");
  await nats.subscribe("out");
  await nats.subscribe("pulled");
  for (let i = 0; i < 100; i++) {
    await addConsumer(nats, "S", `push${i}`, { deliver_subject: "out", idle_heartbeat: 5e9 });
    await addConsumer(nats, "S", `pull${i}`, { inactive_threshold: 5e9 });
    await nats.publish(`$JS.API.CONSUMER.MSG.NEXT.S.pull${i}`, "1", { reply: "pulled" });
    await site.sleep(7);
  }
  // The first checks were set before the pulls came.
  for (let i = 0; i < 200; i++) await nats.next("out");
  const [began, timers] = [site.clock.now(), mock.method(clock, "wakeAt").mock];
  for (let i = 0; i < 100; i++) assert.match((await nats.next("out")).headers, /100 Idle Heartbeat/);
  assert.ok(site.clock.now() - began < 5_201);
  assert.ok(timers.callCount() < 80, `${timers.callCount()} timers`);
});

siteTest("a new leader sends a paused consumer's heartbeat after one interval", { nodes: 3 }, async (site) => {
  const nats = await client(site.nodes.find((node) => !node.leads)!);
  await create(nats, "S");
  await nats.subscribe("out");
  const paused = { deliver_subject: "out", idle_heartbeat: 3e9, pause_until: "2200-01-01T00:00:00Z" };
  await addConsumer(nats, "S", "c", paused);
  await nats.next("out");
  site.leader!.kill();
  await site.until(() => site.leader !== undefined);
  const began = site.clock.now();
  assert.match((await nats.next("out")).headers, /100 Idle Heartbeat/);
  assert.equal(Math.round((site.clock.now() - began) / 1_000), 3);
});
