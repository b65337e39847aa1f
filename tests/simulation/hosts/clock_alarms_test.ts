/** Lasting clock skew is reported in every place that operators monitor. */
import assert from "node:assert/strict";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { Site } from "./site.ts";

const TEN_MINUTES = 600_000_000_000n;

for (const whose of ["leader", "follower"] as const) {
  Deno.test(`every host tells of a ${whose}'s clock that is ten minutes ahead, until it is corrected`, async () => {
    const site = new Site({ seed: 1 });
    await inMacrotask(() => {
      site.begin();
      const wrong = whose === "leader" ? site.leader! : site.followers[0]!;
      const others = whose === "leader" ? site.followers : [site.leader!];
      const alarms = () => site.hosts.map(({ node }) => node!.journal!.status().alarms.toSorted());
      wrong.clock.shiftWall(TEN_MINUTES);
      site.pass(5_000);
      const expected = others.map(({ name }) => {
        const [a, b] = [name, wrong.name].sort();
        return `the clocks of nodes "${a}" and "${b}" are 600 s apart: set them right`;
      }).sort();
      assert.deepEqual(alarms(), site.hosts.map(() => expected));
      wrong.clock.shiftWall(-TEN_MINUTES);
      site.pass(10_000);
      assert.deepEqual(alarms(), site.hosts.map(() => []));
    });
    site.end();
  });
}
