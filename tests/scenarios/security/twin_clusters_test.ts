/** An admin command reaches exactly one of several clusters with the same id. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";

const PURGE = ["channel", "purge", "orders", "--all", "--yes"];

scenario("a command through a hub is refused while two edge hosts have its cluster id", async (fixture) => {
  const port = freePort();
  const start = (name: string, leafNodes: string, ...args: string[]) => {
    Deno.writeTextFileSync(`${fixture.folder}/${name}.conf`, `leafnodes { ${leafNodes} }`);
    return fixture.server(["-c", `${name}.conf`, ...args]);
  };
  const edges = await Promise.all(["east", "west"].map(async (name) => {
    const edge = await start(name, `remotes: [{ url: "nats-leaf://127.0.0.1:${port}" }], reconnect: "50ms"`);
    await adminClientOf(edge.url)("pub", "orders", name);
    return edge;
  }));
  const hub = await start("hub", `listen: 127.0.0.1:${port}`, "-cid", "hub");
  const nc = await connect({ servers: hub.url });
  fixture.closeAtEnd(nc);
  const repliesTo = (command: string, payload: string) =>
    nc.requestMany(`_STAN.admin.test-cluster.${command}`, payload, {
      strategy: "count",
      maxMessages: 2,
      maxWait: 2_000,
    })
      .then((replies) => Array.fromAsync(replies, (reply) => reply.json<{ server: string }>().server)).catch(() => []);
  const servers = await eventually(() => repliesTo("channel.ls", "?").then((all) => all[1] ? all : undefined), "both");
  const counts = () =>
    Promise.all(
      edges.map(async ({ url }) => /^orders +(\d+)/m.exec((await adminClientOf(url)("channel", "ls")).output)?.[1]),
    );

  const { code, errors } = await order([...PURGE, "-s", hub.url]);
  assert.equal(code, 1);
  for (const name of [...servers, ...edges.map(({ url }) => new URL(url).port)]) {
    assert.ok(errors.includes(name), errors);
  }
  assert.deepEqual(await counts(), ["1", "1"]);

  // A cluster that was too slow for the probe is not the addressee.
  const request = JSON.stringify({ channel: "orders", force: true, addressee: servers[0] });
  const reply = await nc.request("_STAN.admin.test-cluster.channel.info", request, { timeout: TEST_TIMEOUT });
  assert.equal(reply.json<{ server: string }>().server, servers[0]);
  assert.deepEqual(await repliesTo("channel.info", request), [servers[0]]);

  await edges[1]!.server.terminate();
  await adminClientOf(hub.url)(...PURGE);
  assert.match((await adminClientOf(edges[0]!.url)("channel", "ls")).output, /^orders +0 /m);
});
