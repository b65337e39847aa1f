/** A healthy origin delivers copied messages again, because it has lost their acks or the consumer. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import {
  admin,
  ALL,
  ask,
  causesAt,
  connected,
  createOutbox,
  deleteConsumer,
  edgeConfig,
  HOUR,
  HUB,
  MIRROR,
  order,
  payloadsAt,
  payloadsOf,
  RECONNECT,
  recreateOutbox,
  replaceDisk,
  startDenyingEdge,
  startEdge,
  withOrigin,
} from "./edge_site.ts";

/** The hub has copied `payloads`, but the origin has no ack for them, and has deleted the last one. */
async function unacknowledged(site: MqttSite, copy: object, payloads: string) {
  const { hub, edge } = await connected(site, copy);
  site.cut.add("a>shop");
  await order(edge, payloads);
  await site.until(async () => await payloadsOf(hub, "ALL") === payloads);
  await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: payloads.length });
  assert.equal(await payloadsOf(edge, "OUTBOX"), payloads.slice(0, -1));
  edge.kill();
  site.cut.clear();
  return { hub, edge };
}

async function resume(site: MqttSite, hub: SiteNode, edge: SiteNode): Promise<string[]> {
  edge.kill();
  await replaceDisk(edge, edge.files);
  await site.sleep(RECONNECT);
  await order(edge, "z");
  await site.sleep(RECONNECT);
  return await payloadsAt(hub, edge);
}

for (const copy of [ALL, MIRROR]) {
  const kind = copy === ALL ? "source" : "mirror";

  siteTest(`a restarted ${kind} finds its copies after a lost ack and a deletion`, { config: HUB }, async (site) => {
    const { hub, edge } = await unacknowledged(site, copy, "abc");
    await hub.restart();
    assert.deepEqual([await resume(site, hub, edge), await causesAt(hub)], [["abcz", ""], []]);
  });

  siteTest(`a ${kind} that cannot read its copies tries again`, { config: HUB }, async (site) => {
    const { hub, edge } = await unacknowledged(site, copy, "abc");
    await hub.restart();
    await site.sleep(RECONNECT);
    let failures = 0;
    hub.files.failsRead = (path) => /msgs/.test(path) && ++failures > 0;
    await replaceDisk(edge, edge.files);
    await site.until(() => failures > 0);
    hub.files.failsRead = undefined;
    assert.deepEqual(await resume(site, hub, edge), ["abcz", ""]);
  });

  siteTest(
    `a new leader finds a ${kind}'s copies from a clock that was set back`,
    { nodes: 3, config: HUB },
    async (site) => {
      const edge = await startEdge(site);
      await ask(site.leader!, "$JS.API.STREAM.CREATE.ALL", copy);
      await order(edge, "a");
      await site.sleep(RECONNECT);
      for (const { name } of site.nodes) site.cut.add(`${name}>shop`);
      edge.setClockError(-HOUR);
      for (const payload of ["b", "", "c"]) await ask(edge, "orders.new", payload);
      await site.until(async () => await payloadsOf(site.leader!, "ALL") === "abc");
      await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 4 });
      edge.kill();
      site.cut.clear();
      await site.leader!.restart();
      assert.deepEqual(await resume(site, site.nodes[0]!, edge), ["abcz", ""]);
    },
  );

  siteTest(`a purged ${kind} remembers its copies after a lost ack and a deletion`, { config: HUB }, async (site) => {
    const { hub, edge } = await unacknowledged(site, copy, "abc");
    await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
    assert.deepEqual([await resume(site, hub, edge), await causesAt(hub)], [["z", ""], []]);
  });

  siteTest(`a ${kind} continues after the origin's clock was ahead and is corrected`, { config: HUB }, async (site) => {
    const { hub, edge } = await connected(site, copy);
    site.cut.add("a>shop");
    edge.setClockError(HOUR);
    await order(edge, "ab");
    edge.setClockError(0n);
    await site.sleep(2_000);
    await order(edge, "c");
    await site.until(async () => await payloadsOf(hub, "ALL") === "abc");
    await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 3 });
    edge.kill();
    site.cut.clear();
    assert.deepEqual([await resume(site, hub, edge), await causesAt(hub)], [["abcz", ""], []]);
  });

  siteTest(`a ${kind} continues at a limits origin whose clock was corrected`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await recreateOutbox(edge, { retention: "limits" });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
    edge.setClockError(HOUR);
    await order(edge, "ab");
    await site.sleep(RECONNECT);
    edge.setClockError(0n);
    await site.sleep(2_000);
    await order(edge, "c");
    await site.sleep(RECONNECT);
    await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 3 });
    await hub.restart();
    assert.deepEqual([await resume(site, hub, edge), await causesAt(hub)], [["abcz", "abz"], []]);
  });

  siteTest(`a ${kind} continues at an interest origin that has lost its consumer`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startDenyingEdge(site)];
    await recreateOutbox(edge, { retention: "interest" });
    const config = { durable_name: "slow", ack_policy: "explicit", filter_subject: "orders.slow" };
    await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.slow", { stream_name: "OUTBOX", config });
    for (const payload of "abc") await ask(edge, "orders.slow", payload);
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(copy, { opt_start_seq: 3 }));
    await site.sleep(RECONNECT);
    await order(edge, "de");
    await site.sleep(RECONNECT);
    await deleteConsumer(site, edge);
    await hub.restart();
    assert.deepEqual(await resume(site, hub, edge), ["cdez", "abc"]);
  });
}

siteTest("a source without evidence repeats the unacknowledged messages", { config: HUB }, async (site) => {
  const { hub, edge } = await unacknowledged(site, ALL, "abc");
  await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
  await hub.restart();
  assert.deepEqual(await resume(site, hub, edge), ["abz", ""]);
});

siteTest("opt_start_seq does not stop a source that follows a recreated queue", { config: HUB }, async (site) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await order(edge, "abc");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(ALL, { opt_start_seq: 3 }));
  await site.sleep(RECONNECT);
  await recreateOutbox(edge, { retention: "workqueue" });
  await site.sleep(RECONNECT);
  site.cut.add("a>shop");
  await order(edge, "defg");
  await site.until(async () => await payloadsOf(hub, "ALL") === "cdefg");
  edge.kill();
  site.cut.clear();
  await hub.restart();
  assert.deepEqual(await resume(site, hub, edge), ["cdefgz", ""]);
});

siteTest("a mirror without evidence stops until the operator vouches for its origin", { config: HUB }, async (site) => {
  const { hub, edge } = await unacknowledged(site, MIRROR, "abc");
  await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
  await hub.restart();
  assert.deepEqual(await resume(site, hub, edge), ["", "abz"]);
  const [{ cause }] = (await admin(hub, "doctor.info")).findings;
  const [, subject, request] = /nats request '(\S+)' '(\S+)'/.exec(cause)!;
  assert.equal((await ask(edge, subject!, request!)).error, undefined);
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "z");
  assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
});

siteTest(
  "a queue that has lost the consumer keeps the messages before opt_start_seq",
  { config: HUB },
  async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startDenyingEdge(site)];
    await createOutbox(edge);
    await order(edge, "abc");
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", { ...ALL, sources: [{ ...ALL.sources[0], opt_start_seq: 3 }] });
    await site.sleep(RECONNECT);
    await deleteConsumer(site, edge);
    await order(edge, "d");
    await site.sleep(RECONNECT);
    assert.deepEqual(await payloadsAt(hub, edge), ["c", "abd"]);
    assert.match((await admin(hub, "doctor.info")).findings[0].cause, /allow STREAM.INFO .* delete that consumer/);
    edge.kill(true);
    const allowing = await site.startOther("shop2", `${edgeConfig()}\nstreaming { id: shop }`);
    await replaceDisk(allowing, edge.files);
    await site.sleep(RECONNECT);
    await deleteConsumer(site, allowing);
    assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(allowing, "OUTBOX")], ["cd", "ab"]);
  },
);

siteTest("a source does not compare its origin with the copies of a former one", { config: HUB }, async (site) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  for (const payloads of ["abc", "def"]) {
    await recreateOutbox(edge, { retention: "limits" });
    await order(edge, payloads);
    await site.sleep(RECONNECT);
  }
  await ask(hub, "$JS.API.STREAM.MSG.DELETE.ALL", { seq: 5 });
  await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 3 });
  await hub.restart();
  assert.deepEqual(await resume(site, hub, edge), ["abcdfz", "dez"]);
});
