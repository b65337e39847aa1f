/** Every step-down request gets one reply, which says where the leadership went. */
import assert from "node:assert/strict";
import { type RawClient, threeNodes, virtualTest } from "./virtual_jetstream.ts";

const STEP_DOWN = "STREAM.LEADER.STEPDOWN.S";

async function clusterOf(client: RawClient): Promise<{ leader: string; replicas: { name: string }[] }> {
  return (await client.api("STREAM.INFO.S")).cluster;
}

virtualTest("a transfer ends at the named node, and no publish times out", threeNodes, async ({ client, clock }) => {
  await client.createStream({ name: "S", num_replicas: 3 });
  const acks = [];
  for (const choice of [1, 0, 1, 1]) {
    await clock.advance(12_000);
    const preferred = (await clusterOf(client)).replicas[choice]!.name;
    const replies = client.send(`$JS.API.${STEP_DOWN}`, { placement: { preferred } });
    for (let i = 0; i < 100; i++) {
      acks.push(client.send("S", String(acks.length)));
      await clock.advance(5);
    }
    await clock.advance(3_000);
    assert.deepEqual(replies.map(({ text }) => JSON.parse(text).success), [true]);
    assert.equal((await clusterOf(client)).leader, preferred);
  }
  assert.deepEqual([acks.filter(({ length }) => length === 0).length, await client.countIn("S")], [0, acks.length]);
});

virtualTest("step-downs in a row each move the leadership once", threeNodes, async ({ client, clock, harness }) => {
  await client.createStream({ name: "S", num_replicas: 3 });
  const term = async () => (await harness.leader()).journal!.describe().term;
  const before = await term();
  for (let i = 0; i < 12; i++) assert.equal((await client.api(STEP_DOWN)).success, true);
  await clock.advance(5_000);
  assert.equal(await term(), before + 12);
});

virtualTest("step-downs that overlap a transfer get one reply each", threeNodes, async ({ client, clock }) => {
  await client.createStream({ name: "S", num_replicas: 3 });
  const replies = [];
  for (let i = 0; i < 30; i++) {
    replies.push(client.send(`$JS.API.${STEP_DOWN}`));
    await clock.advance(i % 4);
  }
  await clock.advance(5_000);
  assert.deepEqual(replies.map(({ length }) => length), replies.map(() => 1));
});
