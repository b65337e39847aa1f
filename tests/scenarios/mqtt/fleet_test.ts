/** Edge hosts report themselves through their bridges, and the hub shows them. */
import assert from "node:assert/strict";
import type { Diagnosis } from "../../../src/protocol/monitoring/diagnosis.ts";
import type { HostView } from "../../../src/protocol/monitoring/host_views.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { admin } from "../operations/edge_site.ts";

const HUB = { mqtt: 'fleet { status: "sites/+/status", offline_after: "1m" }', timeout: 7_200_000 };

function startHost(site: MqttSite, name: string): Promise<SiteNode> {
  const urls = site.nodes.map(({ host }) => `"mqtt://${host}"`);
  const topics = `prefix: "sites/${name}/", status: "sites/${name}/status", out: "sensors/#"`;
  return site.startApart(name, { mqtt: `bridges { hub { url: [${urls}], client_id: ${name}, ${topics} } }` });
}

async function statesOf(site: MqttSite): Promise<Record<string, string>> {
  const { hosts }: { hosts: HostView[] } = await admin(site.leader!, "fleet.ls");
  return Object.fromEntries(hosts.map(({ name, state }) => [name, state]));
}

async function findingsOf(site: MqttSite): Promise<string[]> {
  const { findings }: Diagnosis = await admin(site.leader!, "doctor.info");
  return findings.map(({ level, code, cause }) => `${level} ${code}: ${cause}`);
}

async function report(site: MqttSite, statuses: Record<string, object | string>): Promise<void> {
  const client = await site.connect("reporter");
  for (const [name, status] of Object.entries(statuses)) {
    const text = typeof status === "string" ? status : JSON.stringify({ version: 1, online: true, ...status });
    await client.publish(`sites/${name}/status`, text, 1, { retain: true });
  }
  await site.sleep(2_000);
}

siteTest("a host is offline after its will, and online again when it returns", HUB, async (site) => {
  const [gone] = [await startHost(site, "gw1"), await startHost(site, "gw2")];
  await site.sleep(5_000);
  assert.deepEqual(await statesOf(site), { gw1: "ok", gw2: "ok" });
  gone.kill();
  await site.sleep(30_000);
  assert.deepEqual([await statesOf(site), await findingsOf(site)], [{ gw1: "offline", gw2: "ok" }, []]);
  await site.sleep(31_000);
  assert.match((await findingsOf(site)).join(), /^warning host_offline: 1 host is offline: "gw1" \(for 1m\ds\)/);
  assert.equal((await site.leader!.server!.page("/healthz", new URLSearchParams()))?.status ?? 200, 200);
  gone.start();
  await site.sleep(20_000);
  assert.deepEqual([await statesOf(site), await findingsOf(site)], [{ gw1: "ok", gw2: "ok" }, []]);
});

siteTest("a host that stops in order is offline too", HUB, async (site) => {
  const host = await startHost(site, "gw1");
  await site.sleep(5_000);
  await host.stop();
  await site.sleep(5_000);
  assert.deepEqual(await statesOf(site), { gw1: "offline" });
});

siteTest("a new finding arrives within a minute, and an unchanged status four times an hour", HUB, async (site) => {
  const host = await startHost(site, "gw1");
  await site.sleep(5_000);
  for (let i = 0; i < 5; i++) await host.connect("pump");
  await site.sleep(60_000);
  assert.match((await findingsOf(site)).join(), /host_problem: 1 host reports device_shared_id: "gw1".*pump/);
  await site.sleep(1_000_000);
  const watcher = await site.connect("watcher");
  await watcher.subscribe("sites/gw1/status", 1, { rh: 2 });
  const times = [];
  for (let i = 0; i < 2; i++) times.push(await watcher.receive().then(() => site.clock.now()));
  assert.ok(times[1]! - times[0]! >= 900_000);
  assert.deepEqual(await statesOf(site), { gw1: "ok" });
});

siteTest("a new leader knows the fleet, and since when a host is offline", { ...HUB, nodes: 3 }, async (site) => {
  const [gone] = [await startHost(site, "gw1"), await startHost(site, "gw2")];
  await site.sleep(20_000);
  gone.kill();
  await site.sleep(120_000);
  await site.leader!.restart();
  await site.sleep(30_000);
  assert.deepEqual(await statesOf(site), { gw1: "offline", gw2: "ok" });
  assert.match((await findingsOf(site)).join(), /^warning host_offline: 1 host is offline: "gw1" \(for 2m\d+s\)\.$/);
});

siteTest("fifty hosts with one problem are one finding, and clearing a status retires its host", HUB, async (site) => {
  const names = Array.from({ length: 50 }, (_, i) => `gw${i + 1}`);
  await report(site, Object.fromEntries(names.map((name) => [name, { findings: [{ code: "disk_low" }] }])));
  const [finding, ...others] = await findingsOf(site);
  assert.match(finding!, /50 hosts report disk_low: "gw1", "gw2", .*"gw10", and 40 more/);
  assert.deepEqual(others, []);
  await report(site, Object.fromEntries(names.slice(1).map((name) => [name, ""])));
  assert.deepEqual(await statesOf(site), { gw1: "problem" });
});

siteTest("a status is bounded, stays text, and speaks only for the host of its topic", HUB, async (site) => {
  const finding = { code: 'x"} 1\nforged 1', about: "\x1b[2J", cause: "y".repeat(5_000) };
  await report(site, {
    'a"b': { name: "other", state: "ok", release: 'v"} 1\nforged 1', backlog: -1, devices: "x", findings: [finding] },
    large: { release: "z".repeat(20_000) },
    nested: "[".repeat(10_000),
    null: "null",
  });
  assert.deepEqual(await statesOf(site), {
    'a"b': "problem",
    large: "unreadable",
    nested: "unreadable",
    null: "unreadable",
  });
  const { body } = (await site.leader!.server!.page("/metrics", new URLSearchParams()))!;
  assert.doesNotMatch(body, /^(forged|nss_host_backlog_messages\{|nss_host_devices\{)/m);
  const [problem] = await findingsOf(site);
  assert.ok(problem!.length < 500 && !problem!.includes("\x1b"), problem);
});

siteTest("a host without a will is offline once its status is overdue", HUB, async (site) => {
  await report(site, { gw1: {} });
  await site.sleep(44 * 60_000);
  assert.deepEqual(await statesOf(site), { gw1: "ok" });
  await site.sleep(2 * 60_000);
  assert.deepEqual(await statesOf(site), { gw1: "offline" });
});

siteTest("the leader reports the troubles of a follower's devices", { nodes: 3 }, async (site) => {
  for (let i = 0; i < 5; i++) await site.followers[0]!.connect("pump");
  await site.sleep(10_000);
  assert.match((await findingsOf(site)).join(), /^warning device_shared_id: .*client "pump"/);
});

const USERS = "no_auth_user: a, authorization { users: [{ user: a, password: p }, { user: b, password: p }] }";

siteTest("with use_username_as_clientid no user ends another's session", {
  config: USERS,
  mqtt: "use_username_as_clientid: true",
}, async (site) => {
  const login = (username: string) => ({ username, password: "p" });
  const first = await site.connect("a", login("a"));
  await first.subscribe("t");
  const second = await site.connect("a", login("b"));
  await second.publish("t", "still here");
  assert.equal(String((await first.next("publish")).payload), "still here");
});
