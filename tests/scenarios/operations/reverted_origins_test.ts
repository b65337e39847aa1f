/** An edge host returns with an older disk, and gives copied sequences to new messages. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import {
  admin,
  ALL,
  ask,
  causesAt,
  collecting,
  connected,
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
  startEdge,
  withOrigin,
} from "./edge_site.ts";

siteTest("an edge host that returns with an older disk loses no new message", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  site.cut.add("shop>a").add("a>shop");
  await order(edge, "de");
  edge.kill();
  const older = edge.files.afterKill();
  site.cut.clear();
  await replaceDisk(edge, edge.files);
  await order(edge, "fgh");
  await site.until(async () => await payloadsOf(edge, "OUTBOX") === "");
  await replaceDisk(edge, older);
  await order(edge, "ij");
  await site.sleep(RECONNECT);
  // Nothing proves that d and e on the older disk are the copied ones.
  assert.equal(await payloadsOf(hub, "ALL"), "abcdefghdeij");
  assert.equal(await payloadsOf(edge, "OUTBOX"), "");
});

/** The hub has copied a to f, and is down. The edge host has the disk that it had after c, and a clock that is behind. */
async function reverted(site: MqttSite, retention: string, copy: object) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await recreateOutbox(edge, { retention });
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
  await site.sleep(RECONNECT);
  await order(edge, "abc");
  await site.sleep(RECONNECT);
  const older = edge.files.afterKill();
  await order(edge, "def");
  await site.sleep(RECONNECT);
  hub.kill();
  edge.setClockError(-HOUR);
  await replaceDisk(edge, older);
  return { hub, edge };
}

const REVERTS = [["workqueue", "g"], ["workqueue", "ghij"], ["interest", "g"], ["interest", "ghij"]] as const;

for (const [retention, early] of REVERTS) {
  for (const clock of ["behind", "corrected"]) {
    const name = `a source copies "${early}" from a reverted ${retention} origin whose clock is ${clock}`;
    siteTest(name, { config: HUB }, async (site) => {
      const { hub, edge } = await reverted(site, retention, ALL);
      await order(edge, early);
      if (clock === "corrected") edge.setClockError(0n);
      await replaceDisk(hub, hub.files.afterKill());
      await site.sleep(RECONNECT);
      await order(edge, "xyz");
      await site.sleep(RECONNECT);
      assert.equal(await payloadsOf(hub, "ALL"), `abcdef${early}xyz`);
      assert.equal(await payloadsOf(edge, "OUTBOX"), "");
    });
  }

  siteTest(`a mirror leaves "${early}" in a reverted ${retention} origin`, { config: HUB }, async (site) => {
    const { hub, edge } = await reverted(site, retention, MIRROR);
    await order(edge, early);
    await replaceDisk(hub, hub.files.afterKill());
    await site.sleep(RECONNECT);
    await order(edge, "xyz");
    await site.sleep(RECONNECT);
    assert.deepEqual(await payloadsAt(hub, edge), ["abcdef", `${early}xyz`]);
    assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /keep this mirror.*"nats stream seal ALL"/);
    await ask(hub, "$JS.API.STREAM.CREATE.NEW", { ...MIRROR, name: "NEW" });
    await site.sleep(RECONNECT);
    await ask(hub, "$JS.API.STREAM.UPDATE.ALL", { ...MIRROR, sealed: true });
    await site.sleep(RECONNECT);
    assert.deepEqual([await payloadsOf(hub, "NEW"), ...await payloadsAt(hub, edge)], [`${early}xyz`, "abcdef", ""]);
    assert.deepEqual([await causesAt(hub), await causesAt(edge)], [[], []]);
  });
}

siteTest(
  "a source copies nothing twice from a reverted origin that keeps older messages",
  { config: HUB },
  async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await recreateOutbox(edge, { retention: "interest" });
    const config = { durable_name: "local", ack_policy: "explicit" };
    await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.local", { stream_name: "OUTBOX", config });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
    await order(edge, "a");
    await site.sleep(RECONNECT);
    const older = edge.files.afterKill();
    await order(edge, "bcd");
    await site.sleep(RECONNECT);
    edge.setClockError(-HOUR);
    await replaceDisk(edge, older);
    await order(edge, "e");
    await site.sleep(RECONNECT);
    await hub.restart();
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(hub, "ALL"), "abcde");
  },
);

siteTest(
  "a filtered source follows a reverted origin that has no message at its position",
  { config: HUB },
  async (site) => {
    const sources = [{ ...ALL.sources[0], filter_subject: "orders.new" }];
    const { hub, edge } = await reverted(site, "interest", { ...ALL, sources });
    await order(edge, "gh");
    await ask(edge, "orders.other", "-");
    edge.setClockError(0n);
    await replaceDisk(hub, hub.files.afterKill());
    await site.sleep(RECONNECT);
    assert.equal(await payloadsOf(hub, "ALL"), "abcdefgh");
  },
);

for (const retention of ["workqueue", "interest"]) {
  for (const copy of [ALL, MIRROR, { ...MIRROR, mirror: { ...MIRROR.mirror, filter_subject: "orders.new" } }]) {
    const kind = copy === ALL ? "source" : copy === MIRROR ? "mirror" : "filtered mirror";
    const name = `a ${kind} loses nothing of a reverted ${retention} origin whose message at the position is gone`;
    siteTest(name, { config: HUB }, async (site) => {
      const { hub, edge } = await reverted(site, retention, copy);
      await order(edge, "gh-i");
      await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 6 });
      edge.setClockError(0n);
      await replaceDisk(hub, hub.files.afterKill());
      await site.sleep(RECONNECT);
      const expected = copy === ALL ? ["abcdefghi", ""] : ["abcdef", "ghi"];
      assert.deepEqual(await payloadsAt(hub, edge), expected);
      // The error stays while the mirror retries.
      for (let i = 0; copy !== ALL && i < 30; i++, await site.sleep(400)) {
        assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /keep this mirror/);
      }
    });
  }
}

for (const [copy, clockError, isPurged] of [[ALL, 0n, true], [ALL, -HOUR, false], [MIRROR, -HOUR, false]] as const) {
  const kind = `${isPurged ? "purged " : ""}${copy === ALL ? "source" : "mirror"}`;
  siteTest(
    `a ${kind} notices a reverted limits origin without the last copied message`,
    { config: HUB },
    async (site) => {
      const { hub, edge } = await reverted(site, "limits", copy);
      edge.setClockError(clockError);
      await order(edge, "g--i");
      for (const seq of [5, 6]) await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq });
      edge.kill();
      await replaceDisk(hub, hub.files.afterKill());
      if (isPurged) await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
      await replaceDisk(edge, edge.files);
      await site.sleep(RECONNECT);
      assert.match((await causesAt(hub)).join(), /the origin stream was recreated or restored/);
    },
  );
}

for (const [copy, clockError] of [[MIRROR, 0n], [MIRROR, -HOUR], [ALL, -HOUR]] as const) {
  const [kind, clock] = [copy === ALL ? "source" : "mirror", clockError === 0n ? "right" : "behind"];
  const name = `a purged ${kind} warns of a reverted limits origin without the last copied message, its clock ${clock}`;
  siteTest(name, { config: HUB }, async (site) => {
    const { hub, edge } = await reverted(site, "limits", copy);
    edge.setClockError(clockError);
    await order(edge, "g--i");
    for (const seq of [5, 6]) await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq });
    edge.kill();
    await replaceDisk(hub, hub.files.afterKill());
    await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
    await replaceDisk(edge, edge.files);
    await site.sleep(RECONNECT);
    assert.match(
      (await causesAt(hub)).join(),
      /continued after message 6, and cannot tell whether the origin was replaced/,
    );
  });
}

for (const isPurged of [false, true]) {
  const name = `a ${
    isPurged ? "purged " : ""
  }filtered source does not warn of an origin with nothing that it could skip`;
  siteTest(name, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    await recreateOutbox(edge, { retention: "limits" });
    await ask(edge, "orders.other", "-");
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(ALL, { filter_subject: "orders.new" }));
    await order(edge, "a");
    await site.sleep(RECONNECT);
    await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 2 });
    if (isPurged) await ask(hub, "$JS.API.STREAM.PURGE.ALL", "");
    await hub.restart();
    await order(edge, "b");
    await site.sleep(RECONNECT);
    assert.deepEqual([await payloadsOf(hub, "ALL"), await causesAt(hub)], [isPurged ? "b" : "ab", []]);
  });
}

for (const copy of [ALL, MIRROR]) {
  const kind = copy === ALL ? "source" : "mirror";
  for (const isReverted of [true, false]) {
    const origin = isReverted ? "notices a reverted origin" : "repeats nothing from an origin whose clock was set back";
    siteTest(`a ${kind} that is killed at any disk access ${origin}`, { config: HUB }, async (site) => {
      const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
      await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
      await order(edge, "a");
      await site.sleep(RECONNECT);
      const older = edge.files.afterKill();
      hub.kill();
      if (!isReverted) edge.setClockError(-HOUR);
      await order(edge, "bc");
      const unacked = edge.files.afterKill();
      const kills: MemoryFiles[] = [];
      await replaceDisk(hub, hub.files);
      hub.files.onCall = () => void kills.push(hub.files.afterKill());
      await site.until(async () => await payloadsOf(edge, "OUTBOX") === "");
      hub.files.onCall = undefined;
      const outcomes = new Set<string>();
      for (const disk of kills) {
        edge.kill();
        await replaceDisk(hub, disk);
        const before = await payloadsOf(hub, "ALL");
        hub.kill();
        await replaceDisk(edge, (isReverted ? older : unacked).afterKill());
        await order(edge, "def");
        await replaceDisk(hub, hub.files);
        await site.sleep(RECONNECT);
        const [copied, left] = await payloadsAt(hub, edge);
        const stops = isReverted && copy === MIRROR && before !== "a";
        assert.deepEqual([copied, left], stops ? [before, "def"] : [`${isReverted ? before : "abc"}def`, ""]);
        outcomes.add(before);
      }
      assert.ok(outcomes.has("a") && outcomes.has("abc"));
    });
  }
}

for (const copy of [ALL, MIRROR]) {
  const [kind, expected] = copy === ALL ? ["source", ["abcdefghij", ""]] : ["mirror", ["abcdef", "ghij"]];

  siteTest(`a ${kind} notices a reverted origin whose timestamps stood still`, { config: HUB }, async (site) => {
    const { hub, edge } = await connected(site, copy);
    await order(edge, "abc");
    await site.sleep(1_000);
    const older = edge.files.afterKill();
    edge.setClockError(-30_000_000_000n);
    await order(edge, "def");
    await site.until(async () => await payloadsOf(hub, "ALL") === "abcdef");
    hub.kill();
    await replaceDisk(edge, older);
    await order(edge, "ghij");
    await replaceDisk(hub, hub.files);
    await site.sleep(RECONNECT);
    assert.deepEqual(await payloadsAt(hub, edge), expected);
  });

  siteTest(`a ${kind} notices that the user's consumer is reverted during a session`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
    const consumer = { name: "own", deliver_subject: "deliver.own" };
    const config = {
      ...consumer,
      durable_name: "own",
      ack_policy: "flow_control",
      flow_control: true,
      idle_heartbeat: 1e9,
    };
    await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.own", { stream_name: "OUTBOX", config });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(copy, { consumer }));
    await order(edge, "abc");
    await site.sleep(RECONNECT);
    const older = edge.files.afterKill();
    // The next session has the same number of deliveries as the one on the older disk.
    await hub.restart();
    await order(edge, "def");
    await site.sleep(RECONNECT);
    await replaceDisk(edge, older);
    await site.sleep(5_000);
    await order(edge, "ghij");
    await site.sleep(RECONNECT);
    assert.deepEqual(await payloadsAt(hub, edge), expected);
  });

  siteTest(`a ${kind} acknowledges nothing while two edge hosts have its domain`, { config: HUB }, async (site) => {
    const { hub, edge } = await connected(site, copy);
    await order(edge, "abc");
    await site.sleep(RECONNECT);
    const twin = await site.startOther("twin", `${edgeConfig()}\nstreaming { id: twin }`);
    await recreateOutbox(twin, { subjects: ["twin"], retention: "workqueue" });
    for (const payload of "uvwxyz") await ask(twin, "twin", payload);
    await site.sleep(RECONNECT);
    assert.match(
      (await causesAt(hub)).join(),
      /leaf nodes at .* have the domain "shop", so they cannot both be copied/,
    );
    await deleteConsumer(site, edge);
    await order(edge, "d");
    await site.sleep(RECONNECT);
    assert.match((await causesAt(hub)).join(), /two servers reply for the origin/);
    assert.deepEqual([...await payloadsAt(hub, edge), await payloadsOf(twin, "OUTBOX")], ["abc", "d", "uvwxyz"]);
    twin.kill();
    await site.sleep(RECONNECT);
    assert.deepEqual([...await payloadsAt(hub, edge), await causesAt(hub)], ["abcd", "", []]);
  });
}

siteTest("a second edge host that replies first does not make a source start over", { config: HUB }, async (site) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await recreateOutbox(edge, { retention: "interest" });
  const config = { durable_name: "slow", ack_policy: "explicit" };
  await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.slow", { stream_name: "OUTBOX", config });
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await order(edge, "abc");
  const twin = await site.startOther("twin", `${edgeConfig()}\nstreaming { id: twin }`);
  await recreateOutbox(twin, { subjects: ["twin"] });
  await site.sleep(RECONNECT);
  site.net.delay = (from) => from === "shop" ? 100 : 0.1;
  await deleteConsumer(site, edge);
  assert.match((await causesAt(hub)).join(), /two servers reply/);
  twin.kill();
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abc");
});
