/** In operator mode any account may import a public export. Its streams must have no power over the exporter's devices. */
import assert from "node:assert/strict";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { NO_LIMITS, token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";

const [operator, exporter, importer] = [new Operator(), createAccount(), createAccount()];
const ONE_MESSAGE = { name: "S", subjects: ["s.>"], max_msgs: 1, discard: "new" };
const DEVICE = { username: "any", password: bearerOf(exporter) };

function bearerOf(account: KeyPair): string {
  return token(account, createUser(), "user", { subs: -1, data: -1, payload: -1, bearer_token: true });
}

function configOf(isPrivate: boolean, imported: object = {}): string {
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const stream = { subject: "s.>", type: "stream" };
  const activation = isPrivate ? token(exporter, importer, "activation", { subject: "s.>", kind: "stream" }) : "";
  return operator.config([
    [exporter, { limits, exports: [{ ...stream, token_req: isPrivate }] }],
    [importer, { limits, imports: [{ ...stream, account: exporter.getPublicKey(), token: activation, ...imported }] }],
  ]);
}

const [PUBLIC, PRIVATE] = [configOf(false), configOf(true)];

async function api(site: MqttSite, account: KeyPair, subject: string, request?: object) {
  const reply = await (await site.leader!.nats({ jwt: bearerOf(account) })).api(subject, request);
  assert.equal(reply.error, undefined);
  return reply;
}

for (const [kind, config, reason] of [["public", PUBLIC, 0], ["private", PRIVATE, 0x83]] as const) {
  for (const nodes of [1, 3] as const) {
    const name = `the importer of a ${kind} export has a message before its ack, and its refusal gives ${reason}`;
    siteTest(`${name}, ${nodes} node(s)`, { nodes, config }, async (site) => {
      await api(site, importer, "STREAM.CREATE.S", { ...ONE_MESSAGE, max_msg_size: 100 });
      const first = await site.connect("pub", DEVICE);
      await site.sleep(1_000);
      const resume = site.stallDisks();
      first.send({ cmd: "publish", topic: "s/a", payload: "1", qos: 1, messageId: 1 });
      await site.sleep(200);
      assert.deepEqual(first.inbox, []);
      resume();
      assert.equal((await first.next("puback")).reasonCode ?? 0, 0);
      assert.deepEqual([await first.publish("s/a", "2"), await first.publish("s/a", "3".repeat(200))], [
        reason,
        reason,
      ]);
      assert.equal((await api(site, importer, "STREAM.INFO.S")).state.messages, 1);
      assert.equal(site.leader!.log.count(/has refused a message from account/), 2);
      assert.equal(await site.leader!.metric("nss_mqtt_uncaptured_total"), reason === 0 ? 2 : 0);
    });
  }
}

siteTest("an importer's stream that ignores a message does not delay its ack", {
  config: configOf(false, { subject: "s.a", local_subject: "$SYS.REQ.USER.AUTH" }),
}, async (site) => {
  await api(site, importer, "STREAM.CREATE.S", { name: "S", subjects: ["$SYS.REQ.USER.AUTH"], no_ack: true });
  const client = await site.connect("pub", DEVICE);
  const began = site.clock.now();
  assert.deepEqual([await client.publish("s/a", "1", 1), await client.publish("s/a", "2", 2)], [0, 0]);
  assert.ok(site.clock.now() - began < 100);
});

siteTest("an importer's stream does not take a request's reply subject", { config: PUBLIC }, async (site) => {
  await api(site, importer, "STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
  const service = await site.leader!.nats({ jwt: bearerOf(exporter) });
  await service.subscribe("s.a");
  const client = await site.connect("pub", DEVICE);
  assert.equal(await client.publish("s/a", "1", 1, { properties: { responseTopic: "re/ply" } }), 0);
  assert.equal((await service.next()).reply, "re.ply");
  assert.equal((await api(site, importer, "STREAM.INFO.S")).state.messages, 1);
});

siteTest(
  "a repeated QoS 2 message does not wait for reads of an importer's stream",
  { config: PUBLIC },
  async (site) => {
    const node = site.nodes[0]!;
    await api(site, exporter, "STREAM.CREATE.OWN", { ...ONE_MESSAGE, name: "OWN" });
    await api(site, importer, "STREAM.CREATE.FOREIGN", { name: "FOREIGN", subjects: ["s.>"], duplicate_window: 1e9 });
    const packet = { cmd: "publish", topic: "s/a", payload: "x", qos: 2, messageId: 9 };
    const first = await site.connect("pub", { ...DEVICE, ...PERSISTENT });
    const watcher = await node.nats({ jwt: bearerOf(exporter) });
    await watcher.subscribe("s.a");
    node.files.onSync = (done) => void node.clock.wakeAt(node.clock.now() + 10, done);
    first.send(packet);
    await watcher.next();
    await node.restart();
    const stranger = await node.nats({ jwt: bearerOf(importer) });
    for (let i = 0; i < 12; i++) await stranger.publish("s.own", "x".repeat(900_000));
    await site.sleep(3_000);
    await node.restart();
    let reads = 0;
    node.files.failsRead = (path) => (reads += Number(path.includes("FOREIGN")), false);
    const second = await site.connect("pub", { ...DEVICE, ...PERSISTENT });
    second.send(packet);
    assert.equal((await second.next("pubrec")).reasonCode ?? 0, 0);
    // The first append after a start reads too.
    assert.ok(reads < 12, `${reads} reads`);
    assert.equal((await api(site, exporter, "STREAM.INFO.OWN")).state.messages, 1);
  },
);

siteTest(
  "a message does not overtake one that waits for an import that is removed",
  { config: PUBLIC },
  async (site) => {
    const node = site.nodes[0]!;
    await api(site, importer, "STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
    const client = await site.connect("pub", DEVICE);
    await client.subscribe("s/a", 0);
    await site.sleep(1_000);
    node.files.onSync = (done) => void node.clock.wakeAt(node.clock.now() + 500, done);
    client.send({ cmd: "publish", topic: "s/a", payload: "1", qos: 1, messageId: 100 });
    await site.sleep(10);
    await node.reload({ config: configOf(false, { subject: "s.other" }) });
    client.send({ cmd: "publish", topic: "s/a", payload: "2", qos: 0 });
    client.send({ cmd: "publish", topic: "s/a", payload: "3", qos: 1, messageId: 101 });
    for (let i = 0; i < 2; i++) await client.next("puback");
    assert.deepEqual(await client.drain(), ["s/a 1", "s/a 2", "s/a 3"]);
  },
);
