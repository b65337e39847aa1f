/** Admin lists come in pages. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { allPages } from "../../../src/commands/operator/list_pages.ts";
import { PAGED_LISTS } from "../../../src/protocol/admin_pages.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { addConsumer, client, create } from "./support.ts";
import "../../../src/server/admin/mod.ts";

const COUNT = 510;

siteTest("the pages of a list add up to what an earlier command gets at once", {}, async (site) => {
  const nats = await client(site.leader!);
  await nats.subscribe("list");
  for (let i = 0; i < COUNT; i++) {
    await create(nats, `S${i}`);
    await addConsumer(nats, `S${i % 3}`, `c${i}`);
    await site.connect(`d${i}`);
  }
  for (const command of ["channel.ls", "sub.ls", "session.ls"] as const) {
    const list = PAGED_LISTS.get(command)!;
    const sizes: number[] = [];
    const ask = async (request: object) => {
      site.awaitsImports = true;
      await nats.publish(`_STAN.admin.test-cluster.${command}`, JSON.stringify(request), { reply: "list" });
      const parts = [];
      do parts.push(JSON.parse((await nats.next("list")).payload)); while (parts.at(-1).more);
      const items = parts.flatMap((part) => part[list.name]);
      sizes.push(items.length);
      return { responses: [{ ...parts.at(-1), [list.name]: items }], missing: [] };
    };
    const [paged, whole] = [await allPages(list, ask), await ask({})].map(({ responses }) =>
      responses[0][list.name].map(list.keyOf)
    );
    assert.deepEqual(paged, whole);
    assert.deepEqual(sizes, [500, whole.length - 500, whole.length]);
  }
});

scenario("a command prints all pages", async (fixture) => {
  const { server: { url } } = await serverInProcess(fixture, "", "store");
  const nats = await connect({ servers: url });
  fixture.finally(() => nats.close());
  const api = (subject: string, body: object) =>
    nats.request(`$JS.API.${subject}`, JSON.stringify(body), { timeout: 60_000 });
  await api("STREAM.CREATE.S", { name: "S" });
  await Promise.all(
    Array.from(
      { length: COUNT },
      (_, i) => api(`CONSUMER.CREATE.S.c${i}`, { stream_name: "S", config: { durable_name: `c${i}` } }),
    ),
  );
  for (const channel of [[], ["S"]]) {
    assert.equal((await adminClientOf(url)("sub", "ls", ...channel, "--json")).json.length, COUNT);
  }
});
