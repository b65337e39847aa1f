/** Counters keep their values through restarts, leader changes and removals, and sum up their sources. */
import assert from "node:assert/strict";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { type RawClient, standalone, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const HITS = { name: "hits", subjects: ["hits.*"], allow_msg_counter: true };

async function add(client: RawClient, subject: string, increment: string | number): Promise<string | number> {
  const { val, error } = await client.json(subject, "", [`Nats-Incr: ${increment}`]);
  return val ?? error.err_code;
}

for (const [name, start] of [["a standalone server", standalone], ["a cluster", threeNodes]] as const) {
  virtualTest(`on ${name}, a counter continues from its subject's last message`, start, async (servers) => {
    const { client, clock } = servers;
    await client.createStream(HITS);
    const large = 10n ** 40n;
    const pipelined = [1, -3, large].map((each) => client.send("hits.a", "", [`Nats-Incr: ${each}`]));
    assert.equal(await add(client, "hits.b", "+5"), "5");
    assert.deepEqual(pipelined.map(([reply]) => JSON.parse(reply!.text).val), ["1", "-2", String(large - 2n)]);
    assert.equal((await client.api("STREAM.MSG.DELETE.hits", { seq: 3 })).success, true);
    assert.equal(await add(client, "hits.a", 1), "-1");
    await client.api("STREAM.MSG.DELETE.hits", { seq: 5 });
    await servers.restart();
    await clock.advance(2_000);
    assert.equal(await add(client, "hits.a", 10), "8");
    await client.api("STREAM.PURGE.hits", { filter: "hits.b" });
    assert.equal(await add(client, "hits.b", 1), "1");
  });
}

virtualTest("an invalid increment changes nothing", standalone, async ({ client }) => {
  await client.createStream({ ...HITS, allow_atomic: true });
  const most = "9".repeat(4_096);
  assert.equal(await add(client, "hits.a", most), most);
  for (const increment of [1, "1e3", "0x10", `-${most}9`]) assert.equal(await add(client, "hits.a", increment), 10171);
  assert.equal((await client.json("hits.a", "")).error.err_code, 10169);
  assert.equal((await client.json("hits.a", { val: "1" }, ["Nats-Incr: 1"])).error.err_code, 10170);
  client.publish("hits.b", "", "", ["Nats-Incr: 1", "Nats-Batch-Id: b", "Nats-Batch-Sequence: 1"]);
  const commit = ["Nats-Incr: 1", "Nats-Batch-Id: b", "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1"];
  assert.equal((await client.json("hits.a", "", commit)).error.err_code, 10171);
  assert.equal(await add(client, "hits.b", 0), "0");
  assert.equal(await add(client, "hits.a", `-${most}`), "0");
});

virtualTest(
  "an increment during a leader change counts once, and its ack has the value",
  threeNodes,
  async (servers) => {
    const { client, harness } = servers;
    await client.createStream(HITS);
    await harness.pass(2_000);
    const before = client.send("hits.a", "", ["Nats-Incr: 1"]);
    await harness.pass(100);
    const failOver = harness.failOver();
    const during = client.send("hits.a", "", ["Nats-Incr: 1"]);
    await failOver;
    assert.equal(await add(client, "hits.a", 1), "3");
    const values = [before, during].map((replies) => [...new Set(replies.map(({ text }) => JSON.parse(text).val))]);
    assert.deepEqual(values, [["1"], ["2"]]);
  },
);

virtualTest("a counter sums up its sources, even if it misses their messages", standalone, async (servers) => {
  const { client, clock } = servers;
  for (const name of ["es", "pl"]) {
    await client.createStream({ name, subjects: [`${name}.*`], allow_msg_counter: true, max_msgs_per_subject: 1 });
  }
  for (const increment of [3, 4]) await add(client, "es.a", increment);
  const source = (name: string, src = "*") => ({
    name,
    subject_transforms: [{ src: `${name}.${src}`, dest: "hits.a" }],
  });
  const republished = client.collect("out.a");
  const republish = { src: "hits.*", dest: "out.$1" };
  await client.createStream({ ...HITS, republish, sources: [source("es", "a"), source("pl", "a")] });
  await add(client, "pl.a", 100);
  await clock.advance(500);
  const forged = ["Nats-Incr: 1000", 'Nats-Counter-Sources: {"es":{"es.a":"0"}}'];
  assert.equal((await client.json("hits.a", "", forged)).val, "1107");
  await servers.restart();
  await add(client, "es.a", -2);
  await clock.advance(2_000);
  const { text, headers } = republished.at(-1)!;
  assert.equal(text, '{"val":"1105"}');
  assert.match(headers, /Nats-Incr: -2\r\nNats-Counter-Sources: {"es":{"es.a":"5"},"pl":{"pl.a":"100"}}\r\n/);
});

Deno.test("counters are recovered with an index summary, and after a full disk", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", HITS);
  const increment = (subject: string) => server.send(subject, "", ["Nats-Incr: 1"]);
  await server.wait(Array.from({ length: 600 }, (_, i) => increment(i % 200 === 7 ? `hits.${i}` : "hits.often")));
  await server.restart("stop");
  const acks = await server.wait(["hits.7", "hits.207", "hits.407", "hits.often"].map(increment));
  assert.deepEqual(acks.map(({ val }) => val), ["2", "2", "2", "598"]);
  server.disk.capacity = 0;
  const padded = ["Nats-Incr: 1", `Padding: ${"x".repeat(60_000)}`];
  let value = 598;
  while ((await server.request("hits.often", "", padded)).error === undefined) value++;
  server.disk.capacity = Infinity;
  await server.servers.clock.advance(5_000);
  assert.equal((await server.wait([increment("hits.often")]))[0].val, String(value + 1));
  await server.stop();
});

virtualTest("a loaded counter continues on every node", threeNodes, async ({ client, clock, harness }) => {
  const bytes = (text: string) => new TextEncoder().encode(text);
  const messages = [5, 7].map((value, i) => ({
    ...{ sequence: i + 1, timestamp: clock.wall(), subject: bytes("hits.a"), payload: bytes(`{"val":"${value}"}`) },
    headers: bytes('NATS/1.0\r\nNats-Counter-Sources: {"es":{"a":"7"}}\r\n\r\n'),
  }));
  const stream = { config: HITS, messages, created: clock.wall(), first: 1, last: 2, lastTimestamp: 0n, consumers: [] };
  const loading = (await harness.leader()).server!.jetstream!.loaderOf().load(stream);
  await harness.pass(2_000);
  assert.equal(await loading, undefined);
  await harness.failOver();
  assert.equal(await add(client, "hits.a", 1), "8");
  assert.match(atob((await client.api("STREAM.MSG.GET.hits", { seq: 3 })).message.hdrs), /Sources: {"es":{"a":"7"}}/);
});

virtualTest("a counter stream can be sealed", standalone, async ({ client }) => {
  await client.createStream(HITS);
  assert.equal((await client.api("STREAM.UPDATE.hits", { ...HITS, sealed: true, discard: "new" })).config.sealed, true);
  assert.equal(await add(client, "hits.a", 1), 10109);
});
