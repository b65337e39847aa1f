/** A channel-backed stream that an update turns into an indexed one. */
import assert from "node:assert/strict";
import { fill } from "./large_streams.ts";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

virtualTest("the messages of a stream that becomes indexed keep their sizes", threeNodes, async (servers) => {
  const { client } = servers;
  const bytes = async () => (await client.api("STREAM.INFO.S")).state.bytes;
  await client.createStream({ name: "S", subjects: ["a.x"] });
  for (const data of ["1", "22", "x".repeat(1_000), "4444"]) await client.json("a.x", data);
  await client.api("STREAM.MSG.DELETE.S", { seq: 2 });
  const before = await bytes();
  assert.equal((await client.api("STREAM.UPDATE.S", { name: "S", subjects: ["a.*"] })).error, undefined);
  assert.equal(await bytes(), before);
  await servers.restart();
  await client.api("STREAM.MSG.DELETE.S", { seq: 3 });
  // Each message also counts 30 bytes and its subject.
  assert.equal(await bytes(), 33 + 1 + 33 + 4);
});

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  virtualTest(`a large stream becomes indexed while it takes publishes, ${where}`, start, async (servers) => {
    const { client } = servers;
    await client.createStream({ name: "S", subjects: ["a.x"] });
    await fill(servers, 10_100, () => "a.x");
    await client.api("STREAM.MSG.DELETE.S", { seq: 2 });
    const update = client.send("$JS.API.STREAM.UPDATE.S", { name: "S", subjects: ["a.x", "a.y"] });
    let last = 10_100;
    do assert.equal((await client.json("a.x", "x")).seq, ++last); while (update.length === 0);
    assert.equal((await client.json("a.y", "x")).seq, ++last);
    await servers.restart();
    const { state } = await client.api("STREAM.INFO.S", { subjects_filter: ">", deleted_details: true });
    assert.deepEqual([state.subjects, state.deleted], [{ "a.x": last - 2, "a.y": 1 }, [2]]);
    assert.equal(state.bytes, 34 * (last - 1));
  });
}
