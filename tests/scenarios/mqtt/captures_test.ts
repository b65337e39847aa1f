/** An ack waits for every stream that captures the message, however the message reaches it. */
import assert from "node:assert/strict";
import { Tap } from "../../../src/nats/embedded/mqtt/tap.ts";
import { Cluster } from "../../../src/raft/cluster.ts";
import { systemNetwork } from "../../../src/system/mod.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";
import { NatsWire } from "../../support/nats/nats_wire.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { entryArchive } from "../jetstream_api/copies/backup_clients.ts";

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

for (const version of [3, 4]) {
  siteTest(`a stream that was restored with operations version ${version} is awaited`, { nodes: 3 }, async (site) => {
    const nats = await site.leader!.nats();
    await nats.subscribe("restored");
    const actual = Object.getOwnPropertyDescriptor(Cluster.prototype, "operationsVersion")!;
    Object.defineProperty(Cluster.prototype, "operationsVersion", { get: () => version });
    try {
      const { deliver_subject } = await nats.api("STREAM.RESTORE.S", { config: ONE_MESSAGE });
      for (const chunk of entryArchive([])) {
        await nats.publish(deliver_subject, chunk, { reply: "restored" });
        await nats.next("restored");
      }
    } finally {
      Object.defineProperty(Cluster.prototype, "operationsVersion", actual);
    }
    const client = await site.connect("pub");
    assert.deepEqual([await client.publish("s/a", "1"), await client.publish("s/a", "2")], [0, 0x83]);
  });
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
  assert.equal(await client.closeReason(), undefined);
  assert.deepEqual(client.inbox, []);
  assert.equal(site.leader!.log.count(/"pub" - a stream of another account has refused the message$/), 1);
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
      assert.equal(await client.closeReason(), undefined);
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

for (const [replaced, full] of ["ab", "ba"]) {
  const name = `QoS 2 is stored once in a stream of ${replaced} that is replaced by a shorter one between attempts`;
  siteTest(name, { config: STREAM_IMPORT }, async (site) => {
    const create = () =>
      api(site, replaced!, "STREAM.CREATE.S", { name: "S", subjects: ["s.>"], duplicate_window: 1e9 });
    await create();
    await api(site, full!, "STREAM.CREATE.S", ONE_MESSAGE);
    assert.equal(await (await site.connect("other", A)).publish("s/a", "first"), 0);
    for (let i = 0; i < 3; i++) {
      const client = await site.connect("pub", { ...A, ...PERSISTENT });
      client.send({ cmd: "publish", topic: "s/a", payload: "second", qos: 2, messageId: 9 });
      assert.equal(await client.closeReason(), undefined);
      await site.sleep(3_000);
      if (i === 0) await api(site, replaced!, "STREAM.DELETE.S").then(create);
      await site.leader!.restart();
    }
    assert.equal(await countIn(site, replaced!), 1);
  });
}

siteTest("a will reaches a stream beyond an import", { config: STREAM_IMPORT }, async (site) => {
  await api(site, "b", "STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
  await site.connect("device", { ...A, will: { topic: "s/will", payload: "gone", qos: 1 } });
  await site.nodes[0]!.restart();
  await site.sleep(15_000);
  assert.equal(await countIn(site, "b"), 1);
});

siteTest("a will that a stream refuses, or that cannot be retained, is reported", {
  config: STREAM_IMPORT,
  mqtt: "max_retained_messages: 1",
}, async (site) => {
  const node = site.nodes[0]!;
  await api(site, "b", "STREAM.CREATE.S", ONE_MESSAGE);
  const client = await site.connect("device", { ...A, will: { topic: "s/will", payload: "x", qos: 1, retain: true } });
  await client.publish("s/a", "1", 1, { retain: true });
  client.drop();
  await site.sleep(100);
  assert.deepEqual([node.log.count(/a stream misses the will/), node.log.count(/will .* is not retained/)], [1, 1]);
  assert.deepEqual([await node.metric("nss_mqtt_uncaptured_total"), await node.metric("nss_mqtt_refused_total")], [
    1,
    1,
  ]);
});

const isSuccess = ({ cmd, reasonCode = 0 }: { cmd: string; reasonCode?: number }) =>
  (cmd === "puback" || cmd === "pubrec") && reasonCode < 0x80;

/** Each begins once the stream's own write is next, and returns what ends it. */
const DISK_FAULTS: Record<string, (site: MqttSite) => () => void> = {
  "a stalled disk": (site) => site.stallDisks(),
  "a full disk": (site) => failCalls(site, "write", "full"),
  "a failed write": (site) => failCalls(site, "write", "other"),
  "a failed fsync": (site) => failCalls(site, "sync", "other"),
};

function failCalls({ nodes }: MqttSite, kind: "write" | "sync", code: "full" | "other"): () => void {
  for (const { files } of nodes) files.onCall = (call) => call.kind === kind ? { code } : undefined;
  return () => nodes.forEach(({ files }) => files.onCall = undefined);
}

for (const [fault, begin] of Object.entries(DISK_FAULTS)) {
  for (const [nodes, qos] of [[1, 1], [1, 2], [3, 2]] as const) {
    const name = `QoS ${qos} has no ack while ${fault} keeps it from an imported stream, ${nodes} node(s)`;
    siteTest(name, { nodes, config: STREAM_IMPORT }, async (site) => {
      await api(site, "b", "STREAM.CREATE.S", { name: "S", subjects: ["s.>"], duplicate_window: 1e9 });
      const packet = { cmd: "publish", topic: "s/a", payload: "x", qos, messageId: 9 };
      const first = await site.leader!.connect("pub", { ...A, ...PERSISTENT });
      await site.sleep(1_000);
      // The broker has committed the receipt when it offers the message.
      const end = whenOffered(() => begin(site));
      first.send(packet);
      await site.sleep(7_000);
      assert.deepEqual(first.inbox.filter(isSuccess), []);
      (await end)();
      for (const node of site.nodes) node.kill(true);
      for (const node of site.nodes) node.start();
      await site.until(() => site.leader?.server !== undefined);
      const second = await site.leader!.connect("pub", { ...A, ...PERSISTENT });
      second.send(packet);
      assert.ok(isSuccess(await second.next(qos === 1 ? "puback" : "pubrec")));
      await site.leader!.restart();
      assert.ok((qos === 1 ? [1, 2] : [1]).includes(await countIn(site, "b")));
    });
  }
}

/** Calls `action` once, just before the next message is offered to the streams. */
function whenOffered<T>(action: () => T): Promise<T> {
  const { publish } = Tap.prototype;
  return new Promise((resolve) => {
    Tap.prototype.publish = function (...args) {
      Tap.prototype.publish = publish;
      resolve(action());
      publish.apply(this, args);
    };
  });
}

scenario("QoS 2 messages that are half done at a backup are stored once after the restore", async (fixture) => {
  const config = `mqtt { listen: "127.0.0.1:-1" }\nsystem_account: C\n` +
    STREAM_IMPORT.replace("C { jetstream: enabled,", "C {");
  const dial = async (url: string) => {
    const connection = await systemNetwork().dial({ host: "127.0.0.1", port: Number(new URL(url).port) }, {
      timeout: 30_000,
    });
    fixture.finally(() => connection.close());
    return connection;
  };
  const start = async (store: string) => {
    const { server: { url, mqttUrl } } = await serverInProcess(fixture, config, store);
    return {
      a: new NatsWire(await dial(url), { user: "a", pass: "a" }),
      b: new NatsWire(await dial(url), { user: "b", pass: "b" }),
      admin: (...args: string[]) => adminClientOf(url)(...args, "-user", "c", "-pass", "c"),
      async connect(id: string) {
        const client = new MqttWire(await dial(mqttUrl));
        client.sendConnect(id, { ...A, ...PERSISTENT });
        await client.next("connack");
        return client;
      },
    };
  };
  const packet = (messageId: number) => ({ cmd: "publish", topic: "s/a", payload: `${messageId}`, qos: 2, messageId });
  const origin = await start("one");
  await origin.a.api("STREAM.CREATE.S", ONE_MESSAGE);
  await origin.b.api("STREAM.CREATE.S", { name: "S", subjects: ["s.>"], duplicate_window: 1e8 });
  const absent = await origin.connect("sub");
  await absent.subscribe("s/a", 2);
  await absent.disconnect();
  // The first message lacks only its PUBREL. The second is in the imported stream, and the own one has refused it.
  const first = await origin.connect("pub");
  first.send(packet(1));
  await first.next("pubrec");
  first.send(packet(2));
  assert.equal(await first.closeReason(), undefined);
  await origin.admin("backup", `${fixture.folder}/copy`, "--fast", "--channels", "$JS.>");

  const target = await start("two");
  await target.admin("restore", `${fixture.folder}/copy`);
  await target.a.api("STREAM.PURGE.S");
  const second = await target.connect("pub");
  for (const messageId of [1, 2]) {
    second.send(packet(messageId));
    assert.ok(isSuccess(await second.next("pubrec")));
    second.send({ cmd: "pubrel", messageId });
    assert.ok(!(await second.next("pubcomp")).reasonCode);
  }
  for (const nats of [target.a, target.b]) assert.equal((await nats.api("STREAM.INFO.S")).state.last_seq, 2);
  const reader = await target.connect("sub");
  assert.deepEqual([textOf(await reader.receive()), textOf(await reader.receive())], ["s/a 1", "s/a 2"]);
  assert.deepEqual(await reader.drain(), []);
});

siteTest("a hub that sources an edge host's stream gets each acknowledged message once and in order", {
  config: `jetstream { store_dir: "/data", domain: shop }
    leafnodes { remotes: [{ url: "nats://10.1.0.2:7422" }] }`,
}, async (site) => {
  const edge = site.nodes[0]!;
  const hub = await site.startOther(
    "hub",
    'jetstream { store_dir: "/data", domain: hub }\nleafnodes { port: 7422 }\nstreaming { id: hub }',
  );
  await (await edge.nats()).api("STREAM.CREATE.OUTBOX", {
    name: "OUTBOX",
    subjects: ["sensors.>"],
    retention: "workqueue",
    max_bytes: 1e6,
    discard: "new",
  });
  const reader = await hub.nats();
  const sources = [{ name: "OUTBOX", external: { api: "$JS.shop.API" } }];
  await reader.api("STREAM.CREATE.ALL", { name: "ALL", sources });
  const count = async () => (await reader.api("STREAM.INFO.ALL")).state.messages;
  const acknowledged: string[] = [];
  const publishSome = async () => {
    const client = await site.connect("sensor");
    for (let i = 0; i < 10; i++) {
      assert.equal(await client.publish("sensors/a", `${acknowledged.length}`), 0);
      acknowledged.push(`${acknowledged.length}`);
    }
  };
  await publishSome();
  await site.until(async () => await count() === 10);
  site.cut.add("a>hub").add("hub>a");
  site.net.break((from, to) => [from, to].includes("a") && [from, to].includes("hub"));
  await publishSome();
  edge.kill();
  edge.start();
  await site.until(() => edge.leads);
  await publishSome();
  await edge.restart();
  assert.equal(await count(), 10);
  site.cut.clear();
  const outbox = await edge.nats();
  await site.until(async () => (await site.sleep(1_000), await outbox.api("STREAM.INFO.OUTBOX")).state.messages === 0);
  const stored = [];
  for (let seq = 1, last = await count(); seq <= last; seq++) {
    stored.push(atob((await reader.api("STREAM.MSG.GET.ALL", { seq })).message.data));
  }
  assert.deepEqual(stored, acknowledged);
});
