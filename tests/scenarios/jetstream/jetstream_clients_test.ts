/** Official JetStream clients, and STAN clients on the same channels at the same time. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, type JetStreamClient, jetstreamManager } from "@nats-io/jetstream";
import type { JetStreamManager } from "@nats-io/jetstream";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { killAndLook, takeAll } from "../../support/jetstream/jetstream_restart.ts";
import { scenario, sharedServer } from "../../support/scenario.ts";
import { StanClient } from "../../support/stan/stan_client.ts";

const server = sharedServer(["-js"]);

interface Clients {
  readonly nc: NatsConnection;
  readonly js: JetStreamClient;
  readonly manager: JetStreamManager;
  /** A STAN client of this name. */
  stan(clientId: string): Promise<StanClient>;
}

function test(name: string, run: (clients: Clients) => Promise<void>): void {
  Deno.test({
    name,
    sanitizeOps: false,
    sanitizeResources: false,
    fn: async () => {
      const url = await server();
      const nc = await connect({ servers: url });
      const stans: StanClient[] = [];
      const stan = async (clientId: string) => {
        const client = await StanClient.connect(url, clientId);
        stans.push(client);
        return client;
      };
      try {
        await run({ nc, js: jetstream(nc), manager: await jetstreamManager(nc), stan });
      } finally {
        for (const client of stans) client.abandon();
        await nc.close();
      }
    },
  });
}

function texts(messages: readonly { readonly seq: number; string(): string }[]): [number, string][] {
  return messages.map((message) => [message.seq, message.string()]);
}

test("a channel becomes a stream, and either client sees what the other publishes", async ({ js, manager, stan }) => {
  const client = await stan("old");
  await client.publishMany("orders", 3);
  const { state } = await manager.streams.add({ name: "orders" });
  assert.deepEqual([state.messages, state.last_seq], [3, 3]);
  assert.equal((await js.publish("orders", "4")).seq, 4);
  const heard = await (await client.subscribe("orders", { start: "first" })).take(4);
  assert.deepEqual(heard.map(({ sequence, text }) => [sequence, text]), [[1, "1"], [2, "2"], [3, "3"], [4, "4"]]);
  await manager.consumers.add("orders", { durable_name: "new", ack_policy: AckPolicy.Explicit });
  const consumer = await js.consumers.get("orders", "new");
  const taken = await takeAll(await consumer.fetch({ max_messages: 4, expires: 5_000 }));
  assert.deepEqual(texts(taken), [[1, "1"], [2, "2"], [3, "3"], [4, "4"]]);
  assert.ok(taken.every(({ subject, info }) => subject === "orders" && info.deliveryCount === 1));
  for (const message of taken.slice(0, -1)) message.ack();
  assert.ok(await taken.at(-1)!.ackAck());
  const { ack_floor: floor, num_ack_pending: pending } = await consumer.info();
  assert.deepEqual([floor.stream_seq, pending], [4, 0]);
});

test("headers are stored with a message, and control whether it is stored", async ({ js, manager }) => {
  const { state } = await manager.streams.add({ name: "billing", subjects: ["bills"], max_msg_size: 100 });
  assert.deepEqual([state.first_seq, state.last_seq], [0, 0]);
  const about = headers();
  about.set("Customer", "Zoë");
  const first = await js.publish("bills", "1", { headers: about, msgID: "a" });
  assert.deepEqual([first.seq, first.duplicate], [1, false]);
  assert.deepEqual(await js.publish("bills", "again", { msgID: "a" }), { stream: "billing", seq: 1, duplicate: true });
  await assert.rejects(js.publish("bills", "2", { expect: { lastSequence: 7 } }), /wrong last sequence: 1/);
  await assert.rejects(js.publish("bills", "2", { expect: { streamName: "x" } }), /expected stream does not match/);
  await assert.rejects(js.publish("bills", "x".repeat(101)), /message size exceeds maximum allowed/);
  assert.equal((await js.publish("bills", "2", { expect: { lastSequence: 1, lastMsgID: "a" } })).seq, 2);
  const stored = await manager.streams.getMessage("billing", { seq: 1 });
  assert.deepEqual([stored?.header.get("Customer"), stored?.string()], ["Zoë", "1"]);
});

test("a message is redelivered after a nak, but not after a term", async ({ js, manager }) => {
  await manager.streams.add({ name: "jobs" });
  for (const job of ["a", "b", "c"]) await js.publish("jobs", job);
  await manager.consumers.add("jobs", { durable_name: "w", ack_policy: AckPolicy.Explicit, max_deliver: 3 });
  const consumer = await js.consumers.get("jobs", "w");
  const [a, b, c] = await takeAll(await consumer.fetch({ max_messages: 3, expires: 5_000 }));
  a!.nak();
  b!.term("nobody can do it");
  c!.working();
  await c!.ackAck();
  const again = await consumer.next({ expires: 5_000 });
  assert.deepEqual([again!.string(), again!.info.deliveryCount, again!.redelivered], ["a", 2, true]);
  again!.nak(1);
  assert.equal((await consumer.next({ expires: 5_000 }))!.info.deliveryCount, 3);
  assert.equal((await consumer.info()).num_ack_pending, 1);
  assert.equal((await consumer.info()).num_pending, 0);
});

test("a confirmed ack that has no recipient fails at once", async ({ js, manager }) => {
  await manager.streams.add({ name: "told" });
  await js.publish("told");
  await manager.consumers.add("told", { durable_name: "c", ack_policy: AckPolicy.None });
  const message = await (await js.consumers.get("told", "c")).next();
  await assert.rejects(message!.ackAck(), /no responders/);
});

test("workers of both kinds share a durable queue group", async ({ js, manager, stan }) => {
  const old = await stan("old-worker");
  const publisher = await stan("publisher");
  const options = { queue: "workers", durable: "workers", manualAcks: true, start: "first", maxInFlight: 5 } as const;
  const subscription = await old.subscribe("tasks", options);
  await publisher.publishMany("tasks", 10);
  const mine = await subscription.take(5);
  await manager.streams.add({ name: "tasks" });
  assert.deepEqual((await manager.consumers.list("tasks").next()).map(({ name }) => name), ["workers"]);
  const consumer = await js.consumers.get("tasks", "workers");
  const theirs = await takeAll(await consumer.fetch({ max_messages: 5, expires: 5_000 }));
  for (const message of mine) message.ack();
  for (const message of theirs) assert.ok(await message.ackAck());
  const taken = [...mine.map(({ sequence }) => sequence), ...theirs.map(({ seq }) => seq)];
  assert.deepEqual(taken.sort((a, b) => a - b), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  assert.equal((await consumer.info()).num_pending, 0);
});

test("a JetStream client takes turns with the client of a durable", async ({ js, manager, stan }) => {
  const old = await stan("office");
  const publisher = await stan("letters-publisher");
  const options = {
    durable: "inbox",
    manualAcks: true,
    start: "first",
    maxInFlight: 5,
    ackWaitMillis: 600_000,
  } as const;
  const subscription = await old.subscribe("letters", options);
  await publisher.publishMany("letters", 10);
  const mine = await subscription.take(5);
  await manager.streams.add({ name: "letters" });
  assert.deepEqual((await manager.consumers.list("letters").next()).map(({ name }) => name), ["office_inbox"]);
  const consumer = await js.consumers.get("letters", "office_inbox");
  const theirs = await takeAll(await consumer.fetch({ max_messages: 5, expires: 5_000 }));
  assert.deepEqual(theirs.map(({ seq }) => seq), [6, 7, 8, 9, 10]);
  for (const message of mine) message.ack();
  for (const message of theirs.slice(0, -1)) assert.ok(await message.ackAck());
  await eventually(async () => (await consumer.info()).num_ack_pending === 1 || undefined, "nine acks");
  await manager.consumers.update("letters", "office_inbox", { ack_wait: 1_000_000_000 });
  const left = await subscription.next();
  assert.deepEqual([left.sequence, left.redelivered], [10, true]);
  left.ack();
  await eventually(async () => (await consumer.info()).num_ack_pending === 0 || undefined, "all acks");
  await subscription.close();
  const back = await old.subscribe("letters", options);
  await publisher.publish("letters", "11");
  assert.equal((await back.next()).sequence, 11);
});

test("a pinned client gets all messages until another is pinned, and is notified", async ({ js, manager, nc }) => {
  await manager.streams.add({ name: "one" });
  for (let i = 1; i <= 3; i++) await js.publish("one", String(i));
  const pinned = { priority_groups: ["g"], priority_policy: "pinned_client" as const };
  const { config } = await manager.consumers.add("one", {
    durable_name: "c",
    ack_policy: AckPolicy.Explicit,
    ...pinned,
  });
  assert.equal(config.priority_timeout, 120_000_000_000);
  const heard: string[] = [];
  const pull = async (name: string, more: object = {}) => {
    const request = { batch: 1, group: "g", expires: 30_000_000_000, ...more };
    nc.publish("$JS.API.CONSUMER.MSG.NEXT.one.c", JSON.stringify(request), { reply: `${name}.in` });
    await nc.flush();
  };
  let id = "";
  nc.subscribe("*.in", {
    callback: (_error, message) => {
      id = message.headers!.get("Nats-Pin-Id") || id;
      heard.push(message.string() || `${message.headers!.code} ${message.headers!.description}`);
    },
  });
  const hears = (count: number) => eventually(() => heard.length >= count || undefined, `${count} messages`);
  await pull("a");
  await hears(1);
  await pull("b");
  await pull("a", { id, batch: 2 });
  await hears(3);
  assert.deepEqual(heard, ["1", "2", "3"]);
  const first = id;
  const reply = await nc.request("$JS.API.CONSUMER.INFO.one.c", "", { timeout: TEST_TIMEOUT });
  const info = reply.json<{ priority_groups: Record<string, string>[] }>();
  assert.deepEqual(info.priority_groups.map((each) => [each["group"], each["pinned_client_id"]]), [["g", first]]);
  await pull("a", { id });
  await nc.request("$JS.API.CONSUMER.UNPIN.one.c", JSON.stringify({ group: "g" }), { timeout: TEST_TIMEOUT });
  await js.publish("one", "4");
  await hears(5);
  assert.deepEqual([heard.slice(3), id !== first], [["423 Nats-Wrong-Pin-Id", "4"], true]);
});

test("an unsupported feature is refused by name", async ({ manager }) => {
  const counting = manager.streams.add({ name: "counter", allow_msg_counter: true, allow_msg_ttl: true });
  await assert.rejects(counting, /counter stream cannot use message TTLs/);
});

scenario("streams and consumers survive the kill of a standalone server", async (fixture) => {
  await killAndLook(fixture, ["-js", "-sd", "store"]);
});

test("ordered and push consumers get messages as they come", async ({ js, manager, nc }) => {
  await manager.streams.add({ name: "news" });
  for (let i = 1; i <= 3; i++) await js.publish("news", String(i));
  const ordered = await js.consumers.get("news");
  const read = await takeAll(await ordered.fetch({ max_messages: 3, expires: 5_000 }));
  assert.deepEqual(texts(read), [[1, "1"], [2, "2"], [3, "3"]]);
  const subject = "news.deliver";
  const subscription = nc.subscribe(subject);
  const config = { deliver_subject: subject, idle_heartbeat: 500_000_000, flow_control: true };
  await manager.consumers.add("news", { durable_name: "push", ack_policy: AckPolicy.None, ...config });
  const heard: string[] = [];
  for await (const message of subscription) {
    heard.push(message.headers?.description || message.string());
    if (heard.at(-1) === "Idle Heartbeat") break;
  }
  assert.deepEqual(heard, ["1", "2", "3", "Idle Heartbeat"]);
});

scenario("STAN clients are told that a channel has become an indexed stream", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connect({ servers: url });
  fixture.finally(() => nc.close());
  const { streams } = await jetstreamManager(nc);
  await streams.add({ name: "orders" });
  const client = await fixture.client(url, "me");
  await client.publish("orders", "1");
  const subscription = await client.subscribe("orders");
  await assert.rejects(streams.delete("orders"), /is in use: 1 client is subscribed to it; close them$/);
  await subscription.unsubscribe();
  await streams.update("orders", { subjects: ["orders", "bills"] });
  const refusal = /this is the JetStream stream "orders", which is no channel/;
  await assert.rejects(client.publish("orders", "2"), refusal);
  await assert.rejects(client.subscribe("orders"), refusal);
});
