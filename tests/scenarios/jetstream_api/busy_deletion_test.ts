/** Deleting a stream while messages keep arriving. */
import assert from "node:assert/strict";
import { fill } from "./large_streams.ts";
import { type Reply, standalone, threeNodes, type VirtualJetStream, virtualTest } from "./virtual_jetstream.ts";

/**
 * Publishes before and after the request, so often that batches are in flight and queued at all times. `during` runs after
 * each publish.
 */
async function deleteWhilePublishing(
  { client, clock, net }: VirtualJetStream,
  stream: string,
  subject: string,
  during = (_i: number) => {},
  request = () => client.send(`$JS.API.STREAM.DELETE.${stream}`),
) {
  net.delay = () => 20;
  const acks: Reply[][] = [];
  let deleted: Reply[] = [];
  for (let i = 0; i < 500; i++) {
    if (i === 50) deleted = request();
    acks.push(client.send(subject, "x".repeat(i % 25 === 0 ? 100_000 : 10)));
    during(i);
    await clock.advance(1);
  }
  await clock.advance(5_000);
  const bodies = (replies: Reply[]) =>
    replies.filter(({ status }) => status === "").map(({ text }) => JSON.parse(text));
  return { acks: bodies(acks.flat()), reply: bodies(deleted)[0] };
}

for (const start of [standalone, threeNodes]) {
  for (const pattern of ["s.a", "s.*"]) {
    const config = { name: "S", subjects: [pattern] };

    virtualTest(
      `${start.name}: a busy stream on ${pattern} is deleted and leaves no messages`,
      start,
      async (servers) => {
        await servers.client.createStream(config);
        const { acks, reply } = await deleteWhilePublishing(servers, "S", "s.a");
        assert.equal(reply.success, true);
        assert.deepEqual(new Set(acks.map(({ stream, error }) => error?.description ?? stream)), new Set(["S"]));
        await servers.restart();
        await servers.client.createStream(config);
        assert.equal((await servers.client.json("s.a", "x")).seq, 1);
      },
    );
  }

  virtualTest(`${start.name}: a mirror is deleted while it copies`, start, async (servers) => {
    const { client } = servers;
    await client.createStream({ name: "S", subjects: ["s.*"] });
    await fill(servers, 500, () => "s.a");
    await client.createStream({ name: "M", mirror: { name: "S" } });
    assert.equal((await deleteWhilePublishing(servers, "M", "s.a")).reply.success, true);
    assert.deepEqual((await client.api("STREAM.NAMES")).streams, ["S"]);
    assert.equal(await client.countIn("S"), 1_000);
  });
}

for (const killedAt of [60, 120, 140, 160, 300]) {
  const name = `if the leader dies after ${killedAt} ms, a busy stream is deleted or has every acknowledged message`;
  virtualTest(name, threeNodes, async (servers) => {
    const { client, harness } = servers;
    await client.createStream({ name: "S", subjects: ["s.*"] });
    const leader = await harness.leader();
    const { acks, reply } = await deleteWhilePublishing(servers, "S", "s.a", (i) => i === killedAt && leader.kill());
    assert.ok(acks.every(({ stream }) => stream === "S"));
    const { state } = await client.api("STREAM.INFO.S");
    if (state !== undefined) {
      assert.equal(reply, undefined);
      assert.equal(state.messages, new Set(acks.map(({ seq }) => seq)).size);
      assert.equal((await client.api("STREAM.DELETE.S")).success, true);
    }
    await client.createStream({ name: "S", subjects: ["s.*"] });
    assert.equal(await client.countIn("S"), 0);
  });
}

virtualTest("channel rm deletes a busy channel", threeNodes, async (servers) => {
  const { client } = servers;
  await client.createStream({ name: "S", subjects: ["s"] });
  const remove = () => client.send("_STAN.admin.sim.channel.rm", { channel: "s", force: true });
  const { reply } = await deleteWhilePublishing(servers, "S", "s", undefined, remove);
  assert.equal(reply.error, undefined);
  assert.equal((await client.api("STREAM.INFO.S")).error?.err_code, 10059);
});
