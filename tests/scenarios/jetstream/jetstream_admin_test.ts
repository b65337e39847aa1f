/** Admin commands on durables that STAN and JetStream clients share. Connected clients keep working. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { scenario } from "../../support/scenario.ts";

scenario("a shared queue group is listed, repositioned and removed", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const run = adminClientOf(url);
  const refused = async (...words: string[]) => (await order([...words, "--yes", "-nats_server", url])).errors;
  const nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc);
  await manager.streams.add({ name: "orders" });
  await manager.consumers.add("orders", { durable_name: "workers", ack_policy: AckPolicy.Explicit });
  const js = jetstream(nc);
  for (let i = 1; i <= 5; i++) await js.publish("orders", String(i));
  const consumer = await js.consumers.get("orders", "workers");
  const heard: number[] = [];
  await consumer.consume({
    callback(message) {
      heard.push(message.seq);
      message.ack();
    },
  });
  await eventually(() => heard.length === 5 || undefined, "the messages");

  await run("sub", "reset", "orders", "workers", "--sequence", "4", "--yes");
  await eventually(() => heard.length === 7 || undefined, "the last two again");
  assert.deepEqual(heard.splice(0), [1, 2, 3, 4, 5, 4, 5]);

  const old = await (await fixture.client(url, "old")).subscribe("orders", { queue: "workers", durable: "workers" });
  const listed = (await run("sub", "ls", "orders", "--json")).json;
  assert.deepEqual(listed.map(({ client_id }: { client_id: string }) => client_id), ["", "old"]);
  await run("sub", "reset", "orders", "workers", "--all", "--yes");
  const isDone = async () => {
    const { num_pending: pending, num_ack_pending: unacknowledged } = await consumer.info();
    return pending + unacknowledged === 0 || undefined;
  };
  await eventually(isDone, "all acks");
  const theirs = await old.take(5 - heard.length);
  assert.ok(theirs.length > 0);
  assert.deepEqual([...heard, ...theirs.map(({ sequence }) => sequence)].sort(), [1, 2, 3, 4, 5]);

  const [sub] = (await run("sub", "info", "orders", "workers", "--json")).json;
  assert.match(await refused("sub", "rm", "orders", String(sub.id)), /"workers" is in use by streaming clients/);
  await run("sub", "rm", "orders", "workers", "--yes");
  assert.equal((await run("sub", "ls", "orders", "--json")).json.length, 0);
});
