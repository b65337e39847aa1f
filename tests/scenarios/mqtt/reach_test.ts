/** Which streams and devices get what a consumer delivers or a stream republishes, and who is told if they do not. */
import assert from "node:assert/strict";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { admin as command } from "../operations/edge_site.ts";

const user = (name: string, permissions = "") =>
  `{ user: ${name}, password: p${permissions && `, permissions: { ${permissions} }`} }`;
const CREATES = 'publish: ["$JS.API.CONSUMER.>", "$JS.API.STREAM.*.S"], subscribe: "_INBOX.>"';
const LEAF = 'publish: "$JS.hub.API.CONSUMER.>", subscribe: ["_INBOX.>", "to.>"]';
const HUB = `jetstream { store_dir: "/data", domain: hub }
  leafnodes { port: 7422 }
  no_auth_user: admin
  accounts {
    APP { jetstream: enabled, exports: [{ stream: "to.>" }], imports: [{ service: { account: OTHER, subject: "ledger" } }], users: [
      ${user("admin")}, ${user("creator", CREATES)}, ${user("deployer", 'publish: "$JS.API.>", subscribe: "_INBOX.>"')}
      ${user("barred", 'publish: { allow: "$JS.API.>", deny: ["to.>", "s.secret"] }, subscribe: "_INBOX.>"')}
      ${user("north", LEAF)}, ${user("south", LEAF)}
    ] }
    OTHER { jetstream: enabled, users: [${user("other")}], exports: [{ service: "ledger" }]
      imports: [{ stream: { account: APP, subject: "to.>" } }] }
  }`;
const S = { name: "S", subjects: ["s.*"] };

const login = (node: SiteNode, name: string) => node.nats({ user: name, pass: "p" });

function startLeaf(site: MqttSite, name: string, hub: SiteNode): Promise<SiteNode> {
  return site.startOther(
    name,
    `jetstream { store_dir: "/data", domain: ${name} }
    leafnodes { remotes: [{ url: "nats-leaf://${name}:p@${hub.host}:7422" }] }
    streaming { id: ${name} }
    no_auth_user: admin
    authorization { users: [${user("admin")}, ${user("creator", 'publish: "$JS.hub.API.>"')}
      ${user("deployer", 'publish: ["$JS.API.>", "$JS.hub.API.>"]')}] }`,
  );
}

async function request(nats: NatsWire, subject: string, body: object, headers = "") {
  const reply = `_INBOX.${nats.connection.local.port}`;
  await nats.subscribe(reply);
  await nats.publish(subject, JSON.stringify(body), { reply, headers });
  return JSON.parse((await nats.next(reply)).payload);
}

/** Each makes `S` send to a subject, with the request of `nats`. */
const WAYS = {
  delivers: (nats: NatsWire, to: string, more = {}, api = "$JS.API", headers = "") =>
    request(nats, `${api}.CONSUMER.CREATE.S.c`, {
      stream_name: "S",
      config: { durable_name: "c", deliver_subject: to, ack_policy: "none", deliver_policy: "new", ...more },
    }, headers),
  republishes: (nats: NatsWire, to: string, more = {}) =>
    nats.api("STREAM.UPDATE.S", { ...S, republish: { src: "s.a", dest: to }, ...more }),
};

/** Creates `S`, and in each place a stream for `to.x`. Returns a function that tells which of them store a message of `S`. */
async function sinks(site: MqttSite, places: Record<string, () => Promise<NatsWire>>) {
  await (await site.leader!.nats()).api("STREAM.CREATE.S", S);
  for (const open of Object.values(places)) {
    await (await open()).api("STREAM.CREATE.SINK", { name: "SINK", subjects: ["to.x"] });
  }
  return async () => {
    await site.sleep(3_000);
    await (await site.leader!.nats()).publish("s.a", "x");
    await site.sleep(1_000);
    const found: string[] = [];
    for (const [name, open] of Object.entries(places)) {
      if ((await (await open()).api("STREAM.PURGE.SINK")).purged > 0) found.push(name);
    }
    return found;
  };
}

async function withheldAt(node: SiteNode): Promise<string[]> {
  const findings: Finding[] = (await command(node, "doctor.info")).findings;
  return findings.filter(({ code }) => code === "withheld").map(({ about, cause }) =>
    `${about}: ${cause.split(" from")[0]}`
  );
}

for (const [way, configure] of Object.entries(WAYS)) {
  for (const nodes of [1, 3] as const) {
    const name = `what a stream ${way} reaches as far as its widest requester, also after a restart: ${nodes} nodes`;
    siteTest(name, { nodes, config: HUB }, async (site) => {
      const places = { own: () => site.leader!.nats(), importer: () => login(site.leader!, "other") };
      const storing = await sinks(site, places);
      const entry = () => site.followers[0] ?? site.leader!;
      const reaches = { creator: [], deployer: ["own"], admin: ["own", "importer"] };
      for (const [requester, expected] of Object.entries(reaches)) {
        // The first request repeats the configuration, and the second changes something else.
        await configure(await login(entry(), requester), "to.x", { description: "first" });
        assert.deepEqual(await storing(), expected, requester);
        await configure(await login(entry(), "creator"), "to.x", { description: "second" });
        await configure(await login(entry(), "creator"), "to.x", { description: "first" });
        await site.leader!.restart();
        assert.deepEqual(await storing(), expected, `${requester}, after the restart`);
      }
    });
  }

  siteTest(`a new destination of what a stream ${way} has its requester's reach`, { config: HUB }, async (site) => {
    const storing = await sinks(site, { own: () => site.leader!.nats() });
    await configure(await site.leader!.nats(), "elsewhere");
    assert.equal((await configure(await login(site.leader!, "creator"), "to.x")).error, undefined);
    assert.deepEqual(await storing(), []);
  });

  siteTest(`doctor names who ${way} in vain, until that is remedied`, { config: HUB }, async (site) => {
    const node = site.leader!;
    const storing = await sinks(site, { own: () => node.nats() });
    const device = await node.connect("door");
    await device.subscribe("to/x", 0);
    await configure(await login(node, "creator"), "to.x", way === "delivers" ? { idle_heartbeat: 1e9 } : {});
    assert.deepEqual([await storing(), await storing(), await device.drain()], [[], [], []]);
    const sender = way === "delivers" ? 'consumer "c" of stream "S"' : 'stream "S"';
    assert.deepEqual((await withheldAt(node)).sort(), [
      `${sender}: MQTT devices of account "APP" did not get 2 messages`,
      `${sender}: The stream "SINK" of account "APP" did not get 2 messages`,
    ]);
    assert.equal(await node.metric("nss_withheld_msgs_total"), 2);
    await configure(await login(node, "deployer"), "to.x", way === "delivers" ? { idle_heartbeat: 1e9 } : {});
    assert.deepEqual([await withheldAt(node), await storing(), (await device.drain()).length], [[], ["own"], 1]);
  });
}

siteTest(
  "deny lines and reserved subjects hold for a user who may update every stream",
  { config: HUB },
  async (site) => {
    const node = site.leader!;
    await (await node.nats()).api("STREAM.CREATE.S", S);
    const refusals = [];
    const attempts = [["barred", "to.x"], ["barred", "$MQTT.feed"], ["barred", "$MQTT.publish.to.x"], [
      "creator",
      "$MQTT.feed",
    ]];
    for (const [name, to] of [...attempts, ["deployer", "$JS.API.STREAM.DELETE.S"]]) {
      refusals.push((await WAYS.delivers(await login(node, name!), to!)).error !== undefined);
    }
    assert.deepEqual(refusals, [true, true, true, true, true]);
    const filtered = { ack_policy: "explicit", filter_subject: "s.a" };
    assert.equal((await WAYS.delivers(await login(node, "barred"), "$MQTT.feed", filtered)).error, undefined);
  },
);

siteTest(
  "a service import passes a deployer's messages to subscribers, and to no stream",
  { config: HUB },
  async (site) => {
    const node = site.leader!;
    const [storing, other] = [await sinks(site, {}), await login(node, "other")];
    await other.api("STREAM.CREATE.LEDGER", { name: "LEDGER", subjects: ["ledger"] });
    await other.subscribe("ledger");
    await WAYS.republishes(await login(node, "deployer"), "ledger");
    await storing();
    assert.deepEqual([other.messages.length, (await other.api("STREAM.INFO.LEDGER")).state.messages], [1, 0]);
  },
);

siteTest("a requester gains no reach by a header or by metadata", { config: HUB }, async (site) => {
  const storing = await sinks(site, { own: () => site.leader!.nats() });
  const metadata = { "_nats.nss.clients_only": "except account links" };
  const headers = "NATS/1.0\r\nNss-Clients-Only: except account links\r\n\r\n";
  await WAYS.delivers(await login(site.leader!, "creator"), "to.x", { metadata }, "$JS.API", headers);
  assert.deepEqual(await storing(), []);
});

for (const nodes of [1, 3] as const) {
  for (const [requester, expected] of Object.entries({ admin: ["north"], deployer: ["north"], creator: [] })) {
    const name = `a leaf node's ${requester} has deliveries stored in [${expected}], and nowhere else: ${nodes} nodes`;
    siteTest(name, { nodes, config: HUB }, async (site) => {
      const entry = site.followers[0] ?? site.leader!;
      const [north, south] = [await startLeaf(site, "north", entry), await startLeaf(site, "south", entry)];
      const places = { hub: () => site.leader!.nats(), north: () => north.nats(), south: () => south.nats() };
      const storing = await sinks(site, places);
      await site.sleep(3_000);
      await WAYS.delivers(await login(north, requester), "to.x", {}, "$JS.hub.API");
      assert.deepEqual(await storing(), expected);
      assert.deepEqual(await withheldAt(south), [
        'consumer "c" of stream "S" of another server: The stream "SINK" of account "$G" did not get 1 message',
      ]);
      for (const node of [entry, north]) await node.restart();
      await site.sleep(10_000);
      assert.deepEqual(await storing(), expected);
    });
  }

  const copies = `jetstream { store_dir: "/data", domain: hub }\nleafnodes { port: 7422 }\nno_auth_user: admin
    authorization { users: [${user("admin")}
      ${
    user(
      "north",
      'publish: ["$JS.hub.API.>", "$JS.FC.>", "hub.*"], subscribe: ["north.*", "$JS.north.API.>", "$JS.FC.>"]',
    )
  }] }`;
  siteTest(
    `a copy needs only one token below its deliver prefix: ${nodes} nodes`,
    { nodes, config: copies },
    async (site) => {
      const north = await startLeaf(site, "north", site.followers[0] ?? site.leader!);
      const sides = [[await site.leader!.nats(), "hub", "north"], [await north.nats(), "north", "hub"]] as const;
      for (const [nats, own, other] of sides) {
        await nats.api("STREAM.CREATE.S", { name: "S", subjects: [`of_${own}.*`] });
        const mirror = { name: "S", external: { api: `$JS.${other}.API`, deliver: own } };
        await nats.api("STREAM.CREATE.COPY", { name: "COPY", mirror });
      }
      // After the restart each copy reads its last message, whose reply exceeds max_payload.
      for (const count of [1, 2]) {
        for (const [index, [, own]] of sides.entries()) {
          await (await (index === 0 ? site.leader! : north).nats()).publish(`of_${own}.a`, new Uint8Array(1_000_000));
        }
        for (const node of [() => site.leader!, () => north]) {
          await site.until(async () => (await (await node().nats()).api("STREAM.INFO.COPY")).state.messages === count);
        }
        await north.restart();
      }
      const lines = [north, ...site.nodes].flatMap(({ log }) => log.lines);
      assert.deepEqual(lines.filter((line) => /Violation|maximum payload/.test(line)), []);
    },
  );
}

siteTest("a cluster's audit advisory names the client", { nodes: 3, config: HUB }, async (site) => {
  const [watcher, deployer] = [await site.leader!.nats(), await login(site.leader!, "deployer")];
  await watcher.subscribe("$JS.EVENT.ADVISORY.API");
  await deployer.api("STREAM.CREATE.S", S);
  assert.equal(JSON.parse((await watcher.next()).payload).client.user, "deployer");
});
