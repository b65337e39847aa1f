/** A small work queue beside clients that keep the output full. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { addConsumer, client, create, put, SMALL } from "./support.ts";

const CHUNK = 128 * 1024, SLOW_READERS = 24, BYTES_PER_MS = 100;

siteTest("a small work queue does not wait for the reads of slow clients", SMALL, async (site) => {
  const [node, worker] = [site.leader!, await client(site.leader!)];
  await create(worker, "Q", { retention: "workqueue" });
  await addConsumer(worker, "Q", "worker");
  await worker.subscribe("jobs");
  await create(worker, "S", { allow_direct: true });
  for (let i = 0; i < 8; i++) await put(worker, "S.a", "", `${i}`.padEnd(7 * CHUNK, "x"));
  const readers: NatsWire[] = [];
  for (let i = 0; i < SLOW_READERS; i++) {
    const reader = await node.nats();
    await reader.subscribe(`to.${i}`);
    const end = [...site.net.open].find(({ other }) => other === reader.connection)!;
    const write = end.write.bind(end);
    end.write = (bytes) => site.sleep(Math.min(1_500, bytes.length / BYTES_PER_MS)).then(() => write(bytes));
    readers.push(reader);
  }
  for (const [i, reader] of readers.entries()) {
    await reader.publish("$JS.API.DIRECT.GET.S", JSON.stringify({ seq: 1 + i % 8, batch: 4 }), { reply: `to.${i}` });
  }
  await site.sleep(100);
  for (let i = 0; i < 3; i++) {
    await put(worker, "Q.job");
    const begun = site.clock.now();
    await worker.publish("$JS.API.CONSUMER.MSG.NEXT.Q.worker", "1", { reply: "jobs" });
    await worker.publish((await worker.next("Q.job")).reply, "");
    assert.ok(site.clock.now() - begun < 100, `${site.clock.now() - begun} ms`);
  }
});
