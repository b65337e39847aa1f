/** A hub or an edge host loses its disk. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt_site.ts";
import { admin, ALL, ask, createOutbox, HUB, order, payloadsOf, replaceDisk, startEdge } from "./edge_site.ts";

const RECONNECT = 40_000;

/** The hub has collected a, b and c. */
async function collecting(site: MqttSite) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await order(edge, "abc");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.until(async () => await payloadsOf(edge, "OUTBOX") === "");
  return { hub, edge };
}

siteTest("a rebuilt hub replaces its predecessor's consumer", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  await replaceDisk(hub);
  await order(edge, "de");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "de");
  assert.equal(await payloadsOf(edge, "OUTBOX"), "");
  assert.equal(hub.log.count(/deleted consumer JS_SRC_\w+ of "OUTBOX"/), 1);
  assert.deepEqual((await admin(hub, "doctor.info")).findings, []);
});

siteTest("a stream of another name does not take the work queue of an absent hub", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  await replaceDisk(hub);
  await order(edge, "de");
  await ask(hub, "$JS.API.STREAM.CREATE.OTHER", { ...ALL, name: "OTHER" });
  await site.sleep(2 * RECONNECT);
  assert.equal(await payloadsOf(edge, "OUTBOX"), "de");
  assert.match((await admin(hub, "doctor.info")).findings[0].remedy, /nats consumer rm/);
});

siteTest("a stream of the same name does not take the work queue of a live one", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  const remote = `leafnodes { remotes: [{ url: "nats-leaf://shop:right@10.1.0.1:7422" }] }\nstreaming { id: rival }`;
  const rival = await site.startOther("rival", remote);
  await ask(rival, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(2 * RECONNECT);
  assert.match((await admin(rival, "doctor.info")).findings[0].cause, /workqueue/);
  await order(edge, "d");
  await site.sleep(1_000);
  assert.equal(await payloadsOf(hub, "ALL"), "abcd");
});

siteTest("the hub follows a replaced edge host by itself", { config: HUB }, async (site) => {
  const { hub, edge } = await collecting(site);
  await replaceDisk(edge);
  await createOutbox(edge);
  await order(edge, "de");
  await site.sleep(RECONNECT);
  assert.equal(await payloadsOf(hub, "ALL"), "abcde");
});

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
  assert.equal(await payloadsOf(hub, "ALL"), "abcdefghij");
  assert.equal(await payloadsOf(edge, "OUTBOX"), "");
});
