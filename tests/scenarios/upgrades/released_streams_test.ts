/** The streams, consumers and MQTT state that released builds stored open whole, and continue where they were. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Objm } from "@nats-io/obj";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import { nameOf, type Release, releasesWith } from "../../../scripts/releases.ts";
import { adminClientOf } from "../../support/admin_client.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { connectDevice } from "../../support/mqtt/mqtt_clients.ts";
import { freePorts } from "../../support/ports.ts";
import { unpackSample } from "../../support/releases.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const PATIENT = { timeout: TEST_TIMEOUT };
const CLUSTER = ["n0", "n1", "n2"];
const ACCOUNTS = `accounts {
  ANN { jetstream: enabled, users: [{ user: ann, password: p }] }
  BOB { jetstream: enabled, users: [{ user: bob, password: p }] }
}`;

const digest = (data: string | Uint8Array) => createHash("sha256").update(data).digest("hex").slice(0, 16);
const upTo = (last: number) => Array.from({ length: last }, (_, i) => i + 1);

/** Starts one server per name, on the folder `<prefix>-<name>`, and returns the first one's URLs. */
function launch(fixture: Scenario, prefix: string, names: readonly string[], more = "") {
  const free = freePorts(9);
  const [clients, routes, mqtt] = [free.slice(0, 3), free.slice(3, 6), free.slice(6)];
  const urls = routes.map((port) => `"nats://127.0.0.1:${port}"`);
  for (const [i, name] of names.entries()) {
    const text = [
      `server_name: ${name}\nlisten: 127.0.0.1:${clients[i]}`,
      `jetstream { store_dir: ${prefix}-${name}${name === "encrypted" ? ', key: "shop-key"' : ""} }`,
      names.length > 1 ? `cluster { name: shop, listen: 127.0.0.1:${routes[i]}, routes: [${urls}] }` : "",
      prefix === "mqtt" || prefix === "copies" ? `mqtt { listen: 127.0.0.1:${mqtt[i]} }` : "",
      more,
    ];
    Deno.writeTextFileSync(`${fixture.folder}/${name}.conf`, text.join("\n"));
    fixture.launch(["-c", `${name}.conf`]);
  }
  return { url: `nats://127.0.0.1:${clients[0]}`, mqttUrl: `mqtt://127.0.0.1:${mqtt[0]}` };
}

async function open(fixture: Scenario, url: string, user?: string): Promise<NatsConnection> {
  const login = user === undefined ? {} : { user, pass: "p" };
  const nc = await connect({
    servers: url,
    waitOnFirstConnect: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
    ...login,
  });
  fixture.closeAtEnd(nc);
  await eventually(() => jetstreamManager(nc, { timeout: 2_000 }).catch(() => undefined), "JetStream");
  return nc;
}

/** Returns the count, the last sequence and a digest of the messages of each stream, as the samples have recorded them. */
async function contentsOf(nc: NatsConnection, third: "colour" | "time"): Promise<Record<string, unknown[]>> {
  const { streams } = await jetstreamManager(nc, PATIENT);
  const contents: Record<string, unknown[]> = {};
  for await (const { config: { name }, state } of streams.list()) {
    const rows: unknown[] = [];
    for (let seq = 0; rows.length < state.messages;) {
      const found = await streams.getMessage(name, { seq: seq + 1, next_by_subj: ">" } as { seq: number });
      assert.ok(found, `${name} ends after ${seq}`);
      seq = found.seq;
      rows.push([
        seq,
        found.subject,
        third === "time" ? found.timestamp : found.header?.get("Colour") ?? "",
        digest(found.data),
      ]);
    }
    contents[name] = [state.messages, state.last_seq, digest(JSON.stringify(rows))];
  }
  return contents;
}

function recorded({ folder }: Scenario, file: string, setup: string) {
  const all = JSON.parse(Deno.readTextFileSync(`${folder}/${file}`))[setup];
  const streams = Object.entries<Record<string, unknown>>(all).filter(([, each]) => each["count"] !== undefined);
  const contents = streams.map(([name, { count, last, messages }]) => [name, [count, last, messages]]);
  return { contents: Object.fromEntries(contents), object: all.object };
}

/** Asserts that a consumer delivers these sequences, and has no others left. */
async function assertDelivers(nc: NatsConnection, stream: string, name: string, wanted: number[], isAcked = true) {
  const consumer = await jetstream(nc, PATIENT).consumers.get(stream, name);
  const got = new Set<number>();
  while (got.size < wanted.length) {
    const message = await consumer.next({ expires: TEST_TIMEOUT });
    assert.ok(message, `${name} has delivered only ${[...got]}`);
    got.add(message.seq);
    if (isAcked) await message.ackAck(PATIENT);
  }
  assert.deepEqual([...got].sort((a, b) => a - b), wanted);
  const { num_pending: undelivered, num_ack_pending: pending } = await consumer.info();
  if (isAcked) assert.deepEqual([undelivered, pending], [0, 0]);
}

function testStreams(release: Release, setup: string, names: readonly string[]): void {
  scenario(`streams, a bucket and an object of ${nameOf(release)} open: ${setup}`, async (fixture) => {
    unpackSample(release, fixture.folder, "streams.json", ...names.map((name) => `js-${name}`));
    const nc = await open(fixture, launch(fixture, "js", names).url);
    const { contents, object } = recorded(fixture, "streams.json", setup);
    assert.deepEqual(await contentsOf(nc, "colour"), contents);
    assert.equal(digest(await (await new Objm(nc).open("files")).getBlob("big") ?? ""), object);
    await assertDelivers(nc, "plain", "reader", upTo(120).filter((n) => n === 7 || n > 51));
    await assertDelivers(nc, "events", "zero", upTo(120).filter((n) => n % 3 === 0).slice(-20));
    await assertDelivers(nc, "jobs", "worker", upTo(120).filter((n) => n > 60 || n % 10 === 0));
    const js = jetstream(nc, PATIENT);
    assert.equal((await js.publish("shop.plain", "again", { msgID: "id-100" })).duplicate, true);
    assert.equal((await js.publish("shop.plain", "next")).seq, 121);
  });
}

for (const release of releasesWith("streams")) testStreams(release, "killed", ["killed"]);
for (const release of releasesWith("clustered streams")) testStreams(release, "three", CLUSTER);

for (const release of releasesWith("accounts")) {
  for (const [setup, names] of [["killed", ["killed"]], ["three", CLUSTER]] as const) {
    scenario(`compacted, compressed and ordered streams of ${nameOf(release)} open: ${setup}`, async (fixture) => {
      unpackSample(release, fixture.folder, "features.json", ...names.map((name) => `more-${name}`));
      const { url } = launch(fixture, "more", names, ACCOUNTS);
      for (const user of ["ann", "bob"]) {
        const nc = await open(fixture, url, user);
        assert.deepEqual(await contentsOf(nc, "time"), recorded(fixture, "features.json", `${setup} ${user}`).contents);
        await assertDelivers(nc, "keyed", "worker", [2, 3], false);
        const increment = headers();
        increment.set("Nats-Incr", "+2");
        const reply = await nc.request("sums.a", "", { headers: increment, ...PATIENT });
        assert.equal(reply.json<{ val: string }>().val, "100000000000000000001");
      }
    });
  }
}

const TOPICS = ["shop/hall/temp", "shop/v1.2/a b", "shop//Tür"];
const READINGS = Array.from({ length: 30 }, (_, i) => `${TOPICS[i % 3]} ${i}`);

for (const release of releasesWith("mqtt")) {
  for (const names of [["killed"], ["encrypted"], CLUSTER, ["restored"]]) {
    scenario(`MQTT sessions and committed acks of ${nameOf(release)} open: ${names}`, async (fixture) => {
      const isRestored = names.includes("restored");
      unpackSample(release, fixture.folder, ...isRestored ? ["mqtt.backup"] : names.map((name) => `mqtt-${name}`));
      const { url, mqttUrl } = launch(fixture, "mqtt", names);
      const nc = await open(fixture, url);
      if (isRestored) await adminClientOf(url)("restore", `${fixture.folder}/mqtt.backup`);
      for (const [clientId, protocolVersion] of [["old", 4], ["new", 5]] as const) {
        const options = { clientId, protocolVersion, clean: false };
        const device = await eventually(() => connectDevice(fixture, mqttUrl, options).catch(() => undefined), "MQTT");
        assert.deepEqual([device.sessionPresent, await device.take(READINGS.length)], [true, READINGS]);
      }
      const viewer = await connectDevice(fixture, mqttUrl);
      await viewer.client.subscribeAsync("shop/#", { qos: 1 });
      assert.deepEqual((await viewer.take(3)).sort(), READINGS.slice(-3).sort());
      // 2, 4 and 6 wait for `slow`, and 3 has reached the `max_deliver` of `fast`.
      assert.equal((await (await jetstreamManager(nc, PATIENT)).streams.info("jobs")).state.messages, 4);
      await assertDelivers(nc, "jobs", "slow", [2, 4, 6]);
    });
  }
}

async function textsOf(nc: NatsConnection, stream: string): Promise<string[]> {
  const { streams } = await jetstreamManager(nc, PATIENT);
  const { first_seq: first, last_seq: last } = (await streams.info(stream)).state;
  const found = await Promise.all(upTo(last).slice(first - 1).map((seq) => streams.getMessage(stream, { seq })));
  return found.flatMap((message) => message?.string() ?? []);
}

const TEXTS = upTo(9).map((n) => `shop ${n}`);

for (const release of releasesWith("copies")) {
  // In `clock`, the clock stepped by twenty years after four readings, whose `max_age` of fifteen years ends in 2041.
  for (const names of [["killed"], ["clock"], CLUSTER]) {
    scenario(`copies, commands and clock steps of ${nameOf(release)} open: ${names}`, async (fixture) => {
      unpackSample(release, fixture.folder, ...names.map((name) => `copies-${name}`));
      const { url, mqttUrl } = launch(fixture, "copies", names);
      const nc = await open(fixture, url);
      await jetstream(nc, PATIENT).publish("jobs.a", "shop 9");
      await eventually(async () => (await textsOf(nc, "mirror")).length >= 9 || undefined, "the ninth copy");
      const properties = { sessionExpiryInterval: 0xffffffff };
      const options = { clientId: "pump", protocolVersion: 5, clean: false, properties } as const;
      const pump = await eventually(() => connectDevice(fixture, mqttUrl, options).catch(() => undefined), "MQTT");
      assert.deepEqual(await pump.take(8), TEXTS.slice(0, 8).map((text) => `commands/pump ${text}`));
      assert.deepEqual(
        await Promise.all(["jobs", "archive", "mirror", "readings"].map((stream) => textsOf(nc, stream))),
        [TEXTS.slice(3), TEXTS, TEXTS, TEXTS.slice(0, 8)],
      );
    });
  }
}
