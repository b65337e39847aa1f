/** Each finding appears with its metric, alert and remedy, and not in a similar healthy case. */
import assert from "node:assert/strict";
import { reasonsToWait } from "../../../src/commands/operator/restart_gate.ts";
import type { Diagnosis } from "../../../src/protocol/monitoring/diagnosis.ts";
import { loadReports, MessageTimes } from "../../../src/server/mod.ts";
import { series, testRules } from "../../support/monitoring/alert_rules.ts";
import { monitoredServer } from "../../support/monitoring/monitored_server.ts";
import { MqttSite, SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { admin, ask } from "./edge_site.ts";
import { type Examined, FINDING_CASES, worker } from "./finding_cases.ts";

const { diagnose, metricsPage } = await loadReports();
const query = new URLSearchParams();

async function examine({ clock, leader }: MqttSite, what: Examined = leader) {
  if (what instanceof SiteNode) {
    const { findings }: Diagnosis = await admin(what, "doctor.info");
    return { findings, metrics: (await what.server!.page("/metrics", query))!.body };
  }
  const server = monitoredServer(what);
  const { findings } = await diagnose(server, { name: "", consumer: "", isSystem: true }, clock) as Diagnosis;
  return {
    findings,
    metrics: (await metricsPage({ ...server, address: "a", nats: {} }, query, new MessageTimes(clock))).body,
  };
}

for (const [code, { alert, remedy, run, ...options }] of Object.entries(FINDING_CASES)) {
  Deno.test(`finding ${code}`, async () => {
    const states: Awaited<ReturnType<typeof examine>>[] = [];
    await new MqttSite({ ...options, timeout: 3_600_000 }).run(async (site) => {
      await site.sleep(5_000);
      for await (const what of run(site)) states.push(await site.sleep(1_000).then(() => examine(site, what)));
    });
    const [healthy, raised, remedied] = states;
    assert.deepEqual([healthy!.findings, remedied!.findings], [[], []]);
    const finding = raised!.findings.find((each) => each.code === code);
    assert.ok(finding, JSON.stringify(raised!.findings));
    assert.match(finding.remedy, remedy);
    assert.deepEqual(states.map(({ metrics }) => metrics.includes(`code="${code}"`)), [
      false,
      alert !== undefined,
      false,
    ]);
    if (alert === undefined) return;
    await testRules([healthy!, raised!].map(({ metrics }, isRaised) => ({
      ...series(metrics.split("\n").filter((line) => /^nss_(?!.*_bucket)/.test(line))),
      promql_expr_test: [{
        expr: `group(ALERTS{alertname="${alert}",alertstate="firing"})`,
        eval_time: "12m",
        exp_samples: isRaised ? [{ labels: "{}", value: 1 }] : [],
      }],
    })));
  });
}

siteTest("the gate of a rolling restart waits for nodes, and for nothing else", { nodes: 3 }, async (site) => {
  const state = async () =>
    [(await admin(site.leader!, "cluster.info")).cluster, (await examine(site)).findings] as const;
  const [follower] = site.followers;
  await site.sleep(5_000);
  await follower!.reload({ config: "max_payload: 2MB" });
  const [cluster, findings] = await state();
  assert.match(findings[0]!.cause, new RegExp(`differ in their max_payload: "\\w", "\\w" versus "${follower!.name}"`));
  assert.deepEqual(reasonsToWait(cluster, findings), []);
  const [first, ...others] = cluster.members;
  assert.match(reasonsToWait({ ...cluster, members: [{ ...first, voter: false }, ...others] }, []).join(), /3 voters/);
  assert.match(reasonsToWait({ ...cluster, members: [{ ...first, disk: "full" }, ...others] }, []).join(), /is full/);
  follower!.kill();
  assert.match(reasonsToWait(...await state()).join(), /has not responded/);
  follower!.start();
  await site.until(async () => reasonsToWait(...await state()).length === 0);
});

for (const limit of [1, 1_000]) {
  siteTest(`a slow worker has no finding within its ack wait, with max_ack_pending ${limit}`, {}, async (site) => {
    const { nats, pull, take } = await worker(site, { max_ack_pending: limit, ack_wait: 60e9 });
    for (let i = 0; i < 5; i++) await ask(site.leader!, "s.a", "job");
    await take("+ACK");
    for (let i = 0; i < 2; i++) {
      await pull();
      const { reply } = await nats.next("s.a");
      await site.sleep(55_000);
      assert.deepEqual((await examine(site)).findings, []);
      await nats.publish(reply, "+ACK");
    }
    await take();
    await site.sleep(61_000);
    assert.deepEqual((await examine(site)).findings.map(({ level }) => level), ["warning"]);
  });
}

siteTest("a follower's misspelled limit is reported until it is corrected", { nodes: 3 }, async (site) => {
  const [follower] = site.followers;
  await site.sleep(5_000);
  await follower!.reload({ config: "max_conections: 10, unrelated_key: 1" });
  const { findings } = await examine(site);
  assert.deepEqual(findings.map(({ code }) => code), ["configuration"]);
  assert.match(findings[0]!.cause, new RegExp(`"${follower!.name}".*did you mean "max_connections"`));
  await follower!.reload({ config: "unrelated_key: 1" });
  assert.deepEqual((await examine(site)).findings, []);
});

siteTest("max_connections is reported before it is reached", { config: "max_connections: 10" }, async (site) => {
  const isReported = async () =>
    (await site.leader!.server!.page("/metrics", query))!.body.includes('code="limit_near"');
  for (let i = 0; i < 8; i++) await site.connect(`device-${i}`);
  assert.equal(await isReported(), false);
  await site.connect("ninth");
  assert.equal(await isReported(), true);
  await site.leader!.reload({ config: "max_connections: 20" });
  assert.equal(await isReported(), false);
});

siteTest("a stream that is named does not get another stream's loss", {}, async (site) => {
  const node = site.leader!;
  for (const name of ["LOSSY", "WHOLE"]) {
    await ask(node, `$JS.API.STREAM.CREATE.${name}`, { name, retention: "workqueue", max_age: 1e9 });
  }
  await ask(node, "LOSSY", "job");
  await site.sleep(30_000);
  const codes = async (name: string) =>
    ((await admin(node, "doctor.info", { name })) as Diagnosis).findings.map(({ code }) => code);
  assert.deepEqual([await codes("LOSSY"), await codes("WHOLE")], [["alarm", "missed"], []]);
});
