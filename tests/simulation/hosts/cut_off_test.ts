/** How quickly hosts rejoin after a partition of several seconds, given TCP's exponential retransmission backoff. */
import assert from "node:assert/strict";
import type { Millis } from "../../../src/protocol/units.ts";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import type { SimulatedHost } from "./simulated_host.ts";
import { Site } from "./site.ts";

const CUT: Millis = 7_000;

/** Which traffic between a host and the others is lost, and whether the kernel drops the connections meanwhile. */
const CUTS = [
  { what: "nothing passes", isLost: { to: true, from: true }, breaks: false },
  { what: "nothing passes, and connections break", isLost: { to: true, from: true }, breaks: true },
  { what: "it hears nobody", isLost: { to: true, from: false }, breaks: false },
  { what: "nobody hears it", isLost: { to: false, from: true }, breaks: false },
] as const;

for (const { what, isLost, breaks } of CUTS) {
  Deno.test(`a follower follows again within a second after it was cut off: ${what}`, async () => {
    for (const [seed, duration] of [1_600, 3_100, CUT, 20_000].entries()) {
      const site = new Site({ seed });
      await inMacrotask(() => {
        site.begin();
        const leader = site.leader!;
        const [follower] = site.followers;
        site.cutOff(follower!, isLost);
        site.pass(duration / 2);
        if (breaks) site.sockets.break((one, other) => [one, other].includes(follower!.name));
        site.pass(duration / 2);
        site.cut.clear();
        const healed = site.clock.now();
        while (follower!.node!.journal!.status().leader !== leader.name) site.pass(10);
        const took = site.clock.now() - healed;
        assert.ok(took < 1_000, `${took} ms after ${duration} ms`);
        assert.equal(site.leader, leader);
      });
      site.end();
    }
  });
}

Deno.test("two followers that are cut off in turn never leave the cluster without a leader", async () => {
  for (const seed of [1, 2, 3]) {
    const site = new Site({ seed });
    await inMacrotask(() => {
      site.begin();
      site.served = 0;
      const [one, other] = site.followers as [SimulatedHost, SimulatedHost];
      const begun = site.clock.now();
      for (const follower of [one, other, one, other, one, other]) {
        site.cut.clear();
        site.cutOff(follower, { to: true, from: true });
        site.pass(CUT);
      }
      const share = site.served / (site.clock.now() - begun);
      assert.ok(share > 0.95, `a leader for ${share} of the time`);
    });
    site.end();
  }
});
