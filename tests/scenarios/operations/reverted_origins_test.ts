/** An edge host returns with an older disk, and gives copied sequences to new messages. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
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

const MIRROR = { name: "ALL", mirror: ALL.sources[0] };
const HOUR = 3_600_000_000_000n;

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
    assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")], ["abcdef", `${early}xyz`]);
    assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /keep this mirror/);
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
      assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")], expected);
      // The error stays while the mirror retries.
      for (let i = 0; copy !== ALL && i < 30; i++, await site.sleep(400)) {
        assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /keep this mirror/);
      }
    });
  }
}

siteTest(
  "a source notices a reverted limits origin whose message at the position is gone",
  { config: HUB },
  async (site) => {
    const { hub, edge } = await reverted(site, "limits", ALL);
    edge.setClockError(0n);
    await order(edge, "gh-i");
    await ask(edge, "$JS.API.STREAM.MSG.DELETE.OUTBOX", { seq: 6 });
    await replaceDisk(hub, hub.files.afterKill());
    await site.sleep(RECONNECT);
    assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /source reset/);
  },
);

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
        const [copied, left] = [await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")];
        const stops = isReverted && copy === MIRROR && before !== "a";
        assert.deepEqual([copied, left], stops ? [before, "def"] : [`${isReverted ? before : "abc"}def`, ""]);
        outcomes.add(before);
      }
      assert.ok(outcomes.has("a") && outcomes.has("abc"));
    });
  }
}

/** The hub has copied `payloads`, but the origin has no ack for them, and has deleted the last one. */
async function unacknowledged(site: MqttSite, copy: object, payloads: string) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
  await site.sleep(RECONNECT);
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
  await replaceDisk(edge, edge.files);
  await site.sleep(RECONNECT);
  await order(edge, "z");
  await site.sleep(RECONNECT);
  return [await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")];
}

const LOST_ACKS = [[ALL, false, "abcz"], [ALL, true, "abcabz"], [MIRROR, false, "abcz"], [
  MIRROR,
  true,
  "abcz",
]] as const;

for (const [copy, restarts, expected] of LOST_ACKS) {
  const kind = `${restarts ? "restarted " : ""}${copy === ALL ? "source" : "mirror"}`;
  siteTest(`a ${kind} holds "${expected}" after a lost ack and a deletion`, { config: HUB }, async (site) => {
    const { hub, edge } = await unacknowledged(site, copy, "abc");
    if (restarts) await hub.restart();
    assert.deepEqual(await resume(site, hub, edge), [expected, ""]);
    assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
  });
}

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
    const deleteConsumer = async (node: SiteNode) => {
      const [name] = (await ask(node, "$JS.API.CONSUMER.NAMES.OUTBOX", "")).consumers;
      await ask(node, `$JS.API.CONSUMER.DELETE.OUTBOX.${name}`, "");
      await site.sleep(RECONNECT);
    };
    await deleteConsumer(edge);
    await order(edge, "d");
    await site.sleep(RECONNECT);
    assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")], ["c", "abd"]);
    assert.match((await admin(hub, "doctor.info")).findings[0].cause, /allow STREAM.INFO .* delete that consumer/);
    edge.kill(true);
    const allowing = await site.startOther("shop2", `${edgeConfig()}\nstreaming { id: shop }`);
    await replaceDisk(allowing, edge.files);
    await site.sleep(RECONNECT);
    await deleteConsumer(allowing);
    assert.deepEqual([await payloadsOf(hub, "ALL"), await payloadsOf(allowing, "OUTBOX")], ["cd", "ab"]);
  },
);
