/** The caches and failover buffers of all accounts share one limit. */
import assert from "node:assert/strict";
import { type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { addConsumer, create, MB, SMALL } from "./support.ts";

const USERS = [..."abcdefgh"];
const ACCOUNTS = {
  ...SMALL,
  config: `${SMALL.config}, no_auth_user: a, streaming { user: a, password: p }
    accounts { ${USERS.map((user) => `${user} { jetstream: enabled, users: [{ user: ${user}, password: p }] }`)} }`,
};
const CLUSTER = { ...ACCOUNTS, nodes: 3 } as const;
/** Thirty of these are almost a megabyte. */
const LONG = "x".repeat(30_000), COUNT = 30;

async function assertHeld(node: SiteNode, least: number, most: number): Promise<void> {
  const megabytes = await node.metric("nss_memory_evictable_bytes") / MB;
  assert.ok(megabytes >= least && megabytes < most, `${megabytes} MB`);
}

const REQUESTS: Record<string, (nats: NatsWire, i: number) => Promise<void>> = {
  acks: (nats, i) => nats.publish(`$JS.ACK.S.c.1.${i}.${i}.0.0`, `+TERM ${LONG}`),
  reads: (nats, i) => nats.publish("$JS.API.STREAM.NAMES", `{"subject":"${LONG}"}`, { reply: `in.${i}` }),
  pulls: (nats, i) => nats.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", `{"group":"${LONG}"}`, { reply: `in.${i}` }),
};

for (const [kind, send] of Object.entries(REQUESTS)) {
  siteTest(`a follower limits the ${kind} of all accounts together, and frees them later`, CLUSTER, async (site) => {
    const follower = site.followers[0]!;
    for (const user of USERS) {
      const nats = await follower.nats({ user, pass: "p" });
      assert.equal(await create(nats, "S") ?? await addConsumer(nats, "S", "c"), undefined);
      await site.sleep(100);
      for (let i = 1; i <= COUNT; i++) await send(nats, i);
    }
    await assertHeld(follower, 4, 5.5);
    await site.sleep(kind === "pulls" ? 62_000 : 7_000);
    await assertHeld(follower, 0, 0.2);
  });
}

siteTest(
  "the subject caches of all accounts share a limit, which shrinks as the budget fills",
  ACCOUNTS,
  async (site) => {
    const node = site.leader!;
    for (const user of USERS) {
      const nats = await node.nats({ user, pass: "p" });
      await nats.subscribe("*.0.on");
      for (let i = 0; i < 3 * COUNT; i++) await nats.publish(`${LONG}.${Math.floor(i / 3)}.on`, `${i}`);
      for (let i = 0; i < 3; i++) assert.equal((await nats.next()).payload, `${i}`);
    }
    await assertHeld(node, 3.5, 5.5);
    for (let i = 0; i < 750; i++) await node.dial(4222);
    await site.sleep(1_100);
    await assertHeld(node, 1, 3);
  },
);

for (
  const [kind, topic, payload, count] of [["topics", LONG, "", COUNT], ["batches", "t", LONG.repeat(30), 1]] as const
) {
  siteTest(`the MQTT brokers of all accounts share the limit for recent ${kind}`, CLUSTER, async (site) => {
    const node = site.leader!;
    for (const username of USERS) {
      const device = await node.connect(username, { username, password: "p" });
      for (let id = 1; id <= count; id++) {
        device.send({ cmd: "publish", topic: `${topic}/${id}`, payload, qos: 1, retain: count === 1, messageId: id });
        await device.next("puback");
      }
    }
    await assertHeld(node, 3.5, 6.3);
    site.isolate(node);
    await site.sleep(10_000);
    await assertHeld(node, 0, 1);
  });
}

const IMPORTS = {
  ...SMALL,
  config: `${SMALL.config}, no_auth_user: a, streaming { user: a, password: p }
    accounts {
      a { users: [{ user: a, password: p }], exports: [{ service: "ask.*", response_type: stream }] }
      b {
        users: [{ user: b, password: p }]
        imports: [{ service: { account: a, subject: ask.often } }, { service: { account: a, subject: ask.once } }]
      }
    }`,
};

siteTest("a busy service import forgets its oldest requests, and none of a quiet one", IMPORTS, async (site) => {
  const [service, asker] = [await site.leader!.nats(), await site.leader!.nats({ user: "b", pass: "p" })];
  await service.subscribe("ask.*");
  await asker.subscribe(LONG);
  const replies = [];
  for (let i = 0; i < 200; i++) {
    await asker.publish(i === 0 ? "ask.once" : "ask.often", "", { reply: LONG });
    const { reply } = await service.next();
    replies.push(reply);
    await service.publish(reply, "first");
    await asker.next();
  }
  for (const i of [1, 50, 0, 100, 199]) await service.publish(replies[i]!, `${i}`);
  for (const i of [0, 100, 199]) assert.equal((await asker.next()).payload, `${i}`);
});
