import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Transport } from "../wire/mod.ts";
import { LeaderProbe } from "./leader_probe.ts";

/** The leader was last heard at time 0. NATS replies to probes with `replies`, and later with timeouts. */
function setUp(replies: string[], linkSilence = 0) {
  const clock = new VirtualClock();
  const seen = { leader: "b", probes: [] as number[], gone: [] as number[], pings: 0 };
  const transport = {
    probe: () => (seen.probes.push(clock.now()), Promise.resolve({ kind: replies.shift() ?? "timeout" })),
  } as unknown as Transport;
  const probe = new LeaderProbe({
    ...{ transport, clock, leader: () => seen.leader, heardAt: () => 0 },
    direct: { ask: () => seen.pings++, silence: () => linkSilence },
    gone: () => seen.gone.push(clock.now()),
  }, { suspicious: 300, silenced: 361 });
  for (const tick of [300, 301, 311]) clock.wakeAt(tick, () => probe.check());
  return { clock, seen, probe };
}

const NOBODY = "no responders";

Deno.test("a silent leader is gone after two probes in a row without a responder", async () => {
  const { clock, seen, probe } = setUp([NOBODY, "timeout", NOBODY, NOBODY]);
  await clock.advance(400);
  assert.deepEqual(seen, { leader: "b", probes: [301, 331, 341, 371, 381], gone: [371], pings: 5 });
  probe.stop();
  probe.probe();
  probe.linkBroken("b");
  assert.deepEqual([seen.probes.length, clock.nextAt], [5, undefined]);
});

Deno.test("a leader is also gone if its link is silent after its lease", async () => {
  for (const silence of [299, 300]) {
    const { clock, seen } = setUp([], silence);
    await clock.advance(361);
    assert.deepEqual(seen.gone, silence === 300 ? [361] : []);
  }
});

Deno.test("after the leader's link broke, probes repeat for 200 ms and one without a responder suffices", async () => {
  const { clock, seen, probe } = setUp(["timeout", NOBODY]);
  probe.linkBroken("c");
  await clock.advance(5);
  probe.linkBroken("b");
  probe.linkBroken("b");
  await clock.advance(45);
  assert.deepEqual([seen.probes.splice(0), seen.gone], [[5, 15], [15]]);
  probe.linkBroken("b");
  await clock.advance(240);
  assert.deepEqual([seen.probes.length, seen.probes.at(-1), seen.gone], [20, 240, [15]]);
});

Deno.test("a probe says nothing about the next leader, and a node without a leader sends none", async () => {
  const { clock, seen, probe } = setUp([NOBODY, NOBODY, NOBODY]);
  probe.probe();
  probe.linkBroken("b");
  seen.leader = "";
  await clock.advance(1000);
  probe.probe();
  assert.deepEqual([seen.probes, seen.gone, clock.nextAt], [[0, 0], [], undefined]);
});
