/** An ack waits for every stream that captures the message, however the message reaches it. */
import assert from "node:assert/strict";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { type MqttSite, siteTest } from "../../support/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt_wire.ts";
import { NO_LIMITS, token } from "../../support/nats_credentials.ts";
import { Operator } from "../../support/operator.ts";

const ONE_MESSAGE = { name: "S", subjects: ["s.>"], max_msgs: 1, discard: "new" };
const A = { username: "a", password: "a" };

function accounts(a: string, b: string, c = ""): string {
  const account = (name: string, more: string) =>
    `${name.toUpperCase()} { jetstream: enabled, users: [{ user: ${name}, password: ${name} }], ${more} }`;
  return `accounts {\n${[account("a", a), account("b", b), account("c", c)].join("\n")}\n}`;
}

const STREAM_IMPORT = accounts('exports: [{ stream: "s.>" }]', 'imports: [{ stream: { account: A, subject: "s.>" } }]');
const importsService = (account: string) => `imports: [{ service: { account: ${account}, subject: "s.>" } }]`;
const EXPORTS_SERVICE = 'exports: [{ service: "s.>" }]';

/** The configuration, and the user of the account that has the stream. */
const WAYS = {
  "in the account": [accounts("", ""), "a"],
  "beyond a stream import": [STREAM_IMPORT, "b"],
  "beyond a service import": [accounts(importsService("B"), EXPORTS_SERVICE), "b"],
  "beyond two service imports": [
    accounts(importsService("B"), `${EXPORTS_SERVICE}, ${importsService("C")}`, EXPORTS_SERVICE),
    "c",
  ],
} as const;

async function api(site: MqttSite, user: string, subject: string, request?: object) {
  const reply = await (await site.leader!.nats({ user, pass: user })).api(subject, request);
  assert.equal(reply.error, undefined);
  return reply;
}

async function countIn(site: MqttSite, user: string): Promise<number> {
  return (await api(site, user, "STREAM.INFO.S")).state.messages;
}

for (const [way, [config, user]] of Object.entries(WAYS)) {
  for (const [nodes, noAck] of [[1, true], [3, false]] as const) {
    const name = `a stream ${way}${noAck ? " with no_ack" : ""} has a message before its ack, and can refuse it`;
    siteTest(name, { nodes, config }, async (site) => {
      await api(site, user, "STREAM.CREATE.S", { ...ONE_MESSAGE, no_ack: noAck });
      for (const { files, clock } of site.nodes) files.onSync = (done) => void clock.wakeAt(clock.now() + 20, done);
      const client = await site.connect("pub", A);
      assert.equal(await client.publish("s/a", "stored"), 0);
      for (const node of site.nodes) node.kill(true);
      for (const node of site.nodes) node.start();
      await site.until(() => site.leader !== undefined && site.nodes[0]!.server !== undefined);
      assert.equal(await countIn(site, user), 1);
      const again = await site.connect("pub", A);
      await again.subscribe("#");
      assert.deepEqual([await again.publish("s/a", "1", 1), await again.publish("s/a", "2", 2)], [0x83, 0x83]);
      assert.deepEqual(await again.drain(), []);
    });
  }
}

siteTest("each destination of a weighted mapping beyond a service import is awaited", {
  config: accounts(
    importsService("B"),
    `${EXPORTS_SERVICE}, mappings { "s.a": [{ dest: "s.kept", weight: 50 }, { dest: other, weight: 50 }] }`,
  ),
}, async (site) => {
  await api(site, "b", "STREAM.CREATE.S", { ...ONE_MESSAGE, subjects: ["s.kept"] });
  const watcher = await site.leader!.nats({ user: "b", pass: "b" });
  await watcher.subscribe("other");
  const client = await site.connect("pub", A);
  let acknowledged = 0;
  for (let i = 0; i < 30; i++) if (await client.publish("s/a", "x") === 0) acknowledged++;
  await watcher.flush();
  assert.ok(acknowledged < 30);
  assert.equal(acknowledged, watcher.messages.length + 1);
});

siteTest("only the log says why another account's stream refuses", { config: STREAM_IMPORT }, async (site) => {
  await api(site, "b", "STREAM.CREATE.S", { ...ONE_MESSAGE, max_msg_size: 1 });
  await api(site, "a", "STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
  const client = await site.connect("pub", A);
  assert.equal(await client.publish("s/a", "1"), 0);
  client.send({ cmd: "publish", topic: "s/a", payload: "large", qos: 2, messageId: 2 });
  const { properties } = await client.next("disconnect");
  assert.equal(properties?.reasonString, "a stream of another account has refused the message");
  assert.equal(site.leader!.log.count(/stream "S" of account "B" has refused a message from account "A": .*size/), 1);
});

for (const nodes of [1, 3] as const) {
  const name = `QoS 2 that one of two streams refuses is stored once in each when it is repeated, ${nodes} node(s)`;
  siteTest(name, { nodes, config: STREAM_IMPORT }, async (site) => {
    await api(site, "a", "STREAM.CREATE.S", { name: "S", subjects: ["s.>"], duplicate_window: 1e9 });
    await api(site, "b", "STREAM.CREATE.S", ONE_MESSAGE);
    const connect = () => site.leader!.connect("pub", { ...A, ...PERSISTENT });
    const packet = { cmd: "publish", topic: "s/a", payload: "second", qos: 2, messageId: 9 };
    assert.equal(await (await connect()).publish("s/a", "first"), 0);
    for (let i = 0; i < 2; i++) {
      const client = await connect();
      client.send(packet);
      assert.equal(await client.closeReason(), 0x89);
      await site.sleep(3_000);
      await site.leader!.restart();
    }
    await api(site, "b", "STREAM.PURGE.S");
    const client = await connect();
    client.send(packet);
    assert.equal((await client.next("pubrec")).reasonCode ?? 0, 0);
    await site.leader!.restart();
    assert.deepEqual([await countIn(site, "a"), await countIn(site, "b")], [2, 1]);
  });
}

siteTest("a will reaches a stream beyond an import", { config: STREAM_IMPORT }, async (site) => {
  await api(site, "b", "STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
  await site.connect("device", { ...A, will: { topic: "s/will", payload: "gone", qos: 1 } });
  await site.nodes[0]!.restart();
  await site.sleep(15_000);
  assert.equal(await countIn(site, "b"), 1);
});

for (const [kind, isPrivate, reason] of [["public", false, 0], ["private", true, 0x83]] as const) {
  const [operator, exporter, importer] = [new Operator(), createAccount(), createAccount()];
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const stream = { subject: "s.>", type: "stream" };
  const activation = isPrivate ? token(exporter, importer, "activation", { subject: "s.>", kind: "stream" }) : "";
  const config = operator.config([
    [exporter, { limits, exports: [{ ...stream, token_req: isPrivate }] }],
    [importer, { limits, imports: [{ ...stream, account: exporter.getPublicKey(), token: activation }] }],
  ]);
  const bearerOf = (account: KeyPair) =>
    token(account, createUser(), "user", { subs: -1, data: -1, payload: -1, bearer_token: true });
  siteTest(
    `the refusal of an importer of a ${kind} export gives the reason code ${reason}`,
    { config },
    async (site) => {
      const nats = await site.leader!.nats({ jwt: bearerOf(importer) });
      await nats.api("STREAM.CREATE.S", ONE_MESSAGE);
      const client = await site.connect("pub", { username: "any", password: bearerOf(exporter) });
      assert.deepEqual([await client.publish("s/a", "1"), await client.publish("s/a", "2")], [0, reason]);
      assert.equal((await nats.api("STREAM.INFO.S")).state.messages, 1);
      assert.equal(site.leader!.log.count(/has refused a message from account/), 1);
    },
  );
}
