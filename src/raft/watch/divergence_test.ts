import assert from "node:assert/strict";
import { presence } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Presence } from "../members/mod.ts";
import { StateDigests } from "../node/mod.ts";
import { Divergence } from "./divergence.ts";

/** Node a, whose digest is 1. Node d is a learner, and node x no member. */
function setUp(leader: string) {
  const [clock, log, digests, stops] = [new VirtualClock(), new RecordingLog(), new StateDigests(0), [] as string[]];
  digests.record(256, 1);
  digests.record(300, 1);
  const divergence = new Divergence({
    ...{ clock, log, digests, voters: () => ["a", "b", "c"], isMember: (id) => id !== "x" },
    member: () => ({ nodeId: "a", incarnation: "a0", identity: "i" }),
    leader: () => ({ id: leader, term: 2 }),
    diverged: (reason) => stops.push(reason),
  });
  const hear = (id: string, fields: Partial<Presence>) =>
    divergence.heard(presence(id, { identity: "i", index: 300, ...fields }));
  return { clock, log, divergence, stops, hear };
}

Deno.test("a leader stops a diverged member only while a majority has recently agreed with it", async () => {
  const { clock, log, divergence, hear } = setUp("a");
  hear("x", { digest: 2 });
  hear("c", { digest: 2, identity: "j" });
  hear("d", { digest: 1 });
  for (let i = 0; i < 2; i++) hear("b", { digest: 2 });
  assert.deepEqual([divergence.different, divergence.memberToStop], [["b"], ""]);
  hear("c", { digest: 1 });
  hear("c", { digest: 2, index: 301 });
  await clock.advance(4999);
  hear("b", { digest: 2 });
  assert.equal(divergence.memberToStop, "b=b0");
  await clock.advance(1);
  assert.equal(divergence.memberToStop, "");
  assert.deepEqual(log.lines, [`ERR the state of node "b" differs from this leader's as of entry 300`]);
});

Deno.test("a leader stops itself if a majority of the voters has one other digest at one index", () => {
  const { stops, hear } = setUp("a");
  hear("b", { index: 301, digest: 7, roundIndex: 256, roundDigest: 2 });
  hear("d", { index: 256, digest: 2 });
  hear("c", { index: 256, digest: 3 });
  hear("c", { digest: 2 });
  assert.deepEqual(stops, []);
  hear("c", { index: 256, digest: 2 });
  assert.deepEqual(stops, ["the state of this leader differs from that of a majority"]);
});

Deno.test("a follower stops only on the word of its leader in its term", () => {
  const { stops, hear } = setUp("b");
  const order = { leader: "b", term: 2, toStop: "a=a0" };
  hear("c", order);
  for (const other of [{ term: 1 }, { leader: "c" }, { toStop: "a=a1" }]) hear("b", { ...order, ...other });
  assert.deepEqual(stops, []);
  hear("b", order);
  assert.deepEqual(stops, ['the state of this node differs from that of the leader, node "b"']);
});
