/** Unusual names and admin commands: members of `Object.prototype`, and values far out of range. */
import { connect } from "@nats-io/transport-node";
import fc from "fast-check";
import assert from "node:assert/strict";
import { ADMIN_COMMANDS } from "../../src/protocol/administration.ts";
import { freePort } from "../support/ports.ts";
import { adminClientOf } from "../support/admin_client.ts";
import { scenario } from "../support/scenario.ts";

const MEMBERS = ["__proto__", "constructor", "valueOf", "toString", "hasOwnProperty"];

scenario("names of Object.prototype members are ordinary channel, client and durable names", async (fixture) => {
  const port = freePort();
  const args = ["-store", "file", "-dir", "data", "-m", String(port)];
  const first = await fixture.server(args);
  for (const name of MEMBERS) {
    const client = await fixture.client(first.url, name);
    await client.publish(name, name);
    await (await client.subscribe(name, { start: "first", durable: name })).take(1);
    await client.close();
  }
  await adminClientOf(first.url)("backup", `${fixture.folder}/backup`);
  await first.server.terminate();

  const { url } = await fixture.server(args);
  const run = adminClientOf(url);
  const restored = (await run("restore", `${fixture.folder}/backup`, "--as", "copy.*", "--json")).json;
  assert.deepEqual([restored.channels, restored.durables], [MEMBERS.length, MEMBERS.length]);
  const page = async (path: string) => await (await fetch(`http://127.0.0.1:${port}${path}`)).json();
  for (const name of MEMBERS) {
    const client = await fixture.client(url, name);
    await client.subscribe(name, { durable: name });
    const { subscriptions } = await page(`/streaming/clientsz?client=${name}&subs=1`);
    assert.deepEqual(Object.entries(subscriptions).map(([channel, list]) => [channel, (list as unknown[]).length]), [[
      name,
      1,
    ]]);
    assert.equal((await page(`/streaming/channelsz?channel=${name}`)).last_seq, 1);
    assert.equal((await run("sub", "info", name, name, "--json")).json[0].durable_name, name);
    assert.equal((await fetch(`http://127.0.0.1:${port}/${name}`)).status, 404);
  }
});

const value = fc.oneof(
  fc.constantFrom(0, -1, 1.5, Number.MAX_SAFE_INTEGER, 1e300, "", "c", "*", "a..b", "\u0000", true, null, [], {}, [
    1,
    2,
  ]),
  fc.constantFrom(...MEMBERS),
  fc.jsonValue(),
);
const KEYS = [
  ...[
    "channel",
    "incarnation",
    "last_seq",
    "before",
    "force",
    "age",
    "time",
    "subscription",
    "ids",
    "sequence",
    "client",
  ],
  ...["node", "from", "to", "channels", "after", "durable_name", "queue_name", "max_inflight", "ack_wait", "last_sent"],
  ...["pending", "client_id", "stream", "consumer", "hb_inbox"],
];
const options = fc.dictionary(fc.constantFrom(...KEYS, ...MEMBERS), value, { maxKeys: 8 });

scenario("no admin command crashes the server, whatever its content", async (fixture) => {
  const { server, url } = await fixture.server(["-store", "file", "-dir", "data"]);
  const client = await fixture.client(url, "me");
  const connection = await connect({ servers: url, reconnect: false });
  const ask = async (order: string, request: string) => {
    const response = await connection.request(`_STAN.admin.test-cluster.${order}`, request, { timeout: 10_000 });
    const { error = "" } = JSON.parse(response.string().split("\n")[0]!);
    assert.doesNotMatch(error, /failed in server/, `${order} ${request}`);
  };
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...ADMIN_COMMANDS), options, fc.string(), async (order, asked, behind) => {
      await client.publish("c", "x");
      await ask(
        order,
        `${JSON.stringify({ channel: "c", client: "other", ...asked })}${behind === "" ? "" : `\n${behind}`}`,
      );
    }),
    { seed: 25, numRuns: 600 },
  );
  await connection.close();
  assert.doesNotMatch(server.lines.join("\n"), /bug|\[FTL\]/);
  await client.publish("c", "x");
});
