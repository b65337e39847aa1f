import assert from "node:assert/strict";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../support/virtual/standalone_streams.ts";
import { threeNodes, virtualTest } from "./virtual_jetstream.ts";

const FAR = 2 ** 40;
const KINDS = [{ kind: "a channel-backed stream", subject: "S" }, { kind: "an indexed stream", subject: "S.a" }];

async function serverWith(subject: string, messages: number): Promise<StandaloneStreams> {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", { name: "S", subjects: [subject] });
  for (let i = 0; i < messages; i++) await server.request(subject, "x");
  return server;
}

async function rangeOf(server: StandaloneStreams, stream = "S"): Promise<number[]> {
  const { first_seq: first, last_seq: last, messages } = await server.state(stream);
  return [first, last, messages];
}

for (const { kind, subject } of KINDS) {
  Deno.test(`a full purge of ${kind} that never had a message makes first_seq 1`, async () => {
    const server = await serverWith(subject, 0);
    for (const partial of [{ filter: subject }, { keep: 1 }, { seq: 1 }]) await server.api("STREAM.PURGE.S", partial);
    assert.deepEqual(await rangeOf(server), [0, 0, 0]);
    await server.api("STREAM.PURGE.S");
    await server.restart("kill");
    assert.deepEqual(await rangeOf(server), [1, 0, 0]);
    assert.equal((await server.request(subject, "x")).seq, 1);
    await server.stop();
  });

  Deno.test(`a purge beyond the end moves ${kind} and its consumer forward`, async () => {
    const server = await serverWith(subject, 3);
    const config = { durable_name: "C", ack_policy: "explicit" };
    await server.api("CONSUMER.CREATE.S.C", { stream_name: "S", config });
    await server.api("CONSUMER.MSG.NEXT.S.C");
    assert.equal((await server.api("STREAM.PURGE.S", { seq: 100 })).purged, 3);
    assert.equal((await server.api("STREAM.PURGE.S", { seq: FAR })).purged, 0);
    for (const how of [undefined, "kill", "stop"] as const) {
      if (how !== undefined) await server.restart(how);
      assert.deepEqual(await rangeOf(server), [FAR, FAR - 1, 0]);
      const { delivered, ack_floor: floor, num_ack_pending: pending } = await server.api("CONSUMER.INFO.S.C");
      assert.deepEqual([delivered.stream_seq, floor.stream_seq, pending], [FAR - 1, FAR - 1, 0]);
    }
    assert.equal((await server.request(subject, "next")).seq, FAR);
    await server.restart("kill");
    assert.deepEqual(await rangeOf(server), [FAR, FAR, 1]);
    assert.equal((await server.api("CONSUMER.MSG.NEXT.S.C")).body, "next");
    await server.stop();
  });

  Deno.test(`a purge beyond the end of ${kind} survives a kill at every disk access`, async () => {
    const server = await serverWith(subject, 3);
    const kills: { disk: MemoryFiles; acknowledged: number }[] = [];
    let acknowledged = 0;
    server.disk.onCall = () => void kills.push({ disk: server.disk.afterKill(), acknowledged });
    await server.api("STREAM.PURGE.S", { seq: FAR });
    acknowledged = 2;
    await server.request(subject, "next");
    acknowledged = 3;
    await server.stop();
    const states = [[1, 3, 3], [4, 3, 0], [FAR, FAR - 1, 0], [FAR, FAR, 1]].map(String);
    assert.ok(kills.length > 3);
    for (const { disk, acknowledged } of kills) {
      const restarted = await new StandaloneStreams(disk).start();
      const range = await rangeOf(restarted);
      assert.ok(states.indexOf(String(range)) >= acknowledged, `${range} after step ${acknowledged}`);
      assert.equal((await restarted.request(subject, "x")).seq, range[1]! + 1);
      assert.equal((await restarted.messages("S")).length, range[2]! + 1);
      assert.deepEqual(restarted.log.filter((line) => /missing|lost/.test(line)), []);
      await restarted.stop();
    }
  });
}

Deno.test("a purge skips no sequences with a filter, beyond the maximum, or in a mirror", async () => {
  const server = await serverWith("S.a", 3);
  await server.set("CREATE", { name: "M", mirror: { name: "S" } });
  await server.servers.clock.advance(1_000);
  assert.equal((await server.api("STREAM.PURGE.M", { seq: 10 })).purged, 3);
  assert.deepEqual([await rangeOf(server), await rangeOf(server, "M")], [[1, 3, 3], [4, 3, 0]]);
  let last = 3;
  for (const request of [{ seq: 2 ** 52 + 1 }, { seq: 50, filter: "S.a" }]) {
    assert.equal((await server.request("S.a", "x")).seq, ++last);
    await server.servers.clock.advance(1_000);
    assert.equal((await server.api("STREAM.PURGE.S", request)).success, true);
    assert.deepEqual(await rangeOf(server), [last + 1, last, 0]);
  }

  await server.api("STREAM.PURGE.S", { seq: FAR });
  await server.request("S.a", "x");
  await server.servers.clock.advance(1_000);
  assert.deepEqual((await server.messages("M")).map(({ seq }) => seq), [4, 5, FAR]);
  await server.stop();
});

virtualTest(
  "a STAN subscriber follows a purge beyond the end, also when the log is replayed",
  threeNodes,
  async (servers) => {
    const { client, harness } = servers;
    await client.createStream({ name: "foo", subjects: ["foo"] });
    await harness.connect("me");
    const held = await harness.subscribe("me", "foo");
    await client.json("foo", "before");
    await harness.received(held, 1);
    assert.equal((await client.api("STREAM.PURGE.foo", { seq: 100 })).purged, 1);
    assert.equal((await client.json("foo", "between")).seq, 100);
    await harness.received(held, 2);
    await client.api("STREAM.PURGE.foo", { seq: FAR });
    await servers.restart();
    assert.equal(await harness.publish("me", "foo", "after"), "");
    await harness.pass(1_000);
    await servers.restart();
    await harness.pass(1_000);
    assert.deepEqual([...new Set(held.received.map(({ sequence }) => sequence))], [1, 100, FAR]);
    for (const node of harness.nodes.values()) {
      const { first, last, count } = node.server!.recorder.channels.get("foo")!.messages;
      assert.deepEqual([first, last, count], [FAR, FAR, 1]);
    }
    await harness.converged((node) => node.server!.machine.state.digest);
  },
);

virtualTest("a purge skips no sequences until every node is upgraded", threeNodes, async ({ client, harness }) => {
  await client.createStream({ name: "S", subjects: ["S.*"] });
  await client.json("S.a", "x");
  Object.defineProperty((await harness.leader()).server!.journal, "operationsVersion", { value: 2 });
  assert.equal((await client.api("STREAM.PURGE.S", { seq: 100 })).purged, 1);
  assert.equal((await client.json("S.a", "x")).seq, 2);
});

for (const { kind, subject } of KINDS) {
  virtualTest(
    `a node that missed a purge beyond the end of ${kind} gets it from a snapshot`,
    threeNodes,
    async (servers) => {
      const { client, harness } = servers;
      await client.createStream({ name: "S", subjects: [subject] });
      await client.createStream({ name: "other", subjects: ["other"] });
      await client.json(subject, "x");
      for (const [next, count] of [[100, 0], [FAR, 2]] as const) {
        await harness.pass(500);
        const absent = harness.followers[0]!;
        absent.kill();
        await client.api("STREAM.PURGE.S", { seq: next });
        for (let i = 0; i < count; i++) await client.json(subject, "x");
        for (let i = 0; i < 100; i++) await client.json("other", "x");
        await harness.pass(2_000);
        const returned = harness.restart(absent);
        await harness.pass(3_000);
        assert.ok(returned.log.lines.some((line) => /snapshot/i.test(line)));
        await servers.restart();
        await harness.pass(1_000);
        for (const { server } of harness.nodes.values()) {
          const { messages } = server!.recorder.channels.get(server!.machine.state.streams.get("S")!.name)!;
          assert.deepEqual([messages.first, messages.last, messages.count], [next, next - 1 + count, count]);
        }
        await harness.converged((node) => node.server!.machine.state.digest);
      }
    },
  );
}
