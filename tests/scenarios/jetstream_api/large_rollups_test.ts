/** A rollup of many messages is atomic with its publish, although it takes a bulk path and several records. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../support/virtual/standalone_streams.ts";

const CONSUMER = { stream_name: "S", config: { durable_name: "c", filter_subject: "s.a" } };

/** Every hundredth message is on `s.b`, and the others are on `s.a`. */
async function filled(count: number): Promise<StandaloneStreams> {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", { name: "S", subjects: ["s.*"], allow_rollup_hdrs: true });
  for (let i = 1; i <= count; i++) {
    if (i % 1_000 === 0) await server.request("s.b");
    else server.publish(i % 100 === 0 ? "s.b" : "s.a");
  }
  await server.api("CONSUMER.CREATE.S.c", CONSUMER);
  return server;
}

/** Returns the message counts by subject, and the consumer's backlog. */
async function countsOf(server: StandaloneStreams): Promise<[object, number]> {
  const { state } = await server.api("STREAM.INFO.S", { subjects_filter: ">" });
  return [state.subjects, (await server.api("CONSUMER.INFO.S.c")).num_pending];
}

for (const [scope, left] of [["all", { "s.a": 1 }], ["sub", { "s.a": 1, "s.b": 50 }]] as const) {
  Deno.test(`a rollup of ${scope} that a full disk refuses removes nothing`, async () => {
    const server = await filled(5_000);
    const rollUp = () => server.request("s.a", "state", [`Nats-Rollup: ${scope}`]);
    server.disk.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
    assert.notEqual((await rollUp()).error, undefined);
    server.disk.onCall = undefined;
    assert.deepEqual(await countsOf(server), [{ "s.a": 4_950, "s.b": 50 }, 4_950]);
    assert.equal((await server.api("STREAM.MSG.GET.S", { last_by_subj: "s.a" })).message.seq, 4_999);
    await server.servers.clock.advance(2_000);
    assert.equal((await rollUp()).seq, 5_001);
    assert.deepEqual(await countsOf(server), [left, 1]);
    await server.restart("kill");
    assert.deepEqual(await countsOf(server), [left, 1]);
    await server.stop();
  });
}

Deno.test("a crash while the removals of a rollup are recorded leaves all of it or nothing", async () => {
  const server = await filled(21_000);
  const disks: MemoryFiles[] = [];
  server.disk.onCall = ({ kind }) => void (kind === "write" && disks.push(server.disk.afterKill()));
  await server.request("s.a", "state", ["Nats-Rollup: sub"]);
  await server.api("STREAM.MSG.DELETE.S", { seq: 100 });
  server.disk.onCall = undefined;
  disks.push(server.disk.afterKill());
  await server.stop();
  const found = new Set<string>();
  for (const disk of disks) {
    const restarted = await new StandaloneStreams(disk).start();
    found.add(JSON.stringify(Object.entries((await countsOf(restarted))[0]).sort()));
    await restarted.stop();
  }
  const states = [[20_790, 210], [1, 210], [1, 209]].map(([a, b]) => JSON.stringify([["s.a", a], ["s.b", b]]));
  assert.deepEqual([...found], states);
});
