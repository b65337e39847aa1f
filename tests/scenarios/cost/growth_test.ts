/** What a request costs beside many streams or consumers, counted in visits. */
import assert from "node:assert/strict";
import { client, create } from "../memory/support.ts";
import { watch, withServers } from "./support.ts";

Deno.test("a lookup by subject visits only the streams that capture it", () =>
  withServers({ memory: 2 ** 30 }, async (site, servers) => {
    const nats = await client(site.nodes[0] ?? assert.fail());
    for (let i = 0; i < 20; i++) await create(nats, `N${i}`, { subjects: [`n.${i}.a`, `n.${i}.b.>`] });
    const visited = new Set<string>();
    for (const [name, { stream }] of servers.flatMap(({ machine }) => [...machine.state.streams])) {
      watch(stream.config, "subjects", () => visited.add(name));
    }
    const namesFor = async (subject: string) => (await nats.api("STREAM.NAMES", { subject })).streams;
    assert.deepEqual(await namesFor("n.7.b.x"), ["N7"]);
    assert.deepEqual(await namesFor("n.7.>"), ["N7"]);
    assert.equal(await namesFor("n.7.c"), null);
    assert.deepEqual([...visited].filter((name) => name !== "N7"), []);
    assert.deepEqual(await namesFor("n.*.a"), Array.from({ length: 20 }, (_, i) => `N${i}`).sort());
  }));
