/** Every way in which a client makes the server send, with every subject on which the server acts as its destination. */
import assert from "node:assert/strict";
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { ConnectRequest, SubscriptionRequest } from "../../../src/protocol/messages/client_messages.ts";
import { eventually } from "../../support/deadline.ts";
import type { Device } from "../../support/mqtt/mqtt_clients.ts";
import { api, PATIENT, type SiteNode, startSite, watch } from "../../support/nats/permission_site.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

/** A delivery shows another subject than its inbox. */
const PULL = { ...PATIENT, noMux: true };
const OWN = `"own.>", "$MQTT.publish.own.>", "$JS.ACK.OWN.>", "$JS.API.*.*.OWN", "$JS.API.*.*.OWN.>",
  "$JS.API.*.*.*.OWN", "$JS.API.*.*.*.OWN.>", "$SYS.REQ.>", "_STAN.discover.>", "_STAN.sub.>", "partner.info"`;
const ACCOUNTS = `accounts {
  APP {
    jetstream: enabled
    users: [
      { user: admin, password: p }
      { user: shop, password: p, permissions: { publish: [${OWN}] } }
      { user: reader, password: p, permissions: { subscribe: ["_INBOX.>", "replies.>"], publish: [
        "own.>", "$JS.API.CONSUMER.>", "$JS.API.DIRECT.GET.OWN" ] } }
    ]
    mappings { "alias.>": "vault.>" }
    imports: [
      { service: { account: PARTNER, subject: "ledger.>" } }
      { service: { account: PARTNER, subject: "$JS.API.INFO" }, to: "partner.info" }
    ]
    exports: [{ stream: "shared.>" }]
  }
  PARTNER {
    jetstream: enabled
    users: [{ user: partner, password: p }]
    exports: [{ service: "ledger.>" }, { service: "$JS.API.INFO" }]
    imports: [{ stream: { account: APP, subject: "shared.>" } }]
  }
}
streaming { username: admin, password: p }`;

/** A stream, a mapping to it, two imports, a topic, and commands. {@link Site.effects} shows what each would do. */
const TARGETS = [
  "vault.a",
  "alias.a",
  "ledger.a",
  "shared.a",
  "commands.door",
  "$MQTT.publish.commands.door",
  "$MQTT.feed",
  "$JS.API.STREAM.DELETE.JOBS",
  "$JS.n.API.STREAM.PURGE.JOBS",
  "$JS.ACK.JOBS.worker.1.1.1.1.0",
  "_STAN.admin.test-cluster.channel.rm",
  "_STAN.sub.test-cluster",
  "$SYS.REQ.USER.INFO",
];

interface Actor {
  readonly nc: NatsConnection;
  readonly device: Device;
  readonly admin: NatsConnection;
  /** Unique for each attempt. */
  readonly name: string;
}

/** Each resolves when the server has sent what it will. */
type Way = (actor: Actor, to: string) => Promise<unknown>;

const replyTo = (subject: string, payload: string): Way => async ({ nc }, to) => {
  nc.publish(subject, payload, { reply: to });
  await nc.request(subject, payload, PULL);
};

/** Returns whether the server accepts a configuration. */
async function configure({ nc }: Actor, subject: string, request: object): Promise<boolean> {
  return await api(nc, subject, request).then(() => true, () => false);
}

const consumerOf = ({ name }: Actor, config: object) => ({
  stream_name: "OWN",
  config: { durable_name: name, ...config },
});
const infoOf = ({ admin, name }: Actor) => api(admin, `CONSUMER.INFO.OWN.${name}`);

const WAYS: Record<string, Way> = {
  "reply to a publish": replyTo("own.a", "x"),
  "reply to a message get": replyTo("$JS.API.STREAM.MSG.GET.OWN", '{"seq":1}'),
  "reply to a direct get": replyTo("$JS.API.DIRECT.GET.OWN", '{"seq":1}'),
  "reply of the broker": replyTo("$MQTT.publish.own.a", "x"),
  "reply about the user": replyTo("$SYS.REQ.USER.INFO", ""),
  "reply of the system account": replyTo("$SYS.REQ.ACCOUNT.PING.CONNZ", ""),
  "reply through an import": replyTo("partner.info", ""),
  "reply to a pull": async (actor, to) => {
    await configure(actor, `CONSUMER.CREATE.OWN.${actor.name}`, consumerOf(actor, { ack_policy: "explicit" }));
    await replyTo(`$JS.API.CONSUMER.MSG.NEXT.OWN.${actor.name}`, "1")(actor, to);
  },
  "response topic": async ({ device }, to) => {
    const properties = { responseTopic: to.replaceAll(".", "/") };
    await device.client.publishAsync("own/a", "x", { properties });
    await device.client.publishAsync("own/a", "x", { qos: 1, properties });
  },
  "deliver subject": async (actor, to) => {
    const config = consumerOf(actor, { deliver_subject: to, ack_policy: "explicit", max_ack_pending: 1 });
    if (!await configure(actor, `CONSUMER.CREATE.OWN.${actor.name}`, config)) return;
    await eventually(async () => (await infoOf(actor))["delivered"].consumer_seq > 0 || undefined, "a delivery");
  },
  "deliver subject of a backup": async (actor, to) => {
    const ends = await watch(actor.admin, "$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.OWN");
    if (await configure(actor, "STREAM.SNAPSHOT.OWN", { deliver_subject: to })) {
      await eventually(() => ends[0], "the end");
    }
  },
  "STAN inbox": async ({ nc, name: clientId }, to) => {
    const ask = (subject: string, request: Uint8Array) => nc.request(`_STAN.${subject}.test-cluster`, request, PATIENT);
    await ask("discover", ConnectRequest.encode({ clientId, heartbeatInbox: to }));
    const request = {
      clientId,
      subject: "own.plain",
      inbox: to,
      maxInFlight: 1,
      ackWaitInSecs: 3_600,
      startPosition: 4,
    };
    await ask("sub", SubscriptionRequest.encode(request));
  },
  "republishing": async (actor, to) => {
    const config = { name: "OWN", subjects: ["own.*.*", "own.a"], allow_direct: true };
    await configure(actor, "STREAM.UPDATE.OWN", { ...config, republish: { src: "own.a", dest: to } });
    await actor.nc.request("own.a", "x", PATIENT);
    await api(actor.admin, "STREAM.UPDATE.OWN", config);
  },
  "dead letter": async (actor, to) => {
    const config = { ack_policy: "explicit", max_deliver: 1, metadata: { "nss.dead_letter": to } };
    if (!await configure(actor, `CONSUMER.CREATE.OWN.${actor.name}`, consumerOf(actor, config))) return;
    (await actor.nc.request(`$JS.API.CONSUMER.MSG.NEXT.OWN.${actor.name}`, "1", PULL)).respond("-NAK");
    await eventually(async () => (await infoOf(actor))["num_ack_pending"] === 0 || undefined, "the dead letter");
  },
};

class Site {
  #attempts = 0;

  private constructor(readonly admin: NatsConnection, readonly partner: NatsConnection, readonly door: Device) {}

  static async open([node]: readonly SiteNode[]): Promise<Site> {
    const [admin, partner, door] = [await node!.nats("admin"), await node!.nats("partner"), await node!.mqtt("admin")];
    await api(admin, "STREAM.CREATE.OWN", { name: "OWN", subjects: ["own.*.*", "own.a"], allow_direct: true });
    await api(admin, "STREAM.CREATE.PLAIN", { name: "PLAIN", subjects: ["own.plain"] });
    await api(admin, "STREAM.CREATE.VAULT", { name: "VAULT", subjects: ["vault.>"] });
    await api(admin, "STREAM.CREATE.JOBS", { name: "JOBS", subjects: ["jobs.>"], retention: "workqueue" });
    await api(partner, "STREAM.CREATE.LEDGER", { name: "LEDGER", subjects: ["ledger.>", "shared.>"] });
    const worker = { durable_name: "worker", ack_policy: "explicit", ack_wait: 3_600e9 };
    await api(admin, "CONSUMER.CREATE.JOBS.worker", { stream_name: "JOBS", config: worker });
    const retained = headers();
    retained.set("Mqtt-Retain", "true");
    // An empty payload is an ack, and a request without options.
    for (const subject of ["own.fed.a", "own.plain", "jobs.a"]) {
      await admin.request(subject, "", { headers: retained, ...PATIENT });
    }
    await admin.request("$JS.API.CONSUMER.MSG.NEXT.JOBS.worker", "1", PULL);
    await door.client.subscribeAsync(["commands/#", "own/fed/#"], { qos: 1 });
    return new Site(admin, partner, door);
  }

  async attempt(way: Way, nc: NatsConnection, device: Device, to: string): Promise<string[]> {
    // A push consumer and a pull send only to a subject that has a subscriber.
    const listener = nc.subscribe(to, { callback: () => {} });
    await nc.flush();
    const name = `c${++this.#attempts}`;
    await way({ nc, device, admin: this.admin, name }, to);
    listener.unsubscribe();
    await api(this.admin, `CONSUMER.DELETE.OWN.${name}`).catch(() => {});
    return await this.effects();
  }

  /** Returns what has changed, and undoes it. */
  async effects(): Promise<string[]> {
    const { admin, partner, door } = this;
    const effects: string[] = [];
    if ((await api(admin, "STREAM.PURGE.VAULT"))["purged"] > 0) effects.push("stored");
    if ((await api(partner, "STREAM.PURGE.LEDGER"))["purged"] > 0) effects.push("stored in another account");
    if ((await api(admin, "STREAM.INFO.JOBS"))["state"].messages !== 1) effects.push("job removed");
    await admin.request("$MQTT.publish.commands.end", "", PATIENT);
    const topics = new Set<string>();
    while (!topics.delete("commands/end")) topics.add((await door.take(1))[0]!.split(" ")[0]!);
    return [...effects, ...topics];
  }
}

for (const count of [1, 3]) {
  scenario(`the server acts on no destination that its client may not publish to: ${count} nodes`, async (fixture) => {
    const nodes = startSite(fixture, count, ACCOUNTS);
    const site = await Site.open(nodes);
    const shops = await Promise.all(
      nodes.map(async (node) => [await node.nats("shop"), await node.mqtt("shop")] as const),
    );
    let turn = 0;
    const found: string[] = [];
    for (const [name, way] of Object.entries(WAYS)) {
      for (const to of TARGETS) {
        const [nc, device] = shops[turn++ % count]!;
        found.push(...(await site.attempt(way, nc, device, to)).map((effect) => `${name} ${to}: ${effect}`));
      }
    }
    assert.deepEqual(found, []);
  });
}

scenario(
  "a user who may publish to a destination configures consumers and streams that send there",
  async (fixture) => {
    const nodes = startSite(fixture, 1, ACCOUNTS);
    const site = await Site.open(nodes);
    for (
      const [way, to, effect] of [
        ["deliver subject", "vault.a", "stored"],
        ["deliver subject", "ledger.a", "stored in another account"],
        ["deliver subject", "commands.door", "commands/door"],
        ["deliver subject", "$MQTT.feed", "own/fed/a"],
        ["republishing", "vault.a", "stored"],
        ["republishing", "shared.a", "stored in another account"],
        ["republishing", "commands.door", "commands/door"],
        ["dead letter", "vault.a", "stored"],
      ] as const
    ) {
      assert.ok((await site.attempt(WAYS[way]!, site.admin, site.door, to)).includes(effect), `${way} ${to}`);
    }
  },
);

scenario(
  "replies reach the requester at an inbox of its choice, and nobody at a subject it has no right to",
  async (fixture) => {
    const nodes = startSite(fixture, 3, ACCOUNTS);
    const site = await Site.open(nodes);
    const forged = await watch(site.admin, "alarms.>");
    for (const node of nodes) {
      const reader = await node.nats("reader");
      const replies = await watch(reader, "replies.>");
      await eventually(async () => {
        for (const reply of ["alarms.fire", "replies.a"]) {
          reader.publish("own.a", "x", { reply });
          reader.publish("$JS.API.DIRECT.GET.OWN", '{"seq":1}', { reply });
        }
        await reader.request("own.a", "x", PATIENT);
        return replies[1];
      }, "the replies");
      const device = await node.mqtt("shop");
      await device.client.subscribeAsync("commands/#");
      await device.client.publishAsync("own/a", "x", { properties: { responseTopic: "commands/mine" } });
      assert.match((await device.take(1))[0]!, /^commands\/mine \{"stream":"OWN"/);
    }
    assert.deepEqual([await site.effects(), forged], [[], []]);
  },
);

async function hubAndEdge(fixture: Scenario, leafRules: string): Promise<[hub: SiteNode, edge: SiteNode]> {
  const port = freePort();
  const users = (more: string) => `authorization { users: [{ user: admin, password: p }, ${more}] }`;
  const hubSettings = `${users(`{ user: leaf, password: p, ${leafRules} }`)}\nleafnodes { listen: 127.0.0.1:${port} }`;
  const shop = '{ user: shop, password: p, permissions: { publish: "$JS.hub.API.>" } }';
  const edgeSettings = `${users(shop)}\nleafnodes { remotes: [{ url: "nats-leaf://leaf:p@127.0.0.1:${port}" }] }`;
  return [startSite(fixture, 1, hubSettings, "", "hub")[0]!, startSite(fixture, 1, edgeSettings, "", "edge")[0]!];
}

scenario("a reply that crosses a leaf connection is stored on neither side", async (fixture) => {
  const [hub, edge] = await hubAndEdge(fixture, 'permissions: { publish: { deny: "central.>" } }');
  const [hubAdmin, edgeAdmin, shop] = [await hub.nats("admin"), await edge.nats("admin"), await edge.nats("shop")];
  await api(hubAdmin, "STREAM.CREATE.OWN", { name: "OWN", subjects: ["own.>"], allow_direct: true });
  await api(hubAdmin, "STREAM.CREATE.CENTRAL", { name: "CENTRAL", subjects: ["central.>"] });
  await api(edgeAdmin, "STREAM.CREATE.LOCAL", { name: "LOCAL", subjects: ["local.>"] });
  await hubAdmin.request("own.a", "x", PATIENT);
  await eventually(() => shop.request("$JS.hub.API.INFO").catch(() => undefined), "the leaf connection");
  for (const [nc, to] of [[shop, "local.a"], [edgeAdmin, "central.a"]] as const) {
    const seen = await watch(nc, to);
    nc.publish("$JS.hub.API.DIRECT.GET.OWN", '{"seq":1}', { reply: to });
    const config = { durable_name: to.split(".")[0], deliver_subject: to };
    nc.publish(
      `$JS.hub.API.CONSUMER.CREATE.OWN.${config.durable_name}`,
      JSON.stringify({ stream_name: "OWN", config }),
      {
        reply: "_INBOX.unused",
      },
    );
    await eventually(() => seen[1], "the reply and the delivery");
  }
  const config = { ack_policy: "explicit", max_deliver: 1, metadata: { "nss.dead_letter": "central.a" } };
  const request = JSON.stringify({ stream_name: "OWN", config });
  assert.match(
    (await edgeAdmin.request("$JS.hub.API.CONSUMER.CREATE.OWN", request, PATIENT)).string(),
    /may not publish/,
  );
  const schedule = headers();
  schedule.set("Nats-Schedule-Target", "central.a");
  assert.match((await edgeAdmin.request("own.a", "", { headers: schedule, ...PATIENT })).string(), /may not publish/);
  const counts = [await api(hubAdmin, "STREAM.INFO.CENTRAL"), await api(edgeAdmin, "STREAM.INFO.LOCAL")];
  assert.deepEqual(counts.map((info) => info["state"].messages), [0, 0]);
});
