/** Fast batches: flow control, gaps and refusals, also across leader changes. */
import assert from "node:assert/strict";
import { type Json, standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const LOGS = { name: "logs", allow_batched: true };
const [START, APPEND, COMMIT, END, PING] = [0, 1, 2, 3, 4];

/** Returns functions that send a batch's messages, and that take the replies so far. */
function fastBatch({ client, clock }: VirtualJetStream, id: string, settings: string) {
  const inbox = client.collect(`inbox.${id}.>`);
  return {
    send: (sequence: number, operation: number, ...lines: string[]) =>
      client.publish("logs", "data", `inbox.${id}.${settings}.${sequence}.${operation}.$FI`, lines),
    async replies(): Promise<Json[]> {
      await clock.advance(200);
      return inbox.splice(0).map(({ text }) => JSON.parse(text)).map((reply) =>
        reply.error === undefined ? reply : `${reply.type ?? "refused"} ${reply.seq} ${reply.error.err_code}`
      );
    },
  };
}

virtualTest("a fast batch gets one ack per window", standalone, async (servers) => {
  await servers.client.createStream(LOGS);
  const { send, replies } = fastBatch(servers, "b", "2.fail");
  for (let i = 1; i <= 5; i++) send(i, i === 1 ? START : APPEND, `Nats-Msg-Id: ${Math.min(i, 3)}`);
  send(5, PING);
  send(6, END);
  const acks = [0, 2, 4, 4].map((seq) => ({ type: "ack", seq, msgs: 2 }));
  assert.deepEqual(await replies(), [...acks, { stream: "logs", seq: 3, batch: "b", count: 5 }]);
  assert.equal(await servers.client.countIn("logs"), 3);
});

for (
  const [line, code] of [["Nats-Expected-Last-Sequence: 9", 10071], ["Nats-Expected-Stream: other", 10060]] as const
) {
  virtualTest(`error ${code} stops the messages in flight unless gaps are allowed`, standalone, async (servers) => {
    await servers.client.createStream(LOGS);
    const outcomes = [];
    for (const gaps of ["fail", "ok"]) {
      const { send, replies } = fastBatch(servers, gaps, `10.${gaps}`);
      send(1, START);
      send(2, APPEND, line);
      send(4, COMMIT);
      outcomes.push((await replies()).slice(1));
    }
    assert.deepEqual(outcomes, [
      [`err 2 ${code}`, { stream: "logs", seq: 1, batch: "fail", count: 1 }, "refused 0 10208"],
      [`err 2 ${code}`, { type: "gap", last_seq: 3, seq: 4 }, { stream: "logs", seq: 3, batch: "ok", count: 4 }],
    ]);
  });
}

virtualTest("open fast batches are limited in number and time", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream(LOGS);
  const first = fastBatch(servers, "first", "10.ok");
  first.send(1, START);
  for (let i = 1; i < 1_000; i++) client.publish("logs", "", `other.${i}.10.ok.1.0.$FI`);
  const late = fastBatch(servers, "late", "10.ok");
  late.send(1, START);
  assert.deepEqual(await late.replies(), ["refused 0 10211"]);
  await clock.advance(10_000);
  first.send(2, APPEND);
  late.send(1, START);
  assert.deepEqual((await first.replies()).slice(1), ["refused 0 10208"]);
  assert.deepEqual(await late.replies(), [{ type: "ack", seq: 0, msgs: 10 }]);
});

virtualTest("a fast batch continues without a gap under the next leader", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await client.createStream(LOGS);
  await harness.pass(2_000);
  const { send, replies } = fastBatch(servers, "b", "2.fail");
  send(1, START);
  send(2, APPEND);
  assert.equal((await replies()).length, 2);
  const failOver = harness.failOver();
  send(3, APPEND);
  await failOver;
  send(4, COMMIT);
  assert.deepEqual(await replies(), [{ stream: "logs", seq: 4, batch: "b", count: 4 }]);
});
