/** Every monitoring page captured from the Go server matches this server's page after the same actions. */
import assert from "node:assert/strict";

import { playScene } from "../../support/monitoring/monitoring_scene.ts";
import { differences, type TwinRules } from "../../support/monitoring/page_twins.ts";
import { comparable, natsFamilies, streamingMetrics } from "../../support/monitoring/exporter_metrics.ts";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { STEADY } from "../../support/processes/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { findProgram } from "../../support/processes/programs.ts";
import { unpacked } from "../../support/archives.ts";

const fixtures = unpacked("monitoring");

interface Captured {
  readonly path: string;
  readonly status: number;
  readonly content_type: string | null;
}

const captures = new Map<string, Captured>(
  Object.entries(JSON.parse(Deno.readTextFileSync(new URL("_index.json", fixtures)))),
);

const rules: TwinRules = {
  varying: new Set([
    // Identity, time, place
    ...[
      "server_id",
      "remote_id",
      "node_id",
      "server_name",
      "remote_name",
      "now",
      "start",
      "start_time",
      "stop",
      "uptime",
      "last_activity",
      "idle",
      "rtt",
    ],
    ...["config_load_time", "update_time", "port", "http_port", "cluster_port", "connect_urls", "urls"],
    ...["inbox", "ack_inbox", "hb_inbox", "cid", "rid", "sid", "did_solicit"],
    // The machine and the run-time
    ...["go", "open_fds", "max_fds", "mem", "cores", "gomaxprocs", "cpu", "lang", "version"],
  ]),
  // Only a build has a commit and a date.
  added: new Set(["condition", "git_commit", "build_date"]),
  loose: new Set(["subscriptions_list", "subscriptions_list_detail", "connect_urls", "urls"]),
  unordered: new Set(["subscriptions", "bar", "foo", "connections", "routes"]),
};

/** NATS pages also count a server's internal traffic, which differs. */
const natsRules: TwinRules = {
  ...rules,
  varying: new Set([
    ...rules.varying,
    ...["in_msgs", "in_bytes", "out_msgs", "out_bytes", "msgs", "bytes", "subscriptions", "total_connections"],
    ...["num_subscriptions", "num_cache", "num_inserts", "num_removes", "num_matches", "cache_hit_rate"],
    ...["max_fanout", "avg_fanout", "pending_bytes", "pending_size", "total_conns", "http_req_stats"],
  ]),
};

/** Accepted differences: all acks arrive on one connection here, and no subscriptions serve the NATS system account. */
const accepted: readonly RegExp[] = [
  /^standalone_connz_subs(1|_detail)\.json: \$\.connections\[0\]: keys .*,name,lang,version instead of /,
  /^standalone_subsz_subs1\.json: \$\.total: /,
];

/** Fetches the page that corresponds to a capture, and returns the differences. */
async function compare(file: string, base: string): Promise<string[]> {
  const { path, status, content_type } = captures.get(file)!;
  const response = await fetch(base + path);
  const ours = await response.text();
  const theirs = Deno.readTextFileSync(new URL(file, fixtures));
  const found: string[] = [];
  if (response.status !== status) found.push(`status ${response.status} instead of ${status}`);
  const type = response.headers.get("Content-Type");
  if (type !== content_type) found.push(`content type ${type} instead of ${content_type}`);
  const isStreaming = path.startsWith("/streaming");
  const pageRules = isStreaming ? rules : natsRules;
  if (found.length > 0) found.push(ours.slice(0, 80));
  else if (file.endsWith(".json")) found.push(...bodyDifferences(ours, theirs, pageRules));
  else if (theirs.startsWith("cb(")) {
    if (!/^cb\(.*\)$/s.test(ours)) found.push(`no call of cb: ${ours.slice(0, 40)}`);
    found.push(...bodyDifferences(ours.slice(3, -1), theirs.slice(3, -1), pageRules));
  } else if (ours !== theirs) found.push(`${JSON.stringify(ours)} instead of ${JSON.stringify(theirs)}`);
  return found.map((each) => `${file}: ${each}`).filter((each) => !accepted.some((known) => known.test(each)));
}

function bodyDifferences(ours: string, theirs: string, pageRules: TwinRules): string[] {
  const found = differences(JSON.parse(ours), JSON.parse(theirs), pageRules);
  if (layoutOf(ours) !== layoutOf(theirs)) found.push(`layout "${layoutOf(ours)}" instead of "${layoutOf(theirs)}"`);
  return found;
}

/** Describes the formatting of the first key and of the end of the body. */
function layoutOf(body: string): string {
  return `${/^\{\s*"/.exec(body)?.[0]} ${/.\s*$/.exec(body)?.[0]}`;
}

/** The differences of all pages whose file begins with `prefix`. */
async function compareAll(prefix: string, base: string): Promise<string[]> {
  const files = [...captures.keys()].filter((file) => file.startsWith(prefix));
  const found: string[] = [];
  for (const file of files) found.push(...await compare(file, base));
  return found;
}

function assertTwins(found: readonly string[]): void {
  assert.equal(found.join("\n"), "");
}

function natsConfig(port: number, monitorPort: number): string {
  return `listen: "127.0.0.1:${port}"\nhttp: "127.0.0.1:${monitorPort}"\nserver_name: capture\n`;
}

const limitsConfig = `
streaming {
  cluster_id: capture-cluster
  store: file
  dir: store
  store_limits {
    max_channels: 50
    max_msgs: 1000
    max_age: "24h"
    channels {
      "foo.>" { max_msgs: 100, max_inactivity: "1h" }
      "bar" { max_bytes: 1MB, max_subs: 0 }
    }
  }
}
`;

const exported = "exporter-standalone_metrics.txt";

/** Checks that the Prometheus exporter would derive the same metrics from our pages as from the Go server's. */
async function compareExported(base: string): Promise<void> {
  const lines = Deno.readTextFileSync(new URL(exported, fixtures)).split("\n");
  const page = async (path: string) => (await fetch(base + path)).json();
  const streaming = lines.filter((line) => line.startsWith("nss_")).map(comparable).sort();
  assert.deepEqual(
    streamingMetrics(await page("/streaming/serverz"), await page("/streaming/channelsz?subs=1")),
    streaming,
  );
  for (const endpoint of ["varz", "routez", "subsz"]) {
    const ours = new Set(natsFamilies(endpoint, await page(`/${endpoint}`)));
    const theirs = lines.filter((line) => line.startsWith("gnatsd_")).map((line) => /^\w+/.exec(line)![0]);
    const missing = theirs.filter((name) => name.startsWith(`gnatsd_${endpoint}_`) && !ours.has(name));
    assert.deepEqual(missing, []);
  }
  await compareMetrics(base, lines);
}

/** `/metrics` has every metric that the exporter gave, with its labels; the streaming ones with their values, too. */
async function compareMetrics(base: string, theirs: readonly string[]): Promise<void> {
  const response = await fetch(`${base}/metrics`);
  assert.equal(response.headers.get("Content-Type"), "text/plain; version=0.0.4; charset=utf-8");
  const text = await response.text();
  const ours = text.split("\n").filter((line) => !line.startsWith("#"));
  const names = new Set(ours.map(nameOf));
  const streaming = theirs.filter((line) => line.startsWith("nss_"));
  const exporters = new Set(streaming.map(nameOf));
  assert.deepEqual(
    ours.filter((line) => exporters.has(nameOf(line))).map(comparable).sort(),
    streaming.map(comparable).sort(),
  );
  assert.deepEqual(theirs.filter((line) => /^\w/.test(line) && !names.has(nameOf(line))), []);
  const labelsOf = (lines: readonly string[]) =>
    new Map(lines.map((line) => [nameOf(line), [...line.matchAll(/(\w+)="/g)].map(([, label]) => label)]));
  const shown = labelsOf(ours);
  for (const [name, labels] of labelsOf(theirs.filter((line) => /^\w/.test(line)))) {
    assert.deepEqual(shown.get(name), labels, name);
  }
  assert.ok(ours.some((line) => line.startsWith(`nss_server_channels{server_id="${base}"} `)));
  assert.match(text, /^nss_publish_seconds_count{.*} 19$/m);
  assert.equal(await lint(text), "");
}

function nameOf(line: string): string {
  return /^\w*/.exec(line)![0];
}

/** Returns the findings of `promtool check metrics`; empty if it is not installed. */
async function lint(text: string): Promise<string> {
  const program = findProgram("promtool", { remedy: "Debian has it in its package prometheus" });
  if (program === undefined) return "";
  const process = new Deno.Command(program, { args: ["check", "metrics"], stdin: "piped", stderr: "piped" }).spawn();
  const writer = process.stdin.getWriter();
  await writer.write(new TextEncoder().encode(text));
  await writer.close();
  const { success, stderr } = await process.output();
  return success ? "" : new TextDecoder().decode(stderr) || "promtool failed";
}

scenario("the pages of a standalone server", async (fixture) => {
  const [port, monitorPort] = freePorts(2) as [number, number];
  const base = `http://127.0.0.1:${monitorPort}`;
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, natsConfig(port, monitorPort) + limitsConfig);
  await fixture.launch(["-c", "server.conf"]).ready();
  const found = await compareAll("standalone-fresh_", base);
  const scene = await playScene(`nats://127.0.0.1:${port}`, "capture-cluster");
  fixture.finally(() => scene.end());
  found.push(...await compareAll("standalone_", base));
  assertTwins(found);
  if (captures.has(exported)) await compareExported(base);
});

scenario("the pages of a restarted server", async (fixture) => {
  const [port, monitorPort] = freePorts(2) as [number, number];
  const args = ["-c", "server.conf", "-store", "file", "-dir", "store", "-cid", "capture-cluster"];
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, natsConfig(port, monitorPort));
  const first = await fixture.launch(args).ready();
  const scene = await playScene(`nats://127.0.0.1:${port}`, "capture-cluster");
  await scene.end();
  await first.terminate();
  await fixture.launch(args).ready();
  assertTwins(await compareAll("restarted_", `http://127.0.0.1:${monitorPort}`));
});

/** Whether two nodes report the same clients and channels. */
async function agree(a: string, b: string): Promise<boolean> {
  for (const page of ["/streaming/clientsz?subs=1", "/streaming/channelsz?subs=1"]) {
    const [here, there] = await Promise.all([a, b].map(async (base) => {
      const { server_id: _id, now: _now, ...rest } = await (await fetch(base + page)).json();
      return rest;
    }));
    if (differences(here, there, { ...rules, varying: new Set(["condition"]) }).length > 0) return false;
  }
  return true;
}

/** A node of a mesh, as the captured ones were configured. */
function nodeConfig(id: string, ports: { client: number; monitor: number; route: number }, peers: number[]): string {
  const routes = peers.map((port) => `"nats-route://127.0.0.1:${port}"`).join(", ");
  const others = ["a", "b", "c"].filter((other) => other !== id).map((other) => `"${other}"`).join(", ");
  return `listen: "127.0.0.1:${ports.client}"
http: "127.0.0.1:${ports.monitor}"
server_name: "node-${id}"
cluster { name: "nats-cap", listen: "127.0.0.1:${ports.route}", routes: [${routes}] }
streaming {
  cluster_id: mycluster
  store: file
  dir: "store-${id}"
  cluster { node_id: "${id}", peers: [${others}], log_path: "log-${id}", ${STEADY} }
}
`;
}

/** Returns the states that a node reports for a client's subscriptions on a channel. */
async function statesOn(base: string, channel: string, client: string): Promise<string[]> {
  const page = await (await fetch(`${base}/streaming/subsz?channel=${channel}&client=${client}`)).json();
  return page.subscriptions.map(({ condition }: { condition: { state: string } }) => condition.state);
}

/** Returns a node's channel and durable metrics, which all nodes share, and its role. */
async function clusterMetrics(base: string): Promise<{ shared: string; own: string[]; text: string }> {
  const text = await (await fetch(`${base}/metrics`)).text();
  const shared = text.split("\n").filter((line) =>
    /^nss_(chan_(?!subs)|durable_lag_messages|durable_oldest|raft_term)/.test(line)
  );
  return {
    shared: shared.map((line) => line.replace(/,?(server_id|server_role|node_id)="[^"]*"/g, "")).join("\n"),
    own: [...text.matchAll(/^nss_raft_role{.*role="(\w+)"} 1$/gm)].map(([, role]) => role!),
    text,
  };
}

scenario("the pages of a leader and of a follower", async (fixture) => {
  const ids = ["a", "b", "c"];
  const ports = freePorts(9);
  const nodes = ids.map((id, i) => {
    const [client, monitor] = [ports[i]!, ports[i + 3]!];
    const routes = ports.slice(6).filter((_, j) => j !== i);
    const config = nodeConfig(id, { client, monitor, route: ports[i + 6]! }, routes);
    Deno.writeTextFileSync(`${fixture.folder}/${id}.conf`, config);
    const process = fixture.launch(["-c", `${id}.conf`]);
    return { id, process, base: `http://127.0.0.1:${monitor}`, url: `nats://127.0.0.1:${client}` };
  });
  const leader = await Promise.any(nodes.map((node) => node.process.leads().then(() => node)));
  const follower = nodes.find((node) => node !== leader)!;
  const scene = await playScene(follower.url, "mycluster");
  fixture.finally(() => scene.end());
  await eventually(async () => await agree(leader.base, follower.base) || undefined, "the follower to know all");
  assertTwins([
    ...await compareAll("cluster-leader_", leader.base),
    ...await compareAll("cluster-follower_", follower.base),
  ]);
  for (const { base } of [leader, follower]) {
    assert.deepEqual(await statesOn(base, "foo", "alice"), ["full", "idle"]);
    assert.deepEqual(await statesOn(base, "foo", "carol"), ["offline"]);
  }
  await eventually(async () => {
    const [here, there] = await Promise.all([leader, follower].map(({ base }) => clusterMetrics(base)));
    return here!.shared === there!.shared || undefined;
  }, "the metrics of both to say the same");
  await eventually(async () => {
    const { nodes } = await (await fetch(`${follower.base}/streaming/statusz`)).json();
    const found = nodes.find(({ role }: { role: string }) => role === "Leader");
    return found?.url === `${leader.base}/` || undefined;
  }, "the follower's page to lead to the leader's");
  const { own, text } = await clusterMetrics(follower.base);
  assert.deepEqual(own, ["Follower"]);
  assert.deepEqual((await clusterMetrics(leader.base)).own, ["Leader"]);
  assert.match(text, /^nss_durable_lag_messages{channel="foo",client_id="carol",durable_name="carol-dur",.*} 12$/m);
  assert.match(text, /^nss_raft_elections_total{.*} [1-9]/m);
  assert.match(text, /^nss_fsync_seconds_count{.*} [1-9]/m);
  assert.equal(await lint(text), "");
});

scenario("the pages of an active server and of a standby", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const start = (port: number) =>
    fixture.launch([
      ...["-cid", "ftcluster", "-store", "file", "-dir", "store", "-ft_group", "ft", "-nats_server", url],
      ...["-m", `${port}`, "-a", "127.0.0.1"],
    ]);
  const [first, second] = freePorts(2) as [number, number];
  await start(first).line(/Server is active$/);
  await start(second).line(/Starting in standby mode$/);
  await eventually(
    async () => (await fetch(`http://127.0.0.1:${first}/streaming/isFTActive`)).status === 200 || undefined,
    "FT_ACTIVE",
  );
  assertTwins([
    ...await compareAll("ft-active_", `http://127.0.0.1:${first}`),
    ...await compareAll("ft-standby_", `http://127.0.0.1:${second}`),
  ]);
});

const played = [
  "standalone-fresh_",
  "standalone_",
  "restarted_",
  "cluster-leader_",
  "cluster-follower_",
  "ft-active_",
  "ft-standby_",
];

Deno.test("every captured page is compared", () => {
  const left = [...captures.keys()].filter((file) =>
    file !== exported && !played.some((each) => file.startsWith(each))
  );
  assert.deepEqual(left, []);
});
