/** An atomic batch is stored completely or not at all, whatever happens to its client or to the servers. */
import assert from "node:assert/strict";
import { MemoryFiles, randomSurvival } from "../../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { rounds } from "../../../support/series.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { type Json, type RawClient, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const ORDERS = { name: "orders", subjects: ["orders.*"], allow_atomic: true };

function member(id: string, sequence: number, commit?: string): string[] {
  const lines = [`Nats-Batch-Id: ${id}`, `Nats-Batch-Sequence: ${sequence}`];
  return commit === undefined ? lines : [...lines, `Nats-Batch-Commit: ${commit}`];
}

/** Sends one message per list of extra header lines, and returns the reply to the last. */
function sendBatch(client: RawClient, id: string, ...messages: string[][]): Promise<Json> {
  const last = messages.pop()!;
  messages.forEach((lines, i) => client.publish(`orders.${i}`, "data", "", [...member(id, i + 1), ...lines]));
  return client.json("orders.0", "data", [...member(id, messages.length + 1, "1"), ...last]);
}

virtualTest(
  "a batch is invisible until its commit, and then has consecutive sequences",
  standalone,
  async (servers) => {
    const { client } = servers;
    await client.createStream(ORDERS);
    const first = client.send("orders.a", "1", [...member("b", 1), "Nats-Required-Api-Level: 1"]);
    assert.equal((await client.json("orders.other", "x")).seq, 1);
    client.publish("orders.b", "2", "", member("b", 2));
    assert.equal(await client.countIn("orders"), 1);
    const ack = await client.json("orders.c", "not stored", member("b", 3, "eob"));
    assert.deepEqual(ack, { stream: "orders", seq: 3, batch: "b", count: 2 });
    assert.deepEqual(first.map(({ text }) => text), [""]);
    await servers.restart();
    const headersOf = async (seq: number) => atob((await client.api("STREAM.MSG.GET.orders", { seq })).message.hdrs);
    assert.equal(await headersOf(2), ["NATS/1.0", ...member("b", 1), "", ""].join("\r\n"));
    assert.equal(await headersOf(3), ["NATS/1.0", ...member("b", 2, "1"), "", ""].join("\r\n"));
    assert.equal(await client.countIn("orders"), 3);
  },
);

virtualTest("one refused message refuses its batch and leaves no trace", standalone, async ({ client }) => {
  await client.createStream({ ...ORDERS, max_msgs: 3, discard: "new", allow_rollup_hdrs: true });
  await client.json("orders.0", "kept", ["Nats-Msg-Id: taken"]);
  const first = ["Nats-Msg-Id: free", "Nats-Rollup: all"];
  const refusals: [line: string, code: number][] = [
    ["Nats-Msg-Id: taken", 10201],
    ["Nats-Msg-Id: free", 10201],
    ["Nats-Expected-Last-Sequence: 1", 10071],
    ["Nats-Expected-Last-Sequence: 2", 10164],
    ["Nats-Expected-Last-Subject-Sequence: 1", 10164],
    ["Nats-Expected-Last-Msg-Id: free", 10177],
    ["Nats-Expected-Stream: other", 10060],
    ["Nats-Required-Api-Level: 99", 10185],
    ["Nats-Rollup: sub", 10111],
  ];
  for (const [line, code] of refusals) {
    assert.equal((await sendBatch(client, "b", first, [line])).error.err_code, code, line);
  }
  assert.equal((await sendBatch(client, "b", ["Nats-Incr: 1"], [])).error.err_code, 10168);
  assert.equal((await sendBatch(client, "b", [], [], [])).error.description, "maximum messages exceeded");
  assert.equal((await sendBatch(client, "b", ["Nats-Msg-Id: free", "Nats-Expected-Last-Sequence: 1"], [])).seq, 3);
});

virtualTest("a batch with two errors gets the first one", standalone, async ({ client, clock }) => {
  await client.createStream({ ...ORDERS, duplicate_window: 1e9 });
  await client.json("orders.0", "kept", ["Nats-Msg-Id: taken"]);
  const codeOf = async (...messages: string[][]) => (await sendBatch(client, "b", ...messages)).error.err_code;
  assert.equal(await codeOf(["Nats-Msg-Id: taken"], ["Nats-Incr: 1"]), 10201);
  assert.equal(await codeOf(["Nats-Incr: 1"], ["Nats-Msg-Id: taken"]), 10168);
  assert.equal(await codeOf(["Nats-Incr: 1", "Nats-Expected-Last-Msg-Id: taken"], []), 10177);
  assert.equal(await codeOf(["Nats-Msg-Id: taken", "Nats-TTL: 1s"], []), 10166);
  await clock.advance(2_000);
  assert.equal(await codeOf(["Nats-Msg-Id: taken"], ["Nats-Incr: 1"]), 10168);
  assert.equal(await client.countIn("orders"), 1);
});

virtualTest("open batches are limited in number, size and time", standalone, async ({ client, clock }) => {
  await client.createStream(ORDERS);
  const advisories = client.collect("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.orders");
  const reasons = () => advisories.splice(0).map(({ text }) => JSON.parse(text).reason);
  const codeOf = async (lines: string[], data = "") => (await client.json("orders.a", data, lines)).error?.err_code;
  for (let i = 0; i < 50; i++) client.publish("orders.a", "", "", member(`b${i}`, 1));
  assert.equal(await codeOf(member("b50", 1)), 10210);
  await clock.advance(9_000);
  client.publish("orders.a", "", "", member("b0", 2));
  await clock.advance(2_000);
  assert.deepEqual(reasons(), new Array(49).fill("timeout"));
  assert.equal(await codeOf(member("b1", 2, "1")), 10176);
  for (let i = 3; i <= 1_000; i++) client.publish("orders.a", "", "", member("b0", i));
  assert.equal(await codeOf(member("b0", 1_001, "1")), 10199);
  const large = "x".repeat(1_000_000);
  for (let i = 1; i <= 16; i++) client.publish("orders.a", large, "", member("large", i));
  assert.equal(await codeOf(member("large", 17, "1"), large), 10199);
  client.publish("orders.a", "", "", member("gap", 1));
  assert.equal(await codeOf(member("gap", 3, "1")), 10176);
  assert.deepEqual(reasons(), ["large", "large", "incomplete"]);
  assert.equal(await client.countIn("orders"), 0);
  for (let i = 1; i <= 1_000; i++) client.publish("orders.a", "", "", member("full", i));
  assert.equal((await client.json("orders.a", "", member("full", 1_001, "eob"))).count, 1_000);
});

virtualTest("an open batch ends with its stream", standalone, async ({ client }) => {
  await client.createStream(ORDERS);
  await client.request("orders.a", "", member("b", 1));
  await client.api("STREAM.DELETE.orders");
  await client.createStream(ORDERS);
  assert.equal((await client.json("orders.a", "", member("b", 2, "1"))).error.err_code, 10176);
});

virtualTest("the next leader completes an open batch, but none that was refused", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await client.createStream(ORDERS);
  await harness.pass(2_000);
  client.publish("orders.a", "", "", member("stored", 1));
  const acks = client.send("orders.a", "", member("stored", 2, "eob"));
  client.publish("orders.a", "", "", member("open", 1));
  client.publish("orders.a", "", "", member("refused", 1));
  assert.equal((await client.json("orders.a", "", member("refused", 1))).error.err_code, 10176);
  await harness.failOver();
  assert.deepEqual(await client.json("orders.a", "", member("open", 2, "1")), {
    ...{ stream: "orders", seq: 3, batch: "open", count: 2 },
  });
  assert.equal((await client.json("orders.a", "", member("refused", 2, "1"))).error.err_code, 10176);
  assert.deepEqual(
    new Set(acks.map(({ text }) => text)),
    new Set([`{"stream":"orders", "seq":1,"batch":"stored","count":1}`]),
  );
  assert.equal(await client.countIn("orders"), 3);
});

Deno.test("a crash at any disk call leaves all of a batch or nothing", async () => {
  let torn = 0;
  for (let seed = 0; seed < rounds(2, 12); seed++) {
    const random = new SeededRandom(seed);
    const config = {
      name: "orders",
      subjects: [seed % 2 === 0 ? "orders.a" : "orders.*"],
      allow_atomic: true,
      max_msgs: 9,
    };
    const small = "streaming { file { slice_max_bytes: 8KB, buffer_size: 4KB } }";
    const server = await new StandaloneStreams(new MemoryFiles(), small).start();
    await server.set("CREATE", config);
    await server.request("orders.a", "before");
    const images: MemoryFiles[] = [];
    const { disk } = server;
    disk.onCall = () =>
      void images.push(random.chance(0.5) ? disk.afterKill() : disk.afterCrash(randomSurvival(random)));
    const lines = (i: number) => [...member("b", i, i === 8 ? "1" : undefined), `Nats-Msg-Id: ${i}`];
    const sendAll = (to: StandaloneStreams) =>
      to.wait([1, 2, 3, 4, 5, 6, 7, 8].map((i) => to.send("orders.a", "x".repeat(3_000), lines(i))));
    await sendAll(server);
    disk.onCall = undefined;
    await server.stop();
    for (const image of images.filter(() => random.chance(8 / images.length))) {
      const recovered = await new StandaloneStreams(image, small).start();
      if (recovered.log.some((line) => line.includes("not completely stored"))) torn++;
      const { messages, last_seq: last } = await recovered.state("orders");
      assert.ok(messages === last && (last === 1 || last === 9), `seed ${seed}: ${messages} messages up to ${last}`);
      assert.equal((await sendAll(recovered)).at(-1).error?.err_code, last === 1 ? undefined : 10201);
      await recovered.restart("kill");
      assert.equal((await recovered.state("orders")).messages, 9);
      await recovered.stop();
    }
  }
  assert.ok(torn > 0, "no crash has cut a batch short");
});

virtualTest("open batches share a memory limit", standalone, async ({ client }) => {
  await client.createStream(ORDERS);
  const large = "x".repeat(1_000_000);
  const send = (n: number) => client.request("orders.a", large, member(`b${n % 9}`, 1 + Math.floor(n / 9)));
  let held = 0;
  while (held < 140 && (await send(held))!.text === "") held++;
  assert.equal(held, 134);
  assert.equal((await client.json("orders.a", "", member("b0", 16, "1"))).count, 16);
});
