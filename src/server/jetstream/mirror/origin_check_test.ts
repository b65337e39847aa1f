import assert from "node:assert/strict";
import { consumerIn, type OriginConsumer } from "./mirror_protocol.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import { continuationOf, droppedCount, type Verdict, verdictOfIdentity } from "./origin_check.ts";

const PROGRESS = { position: 5, wasRestarted: false } as CopyProgress;
const QUEUE = { retention: "workqueue", subjects: ["a.*"] };

/** A filtered durable consumer that has reached sequence 8, on a server that reports this version. */
function consumerOn(version: string): OriginConsumer {
  const config = {
    ack_policy: "flow_control",
    sourcing: true,
    filter_subject: "a.b",
    metadata: { "_nats.ver": version },
  };
  return consumerIn({ name: "c", config, delivered: { stream_seq: 8 } }, "c")!;
}

const OWN = consumerOn("2.14.0");

Deno.test("an ack floor beyond the position counts as dropped messages only on nats-server", () => {
  const consumer = consumerOn("2.15.3");
  const others = [OWN, { ...consumer, isDurable: false }, { ...consumer, number: 3 }];
  assert.deepEqual([consumer, ...others].map((each) => droppedCount(each, 5)), [3, 0, 0, 0]);
});

Deno.test("a filter stops a copy only where nats-server 2.14 could delete other subjects", () => {
  const kindOf = (consumer: OriginConsumer, config: Record<string, unknown>, isInterest = false) =>
    continuationOf("verified", { origin: { name: "O" }, consumer, progress: PROGRESS, config, isInterest }).kind;
  for (const consumer of [consumerOn("2.14.1"), consumerOn("2.14.3")]) {
    for (const config of [QUEUE, {}, { ...QUEUE, subjects: ["a.b"], sources: [] }]) {
      assert.equal(kindOf(consumer, config), "stop");
    }
    assert.deepEqual([kindOf(consumer, { ...QUEUE, subjects: ["a.b"] }), kindOf(consumer, {}, true)], ["read", "read"]);
  }
  for (const consumer of [OWN, consumerOn("2.15.3")]) assert.equal(kindOf(consumer, QUEUE), "read");
});

Deno.test("another identity means a new stream, unless a message is compared or an identity is unknown", () => {
  const verdictFor = (consumer: object, identity = 2, surveyed: Verdict = "unverified") =>
    verdictOfIdentity(surveyed, { ...OWN, identity: 1, ...consumer }, { position: 5, identity });
  const repeating = { isDurable: true, start: 5, pending: 1 };
  for (const change of [{ isDurable: false }, { start: 6 }, { pending: 0 }]) {
    assert.equal(verdictFor({ ...repeating, ...change }), "new stream");
  }
  assert.equal(verdictFor({}, 2, "verified"), "verified");
  for (const verdict of [verdictFor(repeating), verdictFor({}, 1), verdictFor({}, 0), verdictFor({ identity: 0 })]) {
    assert.equal(verdict, "unverified");
  }
});
