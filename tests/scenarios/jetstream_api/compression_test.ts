/** `compression: s2` as clients and disks see it. */
import assert from "node:assert/strict";
import { Harness } from "../../simulation/servers/harness.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { StandaloneStreams } from "../../support/virtual/standalone_streams.ts";
import { RawClient } from "./virtual_jetstream.ts";

const TEXT = '{"item":"book","count":1}'.repeat(800);

function bytesOnDisk(files: MemoryFiles, channel: string): number {
  const slices = files.tree("/").filter(({ path }) => path.includes(`/${channel}/`) && /msgs.*\.dat$/.test(path));
  assert.ok(slices.length > 0);
  return slices.reduce((sum, { size }) => sum + size, 0);
}

Deno.test("a compressed stream takes less space, and shows clients the same as any other", async () => {
  const server = await new StandaloneStreams().start();
  const configs = {
    A: { name: "A", subjects: ["a.>", "a"], compression: "s2" },
    B: { name: "B", subjects: ["b.>", "b"] },
  };
  assert.equal((await server.set("CREATE", configs.A)).config.compression, "s2");
  await server.set("CREATE", configs.B);
  const publish = async (count: number) => {
    for (let i = 0; i < count; i++) {
      for (const subject of "ab") await server.request(subject, TEXT + i, ["Colour: red"]);
    }
  };
  await publish(10);
  await server.restart("power loss", new SeededRandom(1));
  await publish(10);
  assert.equal((await server.set("UPDATE", { ...configs.A, compression: "none" })).config.compression, "none");
  await publish(1);
  await server.restart("stop");
  const seen = async (stream: string) => [
    (await server.state(stream)).bytes,
    (await server.messages(stream)).map(({ seq, hdrs, data }) => [seq, hdrs, data]),
  ];
  assert.deepEqual(await seen("A"), await seen("B"));
  await server.stop();
  assert.ok(bytesOnDisk(server.disk, "$JS.A") < bytesOnDisk(server.disk, "$JS.B") / 5);
});

Deno.test("a stream in a STAN channel reports its setting, and keeps its files readable by the Go server", async () => {
  const server = await new StandaloneStreams().start();
  const { config } = await server.set("CREATE", { name: "orders", compression: "s2" });
  assert.equal(config.compression, "s2");
  await server.request("orders", TEXT);
  await server.stop();
  assert.ok(bytesOnDisk(server.disk, "orders") > TEXT.length);
});

Deno.test("every node compresses, also what it gets with a snapshot, and can serve it", async () => {
  const harness = await Harness.start({}, 1, { jetstream: true, raft: { snapshotEntries: 10, trailingLogs: 2 } });
  try {
    const client = new RawClient(harness.net, harness.clock);
    await harness.clock.advance(2_000);
    await client.createStream({ name: "A", subjects: ["a.*"], compression: "s2" });
    const absent = harness.followers[0]!;
    absent.kill();
    for (let i = 0; i < 60; i++) assert.equal((await client.json("a.1", TEXT + i)).seq, i + 1);
    await harness.clock.advance(3_000);
    const returned = harness.restart(absent);
    await harness.clock.advance(5_000);
    assert.match(returned.log.lines.join("\n"), /snapshot/i);
    await harness.restartAll();
    for (let i = 0; i < 20 && (await harness.leader()).name !== absent.name; i++) {
      await client.api("STREAM.LEADER.STEPDOWN.A", { placement: { preferred: absent.name } });
      await harness.clock.advance(1_000);
    }
    assert.equal((await harness.leader()).name, absent.name);
    for (const seq of [1, 30, 60]) {
      assert.equal(atob((await client.api("STREAM.MSG.GET.A", { seq })).message.data), TEXT + (seq - 1));
    }
    for (const { files } of harness.nodes.values()) assert.ok(bytesOnDisk(files, "$JS.A") < 60 * TEXT.length / 5);
  } finally {
    harness.stop();
  }
});
