import assert from "node:assert/strict";
import type { OriginConsumer } from "./mirror_protocol.ts";
import { continuationOf, type CopyProgress, droppedCount } from "./origin_check.ts";

const PROGRESS = { position: 5, wasRestarted: false } as CopyProgress;
const DURABLE = {
  isDurable: true,
  start: 0,
  sequence: 8,
  number: 0,
  filters: ["a.b"] as readonly string[],
} as OriginConsumer;

function queueOn(version: string, more: object = {}) {
  return { retention: "workqueue", subjects: ["a.*"], metadata: { "_nats.ver": version }, ...more };
}

Deno.test("an ack floor beyond the position counts as dropped messages only on nats-server", () => {
  const counts = [queueOn("2.15.3"), queueOn("2.14.0"), {}].map((config) => droppedCount(DURABLE, config, 5));
  assert.deepEqual(counts, [3, 0, 0]);
  for (const other of [{ isDurable: false }, { number: 3 }]) {
    assert.equal(droppedCount({ ...DURABLE, ...other }, queueOn("2.15.3"), 5), 0);
  }
});

Deno.test("a filter stops a copy only where nats-server 2.14 could delete other subjects", () => {
  const cases = [
    [queueOn("2.14.3"), "stop"],
    [queueOn("2.14.3", { subjects: ["a.b"], sources: [{ name: "S" }] }), "stop"],
    [queueOn("2.14.3", { subjects: ["a.b"] }), "read"],
    [queueOn("2.14.3", { retention: "interest" }), "read"],
    [queueOn("2.15.3"), "read"],
  ] as const;
  for (const [config, kind] of cases) {
    const situation = { origin: { name: "O" }, consumer: DURABLE, progress: PROGRESS, config, isInterest: false };
    assert.equal(continuationOf("verified", situation).kind, kind, JSON.stringify(config));
  }
});
