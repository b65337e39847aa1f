/** Checks the streams and consumers of a standalone server after a kill and a restart. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager, type JsMsg } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../deadline.ts";
import type { Scenario } from "../scenario.ts";

export async function takeAll(messages: AsyncIterable<JsMsg>): Promise<JsMsg[]> {
  const taken: JsMsg[] = [];
  for await (const message of messages) taken.push(message);
  return taken;
}

/** `args` must enable JetStream and a persistent store. */
export async function killAndLook(fixture: Scenario, args: readonly string[]): Promise<void> {
  const first = await fixture.server(args);
  const port = new URL(first.url).port;
  const nc = await connect({ servers: first.url, maxReconnectAttempts: -1, reconnectTimeWait: 100 });
  fixture.finally(() => nc.close());
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  await manager.streams.add({ name: "orders", subjects: ["orders.new"], max_msgs: 10 });
  for (let i = 1; i <= 5; i++) await js.publish("orders.new", String(i), { msgID: String(i) });
  await manager.streams.deleteMessage("orders", 4);
  const options = { ack_policy: AckPolicy.Explicit, max_deliver: 3, ack_wait: 2_000_000_000 };
  await manager.consumers.add("orders", { durable_name: "w", ...options });
  const before = await js.consumers.get("orders", "w");
  const [one, two, three] = await takeAll(await before.fetch({ max_messages: 3, expires: 5_000 }));
  assert.ok(await one!.ackAck());
  two!.nak();
  const again = await before.next({ expires: 5_000 });
  assert.deepEqual([again!.seq, again!.info.deliveryCount], [2, 2]);
  // A confirmed ack also makes the earlier acks durable.
  assert.ok(await three!.ackAck());
  await first.server.kill();
  await fixture.launch(["-a", "127.0.0.1", "-p", port, ...args]).ready();
  const info = await eventually(() => manager.streams.info("orders").catch(() => undefined), "the stream");
  assert.deepEqual([info.config.max_msgs, info.state.messages, info.state.num_deleted], [10, 4, 1]);
  assert.equal((await js.publish("orders.new", "5", { msgID: "5" })).duplicate, true);
  const consumer = await js.consumers.get("orders", "w");
  const left = await takeAll(await consumer.fetch({ max_messages: 2, expires: 60_000 }));
  assert.deepEqual(left.map(({ seq, info }) => [seq, info.deliveryCount]).sort(), [[2, 3], [5, 1]]);
}
