import assert from "node:assert/strict";
import { NotCommitted } from "../../../../src/ports/journal.ts";
import type { ApiError, LoadedMessage, LoadedStream } from "../../../../src/protocol/jetstream/mod.ts";
import { type Json, threeNodes, virtualTest } from "../virtual_jetstream.ts";

type Cluster = Awaited<ReturnType<typeof threeNodes>>;

const encoder = new TextEncoder();
const EPOCH = 1_700_000_000_000_000_000n;

function message(sequence: number, subject: string, payload = `m${sequence}`, header = ""): LoadedMessage {
  return {
    ...{ sequence, timestamp: EPOCH + BigInt(sequence) * 7n, subject: encoder.encode(subject) },
    ...{ headers: encoder.encode(header && `NATS/1.0\r\n${header}\r\n\r\n`), payload: encoder.encode(payload) },
  };
}

async function load(
  { harness, clock }: Cluster,
  stream: Pick<LoadedStream, "config" | "messages"> & Partial<LoadedStream>,
): Promise<ApiError | undefined> {
  const loader = (await harness.leader()).server!.jetstream!.loaderOf();
  const loading = loader.load({ created: EPOCH, first: 1, last: 0, lastTimestamp: 0n, consumers: [], ...stream });
  let isOver = false;
  loading.catch(() => {}).finally(() => isOver = true);
  await clock.until(() => isOver, 60_000, "the end of the load");
  return await loading;
}

/** Returns the sequence, subject and payload of every message. */
async function contents({ client }: Cluster, stream: string): Promise<string[]> {
  const found: string[] = [];
  for (let seq = 1;;) {
    const { message }: Json = await client.api(`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
    if (message === undefined) return found;
    assert.equal(message.time.slice(0, 19), "2023-11-14T22:13:20");
    assert.equal(BigInt(message.time.slice(20, -1).padEnd(9, "0")), BigInt(message.seq) * 7n);
    found.push(`${message.seq} ${message.subject} ${atob(message.data ?? "")}`);
    seq = message.seq + 1;
  }
}

virtualTest(
  "a loaded stream keeps gaps, timestamps and pending messages on every node",
  threeNodes,
  async (cluster) => {
    const { client, harness, clock } = cluster;
    const far = 100_000_000;
    const state = {
      ...{ delivered: { consumer: 9, stream: 8 }, ackFloor: { consumer: 1, stream: 3 } },
      ...{ pending: [{ sequence: 5, consumerSequence: 2, timestamp: 0n }], redelivered: [{ sequence: 5, count: 2 }] },
    };
    const refusal = await load(cluster, {
      config: { name: "jobs", subjects: ["jobs.*"], retention: "workqueue" },
      messages: [message(5, "jobs.a"), message(9, "jobs.b"), message(far, "jobs.a")],
      ...{ last: far + 5_000, lastTimestamp: clock.wall() },
      consumers: [{ name: "w", config: { durable_name: "w", ack_policy: "explicit" }, created: EPOCH, state }],
    });
    assert.equal(refusal, undefined);
    const check = async () => {
      assert.deepEqual(await contents(cluster, "jobs"), ["5 jobs.a m5", "9 jobs.b m9", `${far} jobs.a m${far}`]);
      const { delivered, ack_floor, num_ack_pending, num_pending } = await client.api("CONSUMER.INFO.jobs.w");
      assert.deepEqual([delivered.consumer_seq, delivered.stream_seq, num_ack_pending, num_pending], [9, 8, 1, 2]);
      assert.ok(ack_floor.stream_seq < 5);
    };
    await check();
    harness.restart(await harness.leader());
    await harness.leader();
    await check();
    await cluster.restart();
    await check();
    assert.equal((await client.json("jobs.c")).seq, far + 5_001);
    const redelivery = await client.request("$JS.API.CONSUMER.MSG.NEXT.jobs.w", "1");
    assert.match(redelivery!.reply, /\.jobs\.w\.4\.5\.10\./);
  },
);

virtualTest("a one-subject stream is a channel unless its messages need an index", threeNodes, async (cluster) => {
  const { harness } = cluster;
  const cases = {
    dense: [message(3, "dense"), message(4, "dense"), message(7, "dense")],
    sparse: [message(3, "sparse"), message(5, "sparse"), message(9_000, "sparse")],
    renamed: [message(1, "renamed"), message(3, "former")],
  };
  for (const [name, messages] of Object.entries(cases)) {
    assert.equal(await load(cluster, { config: { name }, messages }), undefined);
    const expected = messages.map(({ sequence, subject }) =>
      `${sequence} ${new TextDecoder().decode(subject)} m${sequence}`
    );
    assert.deepEqual(await contents(cluster, name), expected);
  }
  await harness.connect("stan");
  const received = await harness.received(await harness.subscribe("stan", "dense", { startPosition: 4 }), 3);
  assert.deepEqual(received.map(({ sequence, payload }) => [sequence, payload]), [[3, "m3"], [4, "m4"], [7, "m7"]]);
});

virtualTest("a load never merges with a channel, a stream or other subjects", threeNodes, async (cluster) => {
  const { client, harness } = cluster;
  await harness.connect("stan");
  await harness.publish("stan", "orders", "kept");
  await client.createStream({ name: "taken", subjects: ["taken.>"] });
  const codeOf = async (config: object) => (await load(cluster, { config, messages: [message(1, "x")] }))?.err_code;
  assert.equal(await codeOf({ name: "orders" }), 10062);
  assert.equal(await codeOf({ name: "all", subjects: ["orders", "more"] }), 10052);
  assert.equal(await codeOf({ name: "taken" }), 10130);
  assert.equal(await codeOf({ name: "other", subjects: ["taken.a"] }), 10065);
  const { machine, recorder } = (await harness.leader()).server!;
  assert.deepEqual([...machine.state.channels.keys()], ["orders", "$JS.taken"]);
  assert.equal(recorder.channels.get("orders")!.messages.count, 1);
});

virtualTest("a half-loaded stream is invisible, and the next leader deletes it", threeNodes, async (cluster) => {
  const { client, harness } = cluster;
  const stalled = Promise.withResolvers<void>();
  async function* messages() {
    for (let sequence = 1; sequence <= 3; sequence++) yield message(sequence, "half", "x".repeat(600_000));
    await stalled.promise;
  }
  const leader = await harness.leader();
  const stream = { config: { name: "half" }, created: EPOCH, first: 1, last: 3, lastTimestamp: 0n, consumers: [] };
  const loading = leader.server!.jetstream!.loaderOf().load({ ...stream, messages: messages() }).catch((error) =>
    error
  );
  await harness.pass(2_000);
  assert.equal(await harness.converged((node) => node.server!.machine.state.channels.get("half")?.last), 2);
  assert.equal((await client.api("STREAM.NAMES")).total, 0);
  assert.equal((await client.api("STREAM.INFO.half")).error.err_code, 10059);
  await harness.connect("stan");
  assert.notEqual(await harness.publish("stan", "half", "intruder"), "");
  await assert.rejects(harness.subscribe("stan", "half"), /being restored/);
  await client.api("STREAM.CREATE.any", { name: "any" });
  await client.api("STREAM.LEADER.STEPDOWN.any");
  await harness.pass(3_000);
  assert.equal(await harness.converged((node) => node.server!.machine.state.channels.has("half")), false);
  stalled.resolve();
  await harness.pass(100);
  assert.ok(await loading instanceof NotCommitted);
  assert.equal(await load(cluster, { config: { name: "half" }, messages: [message(2, "half")] }), undefined);
  assert.deepEqual(await contents(cluster, "half"), ["2 half m2"]);
});

virtualTest("a consumer that is refused fails the whole load", threeNodes, async (cluster) => {
  const consumers = ["a", "b"].map((name) => ({ name, config: { ack_policy: "explicit" }, created: EPOCH }));
  const config = { name: "queue", retention: "workqueue" };
  const refusal = await load(cluster, { config, messages: [message(1, "queue")], consumers });
  assert.match(refusal!.description, /consumer "b": multiple non-filtered consumers/);
  assert.equal(await cluster.harness.converged((node) => node.server!.machine.state.channels.size), 0);
});

virtualTest("a node that missed a load gets the stream and its gaps from a snapshot", threeNodes, async (cluster) => {
  const { client, harness } = cluster;
  const [absent] = harness.followers;
  absent!.kill();
  const sequences = [2, 3, 900, 50_000_000];
  const messages = sequences.map((sequence) => message(sequence, "sparse.a"));
  assert.equal(await load(cluster, { config: { name: "sparse", subjects: ["sparse.*"] }, messages }), undefined);
  for (let i = 0; i < 100; i++) await client.json("sparse.b");
  const node = harness.restart(absent!);
  await harness.pass(5_000);
  assert.ok(node.log.lines.some((line) => line.includes("installed snapshot")));
  const stored = new Set<number>();
  await node.server!.recorder.channels.get("$JS.sparse")!.messages.read(1, 50_000_000, Infinity, (sequence) => {
    return stored.add(sequence).size < 10_000;
  });
  assert.deepEqual(sequences.filter((sequence) => stored.has(sequence)), sequences);
});

virtualTest("only the TTL never keeps a loaded message that is older than max_age", threeNodes, async (cluster) => {
  const timestamp = cluster.clock.wall() - 120_000_000_000n;
  const messages = ["Nats-TTL: 1h", "Nats-TTL: never", ""].map((header, i) => ({
    ...message(i + 1, "aged.a", "", header),
    timestamp,
  }));
  const config = { name: "aged", subjects: ["aged.*"], allow_msg_ttl: true, max_age: 60e9, duplicate_window: 1e9 };
  assert.equal(await load(cluster, { config, messages, last: 3 }), undefined);
  const { state } = await cluster.client.api("STREAM.INFO.aged");
  assert.deepEqual([state.first_seq, state.messages], [2, 1]);
});

virtualTest("the ack floor passes a pending message that has expired before the load", threeNodes, async (cluster) => {
  const state = {
    ...{ delivered: { consumer: 2, stream: 2 }, ackFloor: { consumer: 0, stream: 0 }, redelivered: [] },
    pending: [1, 2].map((sequence) => ({ sequence, consumerSequence: sequence, timestamp: 0n })),
  };
  await load(cluster, {
    config: { name: "aged", subjects: ["aged.*"], allow_msg_ttl: true },
    messages: [message(1, "aged.a", "", "Nats-TTL: 1h"), message(2, "aged.a")],
    consumers: [{ name: "c", config: { durable_name: "c", ack_policy: "explicit" }, created: EPOCH, state }],
    last: 2,
  });
  const { ack_floor: floor, num_ack_pending: pending } = await cluster.client.api("CONSUMER.INFO.aged.c");
  assert.deepEqual([floor.consumer_seq, floor.stream_seq, pending], [1, 1, 1]);
});

virtualTest(
  "a loaded message that one consumer has exhausted goes with that consumer's ack",
  threeNodes,
  async (cluster) => {
    const consumer = (name: string, redelivered: { sequence: number; count: number }[]) => ({
      ...{ name, config: { durable_name: name, ack_policy: "explicit", max_deliver: 2 }, created: EPOCH },
      state: { delivered: { consumer: 2, stream: 1 }, ackFloor: { consumer: 0, stream: 0 }, pending: [], redelivered },
    });
    await load(cluster, {
      config: { name: "kept", subjects: ["kept.*"], retention: "interest" },
      ...{ messages: [message(1, "kept.a")], last: 1 },
      consumers: [consumer("failed", [{ sequence: 1, count: 2 }]), consumer("done", [])],
    });
    assert.equal(await cluster.client.countIn("kept"), 1);
    await cluster.client.request(`$JS.ACK.kept.failed.2.1.2.${EPOCH}.0`, "+ACK");
    await cluster.clock.advance(1_000);
    assert.equal(await cluster.client.countIn("kept"), 0);
  },
);
