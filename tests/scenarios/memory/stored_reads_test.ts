/** Many readers of more stored messages than a small server has memory for. */
import assert from "node:assert/strict";
import { ConnectRequest, PubMsg, SubscriptionRequest } from "../../../src/protocol/messages/client_messages.ts";
import type { Connection } from "../../../src/ports/network.ts";
import { type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { addConsumer, client, create, MB, put, SMALL } from "./support.ts";

const COUNT = 24, SIZE = 100_000;
const NUMBERS = Array.from({ length: COUNT }, (_, i) => i);

const payloadOf = (i: number): string => `<${i}>`.padEnd(SIZE, "x");

/** Asks for all messages, to be sent to the subject `name`. */
type Ask = (nats: NatsWire, name: string) => Promise<unknown>;

const KINDS: Record<string, Ask> = {
  "push consumers": (nats, name) => addConsumer(nats, "S", name, { deliver_subject: name }),
  "push consumers of a queue group": (nats, name) =>
    addConsumer(nats, "S", name, { deliver_subject: name, deliver_group: "workers" }),
  "pull consumers": async (nats, name) => {
    await addConsumer(nats, "S", name);
    await nats.publish(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, `${COUNT}`, { reply: name });
  },
  "direct get batches": (nats, name) =>
    nats.publish("$JS.API.DIRECT.GET.S", JSON.stringify({ seq: 1, batch: COUNT }), { reply: name }),
  "STAN subscriptions": async (nats, inbox) => {
    const request = { clientId: "c", subject: "channel", inbox, maxInFlight: 100, ackWaitInSecs: 300 };
    await askStan(nats, "sub", SubscriptionRequest.encode({ ...request, startPosition: 4 }));
  },
};

/** Sends a request of the client `c`. */
async function askStan(nats: NatsWire, kind: "sub" | "pub", request: Uint8Array): Promise<void> {
  const subject = subjects.get(kind) ?? assert.fail("not connected");
  await nats.publish(kind === "pub" ? `${subject}.channel` : subject, request, { reply: "stan" });
  await nats.next("stan");
}

const subjects = new Map<string, string>();

async function fill(node: SiteNode): Promise<NatsWire> {
  const nats = await client(node);
  await create(nats, "S", { allow_direct: true });
  await nats.subscribe("stan");
  const connect = ConnectRequest.encode({ clientId: "c", heartbeatInbox: "heartbeats" });
  await nats.publish("_STAN.discover.test-cluster", connect, { reply: "stan" });
  const { payload } = await nats.next("stan");
  for (const [subject, kind = ""] of payload.matchAll(/_STAN\.(pub|sub)\.[\w-]+/g)) subjects.set(kind, subject);
  for (const i of NUMBERS) {
    await put(nats, "S.x", "", payloadOf(i));
    const data = new TextEncoder().encode(payloadOf(i));
    await askStan(nats, "pub", PubMsg.encode({ clientId: "c", guid: `${i}`, subject: "channel", data }));
  }
  return nats;
}

/** Returns a subscriber of `name` whose socket takes nothing until `opened` resolves. */
async function reader(node: SiteNode, name: string, opened: Promise<void>, group = ""): Promise<NatsWire> {
  const nats = await node.nats();
  await nats.subscribe(`${name} ${group}`.trim());
  const { other: served } = nats.connection as Connection & { other: Connection };
  const write = served.write.bind(served);
  served.write = (bytes) => opened.then(() => write(bytes));
  return nats;
}

async function receivesAll(nats: NatsWire): Promise<void> {
  for (const i of NUMBERS) assert.ok((await nats.next()).payload.includes(payloadOf(i)), `message ${i}`);
}

async function pendingBytes(node: SiteNode): Promise<number[]> {
  const { connections } = await node.page("/connz");
  return connections.map((each: { pending_bytes: number }) => each.pending_bytes);
}

for (const [kind, ask] of Object.entries(KINDS)) {
  siteTest(`${kind} are read as their sockets drain, and those that wait delay no other`, SMALL, async (site) => {
    const node = site.leader ?? assert.fail("no leader");
    const control = await fill(node);
    const group = kind.includes("queue group") ? "workers" : "";
    const opened = Promise.withResolvers<void>();
    const waiting = await Promise.all([0, 1, 2, 3].map((i) => reader(node, `r${i}`, opened.promise, group)));
    for (const i of waiting.keys()) await ask(control, `r${i}`);
    const healthy = await reader(node, "healthy", Promise.resolve(), group);
    const begun = site.clock.now();
    await ask(control, "healthy");
    await receivesAll(healthy);
    assert.ok(site.clock.now() - begun < 1_000, "the healthy reader has waited");
    await site.sleep(4_000);
    const most = Math.max(...await pendingBytes(node));
    assert.ok(most > SIZE && most < MB / 2, `${most} bytes wait for one reader`);
    opened.resolve();
    for (const nats of waiting) await receivesAll(nats);
  });
}

siteTest("a stalled worker does not keep a consumer's messages from another", SMALL, async (site) => {
  const node = site.leader ?? assert.fail("no leader");
  const control = await fill(node);
  await reader(node, "stalled", new Promise(() => {}));
  const healthy = await reader(node, "healthy", Promise.resolve());
  await KINDS["pull consumers"]?.(control, "stalled");
  await site.sleep(2_500);
  const begun = site.clock.now();
  await control.publish("$JS.API.CONSUMER.MSG.NEXT.S.stalled", "5", { reply: "healthy" });
  for (let i = 0; i < 5; i++) await healthy.next();
  assert.ok(site.clock.now() - begun < 1_000, "the healthy worker has waited");
});

siteTest("a pull request expires in time while its consumer waits for a receiver", SMALL, async (site) => {
  const node = site.leader ?? assert.fail("no leader");
  const control = await fill(node);
  await reader(node, "slow", new Promise(() => {}));
  await KINDS["pull consumers"]?.(control, "slow");
  await control.subscribe("late");
  await site.sleep(100);
  await control.publish("$JS.API.CONSUMER.MSG.NEXT.S.slow", `{"batch":1,"expires":200000000}`, { reply: "late" });
  const begun = site.clock.now();
  assert.match((await control.next("late")).headers, /408 Request Timeout/);
  assert.ok(site.clock.now() - begun < 300);
});

for (const [operation, nodes] of [["DIRECT.GET", 1], ["DIRECT.GET", 3], ["STREAM.MSG.GET", 1]] as const) {
  siteTest(
    `each ${operation} on ${nodes} node(s) waits until the output has room`,
    { ...SMALL, nodes },
    async (site) => {
      const control = await client(site.leader ?? assert.fail("no leader"));
      const node = site.nodes.find((each) => each !== site.leader) ?? site.leader ?? assert.fail("no leader");
      await create(control, "S", { allow_direct: true });
      const opened = Promise.withResolvers<void>();
      for (const i of NUMBERS) await put(control, "S.x", "", payloadOf(i).repeat(9));
      const readers = await Promise.all(NUMBERS.map((i) => reader(node, `r${i}`, opened.promise)));
      const asking = await client(node);
      for (const i of NUMBERS) await asking.publish(`$JS.API.${operation}.S`, `{"seq":${i + 1}}`, { reply: `r${i}` });
      await site.sleep(1_000);
      const pending = (await pendingBytes(node)).reduce((sum, each) => sum + each);
      assert.ok(pending > MB && pending < 10 * MB, `${pending} bytes wait`);
      opened.resolve();
      for (const [i, nats] of readers.entries()) {
        const { payload } = await nats.next();
        assert.ok(
          (operation === "DIRECT.GET" ? payload : atob(JSON.parse(payload).message.data)) === payloadOf(i).repeat(9),
        );
      }
    },
  );
}
