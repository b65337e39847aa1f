/** The limits of `jetstream.limits.batch` apply to atomic and fast batches. */
import assert from "node:assert/strict";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";
import { RawClient } from "../virtual_jetstream.ts";

async function withLimits(limits: string, run: (client: RawClient, streams: StandaloneStreams) => Promise<void>) {
  const streams = await new StandaloneStreams(undefined, `jetstream { limits { batch { ${limits} } } }`).start();
  try {
    const client = new RawClient(streams.servers.net, streams.servers.clock);
    for (const name of ["a", "b"]) await client.createStream({ name, allow_atomic: true, allow_batched: true });
    await run(client, streams);
  } finally {
    await streams.stop();
  }
}

function member(id: string, sequence: number, isLast = false): string[] {
  return [`Nats-Batch-Id: ${id}`, `Nats-Batch-Sequence: ${sequence}`, ...(isLast ? ["Nats-Batch-Commit: 1"] : [])];
}

function commit(client: RawClient, count: number) {
  for (let i = 1; i < count; i++) client.publish("a", "", "", member(`of${count}`, i));
  return client.json("a", "", member(`of${count}`, count, true));
}

Deno.test("max_msgs sets the size of an atomic batch, also above the default", () =>
  withLimits("max_msgs: 1001", async (client) => {
    assert.equal((await commit(client, 1001)).count, 1001);
    const { error } = await commit(client, 1002);
    assert.equal(error.err_code, 10199);
    assert.match(error.description, /1001/);
  }));

Deno.test("an atomic batch is abandoned after the configured timeout", () =>
  withLimits('timeout: "2s"', async (client, { servers }) => {
    const codes = [];
    for (const wait of [1_900, 2_100]) {
      await client.request("a", "", member("slow", 1));
      await servers.clock.advance(wait);
      codes.push((await client.json("a", "", member("slow", 2, true))).error?.err_code);
    }
    assert.deepEqual(codes, [undefined, 10176]);
  }));

Deno.test("open batches are limited per stream and in total, until they time out", () =>
  withLimits("max_inflight_per_stream: 2, max_inflight_total: 3", async (client, { servers: { clock } }) => {
    const startAtomic = async (stream: string, id: string) => (await client.request(stream, "", member(id, 1)))!.text;
    const startFast = async (stream: string, id: string) => {
      const replies = client.collect(`inbox.${id}.>`);
      client.publish(stream, "", `inbox.${id}.10.fail.1.0.$FI`);
      await clock.advance(100);
      return replies[0]!.text;
    };
    for (const [start, code] of [[startAtomic, 10210], [startFast, 10211]] as const) {
      const codeOf = async (stream: string, id: string) => JSON.parse(await start(stream, id) || "{}").error?.err_code;
      const codes = [];
      for (const [i, stream] of ["a", "a", "a", "b", "b"].entries()) codes.push(await codeOf(stream, `id${i}`));
      assert.deepEqual(codes, [undefined, undefined, code, undefined, code]);
      await clock.advance(11_000);
      assert.equal(await codeOf("a", "later"), undefined);
    }
  }));

Deno.test("the commit of a batch above the byte limit is refused as too large, and frees its id", () =>
  withLimits("", async (client) => {
    for (let i = 1; i < 20; i++) client.publish("a", "x".repeat(1_000_000), "", member("b", i));
    assert.equal((await client.json("a", "", member("b", 20, true))).error.err_code, 10199);
    assert.equal((await client.json("a", "", member("b", 2, true))).error.err_code, 10176);
    assert.equal((await client.json("a", "", member("b", 1, true))).count, 1);
  }));

Deno.test("turning fast batches off ends the open ones", () =>
  withLimits("", async (client) => {
    const replies = client.collect("inbox.>");
    client.publish("a", "", "inbox.b.3.ok.1.0.$FI");
    for (const allowed of [false, true]) {
      await client.api("STREAM.UPDATE.a", { name: "a", allow_atomic: true, allow_batched: allowed });
    }
    client.publish("a", "", "inbox.b.3.ok.2.2.$FI");
    assert.equal(await client.countIn("a"), 1);
    assert.equal(JSON.parse(replies.at(-1)?.text ?? "").error.err_code, 10208);
  }));
