/** Consumer reset, and the ack policy `flow_control`. */
import assert from "node:assert/strict";
import { deliveriesIn, publishTo, SECOND, sequencesOf, TestConsumer } from "../test_consumer.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

async function streamOf(servers: VirtualJetStream, count: number, config: object = {}): Promise<void> {
  await servers.client.createStream({ name: "S", subjects: ["s.*"], ...config });
  await publishTo(servers, ...new Array(count).fill("s.x"));
}

const FLOW_ACKS = { ack_policy: "flow_control", ack_wait: 0, deliver_subject: "out" };

for (const start of [standalone, threeNodes]) {
  virtualTest(`a reset returns to the ack floor and survives a restart: ${start.name}`, start, async (servers) => {
    await streamOf(servers, 5);
    const consumer = await TestConsumer.create(servers, "S", "c");
    const before = await consumer.fetch(4);
    for (const i of [0, 2]) await consumer.ack(before[i]);
    const reply = await consumer.api("RESET");
    const position = { consumer_seq: 0, stream_seq: 1 };
    assert.deepEqual(
      [reply.reset_seq, reply.delivered, reply.ack_floor, reply.num_ack_pending, reply.num_pending],
      [2, position, position, 0, 4],
    );
    assert.ok(!("reset_seq" in reply.config));
    await servers.restart();
    await servers.clock.advance(2_000);
    const after = (await consumer.fetch()).map(({ sequence, number, deliveries }) => [sequence, number, deliveries]);
    assert.deepEqual(after, [[2, 1, 1], [3, 2, 1], [4, 3, 1], [5, 4, 1]]);
  });
}

virtualTest("a reset beyond the end skips future messages, also after an update", standalone, async (servers) => {
  await streamOf(servers, 1, { subjects: ["s.x"] });
  const consumer = await TestConsumer.create(servers, "S", "c");
  assert.equal((await consumer.api("RESET", { seq: 4 })).delivered.stream_seq, 3);
  await consumer.configure({ description: "updated" });
  await servers.restart();
  await publishTo(servers, "s.x", "s.x", "s.x");
  assert.deepEqual(sequencesOf(await consumer.fetch()), [4]);
});

virtualTest("a reset does not reach messages that the deliver policy excludes", standalone, async (servers) => {
  await streamOf(servers, 4);
  const { message: { time } } = await servers.client.api("STREAM.MSG.GET.S", { seq: 3 });
  const cases = [
    [{ deliver_policy: "by_start_sequence", opt_start_seq: 3 }, "below start seq"],
    [{ deliver_policy: "by_start_time", opt_start_time: time }, "below start time"],
    [{ deliver_policy: "last" }, "not allowed"],
  ] as const;
  for (const [config, reason] of cases) {
    const consumer = await TestConsumer.create(servers, "S", config.deliver_policy, config);
    const { error } = await consumer.api("RESET", { seq: 2 });
    assert.deepEqual(error, { code: 400, err_code: 10204, description: `invalid reset: ${reason}` });
    assert.equal((await consumer.api("RESET", { seq: 3 })).reset_seq, reason === "not allowed" ? 0 : 3);
    assert.equal((await consumer.api("RESET")).reset_seq, reason === "not allowed" ? 4 : 3);
  }
  assert.equal((await servers.client.api("CONSUMER.RESET.S.missing")).error.err_code, 10014);
});

for (const [retention, left] of [["interest", 2], ["workqueue", 5]] as const) {
  virtualTest(`after a forward reset, ${retention} retention keeps ${left} of 5`, standalone, async (servers) => {
    await streamOf(servers, 0, { retention });
    const consumer = await TestConsumer.create(servers, "S", "c");
    await publishTo(servers, ...new Array(5).fill("s.x"));
    await consumer.fetch(1);
    await consumer.api("RESET", { seq: 4 });
    assert.equal(await servers.client.countIn("S"), left);
    await servers.restart();
    assert.equal(await servers.client.countIn("S"), left);
  });
}

virtualTest("only flow-control replies acknowledge, and nothing is redelivered", standalone, async (servers) => {
  const { client, clock } = servers;
  await streamOf(servers, 3, { retention: "workqueue" });
  const received = client.collect("out");
  const consumer = await TestConsumer.create(servers, "S", "c", { ...FLOW_ACKS, max_ack_pending: 2 });
  const { config } = await consumer.api("INFO");
  assert.deepEqual([config.flow_control, config.idle_heartbeat, config.ack_wait], [true, SECOND, undefined]);
  await clock.advance(40_000);
  assert.deepEqual(sequencesOf(deliveriesIn(received)), [1, 2]);
  assert.equal((await client.request(deliveriesIn(received)[1]!.reply, "+ACK"))?.status, "503");
  const request = received.find(({ status }) => status === "100 FlowControl Request")!;
  client.publish(request.reply, "", "", ["Nats-Last-Consumer: 1", "Nats-Last-Stream: 1"]);
  await clock.advance(10);
  assert.equal(await client.countIn("S"), 2);
  await consumer.api("RESET");
  await clock.advance(10);
  const all = deliveriesIn(received).map(({ sequence, number }) => [sequence, number]);
  assert.deepEqual(all, [[1, 1], [2, 2], [3, 3], [2, 1], [3, 2]]);
});

virtualTest("the ack policy flow_control refuses the settings that contradict it", standalone, async (servers) => {
  await streamOf(servers, 0);
  const consumer = new TestConsumer(servers, "S", "c");
  const codeOf = async (config: object, more = {}) =>
    (await consumer.configure({ ...FLOW_ACKS, ...config }, more)).error?.err_code;
  assert.equal(await codeOf({ deliver_subject: "" }), 10218);
  assert.equal(await codeOf({}, { pedantic: true }), 10219);
  assert.equal(await codeOf({ flow_control: true }, { pedantic: true }), 10052);
  assert.equal(await codeOf({ max_ack_pending: -1 }), 10220);
  assert.equal(await codeOf({ ack_wait: SECOND }), 10221);
  assert.equal(await codeOf({ backoff: [SECOND] }), 10221);
  assert.equal(await codeOf({ max_deliver: 2 }), 10222);
});
