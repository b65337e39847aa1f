import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const as = (username: string, more: object = {}) => ({ username, password: username, ...more });
const users = (limited: string) => ({
  config: `authorization { users: [
    { user: admin, password: admin }
    { user: nats, password: nats, allowed_connection_types: [STANDARD] }
    ${limited === "" ? "" : `{ user: limited, password: limited, permissions: { ${limited} } }`}
  ] }`,
});
const NO_SECRETS = 'publish: { deny: "secret.>" }, subscribe: { deny: "secret.>" }';

siteTest("a login needs the password and the connection type", users(""), async ({ nodes: [node] }) => {
  for (const login of [{}, { username: "admin", password: "wrong" }, as("nats")]) {
    assert.equal((await node!.tryConnect("a", login)).connack.reasonCode, 0x87);
    assert.equal((await node!.tryConnect("a", login, 4)).connack.returnCode, 5);
  }
  await node!.connect("a", as("admin"));
});

siteTest("a refused login does not take a session over", users(""), async (site) => {
  const owner = await site.connect("a", as("admin"));
  await site.nodes[0]!.tryConnect("a");
  assert.equal(await owner.publish("a", "still here"), 0);
});

siteTest("the block's token is the password, which monitoring omits", {
  mqtt: "authorization { token: hush }",
}, async ({ nodes: [node] }) => {
  assert.equal((await node!.tryConnect("a")).connack.reasonCode, 0x87);
  await node!.connect("a", { username: "any", password: "hush" });
  assert.doesNotMatch(JSON.stringify(await node!.page("/connz", "auth=1&state=all")), /hush/);
});

siteTest("denied messages reach no wildcard: live, retained, from NATS or queued", users(NO_SECRETS), async (site) => {
  const admin = await site.connect("admin", as("admin"));
  const earlier = await site.connect("session", as("admin", PERSISTENT));
  await earlier.subscribe("#");
  await earlier.disconnect();
  for (const topic of ["secret/a", "open"]) await admin.publish(topic, "stored", 1, { retain: true });
  const limited = await site.connect("session", as("limited", PERSISTENT));
  assert.deepEqual(await limited.drain(), ["open stored"]);
  assert.deepEqual([await limited.subscribe("secret/+"), await limited.subscribe("+/#")], [[0x87], [1]]);
  await admin.publish("secret/a", "live", 0);
  await (await site.nodes[0]!.nats({ user: "admin", pass: "admin" })).publish("secret.a", "nats");
  assert.deepEqual(await limited.drain(), ["open stored"]);
});

siteTest("a push consumer's delivery is checked against its stored subject", users(NO_SECRETS), async (site) => {
  const [nats, limited] = [
    await site.nodes[0]!.nats({ user: "admin", pass: "admin" }),
    await site.connect("a", as("limited")),
  ];
  await limited.subscribe("out");
  await nats.subscribe("out");
  await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["secret.a", "open"] });
  await nats.api("CONSUMER.CREATE.S", { stream_name: "S", config: { deliver_subject: "out", ack_policy: "none" } });
  for (const subject of ["secret.a", "open"]) await nats.publish(subject, subject);
  await site.sleep(1_000);
  assert.deepEqual(await limited.drain(), ["out open"]);
});

siteTest("a shared subscription passes over a member that may not receive", users(""), async (site) => {
  await site.nodes[0]!.reload(users('publish: ">"'));
  const [admin, limited] = [await site.connect("admin", as("admin")), await site.connect("limited", as("limited"))];
  for (const member of [limited, admin]) await member.subscribe("$share/g/#");
  await site.nodes[0]!.reload(users(NO_SECRETS));
  for (const payload of "12") await admin.publish("secret/a", payload);
  assert.deepEqual(await admin.drain(), ["secret/a 1", "secret/a 2"]);
});

siteTest("a denied publish reaches nobody, and gets a plain ack before MQTT 5", users(NO_SECRETS), async (site) => {
  const admin = await site.connect("admin", as("admin"));
  await admin.subscribe("#");
  const [modern, old] = [await site.connect("a", as("limited")), await site.connect("b", as("limited"), 4)];
  const reasons = [];
  for (const qos of [0, 1, 2] as const) reasons.push(await modern.publish("secret/a", "x", qos, { retain: true }));
  assert.deepEqual(reasons, [0, 0x87, 0x87]);
  for (const qos of [1, 2] as const) assert.equal(await old.publish("secret/a", "x", qos, { retain: true }), 0);
  assert.equal(site.leader!.log.count(/"b" - the topic "secret\/a" is not among/), 1);
  await old.publish("open", "later");
  assert.deepEqual(await admin.drain(), ["open later"]);
  const will = { topic: "secret/a", payload: "x" };
  assert.equal((await site.nodes[0]!.tryConnect("c", as("limited", { will }))).connack.reasonCode, 0x87);
  assert.deepEqual(await admin.drain(), []);
});

for (const [what, rights] of [["permission", NO_SECRETS], ["user", ""]] as const) {
  siteTest(`a reload that removes a ${what} cancels the will`, users('publish: ">"'), async (site) => {
    const admin = await site.connect("admin", as("admin"));
    await admin.subscribe("#");
    const limited = await site.connect("a", as("limited", { will: { topic: "secret/a", payload: "x" } }));
    await site.nodes[0]!.reload(users(rights));
    limited.drop();
    await site.sleep(1_000);
    assert.deepEqual(await admin.drain(), []);
  });
}

siteTest("a client whose user a reload removes is told so", users('publish: ">"'), async (site) => {
  const limited = await site.connect("a", as("limited"));
  await site.nodes[0]!.reload(users(""));
  assert.equal(await limited.closeReason(), 0x87);
});

siteTest("a client that an administrator disconnects is told so", {
  config: "accounts { $SYS { users: [{ user: sys, password: sys }] } }",
}, async (site) => {
  const device = await site.connect("device");
  const admin = await site.nodes[0]!.nats({ user: "sys", pass: "sys" });
  await admin.subscribe("reply");
  await admin.publish("$SYS.REQ.SERVER.PING.CONNZ", '{"mqtt_client":"device"}', { reply: "reply" });
  const { server_id: server, connections: [{ cid }] } = JSON.parse((await admin.next()).payload).data;
  await admin.publish(`$SYS.REQ.SERVER.${server}.KICK`, JSON.stringify({ cid }), { reply: "reply" });
  assert.equal(await device.closeReason(), 0x98);
});

siteTest("allow_responses admits one reply", users("allow_responses: true"), async (site) => {
  const [admin, service] = [await site.connect("admin", as("admin")), await site.connect("a", as("limited"))];
  await service.subscribe("ask");
  await admin.publish("ask", "?", 1, { properties: { responseTopic: "reply" } });
  await service.receive();
  assert.deepEqual([await service.publish("reply", "1"), await service.publish("reply", "2")], [0, 0x87]);
});

siteTest("no topic, mapping or response topic reaches a reserved subject", {
  config: 'mappings { alias: "$JS.API.STREAM.DELETE.S" }',
}, async (site) => {
  const [nats, client] = [await site.nodes[0]!.nats(), await site.connect("a")];
  for (const topic of ["$JS/API/STREAM/DELETE/S", "$SYS/REQ/SERVER/PING", "_STAN/admin/x", "$MQTT/x", "alias"]) {
    assert.equal(await client.publish(topic, ""), 0x87, topic);
  }
  assert.deepEqual([await client.subscribe("_STAN/#"), await client.subscribe("#")], [[0x87], [1]]);
  await nats.publish("_STAN.acks.x", "hidden");
  await nats.subscribe("ask");
  const properties = { responseTopic: "$JS/API/STREAM/DELETE/S", userProperties: { "Nats-Request-Info": "{}" } };
  await client.publish("ask", "?", 1, { properties });
  assert.deepEqual(await nats.next(), { subject: "ask", reply: "", headers: "", payload: "?" });
  assert.deepEqual(await client.drain(), ["ask ?"]);
});

siteTest("accounts share neither client ids nor messages, except by an import", {
  nodes: 3,
  config: `accounts {
    A { jetstream: enabled, users: [{ user: a, password: a }], exports: [{ stream: "shared.>" }] }
    B { jetstream: enabled, users: [{ user: b, password: b }], imports: [{ stream: { account: A, subject: "shared.>" } }] }
    C { users: [{ user: c, password: c }] }
  }`,
}, async (site) => {
  const [one, two] = site.followers;
  const [a, b] = [await one!.connect("same", as("a", PERSISTENT)), await two!.connect("same", as("b", PERSISTENT))];
  const spy = await two!.nats({ user: "a", pass: "a" });
  await spy.subscribe("_STAN.mqtt.>");
  await a.publish("own", "of A", 1, { retain: true });
  await b.subscribe("#");
  await b.publish("own", "of B", 1, { retain: true });
  await a.publish("shared/x", "exported");
  assert.deepEqual(await b.drain(), ["own of B", "shared/x exported"]);
  site.leader!.kill();
  await a.subscribe("#");
  assert.deepEqual([await a.drain(), spy.messages], [["own of A"], []]);
  assert.equal((await one!.tryConnect("c", as("c"))).connack.reasonCode, 0x88);
});
