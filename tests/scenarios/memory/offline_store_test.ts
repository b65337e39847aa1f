/** A standalone server whose streams and consumers exceed its memory before any message is indexed. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { addConsumer, client, create, LARGE, put, SMALL } from "./support.ts";

/** A consumer with these filters counts for about 1 MB. */
const filtersOf = (stream: string) => Array.from({ length: 100 }, (_, i) => `${stream}.${i}${".x".repeat(38)}`);
const ENCRYPTED = { ...LARGE, config: "streaming { encrypt: true, encryption_key: secret }" };
const ACCOUNTS = {
  ...LARGE,
  config: `no_auth_user: a, system_account: SYS, streaming { user: a, password: p }
    accounts {
      A { jetstream: enabled, users: [{ user: a, password: p }] }
      B { jetstream: enabled, users: [{ user: b, password: p }] }
      C { users: [{ user: c, password: p }] }
      SYS { users: [{ user: sys, password: p }] }
    }`,
};

async function fill(nats: NatsWire, name: string, megabytes: number): Promise<void> {
  assert.equal(await create(nats, name), undefined);
  for (let i = 0; i < megabytes; i++) {
    assert.equal(await addConsumer(nats, name, `c${i}`, { filter_subjects: filtersOf(name) }), undefined);
  }
}

async function startSmall(site: MqttSite, isClean = false): Promise<void> {
  const node = site.nodes[0]!;
  site.options = { ...site.options, memory: SMALL.memory };
  if (isClean) await node.stop();
  node.kill(true);
  node.start();
  await site.until(() => node.server !== undefined || node.fatal !== undefined);
}

/** The stream K has too many consumers, and the channel-backed stream Z has a message. */
async function shrink(site: MqttSite, megabytes = 25, isClean = false): Promise<NatsWire> {
  const nats = await client(site.leader!);
  await fill(nats, "K", megabytes);
  await create(nats, "Z", { subjects: ["z"] });
  await put(nats, "z");
  await put(nats, "K.a");
  await startSmall(site, isClean);
  return await client(site.nodes[0]!);
}

/** Returns how long the server takes to serve, in seconds. */
async function untilLoaded(site: MqttSite): Promise<number> {
  const start = site.clock.now();
  while (site.leader === undefined) {
    site.awaitsImports = true;
    await site.sleep(250);
  }
  return (site.clock.now() - start) / 1000;
}

async function admin(nats: NatsWire, command: string, request: object = {}) {
  const reply = `admin.${crypto.randomUUID()}`;
  await nats.subscribe(reply);
  await nats.publish(`_STAN.admin.test-cluster.${command}`, JSON.stringify({ offline: true, ...request }), { reply });
  return JSON.parse((await nats.next(reply)).payload);
}

siteTest("an offline store is never shown as empty, and is loaded whole after a minute", LARGE, async (site) => {
  const nats = await shrink(site);
  const node = site.nodes[0]!;
  assert.equal(node.log.count(/^ERR The store is offline: .* stream "K" takes the most.* in 1 min$/), 1);
  for (const subject of ["INFO", "STREAM.INFO.Z", "STREAM.CREATE.N", "STREAM.PURGE.K", "STREAM.DELETE.K.x"]) {
    assert.equal((await nats.api(subject, {})).error.err_code, 10118, subject);
  }
  assert.equal((await nats.api("STREAM.NAMES", { subject: "z" })).error.err_code, 10118);
  assert.equal((await nats.api("STREAM.NAMES", { offset: "x" })).error.err_code, 10025);
  assert.deepEqual((await nats.api("STREAM.NAMES", { offset: 1 })).streams, ["Z"]);
  assert.deepEqual((await nats.api("STREAM.LIST")).missing, ["K", "Z"]);
  await nats.subscribe("got");
  await nats.publish("$JS.API.DIRECT.GET.K", '{"seq":1}', { reply: "got" });
  assert.match((await nats.next("got")).headers, /500 Stream Offline/);
  assert.match((await admin(nats, "channel.ls", { offline: false })).error, /all are offline/);
  assert.match((await admin(nats, "sub.ls")).error, /all are offline/);
  site.awaitsImports = true;
  const statusOf = async (path: string, query = "") =>
    (await node.server!.page(path, new URLSearchParams(query)))!.status;
  for (const path of ["/healthz", "/jsz", "/streaming/channelsz"]) assert.equal(await statusOf(path), 503, path);
  assert.equal(await statusOf("/healthz", "live=1"), 200);
  assert.match((await admin(nats, "doctor.info")).findings[0].remedy, /^Raise the memory limit/);

  assert.ok(Math.abs(await untilLoaded(site) - 60) < 5);
  const { messages, consumer_count: consumers } = (await nats.api("STREAM.INFO.K")).state;
  assert.deepEqual([messages, consumers], [1, 25]);
});

for (const [kind, options] of [["plain", LARGE], ["encrypted", ENCRYPTED]] as const) {
  siteTest(`a deletion brings the rest of the ${kind} store online, and is no loss`, options, async (site) => {
    const nats = await shrink(site, 50, true);
    await site.sleep(100_000);
    assert.equal(site.leader, undefined);
    assert.equal((await nats.api("STREAM.DELETE.K")).success, true);
    assert.ok(await untilLoaded(site) < 10);
    assert.deepEqual((await nats.api("STREAM.NAMES")).streams, ["Z"]);
    assert.equal((await put(nats, "z")).seq, 2);
    assert.equal(site.nodes[0]!.log.count(/^ERR/), 1);
  });
}

siteTest("a deletion on a full disk survives a power loss", LARGE, async (site) => {
  const nats = await shrink(site, 25, true);
  const { files } = site.nodes[0]!;
  const { capacity } = files;
  files.capacity = 0;
  assert.equal((await admin(nats, "channel.rm", { channel: "$JS.K" })).error, undefined);
  files.capacity = capacity;
  await site.nodes[0]!.restart();
  assert.deepEqual((await (await client(site.leader!)).api("STREAM.NAMES")).streams, ["Z"]);
  assert.equal(site.leader!.log.count(/^ERR/), 0);
});

siteTest("connections leave room for an offline store", LARGE, async (site) => {
  await shrink(site);
  await Promise.all(Array.from({ length: 300 }, () => site.nodes[0]!.dial(4222)));
  await site.sleep(100);
  site.awaitsImports = true;
  const { connections } = await site.nodes[0]!.page("/varz");
  assert.ok(connections > 50 && connections < 150, `${connections}`);
});

siteTest("a stop loads nothing of an offline store", LARGE, async (site) => {
  await shrink(site);
  const start = site.clock.now();
  await site.nodes[0]!.stop();
  assert.ok(site.clock.now() - start < 5_000);
  assert.equal(site.nodes[0]!.log.count(/Recovering the state/), 0);
});

siteTest("deleted consumers do not count", LARGE, async (site) => {
  const nats = await client(site.leader!);
  await fill(nats, "K", 25);
  for (let i = 0; i < 12; i++) await nats.api(`CONSUMER.DELETE.K.c${i}`);
  await startSmall(site);
  assert.ok(await untilLoaded(site) < 5);
});

siteTest("a wrong key fails the start before anything can be deleted", ENCRYPTED, async (site) => {
  await fill(await client(site.leader!), "K", 25);
  site.options = { config: ENCRYPTED.config.replace("secret", "other") };
  await startSmall(site);
  assert.match(site.nodes[0]!.fatal!, /encryption key is not the one/);
});

siteTest("an account sees and deletes only its own offline streams", ACCOUNTS, async (site) => {
  const logIn = (user: string) => site.nodes[0]!.nats({ user, pass: "p" });
  await fill(await logIn("a"), "MINE", 0);
  await fill(await logIn("b"), "THEIRS", 25);
  await startSmall(site);
  const [a, b, system] = [await logIn("a"), await logIn("b"), await logIn("sys")];
  assert.deepEqual([(await a.api("STREAM.NAMES")).streams, (await b.api("STREAM.NAMES")).streams], [["MINE"], [
    "THEIRS",
  ]]);
  assert.equal((await a.api("STREAM.DELETE.THEIRS")).error.err_code, 10059);
  assert.equal((await b.api("STREAM.DELETE.MINE")).error.err_code, 10059);
  assert.equal((await (await logIn("c")).api("STREAM.DELETE.MINE")).error.err_code, 10039);
  assert.match((await admin(a, "channel.rm", { channel: "$JS.@B.THEIRS" })).error, /another account's stream/);
  assert.doesNotMatch(JSON.stringify(await admin(a, "channel.ls")), /THEIRS/);
  assert.equal((await admin(system, "channel.ls")).channels.length, 2);
  assert.equal((await b.api("STREAM.DELETE.THEIRS")).success, true);
  await untilLoaded(site);
  assert.equal(await create(b, "THEIRS"), undefined);
});

siteTest("an offline store does not pass to another account", ACCOUNTS, async (site) => {
  await fill(await client(site.leader!), "K", 25);
  site.options = { config: ACCOUNTS.config.replace("A {", "OTHER {") };
  await startSmall(site);
  assert.match(site.nodes[0]!.fatal!, /"A"/);
});

siteTest("pending messages count", LARGE, async (site) => {
  const nats = await client(site.leader!);
  await fill(nats, "K", 25);
  await create(nats, "P");
  await addConsumer(nats, "P", "c", { ack_wait: 3_600e9 });
  for (let i = 0; i < 200; i++) await put(nats, "P.a");
  await nats.subscribe("got");
  await nats.publish("$JS.API.CONSUMER.MSG.NEXT.P.c", "200", { reply: "got" });
  for (let i = 0; i < 200; i++) await nats.next("P.a");
  await startSmall(site, true);
  const { channel } = await admin(await client(site.nodes[0]!), "channel.info", { channel: "$JS.P" });
  assert.deepEqual([channel.subs_count, channel.stream.name], [1, "P"]);
  assert.ok(channel.memory > 90_000 && channel.memory < 100_000, `${channel.memory}`);
});
