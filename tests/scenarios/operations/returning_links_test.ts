/** A copy goes on as soon as it can reach its origin again. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import {
  ALL,
  ask,
  causesAt,
  createOutbox,
  edgeConfig,
  HUB,
  order,
  payloadsAt,
  payloadsOf,
  recreateOutbox,
  replaceDisk,
  startEdge,
  withOrigin,
} from "./edge_site.ts";

const linksOf = async (node: SiteNode): Promise<number> => (await node.page("/leafz")).leafnodes;

function cutOff(site: MqttSite): void {
  for (const { name } of site.nodes) site.cut.add(`shop>${name}`).add(`${name}>shop`);
}

for (const [nodes, retention] of [[1, "limits"], [1, "workqueue"], [3, "limits"]] as const) {
  siteTest(`a source of a ${retention} stream on ${nodes} node(s) resumes within 2 s of its link`, {
    nodes,
    config: HUB,
  }, async (site) => {
    const [hub, edge] = [site.leader!, await startEdge(site)];
    site.net.delay = (...ends) => ends.includes("shop") && !ends.includes("client") ? 50 : 0.1;
    await recreateOutbox(edge, { retention });
    await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
    await site.sleep(2_000);
    let expected = "";
    for (const outage of nodes === 1 ? [500, 17_000, 42_000] : [35_000]) {
      for (const isNoticed of [true, false]) {
        cutOff(site);
        if (isNoticed) site.net.break((from) => from === "shop");
        await order(edge, "x");
        await site.sleep(outage);
        site.net.break((from) => from === "shop");
        site.cut.clear();
        if (!isNoticed) await replaceDisk(edge, edge.files.afterKill(), 0);
        await site.until(async () => await linksOf(edge) === 1);
        await site.sleep(2_000);
        assert.equal(await payloadsOf(hub, "ALL"), expected += "x", `after ${outage} ms`);
      }
    }
  });
}

siteTest(
  "an update of a source's deliver prefix takes effect, and keeps its consumer",
  { config: HUB },
  async (site) => {
    const config = edgeConfig().replace('" }]', '", deny_exports: ["wrong.>"] }]');
    const [hub, edge] = [site.leader!, await site.startOther("shop", `${config}\nstreaming { id: shop }`)];
    await recreateOutbox(edge, { retention: "interest" });
    for (
      const [action, deliver, expected] of [["CREATE", "wrong", ""], ["UPDATE", "right", "x"], [
        "UPDATE",
        "other",
        "xx",
      ]]
    ) {
      await ask(hub, `$JS.API.STREAM.${action}.ALL`, withOrigin(ALL, { external: { api: "$JS.shop.API", deliver } }));
      await site.sleep(2_000);
      assert.equal(await payloadsOf(hub, "ALL"), expected);
      await order(edge, "x");
    }
  },
);

siteTest("of two remotes to one cluster, one stands by", { nodes: 3, config: HUB }, async (site) => {
  const config = edgeConfig().replace(/\[(.*)\]/, (_all, remote) => `[${remote}, ${remote.replace(".0.1:", ".0.2:")}]`);
  const edge = await site.startOther("shop", `${config}\nstreaming { id: shop }`);
  await createOutbox(edge);
  await ask(site.leader!, "$JS.API.STREAM.CREATE.ALL", ALL);
  for (const expected of ["x", "xx"]) {
    await order(edge, "x");
    await site.sleep(15_000);
    assert.deepEqual([await payloadsAt(site.leader!, edge), await linksOf(edge), await causesAt(edge)], [
      [expected, ""],
      1,
      [],
    ]);
    for (const node of site.nodes) if (node.isUp && await linksOf(node) === 1) node.kill();
  }
  assert.equal(edge.log.count(/Loop detected/), 0);
});

siteTest("remotes to separate hubs, or of separate accounts, are all connected", { config: HUB }, async (site) => {
  await site.startOther(
    "other",
    `${HUB.replace("port:", 'advertise: "10.1.0.1:7422", port:')}\nstreaming { id: other }`,
  );
  const remote = (host: number, account: string) =>
    `{ url: "nats-leaf://shop:right@10.1.0.${host}:7422", account: ${account} }`;
  const remotes = [remote(1, "A"), remote(2, "A"), remote(1, "B")];
  const edge = await site.startOther(
    "shop",
    `accounts { A {}, B {} }\nleafnodes { remotes: [${remotes}] }\nstreaming { id: shop }`,
  );
  await site.sleep(3_000);
  assert.equal(await linksOf(edge), 3);
});
