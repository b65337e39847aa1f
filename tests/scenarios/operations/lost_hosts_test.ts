/** A hub or an edge host loses its disk. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import {
  admin,
  ALL,
  ask,
  collecting,
  createOutbox,
  edgeConfig,
  HUB,
  order,
  payloadsOf,
  RECONNECT,
  recreateOutbox,
  replaceDisk,
  startDenyingEdge,
  startEdge,
} from "./edge_site.ts";

/** Starts a further server that reaches the edge host through the hub, and collects from it too. */
async function otherCollector(site: MqttSite, domain: string) {
  const config = `jetstream { store_dir: "/data", domain: "${domain}" }, streaming { id: other }
    leafnodes { remotes: [{ url: "nats-leaf://shop:right@10.1.0.1:7422" }] }`;
  const other = await site.startOther("other", config);
  await ask(other, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(RECONNECT);
  return other;
}

const IN_DOMAIN = { config: `${HUB}\njetstream { store_dir: "/data", domain: hub }` };

siteTest("a rebuilt hub collects, and deletes its predecessor's consumer", IN_DOMAIN, async (site) => {
  const { hub, edge } = await collecting(site);
  await replaceDisk(hub);
  await order(edge, "de");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "de");
  assert.equal(await payloadsOf(edge, "OUTBOX"), "");
  assert.equal(hub.log.count(/deleted consumer JS_SRC_\w+ of "OUTBOX"/), 1);
  for (const node of [hub, edge]) assert.deepEqual((await admin(node, "doctor.info")).findings, []);
});

for (const [domain, options] of [["other", IN_DOMAIN], ["", { config: HUB }]] as const) {
  siteTest(`an absent stream of the same name in the domain "${domain}" keeps its messages`, options, async (site) => {
    const { hub, edge } = await collecting(site);
    const other = await otherCollector(site, domain);
    other.kill();
    await order(edge, "de");
    await hub.restart();
    await site.sleep(RECONNECT);
    assert.match((await admin(edge, "doctor.info")).findings[0].remedy, /"nats consumer rm OUTBOX JS_SRC_\S+"/);
    await replaceDisk(other, other.files);
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(other, "ALL"), "de");
  });
}

siteTest("the hub follows a replaced edge host by itself", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  await replaceDisk(edge);
  await createOutbox(edge);
  await order(edge, "de");
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abcde");
});

siteTest("an origin that returns with fewer messages needs one command", { config: HUB }, async (site) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await recreateOutbox(edge, { retention: "limits" });
  const empty = edge.files.afterKill();
  await order(edge, "abc");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.until(async () => await payloadsOf(hub, "ALL") === "abc");
  edge.setClockError(-3_600_000_000_000n);
  await replaceDisk(edge, empty);
  await order(edge, "de");
  await site.sleep(RECONNECT);
  assert.match(
    (await admin(hub, "doctor.info")).findings[0].remedy,
    /"nats-streaming-server source reset ALL OUTBOX --domain shop"/,
  );
  const request = { stream: "ALL", source: "OUTBOX", id: "once" };
  assert.match((await admin(hub, "source.reset", { ...request, domain: "other" })).error, /has no source "OUTBOX" at/);
  assert.equal((await admin(hub, "source.reset", request)).error, undefined);
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abcde");
  assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
  edge.kill();
  assert.equal((await admin(hub, "source.reset", request)).error, undefined, "a repeated request has no effect");
  assert.match((await admin(hub, "source.reset", { ...request, id: "again" })).error, /origin does not reply/);
});

for (const retention of ["workqueue", "limits"]) {
  siteTest(`a crashed hub follows a ${retention} origin whose clock is behind`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await recreateOutbox(edge, { retention });
    await order(edge, "abc");
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
    await site.until(async () => await payloadsOf(hub, "ALL") === "abc");
    hub.kill();
    edge.setClockError(-3_600_000_000_000n);
    await replaceDisk(edge);
    await recreateOutbox(edge, { retention });
    await order(edge, "de-fg");
    // No message is left at the hub's position.
    await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 3 });
    await replaceDisk(hub, hub.files.afterKill());
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(hub, "ALL"), "abcdefg");
    assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
  });
}

for (const [isReplaced, missed] of [[false, 2], [true, 5]] as const) {
  const name = `a source reports what its ${isReplaced ? "new" : "same"} origin has removed during an outage`;
  siteTest(name, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await recreateOutbox(edge, { max_msgs: 3 });
    await order(edge, "abc");
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
    await site.until(async () => await payloadsOf(hub, "ALL") === "abc");
    hub.kill();
    if (isReplaced) {
      edge.setClockError(-3_600_000_000_000n);
      await replaceDisk(edge);
      await recreateOutbox(edge, { max_msgs: 3 });
    }
    await order(edge, `${"-".repeat(missed)}def`);
    await replaceDisk(hub, hub.files);
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(hub, "ALL"), "abcdef");
    const [{ code, cause }] = (await admin(hub, "doctor.info")).findings;
    assert.match(`${code} ${cause}`, new RegExp(`^source_missed .* lacks ${missed} messages`));
  });
}

/** The hub has copied a, b and c. Returns once the origin is replaced by an empty one whose clock is behind. */
async function replacedOrigin(site: MqttSite, retention: string, copy: object) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  const create = () => recreateOutbox(edge, { retention });
  await create();
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
  await site.sleep(RECONNECT);
  await order(edge, "abc");
  await site.until(async () => await payloadsOf(hub, "ALL") === "abc");
  edge.setClockError(-3_600_000_000_000n);
  await replaceDisk(edge);
  await hub.restart();
  await create();
  return { hub, edge };
}

siteTest("a source follows an empty interest origin whose clock is behind", { config: HUB }, async (site) => {
  const { hub, edge } = await replacedOrigin(site, "interest", ALL);
  await site.sleep(RECONNECT);
  await order(edge, "defgh");
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abcdefgh");
  assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
});

siteTest("a source follows an interest origin that has another consumer", { config: HUB }, async (site) => {
  const { hub, edge } = await replacedOrigin(site, "interest", ALL);
  const config = { durable_name: "local", ack_policy: "explicit" };
  await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.local", { stream_name: "OUTBOX", config });
  await order(edge, "d");
  await site.sleep(RECONNECT);
  await ask(edge, "$JS.API.CONSUMER.DELETE.OUTBOX.local", "");
  await order(edge, "efgh");
  for (const node of [hub, edge]) await node.restart();
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abcdefgh");
});

for (const retention of ["limits", "interest"]) {
  siteTest(`a restarted mirror reports a ${retention} origin whose clock is behind`, { config: HUB }, async (site) => {
    const { hub, edge } = await replacedOrigin(site, retention, { name: "ALL", mirror: ALL.sources[0] });
    if (retention === "interest") await site.sleep(RECONNECT);
    await order(edge, "defgh");
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(hub, "ALL"), "abc");
    assert.match((await ask(hub, "$JS.API.STREAM.INFO.ALL", "")).mirror.error.description, /stream was recreated/);
  });
}

for (const copy of [ALL, { name: "ALL", mirror: ALL.sources[0] }]) {
  const kind = copy === ALL ? "source" : "mirror";
  siteTest(`an origin whose clock was set back is still the same to a ${kind}`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await ask(edge, "$JS.API.STREAM.DELETE.OUTBOX", "");
    await ask(edge, "$JS.API.STREAM.CREATE.OUTBOX", { name: "OUTBOX", subjects: ["orders.*"] });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
    await order(edge, "a");
    edge.setClockError(-3_600_000_000_000n);
    for (const [node, payload] of [[edge, "b"], [edge, "c"], [hub, "d"], [hub, "e"]] as const) {
      await node.restart();
      await order(edge, payload);
      await site.sleep(RECONNECT);
    }
    assert.equal(await payloadsOf(hub, "ALL"), "abcde");
  });
}

siteTest("a reset keeps what an interest origin retains only for the source", { config: HUB }, async (site) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await recreateOutbox(edge, { retention: "interest" });
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(RECONNECT);
  await order(edge, "ab");
  await site.sleep(RECONNECT);
  const names = async () => (await ask(edge, "$JS.API.CONSUMER.NAMES.OUTBOX", "")).consumers;
  const [name] = await names();
  await ask(edge, `$JS.API.CONSUMER.PAUSE.OUTBOX.${name}`, { pause_until: "2200-01-01T00:00:00Z" });
  await order(edge, "cd");
  assert.equal((await admin(hub, "source.reset", { stream: "ALL", source: "OUTBOX", id: "once" })).error, undefined);
  await site.sleep(12_000);
  assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")], ["abcd", ""]);
  assert.deepEqual(await names(), [name]);
});

for (const retention of ["limits", "interest", "workqueue"]) {
  siteTest(`a source resumes at once at a ${retention} origin that denies its info`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startDenyingEdge(site)];
    await recreateOutbox(edge, { retention });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
    await site.sleep(RECONNECT);
    await order(edge, "abc");
    await site.sleep(RECONNECT);
    await hub.restart();
    await order(edge, "d");
    await site.sleep(15_000);
    assert.equal(await payloadsOf(hub, "ALL"), "abcd");
    assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
  });
}

siteTest(
  "a source misses nothing of an empty queue that is recreated at its sequence",
  { config: HUB },
  async (site) => {
    const { hub, edge } = await collecting(site);
    await ask(edge, "$JS.API.STREAM.DELETE.OUTBOX", "");
    hub.kill();
    await createOutbox(edge);
    await ask(edge, "$JS.API.STREAM.PURGE.OUTBOX", { seq: 4 });
    await order(edge, "d");
    await replaceDisk(hub, hub.files);
    await site.sleep(RECONNECT);
    assert.deepEqual([await payloadsOf(hub, "ALL"), (await admin(hub, "doctor.info")).findings], ["abcd", []]);
  },
);

siteTest("the consumer of a host that has lost its power is deleted when its connection ends", {
  config: `${HUB}\njetstream { store_dir: "/data", domain: hub }`,
}, async (site) => {
  const hub = site.leader!;
  await createOutbox(hub);
  const consumers = async () => (await ask(hub, "$JS.API.CONSUMER.NAMES.OUTBOX", "")).consumers.length;
  const start = async (name: string) => {
    const edge = await site.startOther(name, `${edgeConfig()}\nstreaming { id: ${name} }`);
    await ask(edge, "$JS.API.STREAM.CREATE.ALL", {
      name: "ALL",
      sources: [{ name: "OUTBOX", external: { api: "$JS.hub.API" } }],
    });
    await site.sleep(RECONNECT);
  };
  await start("old");
  site.cut.add("old>a").add("a>old");
  await start("new");
  assert.equal(await consumers(), 2);
  await site.until(async () => await consumers() === 1);
});
