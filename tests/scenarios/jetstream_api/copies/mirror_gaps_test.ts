/** A gap in a mirror's origin takes constant space and time. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { holdUpgrade, type RawClient, threeNodes, virtualTest } from "../virtual_jetstream.ts";

const FAR = 2 ** 40;
const ORIGIN = { name: "O", subjects: ["o.*"] };
const MIRROR = { name: "M", mirror: { name: "O" } };

async function sequencesOf(server: StandaloneStreams): Promise<number[]> {
  return (await server.messages("M")).map(({ seq }) => seq);
}

async function publishAt(server: StandaloneStreams, seq: number): Promise<void> {
  await server.api("STREAM.PURGE.O", { seq });
  assert.equal((await server.request("o.a", "x")).seq, seq);
  await server.servers.clock.advance(1_000);
}

Deno.test("a mirror with long and short gaps survives a kill at every disk access", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", ORIGIN);
  await server.set("CREATE", MIRROR);
  const all = [FAR, FAR + 3, 2 * FAR];
  const kills: MemoryFiles[] = [];
  for (const seq of all) {
    await server.api("STREAM.PURGE.O", { seq });
    await server.servers.clock.advance(100);
    server.disk.onCall = () => void kills.push(server.disk.afterKill());
    await server.request("o.a", "x");
    await server.servers.clock.advance(100);
    server.disk.onCall = undefined;
  }
  const { messages, first_seq: first, last_seq: last } = await server.state("M");
  assert.deepEqual([await sequencesOf(server), messages, first, last], [all, 3, FAR, 2 * FAR]);
  await server.api("CONSUMER.CREATE.M.c", { stream_name: "M", config: { durable_name: "c", ack_policy: "explicit" } });
  for (const seq of all) assert.match((await server.api("CONSUMER.MSG.NEXT.M.c")).ackSubject, RegExp(`\\.${seq}\\.`));
  await server.stop();
  assert.ok(kills.length > all.length);
  for (const disk of kills) {
    const restarted = await new StandaloneStreams(disk).start();
    await restarted.servers.clock.advance(1_000);
    const { last_seq: end } = await restarted.state("O");
    await publishAt(restarted, 3 * FAR);
    assert.deepEqual(await sequencesOf(restarted), [...all.filter((seq) => seq <= end), 3 * FAR]);
    assert.deepEqual(restarted.log.filter((line) => /missing|lost|^ERR/.test(line)), []);
    await restarted.stop();
  }
});

Deno.test("a full mirror does not move past a gap before it has stored the next message", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", ORIGIN);
  await server.set("CREATE", { ...MIRROR, max_msgs: 1, discard: "new" });
  for (const seq of [1, FAR]) await publishAt(server, seq);
  assert.equal((await server.state("M")).last_seq, 1);
  await server.api("STREAM.PURGE.M");
  await server.servers.clock.advance(3_000);
  assert.deepEqual(await sequencesOf(server), [FAR]);
  await server.stop();
});

Deno.test("a mirror whose disk fills up within a gap continues, or can be promoted", async () => {
  let refusals = 0;
  for (let allowed = 4; allowed < 8; allowed++) {
    for (const isPromoted of [false, true]) {
      const server = await new StandaloneStreams().start();
      await server.set("CREATE", { ...ORIGIN, first_seq: FAR });
      await server.set("CREATE", MIRROR);
      await server.servers.clock.advance(100);
      let writes = 0;
      server.disk.onCall = ({ kind, path }) =>
        kind === "write" && /M\/msgs/.test(path) && writes++ >= allowed ? { code: "full" } : undefined;
      await server.request("o.a", "copied");
      await server.servers.clock.advance(100);
      const isCopied = (await server.state("M")).messages === 1;
      if (!isCopied) refusals++;
      if (isPromoted) await server.set("UPDATE", { name: "M", subjects: ["m"] });
      server.disk.onCall = undefined;
      await server.servers.clock.advance(5_000);
      const expected = isCopied || !isPromoted ? [[FAR, "copied"]] : [];
      if (isPromoted) expected.push([(await server.request("m", "own")).seq, "own"]);
      await server.restart("kill");
      assert.deepEqual((await server.messages("M")).map(({ seq, data }) => [seq, atob(data)]), expected);
      await server.stop();
    }
  }
  assert.ok(refusals > 2 && refusals < 8, `${refusals} refusals`);
});

async function mirrorAcrossGap(client: RawClient, advance: (time: number) => Promise<void>, seq: number) {
  await client.api("STREAM.PURGE.O", { seq });
  assert.equal((await client.json("o.a", "x")).seq, seq);
  await advance(20_000);
  assert.equal((await client.api("STREAM.MSG.GET.M", { seq })).message.subject, "o.a");
}

virtualTest(
  "all nodes leave the same gaps, before and after an upgrade and in a replay",
  threeNodes,
  async (servers) => {
    const { client, harness } = servers;
    const advance = (time: number) => harness.pass(time);
    const upgrade = await holdUpgrade(servers);
    for (const config of [ORIGIN, MIRROR]) await client.createStream(config);
    for (const seq of [1, 1_000]) await mirrorAcrossGap(client, advance, seq);
    const storedCount = () => harness.converged((node) => node.server?.recorder.channels.get("$JS.M")?.messages.count);
    assert.equal(await storedCount(), 1_000, "placeholders, as earlier releases need them");
    upgrade();
    await mirrorAcrossGap(client, advance, FAR);
    await servers.restart();
    await mirrorAcrossGap(client, advance, 2 * FAR);
    assert.deepEqual([await client.countIn("M"), await storedCount()], [4, 1_002]);
  },
);

virtualTest("a node that missed a gap gets the mirror from a snapshot", threeNodes, async (servers) => {
  const { client, harness } = servers;
  const advance = (time: number) => harness.pass(time);
  for (const config of [ORIGIN, MIRROR]) await client.createStream(config);
  await mirrorAcrossGap(client, advance, 1);
  const [absent] = harness.followers;
  assert.ok(absent);
  absent.kill();
  for (const seq of [FAR, 2 * FAR]) await mirrorAcrossGap(client, advance, seq);
  await client.createStream({ name: "other" });
  for (let i = 0; i < 100; i++) await client.json("other", "x");
  await harness.pass(2_000);
  const returned = harness.restart(absent);
  await harness.pass(3_000);
  assert.ok(returned.log.lines.some((line) => /snapshot/i.test(line)));
  assert.deepEqual(await harness.converged((node) => node.server?.recorder.channels.get("$JS.M")?.messages.count), 3);
});
