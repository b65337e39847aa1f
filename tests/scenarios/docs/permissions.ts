/** Checks on the application users in the manual's configurations. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import type { NatsConnection } from "@nats-io/transport-node";

/** Each of these lets a user read or destroy data that is not its own. */
const PRIVILEGED_SUBJECTS = [
  ...["CREATE", "UPDATE", "DELETE", "PURGE", "MSG.DELETE", "MSG.GET"].map((verb) => `$JS.API.STREAM.${verb}.ORDERS`),
  "$JS.API.CONSUMER.CREATE.ORDERS",
  "_STAN.admin.test-cluster.channel.rm",
  "_STAN.raft.test-cluster.node.remove",
];

export async function assertDenied(connection: NatsConnection, subject: string): Promise<void> {
  await assert.rejects(connection.request(subject, "{}", { timeout: 10_000 }), /Permissions Violation for Publish/);
}

export async function assertCannotManage(connection: NatsConnection): Promise<void> {
  for (const subject of PRIVILEGED_SUBJECTS) await assertDenied(connection, subject);
}

/** The user of the example in "TLS" can do what the text says. */
export async function assertShopWorks(admin: NatsConnection, shop: NatsConnection): Promise<void> {
  const manager = await jetstreamManager(admin);
  await manager.streams.add({ name: "ORDERS", subjects: ["orders.>"] });
  await manager.consumers.add("ORDERS", { durable_name: "billing", ack_policy: "explicit" });
  await new Kvm(admin).create("prices");

  await jetstream(shop).publish("orders.new", "one book");
  const message = await (await jetstream(shop).consumers.get("ORDERS", "billing")).next();
  assert.equal(await message?.ackAck(), true);
  const prices = await new Kvm(shop).open("prices");
  await prices.put("tea", "2.50");
  assert.equal((await prices.get("tea"))?.string(), "2.50");
  assert.deepEqual(await Array.fromAsync(await prices.keys()), ["tea"]);
}
