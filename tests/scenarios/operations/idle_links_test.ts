/** An idle copy between two of these servers uses little of its link, and still notices a loss. */
import assert from "node:assert/strict";
import { examineUntilSettled } from "../../../src/commands/operator/doctor.ts";
import type { Diagnosis } from "../../../src/protocol/monitoring/diagnosis.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { admin, ask, collecting, HUB, order, payloadsOf } from "./edge_site.ts";

async function idle(site: MqttSite) {
  const { hub, edge } = await collecting(site);
  await site.sleep(60_000);
  const doctor = async () => {
    const start = site.clock.now();
    const { findings } = await examineUntilSettled(() => admin(hub, "doctor.info"), site.clock, 0);
    return { codes: findings.map(({ code }) => code), took: site.clock.now() - start };
  };
  const error = async () => (await ask(hub, "$JS.API.STREAM.INFO.ALL")).sources[0].error?.description;
  return { hub, edge, doctor, error, cut: () => site.cut.add("shop>a").add("a>shop") };
}

siteTest(
  "an idle edge host writes a few times a minute, and its next order leaves at once",
  { config: HUB },
  async (site) => {
    const { hub, edge, error } = await idle(site);
    let writes = 0;
    site.net.onWrite = (from) => void (writes += Number(from === "shop"));
    for (let second = 0; second < 120; second++) assert.equal(await site.sleep(1_000).then(error), undefined);
    assert.ok(writes <= 16, `${writes} writes`);
    await order(edge, "d");
    await site.sleep(500);
    assert.equal(await payloadsOf(hub, "ALL"), "abcd");
  },
);

for (const phase of [0, 3, 8, 14, 19]) {
  siteTest(`doctor needs no longer for an idle copy, ${phase} s into the minute`, { config: HUB }, async (site) => {
    const { doctor, cut } = await idle(site);
    await site.sleep(phase * 1_000);
    const healthy = await doctor();
    assert.ok(healthy.codes.length === 0 && healthy.took < 6_000, JSON.stringify(healthy));
    await site.sleep(phase * 1_000);
    cut();
    await site.sleep(100);
    const lost = await doctor();
    assert.ok(lost.codes.join() === "source_silent" && lost.took < 13_000, JSON.stringify(lost));
  });
}

siteTest(
  "one outage is one finding on each side",
  { config: `${HUB}\njetstream { store_dir: "/data", domain: hub }` },
  async (site) => {
    const { hub, edge } = await collecting(site);
    await ask(hub, "$JS.API.STREAM.CREATE.OUT", { name: "OUT", subjects: ["commands.*"], retention: "workqueue" });
    await ask(edge, "$JS.API.STREAM.CREATE.IN", {
      name: "IN",
      sources: [{ name: "OUT", external: { api: "$JS.hub.API" } }],
    });
    await site.sleep(5_000);
    site.cut.add("shop>a").add("a>shop");
    await site.sleep(200_000);
    await Promise.all([order(edge, "d"), ask(hub, "commands.door", "open")]);
    const textsOf = async (node: SiteNode) =>
      ((await admin(node, "doctor.info")) as Diagnosis).findings.map(({ code, cause }) => `${code}: ${cause}`).join(
        "\n",
      );
    assert.match(await textsOf(hub), /^source_failing: .* also stops consumer .* of stream "OUT"\.$/);
    assert.match(
      await textsOf(edge),
      /^leaf_disconnected: .* also stops stream "IN", consumer .* of stream "OUTBOX"\.$/,
    );
  },
);

siteTest("an idle copy reports a silent link by itself", { config: HUB }, async (site) => {
  const { error, cut } = await idle(site);
  cut();
  await site.sleep(36_000);
  assert.match(await error(), /no heartbeat/);
});
