/** Each account has its own streams, and keeps them across restarts and changes of the configuration. */
import assert from "node:assert/strict";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { account, accounts, codeOf, Tenant } from "./support.ts";

async function start(fixture: Scenario, text: string) {
  const started = await serverInProcess(fixture, text);
  const { server } = started;
  return {
    ...started,
    login: (user: string) => Tenant.connect(fixture, server.url, user),
    page: async (path: string, query = "") => JSON.parse((await server.page(path, new URLSearchParams(query)))!.body),
  };
}

const ONE_INBOX = { noMux: true, timeout: TEST_TIMEOUT };

/** The first is the streaming account. The others' names collide unless they are escaped and compared exactly. */
const NAMES = ["A", "B", "b", "B.S", "ü/%0042"];

scenario("accounts use the same names and subjects, and see nothing of each other", async (fixture) => {
  const first = await start(fixture, accounts(...NAMES.map((name) => account(name))));
  const tenants = await Promise.all(NAMES.map(first.login));
  const seen = await Promise.all(tenants.map((tenant) => tenant.spy()));
  for (const [i, tenant] of tenants.entries()) {
    await tenant.addStream("S", { subjects: ["s"], description: `secret-${i}` });
    await tenant.addStream("T", { republish: { src: "T.*", dest: "copy.$1" } });
    assert.equal(codeOf(await tenant.addConsumer("S", "c", { description: `secret-${i}` })), 0);
  }
  // Concurrent publishes share batches.
  await Promise.all(
    tenants.flatMap((tenant, i) =>
      ["s", "s", "T.x"].map(async (subject) => assert.ok((await tenant.request(subject, `secret-${i}`)).seq > 0))
    ),
  );
  for (const [i, { connection }] of tenants.entries()) {
    const message = await connection.request("$JS.API.CONSUMER.MSG.NEXT.S.c", "", ONE_INBOX);
    assert.equal(message.string(), `secret-${i}`);
    await connection.request(message.reply!, "+ACK", ONE_INBOX);
  }
  for (const [i, lines] of seen.entries()) {
    await tenants[i]!.connection.flush();
    const count = (pattern: RegExp) => lines.filter((line) => pattern.test(line)).length;
    assert.deepEqual(new Set(lines.join().match(/secret-\d/g)), new Set([`secret-${i}`]));
    const events = [/^\$JS.EVENT.ADVISORY.STREAM.CREATED/, /^copy\./, /"seq":\d}$/, /^_INBOX\S+ $/];
    assert.deepEqual(events.map(count), [2, 1, 3, 1], NAMES[i]);
  }
  await tenants[1]!.api("STREAM.DELETE.T");
  await first.server.stop();

  const second = await start(fixture, accounts(...NAMES.toReversed().map((name) => account(name))));
  for (const [i, name] of NAMES.entries()) {
    const tenant = await second.login(name);
    assert.deepEqual(await tenant.streamNames(), i === 1 ? ["S"] : ["S", "T"]);
    assert.deepEqual(await tenant.payloads("S"), [`secret-${i}`, `secret-${i}`]);
    assert.equal((await tenant.api("CONSUMER.INFO.S.c")).ack_floor.stream_seq, 1);
  }
});

scenario("STAN clients cannot reach, detect or block another account's streams", async (fixture) => {
  const limit = "streaming { store_limits { max_channels: 1 } }";
  const { server, login } = await start(fixture, accounts(account("A"), account("B")) + limit);
  const b = await login("B");
  await b.addStream("S", { subjects: ["orders"] });
  const stan = await fixture.client(server.url.replace("//", "//A:p@"), "me");
  const refusalsOf = (channel: string) =>
    Promise.all([stan.publish(channel, "x"), stan.subscribe(channel)].map((each) => each.then(String, String)));
  assert.deepEqual(await refusalsOf("$JS.@B.S"), await refusalsOf("$JS.@B.other"));
  assert.match(String(await refusalsOf("$JS.@B.S")), /invalid publish request.*invalid subject/);
  await stan.publish("orders", "of A");
  await b.addStream("T", { subjects: ["T.>"] });
  assert.deepEqual(await b.payloads("S"), []);
});

scenario("a reload adds and removes accounts, and a removed account keeps its data", async (fixture) => {
  const without = accounts(account("A"), account("B", "disabled"));
  const withB = accounts(account("A"), account("B"));
  const first = await start(fixture, without);
  const b = await first.login("B");
  assert.equal(codeOf(await b.api("INFO")), 10039);
  await first.reload(withB);
  await b.addStream("S");
  await b.request("S.a", "kept");
  await first.reload(without);
  assert.equal(codeOf(await b.api("STREAM.INFO.S")), 10039);
  await assert.rejects(b.request("S.a", "not stored"), /no responders/);
  await first.reload(accounts(account("A")));
  await first.server.stop();

  const second = await start(fixture, accounts(account("A")));
  assert.deepEqual(await (await second.login("A")).streamNames(), []);
  const [detail] = (await second.page("/jsz", "acc=B&streams=1")).account_details;
  assert.deepEqual([detail.disabled, detail.stream_detail[0].state.messages], [true, 1]);
  await second.reload(withB);
  const again = await second.login("B");
  assert.equal((await again.request("S.a", "new")).seq, 2);
  assert.deepEqual(await again.payloads("S"), ["kept", "new"]);
});

scenario("JetStream is served beside a streaming account that does not have it", async (fixture) => {
  const text = accounts(account("A", "disabled"), account("B")) + "streaming { username: A, password: p }";
  const { login } = await start(fixture, text);
  assert.equal(codeOf(await (await login("A")).api("INFO")), 10039);
  await (await login("B")).addStream("S");
});

scenario("the store is not handed over to an account that has streams of its own", async (fixture) => {
  const both = accounts(account("A"), account("B"));
  const handOver = `${both}streaming { username: B, password: p, previous_account: A }`;
  const first = await start(fixture, both);
  const [a, b] = [await first.login("A"), await first.login("B")];
  await a.addStream("OfA");
  await b.addStream("OfB");
  await first.reload(handOver);
  assert.deepEqual([await a.streamNames(), await b.streamNames()], [["OfA"], ["OfB"]]);
  await first.server.stop();
  await assert.rejects(start(fixture, handOver), /cannot be handed over to an account that has streams of its own/);
});

scenario("mirrors and sources cross accounts through exports, and only through them", async (fixture) => {
  const exports = `exports: [
    { service: "$JS.API.CONSUMER.>" }, { service: "$JS.FC.>" }, { stream: "deliver.>" }
  ]`;
  const importsFrom = (name: string) =>
    `imports: [
      { service: { account: ${name}, subject: "$JS.API.CONSUMER.>" }, to: "from.${name}.CONSUMER.>" }
      { service: { account: ${name}, subject: "$JS.FC.>" } }, { stream: { account: ${name}, subject: "deliver.>" } }
    ]`;
  const { login } = await start(
    fixture,
    accounts(
      account("A", "enabled", importsFrom("B")),
      account("B", "enabled", exports),
      account("C", "enabled", importsFrom("B")),
      account("D"),
    ),
  );
  const [a, b, c, d] = await Promise.all(["A", "B", "C", "D"].map(login)) as [Tenant, Tenant, Tenant, Tenant];
  await b.addStream("S");
  // More than one flow control window.
  for (let i = 0; i < 12; i++) await b.request("S.a", "x".repeat(500_000));
  const origin = { name: "S", external: { api: "from.B", deliver: "deliver.to" } };
  await d.addStream("S", { subjects: [], mirror: origin });
  await d.addStream("Local", { subjects: [], mirror: { name: "T" } });
  await b.addStream("T");
  await b.request("T.a", "of B");
  await a.addStream("S", { subjects: [], mirror: origin });
  await c.addStream("S", { subjects: [], sources: [origin] });
  const count = async (tenant: Tenant, name = "S") => (await tenant.api(`STREAM.INFO.${name}`)).state.messages;
  await eventually(async () => await count(a) + await count(c) === 24 || undefined, "the copies");
  assert.deepEqual([await count(d), await count(d, "Local")], [0, 0]);
});

scenario('an account that imports a part of the API gets "no responders" for the rest', async (fixture) => {
  const { login } = await start(
    fixture,
    accounts(
      account("A", "enabled", 'exports: [{ service: "$JS.API.INFO" }]'),
      account("B", "disabled", 'imports: [{ service: { account: A, subject: "$JS.API.INFO" } }]'),
    ),
  );
  const b = await login("B");
  assert.equal(codeOf(await b.api("INFO")), 0);
  await assert.rejects(b.api("STREAM.NAMES"), /no responders/);
});
