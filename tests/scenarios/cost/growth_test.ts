/** What a request costs beside many streams or consumers, counted in visits. */
import assert from "node:assert/strict";
import { addConsumer, client, create } from "../memory/support.ts";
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

Deno.test("a stream's info counts its consumers without visiting them", () =>
  withServers({ memory: 2 ** 30 }, async (site, servers) => {
    const nats = await client(site.nodes[0] ?? assert.fail());
    await create(nats, "S");
    for (let i = 0; i < 20; i++) await addConsumer(nats, "S", `c${i}`);
    const config = { name: "d", direct: true, deliver_subject: "to", ack_policy: "none" };
    assert.equal((await nats.api("CONSUMER.CREATE.S.d", { stream_name: "S", config })).error, undefined);
    const count = async () => (await nats.api("STREAM.INFO.S")).state.consumer_count;
    assert.equal(await count(), 20);
    for (const name of ["d", "c0"]) assert.ok((await nats.api(`CONSUMER.DELETE.S.${name}`)).success);
    let visits = 0;
    for (const consumer of servers[0]?.machine.state.streams.get("S")?.consumers.values() ?? []) {
      watch(consumer, "config", () => visits++);
    }
    assert.deepEqual([await count(), visits], [19, 0]);
  }));
