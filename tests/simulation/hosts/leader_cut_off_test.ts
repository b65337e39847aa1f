/** A partitioned leader barely delays publishers on the hosts that remain connected. */
import assert from "node:assert/strict";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { Publisher } from "./publisher.ts";
import { Site } from "./site.ts";

for (const isDeaf of [false, true]) {
  const what = isDeaf ? ", also one that a follower had not heard for a while" : "";
  Deno.test(`publishers are served within a second after a leader was cut off${what}`, async () => {
    for (const seed of [1, 2, 3]) {
      const site = new Site({ seed });
      await inMacrotask(() => {
        site.begin();
        const leader = site.leader!;
        const [follower, healthy] = site.followers;
        const publisher = new Publisher(site, healthy!, "foo");
        site.pass(1_000);
        if (isDeaf) site.cut.add(`${leader.name}>${follower!.name}`);
        site.pass(1_500);
        site.cutOff(leader, { to: true, from: true });
        site.pass(3_000);
        site.cut.clear();
        site.pass(1_000);
        site.injectsFaults = false;
        site.pass(1_000);
        const { longest, waiting, acknowledged } = publisher;
        assert.deepEqual([waiting, longest < 1_000], [0, true], `${waiting} wait, the longest waited ${longest} ms`);
        assert.ok(acknowledged > 100);
      });
      site.end();
    }
  });
}
