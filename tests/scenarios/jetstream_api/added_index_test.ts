/** A channel-backed stream that an update turns into an indexed one. */
import assert from "node:assert/strict";
import { threeNodes, virtualTest } from "./virtual_jetstream.ts";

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
