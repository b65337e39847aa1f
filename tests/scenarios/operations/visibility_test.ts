/** Each condition that drops or holds up data shows in `doctor`, the status page, a metric and an alert, until its remedy. */
import assert from "node:assert/strict";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { firing, series, testRules } from "../../support/monitoring/alert_rules.ts";
import { MqttSite, type SiteNode, type SiteOptions, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import {
  admin,
  ALL,
  ask,
  causesAt,
  edgeConfig,
  HUB,
  order,
  payloadsOf,
  RECONNECT,
  recreateOutbox,
  replaceDisk,
  startEdge,
  withOrigin,
} from "./edge_site.ts";

/** Expects one problem with these alerts, or none. Returns the text of its finding. */
type Expect = (node: SiteNode, code?: string, ...alerts: string[]) => Promise<string>;

function conditionTest(name: string, options: SiteOptions, script: (site: MqttSite, expect: Expect) => Promise<void>) {
  Deno.test(name, async () => {
    const ruleTests: object[] = [];
    const expect: Expect = async (node, code, ...alerts) => {
      const problems = (all: Finding[]) => all.filter(({ level }) => level !== "notice");
      const findings = problems((await admin(node, "doctor.info")).findings);
      assert.deepEqual(findings.map((each) => each.code), code === undefined ? [] : [code], JSON.stringify(findings));
      const page = await node.page("/streaming/statusz");
      // The page has a list of its own for the problems of the configuration.
      if (code === "configuration" && page.startup_problems.length > 0) assert.equal(page.startup_problems.length, 1);
      else assert.deepEqual(problems(page.findings), findings);
      assert.equal(page.health.level, code === undefined ? "ok" : "warning");
      const { body } = (await node.server!.page("/metrics", new URLSearchParams()))!;
      assert.equal(/^nss_problem.*code="(\w+)"/m.exec(body)?.[1], code);
      const samples = body.split("\n").filter((line) => /^nss_(problem|leaf|source|mqtt)/.test(line));
      ruleTests.push({ name: code ?? "healthy", ...series(samples), ...firing((alert) => alerts.includes(alert)) });
      return `${findings.map(({ about, cause }) => `${about}: ${cause}`)}\n${samples.join("\n")}`;
    };
    await new MqttSite(options).run((site) => script(site, expect));
    await testRules(ruleTests);
  });
}

conditionTest("a hub that refuses the login, or falls silent", { config: HUB }, async (site, expect) => {
  const edge = await startEdge(site, "wrong");
  await site.sleep(1_000);
  const text = await expect(edge, "leaf_disconnected", "StreamingLeafRemoteDown");
  assert.match(text, /remote "10.1.0.1:7422".*Authorization Violation[^]*^nss_leaf_remote_error.*Authorization/m);
  assert.doesNotMatch(text, /wrong/);
  await site.nodes[0]!.reload({ config: HUB.replace("right", "wrong") });
  await site.sleep(10_000);
  await expect(edge);
  site.cut.add("shop>a").add("a>shop");
  assert.match(await expect(edge, "leaf_disconnected", "StreamingLeafRemoteDown"), /does not reply to a ping/);
});

conditionTest("two edge hosts with one domain", { config: HUB }, async (site, expect) => {
  const hub = site.nodes[0]!;
  await startEdge(site);
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.sleep(10_000);
  const twin = await site.startOther("twin", `${edgeConfig()}\nstreaming { id: twin }`);
  await site.sleep(10_000);
  assert.match(await expect(hub, "configuration", "StreamingProblem"), /have the domain "shop"/);
  await twin.stop();
  await site.sleep(10_000);
  await expect(hub);
});

conditionTest("a source whose edge host is down", { config: HUB }, async (site, expect) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await order(edge, "a");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.until(async () => await payloadsOf(hub, "ALL") === "a");
  await expect(hub);
  const row = async () => (await hub.page("/streaming/statusz", "list=leaves")).rows[0];
  const { domain, sources, lag, error, idle } = await row();
  assert.deepEqual([domain, sources, lag, error, idle < 5_000], ["shop", 1, 0, undefined, true]);
  edge.kill();
  await site.sleep(8_000);
  assert.equal((await admin(hub, "doctor.info")).findings[0].code, "source_silent");
  await site.sleep(30_000);
  assert.match(await expect(hub, "source_failing", "StreamingSourceStopped"), /_contact_seconds.*"OUTBOX".* [34]\d/);
  assert.ok((await row()).error !== undefined && (await row()).idle > 30_000);
  edge.start();
  await site.sleep(30_000);
  await expect(hub);
});

for (
  const [limit, hubLimit, edgeLimit] of [["max_pending", "", "max_pending: 8KB"], [
    "max_payload",
    "max_payload: 1KB",
    "",
  ]]
) {
  conditionTest(`a leaf connection that drops at ${limit}`, { config: `${HUB}\n${hubLimit}` }, async (site, expect) => {
    const config = `${edgeConfig()}\nstreaming { id: shop }\nmax_payload: 8KB\n${edgeLimit}`;
    const edge = await site.startOther("shop", config);
    await (await site.nodes[0]!.nats()).subscribe("readings");
    await site.sleep(1_000);
    await expect(edge);
    const sender = await edge.nats();
    for (let i = 0; i < 20; i++) void sender.publish("readings", "x".repeat(4_000));
    await site.sleep(1_000);
    const text = await expect(edge, "leaf_dropping", "StreamingLeafDropsMessages");
    assert.match(text, new RegExp(`${limit}[^]*^nss_leaf_dropped_total.* [1-9]`, "m"));
    await site.sleep(300_000);
    await expect(edge);
  });
}

siteTest(
  "doctor reports a lost route between two followers, but not for a stopped node",
  { nodes: 3 },
  async (site) => {
    const codes = async () => (await admin(site.leader!, "doctor.info")).findings.map(({ code }: Finding) => code);
    await site.until(async () => (await codes()).length === 0);
    const [one, other] = site.followers as [SiteNode, SiteNode];
    site.cut.add(`${one.name}>${other.name}`).add(`${other.name}>${one.name}`);
    await site.sleep(25_000);
    assert.deepEqual(await codes(), ["route_down", "route_down"]);
    site.cut.clear();
    await site.until(async () => (await codes()).length === 0);
    other.kill();
    for (let i = 0; i < 12; i++) assert.deepEqual(await codes(), ["node_silent"]);
  },
);

for (const limit of ["max_queued_messages: 3", "max_queued_bytes: 3500"]) {
  conditionTest(`an MQTT queue at ${limit}`, { mqtt: limit }, async (site, expect) => {
    const [node, device, sender] = [site.nodes[0]!, await site.connect("pump", PERSISTENT), await site.connect("app")];
    await device.subscribe("commands");
    await device.disconnect();
    for (let i = 0; i < 5; i++) await sender.publish("commands", "x".repeat(1_000));
    const text = await expect(node, "queue_full", "StreamingMqttQueueFull");
    assert.match(text, /"pump".*missed 2 messages[^]*^nss_mqtt_queue_full.*client_id="pump"/m);
    assert.ok(text.includes(`At ${limit.split(":")[0]},`), text);
    assert.equal((await (await site.connect("pump", PERSISTENT)).drain()).length, 3);
    await expect(node);
  });
}

conditionTest("a reload that has failed", {}, async (site, expect) => {
  const node = site.nodes[0]!;
  node.server!.reloadFailed!();
  assert.match(await expect(node, "configuration", "StreamingProblem"), /last reload has failed/);
  await node.reload({});
  await expect(node);
});

conditionTest("a source that has missed messages", { config: HUB }, async (site, expect) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  const config = { name: "OUTBOX", subjects: ["orders.*"] };
  await ask(edge, "$JS.API.STREAM.DELETE.OUTBOX", "");
  await ask(edge, "$JS.API.STREAM.CREATE.OUTBOX", { ...config, max_msgs: 1 });
  await order(edge, "a");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  const orderDuringOutage = async (payloads: string) => {
    await site.sleep(20_000);
    hub.kill();
    await order(edge, payloads);
    hub.start();
    await site.sleep(20_000);
  };
  await orderDuringOutage("bc");
  assert.match(await expect(hub, "source_missed", "StreamingSourceMissedMessages"), /lacks 1 message /);
  await ask(edge, "$JS.API.STREAM.UPDATE.OUTBOX", config);
  await orderDuringOutage("de");
  await expect(hub);
  assert.equal(await payloadsOf(hub, "ALL"), "acde");
});

conditionTest("a source with a filter whose origin has removed messages", { config: HUB }, async (site, expect) => {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await recreateOutbox(edge, { max_msgs: 1 });
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(ALL, { filter_subject: "orders.new" }));
  await site.sleep(10_000);
  const publishOthers = async () => {
    for (const payload of "xyz") await ask(edge, "orders.other", payload);
    await site.sleep(10_000);
  };
  const orderDuringOutage = async (payloads: string) => {
    site.cut.add("shop>a").add("a>shop");
    site.net.break((from) => from === "shop");
    await order(edge, payloads);
    await site.sleep(RECONNECT);
    site.cut.clear();
    await site.sleep(RECONNECT);
  };
  await order(edge, "a");
  await publishOthers();
  await orderDuringOutage("");
  assert.deepEqual(await causesAt(hub), []);

  for (const payloads of ["bcd", "ef", ""]) await orderDuringOutage(payloads);
  assert.match(await expect(hub, "source_missed", "StreamingSourceMissedMessages"), /may lack up to 3 messages/);
  assert.equal(await payloadsOf(hub, "ALL"), "adf");

  await publishOthers();
  await replaceDisk(hub, hub.files.afterKill());
  await site.sleep(RECONNECT);
  await expect(hub);
  assert.match(`${await causesAt(hub)}`, /may lack up to 2 messages.*unknown whether they were read/);
});

conditionTest("a disk that is nearly full", {}, async (site, expect) => {
  const node = site.nodes[0]!;
  const size = 100 * 1024 ** 3;
  node.files.space = () => ({ free: 200 * 1024 ** 2, size });
  await site.sleep(5_000);
  await expect(node, "disk_low", "StreamingDiskAlmostFull");
  node.files.space = () => ({ free: size / 2, size });
  await site.sleep(5_000);
  await expect(node);
});

siteTest("doctor reports a node at once after it has stopped, and until it is back", { nodes: 3 }, async (site) => {
  const codes = async () => (await admin(site.leader!, "doctor.info")).findings.map(({ code }: Finding) => code);
  await site.until(async () => (await codes()).length === 0);
  for (const node of [site.followers[0]!, site.leader!]) {
    await node.stop();
    await site.until(() => site.leader !== undefined);
    assert.ok((await codes()).includes("node_silent"), node.name);
    node.start();
    await site.until(async () => (await codes()).length === 0);
  }
});

siteTest("doctor reports a broken route between two followers at once", { nodes: 3 }, async (site) => {
  const codes = async () => (await admin(site.leader!, "doctor.info")).findings.map(({ code }: Finding) => code);
  await site.until(async () => (await codes()).length === 0);
  const [one, other] = site.followers.map(({ name }) => name);
  site.cut.add(`${one}>${other}`).add(`${other}>${one}`);
  assert.deepEqual(await codes(), ["route_down", "route_down"]);
  site.cut.clear();
  await site.until(async () => (await codes()).length === 0);
});

const REMOTE = `leafnodes { remotes: [{ url: "nats-leaf://10.1.0.4:7422" }] }`;

siteTest("doctor reports the lost hub of a follower at once", { nodes: 3, config: REMOTE }, async (site) => {
  await site.startOther("hub", "leafnodes { port: 7422 }, streaming { id: hub }");
  const findings = async () => (await admin(site.leader!, "doctor.info")).findings;
  await site.until(async () => (await findings()).length === 0);
  const { name } = site.followers[0]!;
  site.cut.add(`${name}>hub`).add(`hub>${name}`);
  const [{ code, cause }] = await findings();
  assert.match(`${code} ${cause}`, new RegExp(`^leaf_disconnected Node "${name}": the leaf remote`));
});

siteTest("a healthy start logs no error, and readiness needs a leader", { nodes: 3 }, async (site) => {
  for (const node of site.nodes) node.kill();
  for (const node of site.nodes) {
    node.start();
    await site.sleep(3_000);
  }
  assert.deepEqual(site.nodes.flatMap(({ log }) => log.lines.filter((line) => line.startsWith("ERR"))), []);
  const [survivor, ...others] = site.nodes;
  const status = async () => (await survivor!.page("/streaming/healthz", "leader=1")).status;
  assert.equal(await status(), "ok");
  for (const node of others) node.kill();
  await site.sleep(5_000);
  assert.equal(await status(), "unavailable");
});

siteTest("a node is not ready before it has caught up", { nodes: 3 }, async (site) => {
  const node = site.followers[0]!;
  node.kill();
  node.files = new MemoryFiles();
  node.start();
  const seen = new Set<string>();
  await site.until(async () => {
    if (node.server === undefined) return false;
    const { status } = await node.page("/streaming/healthz", "leader=1");
    if (status === "ok") seen.add((await node.page("/streaming/clusterz")).applied > 0 ? "caught up" : "empty");
    return status === "ok";
  });
  assert.deepEqual([...seen], ["caught up"]);
});

siteTest("a standalone server that is routed to a cluster with its ID reports that", { nodes: 3 }, async (site) => {
  // A server that has its routes at the start is refused.
  site.cut.add("stray>a");
  const routes = `cluster { name: site, listen: "10.1.0.4:6222", routes: ["nats://10.1.0.1:6222"] }`;
  const stray = await site.startOther("stray", `${routes}\nstreaming { id: test-cluster }`);
  site.cut.clear();
  const causes = async () => (await stray.page("/streaming/statusz")).findings.map(({ cause }: Finding) => cause);
  await site.until(async () => /standalone, but a route leads to another/.test(`${await causes()}`));
  for (const node of site.nodes) node.kill();
  await site.until(async () => !/standalone, but/.test(`${await causes()}`));
});

siteTest("an admin command crosses a leaf connection only for another cluster ID", { config: HUB }, async (site) => {
  const hub = site.nodes[0]!;
  const twin = await site.startOther("twin", edgeConfig().replace("shop }", "twin }"));
  await startEdge(site);
  await site.sleep(5_000);
  const nodes = [hub, twin];
  for (const addressed of nodes) {
    for (const node of nodes) await ask(node, "$JS.API.STREAM.CREATE.S", { name: "S", subjects: [`${node.name}.>`] });
    await ask(addressed, "_STAN.admin.test-cluster.channel.rm", { channel: "$JS.S" });
    await site.sleep(1_000);
    for (const node of nodes) {
      assert.equal("error" in await ask(node, "$JS.API.STREAM.INFO.S", ""), node === addressed, node.name);
    }
  }
  assert.equal((await ask(hub, "_STAN.admin.shop.doctor.info")).examined.streams, 1);
});

const DECLARED = `jetstream { store_dir: "/data", streams { A { num_replicas: 5 } } }`;

siteTest("doctor reports a declared stream that does not exist yet", { nodes: 3, config: DECLARED }, async (site) => {
  const { findings } = await admin(site.leader!, "doctor.info");
  assert.ok(findings.some(({ code }: Finding) => code === "declaration_pending"), JSON.stringify(findings));
});

siteTest("doctor reports a follower in lame duck mode", { nodes: 3 }, async (site) => {
  const findings = async () => (await admin(site.leader!, "doctor.info")).findings;
  await site.until(async () => (await findings()).length === 0);
  const follower = site.followers[0]!;
  await follower.nats();
  void follower.server!.lameDuck();
  const [{ code, cause }] = await findings();
  assert.match(`${code} ${cause}`, new RegExp(`^node_silent Node "${follower.name}": lame duck mode`));
});

const UNADVERTISED = HUB.replace("port:", "no_advertise: true, port:");

siteTest("doctor names the loop of two remotes to one cluster", { nodes: 3, config: UNADVERTISED }, async (site) => {
  const config = edgeConfig().replace(/\[(.*)\]/, (_all, remote) => `[${remote}, ${remote.replace(".0.1:", ".0.2:")}]`);
  const edge = await site.startOther("shop", `${config}\nstreaming { id: shop }`);
  await site.sleep(10_000);
  const [{ cause, remedy }] = (await admin(edge, "doctor.info")).findings;
  assert.match(`${cause} ${remedy}`, /Loop detected .* "urls" of one remote/);
});
