/** A payload reaches no reader to whom its subject is denied, on whichever subject it travels. */
import assert from "node:assert/strict";
import { jetstream } from "@nats-io/jetstream";
import { createInbox, headers, type NatsConnection } from "@nats-io/transport-node";
import { adminClientOf } from "../../support/admin_client.ts";
import { eventually } from "../../support/deadline.ts";
import { api, PATIENT, startSite, watch } from "../../support/nats/permission_site.ts";
import { scenario } from "../../support/scenario.ts";

const USERS = `authorization { users: [
  { user: admin, password: p }
  { user: dashboard, password: p }
  { user: logger, password: p, permissions: { subscribe: { deny: ["secret.>", "_STAN.raft.>"] } } }
  { user: listed, password: p, permissions: { subscribe: ["$MQTT.>", "public.>"] } }
] }
streaming { username: admin, password: p }`;
const ACCESS = "user dashboard\ntopic read #\ntopic deny secret/#\nuser admin\ntopic readwrite #\n";

/** The payload of each subject, which no compression hides, as it is and at each offset of Base64. */
const PAYLOADS = { secret: "Zq8xK3vN7pLw2Rt9Yb5c", public: "Hj4mD6sF1gUe0Oa7Wi3n" };
const formsOf = (payload: string) => [payload, ...[0, 1, 2].map((i) => btoa(payload.slice(i)).slice(0, 16))];

type Kind = keyof typeof PAYLOADS;

/** Makes the server send the payload on every path. */
async function readEverywhere(nc: NatsConnection, kind: Kind, run: (...args: string[]) => Promise<unknown>) {
  for (const inbox of [() => createInbox(), () => createInbox("replies")]) {
    const ask = async (subject: string, payload: string) => {
      const reply = inbox();
      const replies = await watch(nc, reply);
      nc.publish(`$JS.API.${subject}`, payload, { reply });
      await eventually(() => replies[0], subject);
    };
    await ask(`STREAM.MSG.GET.${kind}`, '{"seq":1}');
    for (const options of ["", ',"no_hdr":true', ',"batch":2']) await ask(`DIRECT.GET.${kind}`, `{"seq":1${options}}`);
    await ask(`DIRECT.GET.${kind}.${kind}.pin`, "");
    const { name } = await api(nc, `CONSUMER.CREATE.${kind}`, {
      stream_name: kind,
      config: { ack_policy: "explicit" },
    });
    await ask(`CONSUMER.MSG.NEXT.${kind}.${name}`, "1");
    for (const subject of [`CONSUMER.CREATE.${kind}`, `STREAM.SNAPSHOT.${kind}`]) {
      const to = { deliver_subject: inbox() };
      const seen = await watch(nc, to.deliver_subject);
      await api(nc, subject, subject.startsWith("STREAM") ? to : { stream_name: kind, config: to });
      await eventually(() => seen[0], subject);
    }
  }
  const retained = headers();
  retained.set("Mqtt-Retain", "true");
  await nc.request(`$MQTT.publish.${kind}.door`, PAYLOADS[kind], { headers: retained, ...PATIENT });
  if (kind === "secret") {
    const config = { deliver_subject: createInbox(), filter_subject: "r.secret.door" };
    const seen = await watch(nc, config.deliver_subject);
    await api(nc, "CONSUMER.CREATE.$MQTT_broker", { stream_name: "$MQTT_broker", config });
    await eventually(() => seen[0], "the broker's record");
  }
  const admin = (command: string, request: object) =>
    nc.request(`_STAN.admin.test-cluster.${command}`, JSON.stringify(request), PATIENT);
  await admin("retained.message", { topic: `${kind}/door` });
  await admin("channel.messages", { channel: `$JS.${kind}`, view: "messages" });
  await run("read", `${kind}.one.channel`, "--all", "--count", "1");
  await run("pub", `${kind}.one.channel`, PAYLOADS[kind]);
}

for (const count of [1, 3]) {
  scenario(`deny lists and access files withhold a payload on every path: ${count} nodes`, async (fixture) => {
    Deno.writeTextFileSync(`${fixture.folder}/access`, ACCESS);
    const nodes = startSite(fixture, count, USERS, "acl_file: access");
    const admin = await nodes[0]!.nats("admin");
    for (const kind of ["secret", "public"] as const) {
      await api(admin, `STREAM.CREATE.${kind}`, { name: kind, subjects: [`${kind}.*`], allow_direct: true });
      await api(admin, `STREAM.CREATE.${kind}1`, { name: `${kind}1`, subjects: [`${kind}.one.channel`] });
      for (const subject of ["pin", "one.channel"]) {
        await jetstream(admin, PATIENT).publish(`${kind}.${subject}`, PAYLOADS[kind]);
      }
    }
    const readers = await Promise.all(nodes.map(async (node) => {
      const dashboard = await node.mqtt("dashboard");
      await dashboard.client.subscribeAsync(["#", "_INBOX/#", "replies/#"]);
      const listed = await node.nats("listed");
      const seen = [await watch(await node.nats("logger"), ">"), await watch(listed, "$MQTT.>")];
      return () => [...seen, dashboard.inbox.map(({ topic, payload }) => `${topic} ${payload}`)];
    }));
    const hasEnded = async (end: string) => {
      await admin.request(`$MQTT.publish.public.${end}`, "", PATIENT);
      return readers.every((reader) => reader().every((seen) => seen.some((line) => line.includes(end)))) || undefined;
    };
    await eventually(() => hasEnded("subscribed"), "the subscriptions");
    const run = (...args: string[]) => adminClientOf(nodes[0]!.url)(...args, "-user", "admin", "-pass", "p");
    for (const kind of ["secret", "public"] as const) await readEverywhere(admin, kind, run);
    await run("backup", `${fixture.folder}/backup`);
    await eventually(() => hasEnded("finished"), "the last message");
    const having = (kind: Kind, seen: string[]) =>
      seen.filter((line) => formsOf(PAYLOADS[kind]).some((form) => line.includes(form))).map((line) =>
        line.slice(0, 90)
      );
    for (const reader of readers) {
      assert.deepEqual(reader().flatMap((seen) => having("secret", seen)), []);
      // Each of the eight paths with both inboxes, the request to the broker, two commands, a subscription, a backup.
      assert.ok(having("public", reader()[0]!).length >= 21, `${having("public", reader()[0]!).length} paths`);
      assert.ok(reader().every((seen) => having("public", seen).length > 0));
    }
  });
}

scenario("an MQTT filter that begins with a wildcard gets no reply to another client", async (fixture) => {
  const [node] = startSite(fixture, 1, USERS);
  const [admin, dashboard] = [await node!.nats("admin"), await node!.mqtt("admin")];
  await dashboard.client.subscribeAsync(["#", "+/+/+"]);
  await api(admin, "STREAM.CREATE.S", { name: "S", subjects: ["s.*"] });
  admin.subscribe("$service", { callback: (_error, message) => void message.respond("of a client") });
  await admin.request("$service", "", PATIENT);
  admin.publish("$JS.API.STREAM.INFO.S", "", { reply: "replies.of.server" });
  await admin.request("$MQTT.publish.end", "", PATIENT);
  assert.deepEqual(await dashboard.take(1), ["end "]);
});

scenario("a user makes no copy of a denied payload, and gets no backup that looks complete", async (fixture) => {
  const [node] = startSite(fixture, 1, USERS);
  const [admin, logger, device] = [await node!.nats("admin"), await node!.nats("logger"), await node!.mqtt("logger")];
  await api(admin, "STREAM.CREATE.S", { name: "S", subjects: ["secret.*", "public.*"], allow_msg_schedules: true });
  await admin.request("secret.pin", PAYLOADS.secret, PATIENT);
  const createConsumer = (filter?: string) => {
    const config = {
      ack_policy: "explicit",
      max_deliver: 1,
      filter_subject: filter,
      metadata: { "nss.dead_letter": "dead" },
    };
    return api(logger, "CONSUMER.CREATE.S", { stream_name: "S", config });
  };
  for (const filter of [undefined, "*.pin", "secret.pin"]) await assert.rejects(createConsumer(filter), /may not read/);
  await createConsumer("public.*");

  const schedule = {
    "Nats-Schedule": "@every 1h",
    "Nats-Schedule-Target": "public.copy",
    "Nats-Schedule-Source": "secret.pin",
  };
  const block = headers();
  for (const [name, value] of Object.entries(schedule)) block.set(name, value);
  assert.match((await logger.request("public.s", "", { headers: block, ...PATIENT })).string(), /may not read/);
  const properties = { userProperties: schedule };
  await assert.rejects(device.client.publishAsync("public/s", "", { qos: 1, properties }), /Not authorized/);

  const ends = await watch(logger, "$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.S");
  const chunks = new Set<string>();
  logger.subscribe("_INBOX.backup", {
    callback: (_, chunk) => void chunks.add(`${chunk.headers?.code} ${chunk.data.length}`),
  });
  await api(logger, "STREAM.SNAPSHOT.S", { deliver_subject: "_INBOX.backup" });
  await eventually(() => ends[0], "the end of the backup");
  assert.deepEqual([...chunks], ["403 0"], "only the error arrives");
  await fixture.servers[0]!.line(/a reply with "secret.pin" is withheld/);
});
