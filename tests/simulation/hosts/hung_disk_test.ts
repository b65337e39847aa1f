/** A disk that stalls for seconds barely delays publishers on any host. */
import assert from "node:assert/strict";
import { inMacrotask } from "../../support/virtual/microtasks.ts";
import { NatsUser } from "./nats_user.ts";
import { Publisher } from "./publisher.ts";
import { Site } from "./site.ts";

for (const whose of ["leader", "follower"] as const) {
  Deno.test(`publishers are served within a second while the disk of a ${whose} hangs`, async () => {
    for (const [seed, duration] of [1_500, 11_500].entries()) {
      const site = new Site({ seed });
      await inMacrotask(() => {
        site.begin();
        const publishers = site.hosts.map((host) => new Publisher(site, host, `from-${host.name}`));
        for (const host of site.hosts) new NatsUser(site, host);
        site.pass(1_000);
        const victim = whose === "leader" ? site.leader! : site.followers[0]!;
        victim.hangDisk(duration);
        site.pass(duration + 1_000);
        site.injectsFaults = false;
        site.pass(2_000);
        for (const { longest, waiting, acknowledged } of publishers) {
          assert.deepEqual([waiting, longest < 1_000], [0, true], `${waiting} wait, the longest waited ${longest} ms`);
          // The slowest publisher publishes every 40 ms.
          assert.ok(acknowledged >= duration / 40, `${acknowledged} acknowledged`);
        }
      });
      site.end();
    }
  });
}
