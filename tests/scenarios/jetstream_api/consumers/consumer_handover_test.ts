/** What a consumer sends when its messages pass from one client to another. */
import assert from "node:assert/strict";
import { deliveriesIn, publishTo, SECOND, TestConsumer } from "../test_consumer.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const PINNED = { priority_policy: "pinned_client", priority_groups: ["g"] };

function pull({ client }: VirtualJetStream) {
  return client.send("$JS.API.CONSUMER.MSG.NEXT.S.c", { batch: 5, group: "g", expires: 30 * SECOND });
}

for (const hasSuccessor of [true, false]) {
  const others = hasSuccessor ? "another client" : "no other client";
  virtualTest(`an unpinned client's pull ends with the next message, with ${others}`, standalone, async (servers) => {
    const { client, clock } = servers;
    await client.createStream({ name: "S", subjects: ["s.*"] });
    const consumer = await TestConsumer.create(servers, "S", "c", PINNED);
    const first = pull(servers);
    await publishTo(servers, "s.a");
    const second = hasSuccessor ? pull(servers) : undefined;
    await consumer.api("UNPIN", { group: "g" });
    await clock.advance(1_000);
    assert.equal(first.length, 1);
    await publishTo(servers, "s.b");
    await clock.advance(100);
    assert.deepEqual(first.map(({ status, text }) => status || text), ["s.a", "423 Nats-Wrong-Pin-Id"]);
    const next = second ?? pull(servers);
    await clock.advance(100);
    assert.deepEqual(next.map(({ text }) => text), ["s.b"]);
  });
}

virtualTest("a new deliver subject first gets the pending messages, up to max_deliver", threeNodes, async (servers) => {
  const { client, clock, net } = servers;
  await client.createStream({ name: "S", subjects: ["s.*"] });
  const consumer = await TestConsumer.create(servers, "S", "c", { deliver_subject: "old.in", max_deliver: 2 });
  const ackSubjects: string[] = [];
  const subscription = net.connect("worker").subscribe("old.in", ({ buffer, replyStart, replyEnd }) => {
    ackSubjects.push(new TextDecoder().decode(buffer.subarray(replyStart, replyEnd)));
  });
  await publishTo(servers, "s.a", "s.b", "s.c", "s.d");
  await clock.advance(500);
  await client.request(ackSubjects[1] ?? "", "+ACK");
  await client.request(ackSubjects[2] ?? "", "-NAK");
  await clock.advance(100);
  subscription.unsubscribe();
  await clock.advance(100);
  await publishTo(servers, "s.e");
  const later = client.collect("new");
  assert.equal((await consumer.configure({ deliver_subject: "new", max_deliver: 2 })).error, undefined);
  await clock.advance(500);
  const received = deliveriesIn(later).map(({ sequence, deliveries }) => [sequence, deliveries]);
  assert.deepEqual(received, [[1, 2], [4, 2], [5, 1]]);
});
