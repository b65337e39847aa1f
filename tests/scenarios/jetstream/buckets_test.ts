/** Indexed streams, and the KV buckets and object stores that the official clients build on them. */
import assert from "node:assert/strict";
import {
  AckPolicy,
  DeliverPolicy,
  DiscardPolicy,
  jetstream,
  jetstreamManager,
  RetentionPolicy,
} from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, createInbox, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { takeAll } from "../../support/jetstream/jetstream_restart.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const ARGS = ["-js", "-store", "file", "-dir", "data"];

async function connected(fixture: Scenario, servers: string): Promise<NatsConnection> {
  const nc = await connect({ servers, maxReconnectAttempts: -1, reconnectTimeWait: 100 });
  fixture.finally(() => nc.close());
  return nc;
}

async function keysOf(bucket: { keys(): Promise<AsyncIterable<string>> }): Promise<string[]> {
  return (await Array.fromAsync(await bucket.keys())).sort();
}

scenario("keys and objects are the same after a standalone server was killed", async (fixture) => {
  const { server, url } = await fixture.server(ARGS);
  const nc = await connected(fixture, url);
  const bucket = await new Kvm(nc).create("prices", { history: 2 });
  for (const value of ["1", "2", "3"]) await bucket.put("tea", value);
  await bucket.put("milk", "1");
  await bucket.put("rum", "9");
  await bucket.delete("milk");
  await bucket.purge("rum");
  await assert.rejects(bucket.update("tea", "4", 1), /wrong last sequence: 3/);
  const objects = await new Objm(nc).create("files");
  const data = crypto.getRandomValues(new Uint8Array(50_000));
  await objects.putBlob({ name: "noise", options: { max_chunk_size: 10_000 } }, data);
  const look = async () => {
    assert.deepEqual(await keysOf(bucket), ["tea"]);
    const history = await Array.fromAsync(await bucket.history({ key: "tea" }));
    assert.deepEqual(history.map((entry) => [entry.revision, entry.string()]), [[2, "2"], [3, "3"]]);
    assert.equal((await bucket.get("milk"))?.operation, "DEL");
    assert.deepEqual(await objects.getBlob("noise"), data);
    const { values, history: kept } = await bucket.status();
    assert.deepEqual([values, kept], [5, 2]);
  };
  await look();
  await server.kill();
  await fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...ARGS]).ready();
  await eventually(() => bucket.get("tea").catch(() => undefined), "the bucket");
  await look();
  assert.equal(await bucket.update("tea", "4", 3), 8);
});

scenario("a bucket's watcher gets each change at once", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const bucket = await new Kvm(await connected(fixture, url)).create("lamps");
  await bucket.put("hall", "on");
  const watch = await bucket.watch();
  const heard: string[] = [];
  const listening = (async () => {
    for await (const { key, operation } of watch) {
      heard.push(`${key} ${operation}`);
      if (heard.length === 3) return;
    }
  })();
  await eventually(() => heard.length === 1 || undefined, "the present state");
  await bucket.put("hall", "off");
  await bucket.delete("hall");
  await listening;
  assert.deepEqual(heard, ["hall PUT", "hall PUT", "hall DEL"]);
});

scenario("a stream captures subjects, and its consumers filter them", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  await manager.streams.add({ name: "orders", subjects: ["orders.*.*"], max_msgs: 5, discard: DiscardPolicy.New });
  for (const to of ["de.1", "fr.1", "de.2", "it.1", "de.1"]) await js.publish(`orders.${to}`, to);
  await assert.rejects(js.publish("orders.de.3"), /maximum messages exceeded/);
  const { state } = await manager.streams.info("orders", { subjects_filter: "orders.de.*" });
  assert.deepEqual([state.messages, state.num_subjects], [5, 4]);
  assert.deepEqual(state.subjects, { "orders.de.1": 2, "orders.de.2": 1 });
  const taken = async (name: string, config: object) => {
    await manager.consumers.add("orders", { durable_name: name, ack_policy: AckPolicy.Explicit, ...config });
    const consumer = await js.consumers.get("orders", name);
    const { num_pending: pending } = await consumer.info();
    const messages = await takeAll(await consumer.fetch({ max_messages: pending, expires: 5_000 }));
    return messages.map(({ seq, subject, info }) => `${seq} ${subject} ${info.pending}`);
  };
  assert.deepEqual(await taken("german", { filter_subject: "orders.de.>" }), [
    "1 orders.de.1 2",
    "3 orders.de.2 1",
    "5 orders.de.1 0",
  ]);
  const newest = { filter_subject: "orders.*.1", deliver_policy: DeliverPolicy.LastPerSubject };
  assert.deepEqual(await taken("newest", newest), ["2 orders.fr.1 2", "4 orders.it.1 1", "5 orders.de.1 0"]);
  assert.equal((await manager.streams.purge("orders", { filter: "orders.de.1" })).purged, 2);
  assert.equal((await manager.streams.getMessage("orders", { last_by_subj: "orders.de.*" }))?.seq, 3);
});

scenario("a channel and an indexed stream do not interfere", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const manager = await jetstreamManager(await connected(fixture, url));
  const client = await fixture.client(url, "old");
  await client.publishMany("orders.old", 1);
  await assert.rejects(manager.streams.add({ name: "all", subjects: ["orders.>"] }), /channel "orders.old"/);
  await manager.streams.add({ name: "new", subjects: ["orders.new.>"] });
  await assert.rejects(client.publishMany("orders.new.1", 1), /JetStream stream "new" takes what is published there/);
  await assert.rejects(client.subscribe("orders.new.1"), /JetStream stream "new" takes what is published there/);
  await assert.rejects(client.subscribe("$JS.new"), /which is no channel/);
});

scenario("acks remove a work queue's messages, and the others survive a kill", async (fixture) => {
  const { server, url } = await fixture.server(ARGS);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  await manager.streams.add({ name: "jobs", subjects: ["jobs.*"], retention: RetentionPolicy.Workqueue });
  await manager.consumers.add("jobs", { durable_name: "w", ack_policy: AckPolicy.Explicit, ack_wait: 2_000_000_000 });
  for (let i = 1; i <= 6; i++) await js.publish(`jobs.${i % 2}`, String(i));
  const consumer = await js.consumers.get("jobs", "w");
  const taken = await takeAll(await consumer.fetch({ max_messages: 5, expires: 5_000 }));
  for (const message of taken.filter(({ seq }) => seq !== 2)) assert.ok(await message.ackAck());
  const contents = async () => {
    const { state } = await manager.streams.info("jobs", { deleted_details: true });
    return [state.messages, state.first_seq, state.deleted];
  };
  assert.deepEqual(await contents(), [2, 2, [3, 4, 5]]);
  await server.kill();
  await fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...ARGS]).ready();
  await eventually(() => manager.streams.info("jobs").catch(() => undefined), "the stream");
  assert.deepEqual(await contents(), [2, 2, [3, 4, 5]]);
  const left = await takeAll(await consumer.fetch({ max_messages: 2, expires: 60_000 }));
  assert.deepEqual(left.map(({ seq }) => seq).sort(), [2, 6]);
});

scenario("a stream transforms subjects, republishes to core subscribers, and limits its consumers", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  const { config } = await manager.streams.add({
    name: "orders",
    subjects: ["orders.*"],
    metadata: { team: "sales" },
    subject_transform: { src: "orders.*", dest: "sales.{{wildcard(1)}}" },
    republish: { src: ">", dest: "copy.>" },
    consumer_limits: { max_ack_pending: 7 },
  });
  assert.equal(config.metadata?.team, "sales");
  const copies = nc.subscribe("copy.>", { max: 2 });
  for (const text of ["1", "2"]) await js.publish("orders.de", text);
  const heard = await Array.fromAsync(copies, (copy) => {
    const told = ["Nats-Stream", "Nats-Subject", "Nats-Sequence", "Nats-Last-Sequence"];
    return [copy.subject, copy.string(), ...told.map((name) => copy.headers?.get(name))].join(" ");
  });
  assert.deepEqual(heard, ["copy.sales.de 1 orders sales.de 1 0", "copy.sales.de 2 orders sales.de 2 1"]);
  assert.equal((await manager.streams.getMessage("orders", { last_by_subj: "sales.de" }))?.seq, 2);
  const consumer = await manager.consumers.add("orders", { name: "c", ack_policy: AckPolicy.Explicit });
  assert.equal(consumer.config.max_ack_pending, 7);
  const greedy = { name: "d", ack_policy: AckPolicy.Explicit, max_ack_pending: 8 };
  await assert.rejects(manager.consumers.add("orders", greedy), /exceeds system limit of 7/);
});

scenario("a paused consumer gets nothing until the pause ends", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  await manager.streams.add({ name: "jobs", subjects: ["jobs.*"] });
  await manager.consumers.add("jobs", { durable_name: "w", ack_policy: AckPolicy.Explicit });
  const js = jetstream(nc);
  await js.publish("jobs.a", "1");
  const { paused } = await manager.consumers.pause("jobs", "w", new Date(Date.now() + 3_600_000));
  assert.ok(paused && (await manager.consumers.info("jobs", "w")).paused);
  const consumer = await js.consumers.get("jobs", "w");
  const next = consumer.next({ expires: 60_000 });
  const end = Date.now() + 500;
  await manager.consumers.pause("jobs", "w", new Date(end));
  assert.equal((await next)?.seq, 1);
  // The two processes' clocks may differ by a few milliseconds.
  assert.ok(Date.now() > end - 20, `it came ${end - Date.now()} ms early`);
  assert.equal((await manager.consumers.resume("jobs", "w")).paused, false);
  assert.equal((await manager.consumers.info("jobs", "w")).paused, undefined);
});

scenario("a message expires by its own TTL, also after a kill", async (fixture) => {
  const { server, url } = await fixture.server(ARGS);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  const options = { name: "notes", subjects: ["notes.*"], allow_msg_ttl: true, max_msgs_per_subject: 1 };
  await manager.streams.add(options as Parameters<typeof manager.streams.add>[0]);
  await js.publish("notes.long", "1", { ttl: "1h" });
  await js.publish("notes.short", "2", { ttl: "2s" });
  await js.publish("notes.ever", "3");
  await assert.rejects(js.publish("notes.odd", "4", { ttl: "soon" }), /invalid per-message TTL/);
  await server.kill();
  await fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...ARGS]).ready();
  const left = async () => {
    const info = await manager.streams.info("notes", { subjects_filter: ">" }).catch(() => undefined);
    return Object.keys(info?.state.subjects ?? {}).sort();
  };
  await eventually(async () => (await left()).length === 2 || undefined, "the end of a message");
  assert.deepEqual(await left(), ["notes.ever", "notes.long"]);
});

scenario("a bucket's watcher learns of an expired value once, also after a kill", async (fixture) => {
  const { server, url } = await fixture.server(ARGS);
  const nc = await connected(fixture, url);
  const bucket = await new Kvm(nc).create("sessions", { ttl: 1_500, markerTTL: 60_000, history: 5 });
  const seen: string[] = [];
  const watched = await bucket.watch();
  void (async () => {
    for await (const { key, operation } of watched) seen.push(`${operation} ${key}`);
  })();
  const js = jetstream(nc);
  await js.publish("$KV.sessions.owner", "1", { ttl: "never" });
  await bucket.put("guest", "2");
  await eventually(() => seen.length >= 3 || undefined, "the end of a session");
  await server.kill();
  await fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...ARGS]).ready();
  assert.deepEqual(seen.slice(0, 3), ["PUT owner", "PUT guest", "PURGE guest"]);
  // The first client may lose what it publishes while it reconnects.
  const another = await connected(fixture, url);
  const same = await new Kvm(another).open("sessions");
  assert.equal((await jetstream(another).publish("$KV.sessions.new", "3")).seq, 4);
  assert.equal((await same.get("owner"))?.string(), "1");
  // The marker expires with the bucket's TTL too, so a slow start finds none.
  assert.equal((await same.get("guest"))?.operation ?? "PURGE", "PURGE");
});

scenario("direct gets return single messages, or batches that end with a status", async (fixture) => {
  const { url } = await fixture.server(["-js"]);
  const nc = await connected(fixture, url);
  const manager = await jetstreamManager(nc);
  const js = jetstream(nc);
  const bounds = { max_msgs_per_subject: 2, allow_direct: true };
  await manager.streams.add({ name: "rooms", subjects: ["rooms.*"], ...bounds });
  for (const room of ["a", "b", "a", "c", "b"]) await js.publish(`rooms.${room}`, room);
  const get = async (request: object) => {
    const inbox = createInbox();
    const responses = nc.subscribe(inbox, { timeout: 5_000 });
    nc.publish("$JS.API.DIRECT.GET.rooms", JSON.stringify(request), { reply: inbox });
    const heard: string[] = [];
    for await (const { headers: told } of responses) {
      heard.push(told!.code > 0 ? String(told!.code) : told!.get("Nats-Sequence"));
      if (told!.code > 0 || !told!.has("Nats-Num-Pending")) return heard.join(" ");
    }
  };
  assert.equal(await get({ last_by_subj: "rooms.b" }), "5");
  assert.equal(await get({ next_by_subj: "rooms.*", seq: 4 }), "4");
  assert.equal(await get({ last_by_subj: "rooms.d" }), "404");
  assert.equal(await get({ batch: 2, seq: 2 }), "2 3 204");
  assert.equal(await get({ batch: 9, seq: 2, next_by_subj: "rooms.b" }), "2 5 204");
  assert.equal(await get({ multi_last: ["rooms.a", "rooms.b"] }), "3 5 204");
  assert.equal(await get({ multi_last: ["rooms.>"], up_to_seq: 4 }), "2 3 4 204");
  assert.equal(await get({ multi_last: ["x"] }), "404");
  assert.equal(await get({ batch: 2 }), "408");
});

for (const store of ["memory", "file"]) {
  scenario(`replaced values free their disk space, next to one that stays: ${store}`, async (fixture) => {
    const args = ["-js", "-store", store, "-dir", "data", "-m", "-1", "-file_slice_max_msgs", "300"];
    const { server, url } = await fixture.server(args);
    const nc = await connected(fixture, url);
    const bucket = await new Kvm(nc).create("gauges");
    await bucket.put("name", "boiler");
    const value = new Uint8Array(10_000).fill(7);
    for (let i = 0; i < 50; i++) {
      await Promise.all(Array.from({ length: 40 }, (_, n) => bucket.put(`gauge.${n % 20}`, value)));
    }
    const page = `${await server.monitorUrl()}/streaming/channelsz?channel=$JS.KV_gauges`;
    const held = async () => (await (await fetch(page)).json()).bytes;
    assert.ok(await held() > 0);
    await eventually(async () => await held() < 9_000_000 || undefined, "less than 20 MB");
    const look = async () => {
      assert.equal((await bucket.get("name"))?.string(), "boiler");
      assert.deepEqual(Uint8Array.from((await bucket.get("gauge.7"))!.value), value);
      assert.equal((await keysOf(bucket)).length, 21);
    };
    await look();
    if (store === "memory") return;
    await server.kill();
    await fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, ...args]).ready();
    await eventually(() => bucket.get("name").catch(() => undefined), "the bucket");
    await look();
  });
}
