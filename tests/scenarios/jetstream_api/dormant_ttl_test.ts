/** A mirror or a sourcing stream that gets `allow_msg_ttl` after it has copied messages with a TTL. */
import assert from "node:assert/strict";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

const COPIES = [{ name: "MIRROR", mirror: { name: "S" } }, { name: "SOURCING", sources: [{ name: "S" }] }];

for (const [where, start] of [["standalone", standalone], ["in a cluster", threeNodes]] as const) {
  for (const restarts of [false, true]) {
    virtualTest(
      `a copy's TTL applies only once it is allowed, ${where}; restart: ${restarts}`,
      start,
      async (servers) => {
        const { client, clock } = servers;
        const counts = async () => [await client.countIn("MIRROR"), await client.countIn("SOURCING")];
        await client.createStream({ name: "S", subjects: ["s.*"], allow_msg_ttl: true });
        for (const config of COPIES) await client.createStream(config);
        for (const ttl of ["5s", "30s", "never"]) await client.json("s.a", "x", [`Nats-TTL: ${ttl}`]);
        await clock.advance(10_000);
        if (restarts) await servers.restart();
        await clock.advance(1_000);
        assert.deepEqual(await counts(), [3, 3]);
        for (const config of COPIES) {
          assert.equal(
            (await client.api(`STREAM.UPDATE.${config.name}`, { ...config, allow_msg_ttl: true })).error,
            undefined,
          );
        }
        await clock.advance(1_000);
        assert.deepEqual(await counts(), [2, 2]);
        await clock.advance(30_000);
        assert.deepEqual(await counts(), [1, 1]);
      },
    );
  }
}
