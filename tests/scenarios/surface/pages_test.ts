/** Holds the replies of the system account to the fields of the table. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import type { Json } from "../jetstream_api/virtual_jetstream.ts";
import { checkRows } from "./table.ts";

const CONFIG = `server_name: hub, server_tags: [a], server_metadata { a: b }, max_subs: 99, system_account: SYS
leafnodes { listen: "127.0.0.1:-1" }
jetstream {
  domain: hub
  limits {
    max_request_batch: 9, max_ack_pending: 9, max_ha_assets: 9, duplicate_window: "9s", default_max_consumers: 9
    batch { max_inflight_per_stream: 9, max_inflight_total: 9, max_msgs: 9, timeout: "9s" }
  }
  streams { S { consumers { C {} } }, M { mirror { name: S } }, O { sources: [{ name: S }] } }
}
accounts {
  SYS { users: [{ user: system, password: p }] }
  A { jetstream: enabled, users: [{ user: a, password: p }], mappings { x: y }, exports: [{ stream: e }] }
  B { users: [{ user: b, password: p }] }
}`;
const EVERYTHING = { auth: true, subscriptions: true, state: 2, accounts: true, consumer: true, config: true };

async function start(fixture: Scenario) {
  const { server } = await serverInProcess(fixture, CONFIG);
  const login = async (user: string) => {
    const client = await connect({ servers: server.url, user, pass: "p", name: user });
    fixture.finally(() => client.close());
    return client;
  };
  const system = await login("system");
  const ask = async (page: string, options: object = {}): Promise<Json> => {
    const subject = `$SYS.REQ.${page === "STATZ" ? "ACCOUNT" : "SERVER"}.PING.${page}`;
    return (await system.request(subject, JSON.stringify(options), { timeout: TEST_TIMEOUT })).json();
  };
  return { login, ask };
}

scenario("each field of a page is sent, unless the table says that it is absent", async (fixture) => {
  const { login, ask } = await start(fixture);
  assert.deepEqual((await ask("LEAFZ")).data.leafs, []);
  const { port } = (await ask("VARZ")).data.leaf;
  await serverInProcess(fixture, `leafnodes { remotes: [{ url: "nats-leaf://a:p@127.0.0.1:${port}" }] }`, "leaf");
  await (await login("a")).close();
  const client = await login("a");
  client.subscribe("work", { queue: "q", max: 9 });
  const info = await client.request("$JS.API.STREAM.INFO.S", "", { timeout: TEST_TIMEOUT });
  assert.deepEqual(info.json<Json>().cluster, { leader: "hub" });
  await eventually(async () => (await ask("LEAFZ")).data.leafs[0]?.subscriptions || undefined, "the leaf node");
  const replies = new Map<string, Json[]>();
  await checkRows("pages", async ({ place, status, name }) => {
    const [page = "", ...path] = place.split(".");
    if (!replies.has(page)) replies.set(page, [await ask(page, EVERYTHING), await ask(page, { account: "A" })]);
    const objects = path.reduce((found, key) => found.flatMap((each) => each[key] ?? []), replies.get(page)!);
    const isSent = objects.some((each) => name in each);
    return isSent === (status === "works") ? undefined : isSent ? "sent" : "missing";
  });
});

scenario("an account's traffic includes its closed connections", async (fixture) => {
  const { login, ask } = await start(fixture);
  const client = await login("b");
  client.publish("a", "four");
  await client.drain();
  const traffic = await eventually(async () => {
    const [account] = (await ask("STATZ", { accounts: ["B"], include_unused: true })).data.account_statz;
    return account.conns === 0 ? account.received : undefined;
  }, "the end of the connection");
  assert.deepEqual(traffic, { msgs: 1, bytes: 4 });
});
