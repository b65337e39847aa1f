/** The system account: its events, its request subjects, and who may use them. */
import { connect } from "@nats-io/transport-node";
import assert from "node:assert/strict";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { closeAll, meshed, routePort, startMember } from "../../support/nats/mesh.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { scenario } from "../../support/scenario.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";

const CONFIG = `server_name: one
accounts { SYS { users: [{ user: s, password: s }] }, A { users: [{ user: a, password: a }] }, B {} }
system_account: SYS`;

async function client({ address }: NatsServer, user: string, pass = user): Promise<RawNatsClient> {
  const connected = await RawNatsClient.connect(address.port);
  await connected.ask(
    quietConnect({ user, pass, name: `${user}'s`, headers: true, no_responders: true }) + "SUB in 1\r\n",
  );
  return connected;
}

/** The JSON in the messages to a subscription. */
function repliesIn(text: string): Record<string, Record<string, unknown>>[] {
  return [...text.matchAll(/^MSG \S+ \d+ \d+\r\n(\{.*?\n?\})\r\n(?=MSG|$)/gms)].map((match) => JSON.parse(match[1]!));
}

async function ask(client: RawNatsClient, subject: string, options?: object) {
  const payload = options === undefined ? "" : JSON.stringify(options);
  return repliesIn(await client.ask(`PUB ${subject} in ${payload.length}\r\n${payload}\r\n`));
}

Deno.test("the addressed servers reply to tools' requests in the system account", async () => {
  await withConfigured(CONFIG, async (server) => {
    const [s, a] = [await client(server, "s"), await client(server, "a")];
    const [pong] = await ask(s, "$SYS.REQ.SERVER.PING");
    assert.deepEqual([pong!["server"]!["name"], pong!["statsz"]!["connections"]], ["one", 2]);
    for (const page of ["VARZ", "CONNZ", "SUBSZ", "ROUTEZ", "LEAFZ", "ACCOUNTZ", "HEALTHZ", "JSZ", "GATEWAYZ"]) {
      for (const whom of ["PING", server.serverId]) {
        const [response] = await ask(s, `$SYS.REQ.SERVER.${whom}.${page}`, { server_name: "on" });
        assert.ok(response?.["data"] !== undefined, page);
      }
    }
    const [health] = await ask(s, "$SYS.REQ.SERVER.PING.HEALTHZ");
    assert.deepEqual(health!["data"], { status: "ok", status_code: 200 });
    assert.deepEqual(await ask(s, "$SYS.REQ.SERVER.PING.VARZ", { server_name: "two" }), []);
    const [named] = await ask(s, "$SYS.REQ.SERVER.PING.CONNZ", { auth: true, acc: "A" });
    const connections = named!["data"]!["connections"] as Record<string, string>[];
    assert.deepEqual(connections.map((row) => row["authorized_user"]), ["a"]);
    const [wrong] = repliesIn(await s.ask("PUB $SYS.REQ.SERVER.PING.VARZ in 1\r\n{\r\n"));
    assert.equal(wrong!["error"]!["code"], 400);
    await Promise.all([s.close(), a.close()]);
  });
});

Deno.test("an account may ask about itself, and about no other", async () => {
  await withConfigured(CONFIG, async (server) => {
    const [s, a] = [await client(server, "s"), await client(server, "a")];
    for (const options of [{}, { acc: "SYS" }, { account: "SYS" }, { accounts: ["SYS"] }]) {
      for (const subject of ["$SYS.REQ.ACCOUNT.PING.CONNZ", "$SYS.REQ.SERVER.PING.CONNZ"]) {
        const [response] = await ask(a, subject, { ...options, auth: true });
        const connections = response!["data"]!["connections"] as Record<string, string>[];
        assert.deepEqual(connections.map((row) => row["account"]), ["A"], subject);
      }
      const [traffic] = await ask(a, "$SYS.REQ.ACCOUNT.PING.STATZ", options);
      assert.deepEqual((traffic!["data"]!["account_statz"] as { acc: string }[]).map(({ acc }) => acc), ["A"]);
    }
    for (const subject of ["$SYS.REQ.SERVER.PING.VARZ", "$SYS.REQ.ACCOUNT.SYS.CONNZ", "$SYS.REQ.SERVER.PING"]) {
      assert.match(await a.ask(`PUB ${subject} in 0\r\n\r\n`), /503/, subject);
    }
    await Promise.all([s.close(), a.close()]);
  });
});

Deno.test("an account's info lists what it shares, and connections can be filtered by subscription", async () => {
  const text = `accounts {
    SYS { users: [{ user: s, password: s }] }
    A {
      users: [{ user: a, password: a }]
      exports: [{ service: ask, accounts: [B], latency: { subject: took, sampling: headers } }]
      mappings { old: [{ destination: new, weight: 10%, cluster: X }] }
    }
    B { imports: [{ service: { account: A, subject: ask }, to: a.ask }] }
  }\nsystem_account: SYS`;
  await withConfigured(text, async (server) => {
    const [s, a] = [await client(server, "s"), await client(server, "a")];
    const detailOf = async (account: string) => {
      const response = await s.ask(`PUB $SYS.REQ.ACCOUNT.${account}.INFO in 0\r\n\r\n`);
      assert.equal(response.split("\n").length, 3, "each answer is one line, for tools that read lines");
      return repliesIn(response)[0]!["data"] as Record<string, Record<string, unknown>[]>;
    };
    const { exports, mappings } = await detailOf("A");
    assert.deepEqual([exports, mappings], [
      [{
        ...{ subject: "ask", type: "service", response_type: "Singleton" },
        ...{ service_latency: { sampling: "headers", results: "took" }, approved_accounts: ["B"] },
      }],
      { old: [{ subject: "new", weight: 10, cluster: "X" }] },
    ]);
    const { imports } = await detailOf("B");
    assert.deepEqual(imports!.map(({ account, local_subject }) => `${account} ${local_subject}`), [
      ...["SYS $SYS.REQ.ACCOUNT.PING.CONNZ", "SYS $SYS.REQ.SERVER.PING.CONNZ", "SYS $SYS.REQ.ACCOUNT.PING.STATZ"],
      "A a.ask",
    ]);
    await a.ask("SUB x.* 2\r\n");
    for (const [filter_subject, count] of [["x.y", 1], ["y.>", 0]] as const) {
      const [found] = await ask(s, "$SYS.REQ.SERVER.PING.CONNZ", { acc: "A", filter_subject });
      assert.equal(found!["data"]!["num_connections"], count, filter_subject);
    }
    const [refused] = await ask(s, "$SYS.REQ.SERVER.PING.CONNZ", { filter_subject: "x.y" });
    assert.equal(refused!["error"]!["description"], "filter by subject only valid with account filtering");
    await Promise.all([s.close(), a.close()]);
  });
});

Deno.test("connects, disconnects and refusals are published in the system account", async () => {
  await withConfigured(CONFIG, async (server) => {
    const s = await client(server, "s");
    await s.ask("SUB $SYS.ACCOUNT.A.> 2\r\nSUB $SYS.SERVER.*.CLIENT.AUTH.ERR 3\r\n");
    await (await client(server, "a")).close();
    await s.until((text) => text.includes("Client Closed"));
    await (await client(server, "a", "wrong")).close();
    await s.until((text) => text.includes("AUTH.ERR"));
    // The account's count of connections may come in between.
    const told = repliesIn(await s.ask("")).filter(({ client }) => client !== undefined).map((
      { type, client, reason },
    ) => [type, client!["name"], reason]);
    assert.deepEqual(told, [
      ["io.nats.server.advisory.v1.client_connect", "a's", undefined],
      ["io.nats.server.advisory.v1.client_disconnect", "a's", "Client Closed"],
      ["io.nats.server.advisory.v1.client_disconnect", "a's", "Authentication Failure"],
    ]);
    await s.close();
  });
});

Deno.test("an account's connection limit applies to the whole cluster, and its usage is published", async () => {
  const config = `accounts {
    SYS { users: [{ user: s, password: s }] }
    A { users: [{ user: a, password: a }], limits { max_connections: 2 } }
  }\nsystem_account: SYS`;
  const start = (name: string, routes: number[]) =>
    startMember(name, routes, {}, { ...optionsFrom(config), host: "127.0.0.1", port: 0 });
  const one = await start("one", []);
  const two = await start("two", [routePort(one)]);
  await meshed(one, two);
  const s = await client(one, "s");
  await s.ask("SUB $SYS.ACCOUNT.A.SERVER.CONNS 2\r\n");
  const first = await client(two, "a");
  await s.until((text) => /"acc":"A","conns":1,"leafnodes":0,"total_conns":1/.test(text));
  const second = await client(one, "a");
  await eventually(() => two.account("A").elsewhere.connections === 1 || undefined, "the count of the other server");
  for (const server of [one, two]) {
    const third = await RawNatsClient.connect(server.address.port);
    assert.match(
      await third.ask(quietConnect({ user: "a", pass: "a" })),
      /maximum account active connections exceeded/,
    );
    await third.close();
  }
  await first.close();
  await eventually(() => one.account("A").elsewhere.connections === 0 || undefined, "the end of the other connection");
  const fourth = await client(one, "a");
  assert.equal(await fourth.ask(""), "");
  await Promise.all([second, fourth, s].map((each) => each.close()));
  await closeAll(one, two);
});

scenario("where only the system account has users, everybody else needs no credentials", async (fixture) => {
  await Deno.writeTextFile(`${fixture.folder}/x.conf`, "accounts { $SYS { users: [{ user: admin, password: s }] } }\n");
  const { server, url } = await fixture.server(["-c", "x.conf"]);
  const anybody = await fixture.client(url, "anybody");
  await anybody.publishMany("orders", 2);
  const admin = await RawNatsClient.connect(Number(new URL(url).port));
  await admin.ask(quietConnect({ user: "admin", pass: "s" }) + "SUB in 1\r\n");
  const [pong] = await ask(admin, "$SYS.REQ.SERVER.PING");
  assert.ok(pong!["statsz"]!["connections"] as number >= 2);
  await Promise.all([anybody.close(), admin.close()]);
  assert.deepEqual(server.lines.filter((line) => /\[ERR\]/.test(line)), []);
});

const WITH_JETSTREAM = `jetstream: enabled, system_account: SYS
  accounts { SYS { users: [{ user: s, password: s }] }, A { jetstream: enabled, users: [{ user: a, password: a }] } }
  streaming { username: a, password: a }`;

scenario("a reply in the system account may exceed max_payload", async (fixture) => {
  await Deno.writeTextFile(`${fixture.folder}/x.conf`, WITH_JETSTREAM);
  const { url } = await fixture.server(["-c", "x.conf"]);
  const ask = async (user: string) => {
    const connection = await connect({ servers: url, user, pass: user });
    fixture.finally(() => connection.close());
    return (subject: string, body: object) =>
      connection.request(subject, JSON.stringify(body), { timeout: TEST_TIMEOUT });
  };
  const [s, a] = [await ask("s"), await ask("a")];
  await a("$JS.API.STREAM.CREATE.S", { name: "S" });
  const names = Array.from({ length: 12 }, (_, i) => `c${10 + i}`);
  const text = "é\n    }".repeat(15_000);
  for (const durable_name of names) {
    const config = { durable_name, ack_policy: "explicit", metadata: { text } };
    await a(`$JS.API.CONSUMER.CREATE.S.${durable_name}`, { stream_name: "S", config });
  }
  const options = { consumer: true, config: true };
  const [all, one] = [await s("$SYS.REQ.SERVER.PING.JSZ", options), await s("$SYS.REQ.ACCOUNT.A.JSZ", options)];
  assert.ok(one.data.length > 1024 * 1024 && !all.string().includes("\n"));
  const { account_details: accounts } = JSON.parse(all.string()).data;
  for (const account of [accounts.find(({ name }: { name: string }) => name === "A"), JSON.parse(one.string()).data]) {
    const consumers: { name: string; config: { metadata: { text: string } } }[] =
      account.stream_detail[0].consumer_detail;
    assert.deepEqual(consumers.filter(({ config }) => config.metadata.text === text).map(({ name }) => name), names);
  }
});

scenario("replies in the system account include JetStream", async (fixture) => {
  await Deno.writeTextFile(`${fixture.folder}/x.conf`, WITH_JETSTREAM);
  const { url } = await fixture.server(["-c", "x.conf"]);
  const login = async (user: string) => {
    const connected = await RawNatsClient.connect(Number(new URL(url).port));
    await connected.ask(quietConnect({ user, pass: user }) + "SUB in 1\r\n");
    return connected;
  };
  const [s, a] = [await login("s"), await login("a")];
  const stream = '{"name":"ORDERS","subjects":["orders.>"]}';
  await a.send(`PUB $JS.API.STREAM.CREATE.ORDERS in ${stream.length}\r\n${stream}\r\n`);
  await a.until((heard) => heard.includes('"did_create"') || heard.includes('"created"'));
  for (
    const [subject, shown] of [["SERVER.PING.JSZ", '"streams":1'], ["ACCOUNT.A.JSZ", '"name":"A"'], [
      "ACCOUNT.A.INFO",
      '"jetstream_enabled":true',
    ]] as const
  ) {
    await s.send(`PUB $SYS.REQ.${subject} in 0\r\n\r\n`);
    const heard = await s.until((heard) => heard.includes("MSG in 1"));
    assert.ok(heard.replace(/: /g, ":").includes(shown), `${subject}: ${heard}`);
    s.take();
  }
  await Promise.all([s.close(), a.close()]);
});
