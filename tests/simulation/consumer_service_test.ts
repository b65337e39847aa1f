/** The behaviour of consumers that depends on time or on the order of requests, on one whole server in virtual time. */
import assert from "node:assert/strict";
import { VirtualServers } from "../support/virtual/virtual_servers.ts";
import { Client, type Message, NANOS_PER_MILLI as MILLI, parseAckSubject } from "./streams/client.ts";
import type { Environment } from "./streams/workload.ts";

const HOUR = 3_600_000 * MILLI;

async function start(config = "") {
  const servers = new VirtualServers();
  const { clock, net, random } = servers;
  const server = servers.start("solo", ["-js", "-store", "file", "-dir", "data", "-c", "server.conf"], config);
  // The start waits for dynamic imports, which take real time, so the virtual clock must not run ahead of it.
  let hasStarted = false;
  const started = server.started.finally(() => hasStarted = true);
  while (!hasStarted) await clock.settle();
  const running = await started;
  const sleep = (time: number) => new Promise<void>((resolve) => clock.wakeAt(clock.now() + time, resolve));
  const fail = (error: unknown) => assert.fail(String(error));
  const client = new Client({ clock, net, random, sleep, fail, note() {} } as unknown as Environment, "client");
  const pass = <T>(work: Promise<T>) => servers.pass(work);
  await pass(client.createStream("S", { subjects: ["s.>"] }));
  return {
    clock,
    client,
    pass,
    running,
    consumer: (config: object) => pass(client.createConsumer("S", "c", { ack_policy: "explicit", ...config })),
    info: () => pass(client.tryApi("CONSUMER.INFO.S.c")),
    async publish(count: number, size?: number) {
      for (let i = 0; i < count; i++) await pass(client.publish("s.x", `m${clock.now()}-${i}`, size));
    },
    /** Subscribes, and returns the list that the messages are appended to. */
    listen(subject: string): Message[] {
      const messages: Message[] = [];
      client.subscribe(subject, (message) => messages.push(message));
      return messages;
    },
  };
}

/** Stream sequences of deliveries, and codes of statuses. */
function summary(messages: readonly Message[]): number[] {
  return messages.map(({ status, reply }) => status || parseAckSubject(reply).sequence);
}

Deno.test("of two concurrent creates of one consumer, one wins and the other is refused", async () => {
  const { client, pass } = await start();
  const create = (ack_policy: string) =>
    client.tryApi("CONSUMER.CREATE.S.c", {
      stream_name: "S",
      action: "create",
      config: { durable_name: "c", ack_policy },
    });
  const replies = await pass(Promise.all([create("explicit"), create("none")]));
  assert.deepEqual(replies.map(({ error }) => error?.err_code).sort(), [10148, undefined]);
});

Deno.test("the deliver subject of a push consumer changes only while nobody listens there", async () => {
  const { client, pass, consumer } = await start();
  await consumer({ deliver_subject: "first" });
  const move = () =>
    pass(client.tryApi("CONSUMER.CREATE.S.c", {
      stream_name: "S",
      config: { durable_name: "c", ack_policy: "explicit", deliver_subject: "second" },
    }));
  const subscription = client.subscribe("first", () => {});
  assert.equal((await move()).error?.err_code, 10013);
  subscription.unsubscribe();
  assert.equal((await move()).error, undefined);
});

Deno.test("a pull ends with nats-server's status when its bytes or its batch are used up, or nothing is left", async () => {
  const { clock, client, consumer, publish, listen, info } = await start();
  await publish(5, 1_000);
  await consumer({ ack_wait: HOUR });
  const pull = async (request: object) => {
    const inbox = client.newInbox();
    const messages = listen(inbox);
    client.send("$JS.API.CONSUMER.MSG.NEXT.S.c", inbox, JSON.stringify(request));
    await clock.advance(100);
    return summary(messages);
  };
  assert.deepEqual(await pull({ batch: 9, max_bytes: 2_500 }), [1, 2, 409]);
  assert.equal((await info()).num_ack_pending, 2);
  assert.deepEqual(await pull({ batch: 1, max_bytes: 2_500 }), [3, 409]);
  assert.deepEqual(await pull({ batch: 9, no_wait: true }), [4, 5, 404]);
  assert.deepEqual(await pull({ batch: 9, no_wait: true }), [404]);
});

Deno.test("a waiting pull is told that a standalone server shuts down", async () => {
  const { clock, client, pass, running, consumer, listen } = await start();
  await consumer({});
  const messages = listen("inbox");
  client.send("$JS.API.CONSUMER.MSG.NEXT.S.c", "inbox", '{"batch":5}');
  await clock.advance(100);
  await pass(running.stop());
  await clock.advance(100);
  assert.deepEqual(messages.map(({ status, headers }) => [status, headers.get("Nats-Pending-Messages")]), [[409, "5"]]);
});

Deno.test("the inactive threshold begins when the ack wait of a pulled message has ended", async () => {
  const { clock, client, pass, consumer, publish, info } = await start();
  await publish(1);
  await consumer({ ack_wait: 30_000 * MILLI, inactive_threshold: 2_000 * MILLI });
  assert.equal((await pass(client.pull("S", "c", { batch: 1 }))).length, 1);
  await clock.advance(31_000);
  assert.equal((await info()).error, undefined);
  await clock.advance(1_500);
  assert.equal((await info()).error?.err_code, 10014);
});

Deno.test("a push consumer outlives a short absence of its subscriber, whenever that happens", async () => {
  const { clock, client, consumer, info } = await start();
  await consumer({ deliver_subject: "out", inactive_threshold: 2_000 * MILLI });
  for (const present of [1_900, 700, 3_950, 1_300]) {
    const subscription = client.subscribe("out", () => {});
    await clock.advance(present);
    subscription.unsubscribe();
    await clock.advance(1_000);
    assert.equal((await info()).error, undefined);
  }
  await clock.advance(1_500);
  assert.equal((await info()).error?.err_code, 10014);
});

Deno.test("in a domain, the ack of another server's consumer with the same names covers nothing", async () => {
  const { clock, client, pass, consumer, publish, info } = await start("jetstream { domain: shop }");
  await publish(2);
  await consumer({ ack_wait: HOUR });
  const [first, second] = await pass(client.pull("S", "c", { batch: 2 }));
  const pendingAfter = async (subject: string) => {
    client.send(subject, "", "+ACK");
    await clock.advance(100);
    return (await info()).num_ack_pending;
  };
  assert.match(first!.reply, /^\$JS\.ACK\.S\.c\.1\.1\.1\.\d+\.1$/);
  assert.equal(await pendingAfter("$JS.ACK.S.c.1.1.1.1700000000000000000.1"), 2);
  assert.equal(await pendingAfter(first!.reply), 1);
  assert.equal(await pendingAfter(`${second!.reply.replace("$JS.ACK.", () => "$JS.ACK.shop._.")}.0`), 0);
});

Deno.test("replay policy original delivers stored messages at their original intervals", async () => {
  const { clock, consumer, publish, listen } = await start();
  await publish(1);
  await clock.advance(5_000);
  await publish(1);
  const messages = listen("out");
  await consumer({ deliver_subject: "out", replay_policy: "original" });
  await clock.advance(4_500);
  assert.deepEqual(summary(messages), [1]);
  await clock.advance(1_000);
  assert.deepEqual(summary(messages), [1, 2]);
});

Deno.test("an update to interest retention is refused while it would delete messages that no consumer wants", async () => {
  const { client, pass, consumer, publish } = await start();
  await publish(2);
  const update = () => pass(client.tryApi("STREAM.UPDATE.S", { name: "S", subjects: ["s.>"], retention: "interest" }));
  await consumer({ filter_subject: "s.y" });
  assert.match((await update()).error!.description, /would delete the messages on "s.x"/);
  await consumer({ filter_subject: "s.*" });
  assert.equal((await update()).state.messages, 2);
});
