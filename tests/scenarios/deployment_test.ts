/**
 * The deployment files: containers, service managers and Kubernetes start the server with valid options, and the
 * dashboard and alert rules use metrics that exist.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { STORES } from "../../src/compose/plugin_list.ts";
import { parse, parseAllDocuments } from "yaml";
import { RUNTIME_ENVIRONMENT } from "../../scripts/engine_flags.ts";
import { checkStart, type Options, RELEASE } from "../../src/config/mod.ts";
import { parseCommandLine } from "../../src/config/with_files.ts";
import { alertNames, firing, promtool, rules, series, testRules } from "../support/monitoring/alert_rules.ts";
import { authority, serverIdentity } from "../support/certificates.ts";
import { Cluster } from "../support/processes/cluster.ts";
import { canMount } from "../support/processes/container.ts";
import { eventually } from "../support/deadline.ts";
import { Hosts, networkScenario } from "../support/processes/hosts.ts";
import { freePorts } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { wordsOf } from "./docs/page.ts";

const folder = new URL("../../scripts/deploy/", import.meta.url);

function deployed(path: string): string {
  return Deno.readTextFileSync(new URL(path, folder));
}

/** Returns the options for these arguments. Fails on any error or warning. */
function optionsOf(args: readonly string[], config = "", env: Readonly<Record<string, string>> = {}): Options {
  const parsed = parseCommandLine([...args], { read: () => config, env: (name) => env[name] });
  if (parsed.kind !== "run") {
    assert.fail(`${args.join(" ")} runs no server: ${parsed.kind === "exit" && parsed.stderr}`);
  }
  assert.deepEqual([...parsed.warnings, parsed.stderr], [""]);
  assert.equal(checkStart(parsed.options, STORES), undefined);
  return parsed.options;
}

Deno.test("systemd and Windows start a server that keeps messages in its own folder", () => {
  const config = deployed("server.conf");
  const [, unit] = /^ExecStart=\S+ (.*)$/m.exec(deployed("systemd/nats-streaming.service"))!;
  const [, service] = /<arguments>(.*)<\/arguments>/.exec(deployed("windows/nats-streaming.xml"))!;
  for (const command of [unit!, service!]) {
    const { nats, streaming } = optionsOf(wordsOf(command), config);
    assert.deepEqual([streaming.store, streaming.dir, nats.httpHost], ["FILE", "store", "127.0.0.1"]);
  }
});

Deno.test("the container takes the arguments of the official image, and listens where it does", () => {
  const file = deployed("container/Dockerfile");
  const [, ports] = /^EXPOSE (.*)$/m.exec(file)!;
  const [, entry] = /^ENTRYPOINT (.*)$/m.exec(file)!;
  const [, command] = /^CMD (.*)$/m.exec(file)!;
  assert.deepEqual([JSON.parse(entry!), JSON.parse(command!)], [["/nats-streaming-server"], ["-m", "8222"]]);
  const { nats } = optionsOf(JSON.parse(command!));
  assert.equal(`${nats.port} ${nats.httpPort}`, ports);
});

scenario("the container's health check finds the server's port however it is configured", async (fixture) => {
  // Nothing listens there, so a check that knows the port fails, and one that knows none succeeds.
  const [port] = freePorts(1);
  const check = fileURLToPath(new URL("container/healthcheck.sh", folder));
  Deno.writeTextFileSync(`${fixture.folder}/first.sh`, `bash ${check} 2>/dev/null`);
  Deno.writeTextFileSync(`${fixture.folder}/stan.conf`, `http: ${port}\nstreaming { id: "x" }\n`);
  Deno.writeTextFileSync(`${fixture.folder}/other.conf`, `port: 4222\n`);
  const checked = async (command: string) => {
    const args = ["--mount-proc", "--pid", "--fork", "sh", "first.sh", ...command.split(" ")];
    return (await new Deno.Command("unshare", { args, cwd: fixture.folder, stdin: "null" }).output()).success;
  };
  for (
    const command of [`-m ${port}`, `--http_port=${port}`, "-c stan.conf", "-sc stan.conf", "--stan_config=stan.conf"]
  ) {
    assert.equal(await checked(command), false, command);
  }
  assert.equal(await checked("-sc other.conf"), true);
}, { ignore: !canMount() });

Deno.test("every deployment that may limit memory tells V8 to respect the limit", () => {
  for (const path of ["container/Dockerfile", "systemd/nats-streaming.service", "../npm/nats-streaming-server.cjs"]) {
    assert.match(deployed(path), /DENO_USE_CGROUPS\b.*1/, path);
  }
});

Deno.test("every deployment that sets the environment makes a busy server poll for input equally often", () => {
  const places = ["container/Dockerfile", "systemd/nats-streaming.service", "windows/nats-streaming.xml"];
  for (const path of [...places, "../npm/nats-streaming-server.cjs", "../../deno.json"]) {
    for (const [name, value] of Object.entries(RUNTIME_ENVIRONMENT)) {
      assert.match(deployed(path), new RegExp(`${name}\\b\\W+(value=|= )?"?${value}\\b`), path);
    }
  }
});

Deno.test("the nodes of the compose file are one cluster, found by one name", () => {
  const { services, volumes } = parse(deployed("compose/compose.yaml"), { merge: true });
  const names = Object.keys(services);
  assert.deepEqual([names, Object.keys(volumes)], [["a", "b", "c"], ["a", "b", "c"]]);
  for (const [name, service] of Object.entries<Record<string, unknown>>(services)) {
    const { nats, streaming } = optionsOf(wordsOf(String(service["command"])));
    const { clustered, nodeId, peers } = streaming.cluster;
    assert.deepEqual([clustered, nodeId, [...peers ?? [], nodeId].toSorted()], [true, name, names]);
    const [alias] = (service["networks"] as { default: { aliases: string[] } }).default.aliases;
    assert.deepEqual(nats.routes, [`nats://${alias}:${nats.cluster!.port}`]);
    assert.deepEqual(service["volumes"], [{ type: "volume", source: name, target: "/data" }]);
    assert.ok(streaming.dir.startsWith("/data/"), streaming.dir);
    assert.deepEqual([nats.jetstream, nats.mqtt?.port], [true, 1883]);
    assert.match(String(service["ports"]), /:1883\b/);
  }
});
interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

/** Returns the node settings from the Kubernetes manifest. */
function kubernetes() {
  const documents = parseAllDocuments(deployed("kubernetes/nats-streaming.yaml")).map((document) => {
    assert.deepEqual(document.errors, []);
    return document.toJS();
  });
  const find = (kind: string, name = "nats-streaming") =>
    documents.find((one) => one.kind === kind && one.metadata.name === name) ?? assert.fail(`no ${kind} ${name}`);
  const { metadata, spec } = find("StatefulSet");
  const [container] = spec.template.spec.containers;
  const probes: Probe[] = [container.startupProbe, container.readinessProbe, container.livenessProbe];
  const ports: Record<string, number> = Object.fromEntries(
    container.ports.map(({ name, containerPort }: { name: string; containerPort: number }) => [name, containerPort]),
  );
  return {
    args: container.args as string[],
    config: find("ConfigMap").data["server.conf"] as string,
    pods: Array.from({ length: spec.replicas }, (_, i) => `${metadata.name}-${i}`),
    nodes: find("Service", spec.serviceName),
    ports,
    pages: probes.map(({ httpGet }) => `:${ports[httpGet.port]}${httpGet.path}`),
    volume: container.volumeMounts.find(({ name }: { name: string }) => name === "data").mountPath as string,
  };
}

Deno.test("the nodes of the Kubernetes manifest are named for their pods, and found by one name", () => {
  const { args, config, pods, nodes, ports, volume } = kubernetes();
  assert.ok(nodes.spec.clusterIP === "None" && nodes.spec.publishNotReadyAddresses);
  for (const pod of pods) {
    const { nats, streaming } = optionsOf(args, config, { POD_NAME: pod });
    assert.deepEqual([streaming.cluster.nodeId, streaming.cluster.peers], [pod, pods.filter((other) => other !== pod)]);
    assert.deepEqual(nats.routes, [`nats://${nodes.metadata.name}:${ports["route"]}`]);
    assert.deepEqual([nats.port, nats.cluster.port, nats.httpPort], [
      ports["client"],
      ports["route"],
      ports["monitor"],
    ]);
    assert.ok(streaming.dir.startsWith(`${volume}/`), streaming.dir);
    assert.deepEqual([nats.jetstream, nats.mqtt?.port], [true, ports["mqtt"]]);
  }
  assert.ok(deployed("kubernetes/nats-streaming.yaml").includes(`image: nats-streaming:${RELEASE}\n`));
});

Deno.test("the secure variants of the Compose and Kubernetes files are the same clusters with TLS and users", () => {
  const files = new Map([
    ["secure.conf", deployed("secure.conf")],
    ["server.conf", kubernetes().config],
    ["cert.pem", serverIdentity.certificate],
    ["key.pem", serverIdentity.key],
    ["ca.pem", authority],
  ]);
  const { entrypoint: [, ...first], environment } = parse(deployed("compose/secure.yaml")).services.a;
  const { command } = parse(deployed("compose/compose.yaml"), { merge: true }).services.a;
  const [, second = ""] = /# args: (.*)/.exec(deployed("kubernetes/nats-streaming.yaml")) ?? [];
  for (const args of [[...first, ...wordsOf(command)], JSON.parse(second)]) {
    const parsed = parseCommandLine(args, {
      read: (path) => files.get(path.split("/").at(-1)!) ?? assert.fail(path),
      env: (name) => name === "POD_NAME" ? "nats-streaming-0" : name in environment ? "secret" : undefined,
    });
    assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
    const { nats, streaming } = parsed.options;
    assert.deepEqual([parsed.warnings, parsed.stderr, checkStart(parsed.options, STORES)], [[], "", undefined]);
    assert.ok(nats.jetstream && nats.tls && nats.mqtt?.tls && nats.cluster.tls && nats.users.length === 3);
    assert.deepEqual([nats.routes?.length, nats.cluster.port, streaming.cluster.peers?.length], [1, 6222, 2]);
  }
});

networkScenario(
  import.meta.url,
  "three hosts with the configuration of the Kubernetes manifest become a cluster, and one that lost its disk comes back",
  async (fixture) => {
    const { config, pods, nodes, pages, volume } = kubernetes();
    const names = ["a", "b", "c"];
    const hosts = await Hosts.make(names);
    // One name resolves to three addresses, as in the cluster's DNS. This file is visible only on the test's network.
    const file = `${fixture.folder}/hosts`;
    Deno.writeTextFileSync(file, names.map((name) => `${hosts.address(name)} ${nodes.metadata.name}\n`).join(""));
    const { success } = await new Deno.Command("mount", { args: ["--bind", file, "/etc/hosts"] }).output();
    assert.ok(success);
    const start = (name: string) => {
      const disk = `${fixture.folder}/${name}`;
      Deno.mkdirSync(disk);
      Deno.writeTextFileSync(`${disk}/server.conf`, config.replaceAll(volume, disk));
      const env = { POD_NAME: pods[names.indexOf(name)]! };
      return fixture.launch(["-c", `${disk}/server.conf`], { command: hosts.command(name, serverCommand()), env });
    };
    const servers = names.map(start);
    await Promise.race(servers.map((server) => server.leads()));
    // Two nodes can elect a leader while the third is still starting.
    for (const name of names) {
      const knowsLeader = () =>
        fetch(`http://${hosts.address(name)}:8222/streaming/clusterz`).then((response) => response.json())
          .then(({ leader }) => leader || undefined, () => undefined);
      await eventually(knowsLeader, `a leader on ${name}`);
    }
    const first = await fixture.client(`nats://${hosts.address("a")}:4222`, "first");
    await first.publish("foo", "kept");
    for (const name of names) {
      for (const page of pages) assert.equal((await fetch(`http://${hosts.address(name)}${page}`)).status, 200, page);
    }
    await servers[2]!.kill();
    Deno.removeSync(`${fixture.folder}/c`, { recursive: true });
    start("c");
    const holdsAll = async () => {
      const page = await fetch(`http://${hosts.address("c")}:8222/streaming/serverz`).catch(() => undefined);
      return (await page?.json())?.total_msgs === 1 || undefined;
    };
    await eventually(holdsAll, "the message on the emptied disk");
  },
);

const dashboard = JSON.parse(Deno.readTextFileSync(new URL("grafana/nats-streaming.json", folder)));

/** The labels that Prometheus adds. */
const ADDED = ["job", "instance"];

function alertExpressions(): string[] {
  return [...Deno.readTextFileSync(rules).matchAll(/^ +expr: (.*)$/gm)].map(([, expression]) => expression!);
}

/** Returns the dashboard's expressions with Grafana's variables substituted. */
function dashboardExpressions(): string[] {
  const panels: { targets?: { expr: string }[] }[] = dashboard.panels;
  return panels.flatMap(({ targets = [] }) => targets).map(({ expr }) =>
    expr.replaceAll("$__rate_interval", "1m").replaceAll("$job", "nats-streaming").replaceAll("$channel", ".*")
  );
}

/** The labels of each metric, by its name. */
function labelsByName(texts: readonly string[]): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>([["up", new Set(ADDED)]]);
  for (const [, name, labels] of texts.join("\n").matchAll(/^([a-z]\w*)(?:{(.*)})? \S+$/gm)) {
    const known = found.get(name!) ?? new Set(ADDED);
    for (const [, label] of (labels ?? "").matchAll(/(\w+)="(?:[^"\\]|\\.)*"/g)) known.add(label!);
    found.set(name!, known);
  }
  return found;
}

scenario("dashboard and alert rules use only metrics and labels that a cluster exports", async (fixture) => {
  const limits = ["-max_deliver", "5", "-dead_letter", "dead"];
  const cluster = await Cluster.ofThree(fixture, "embedded", {}, ...Cluster.steady(fixture), ...limits);
  const client = await fixture.client(cluster.url, "me");
  await client.subscribe("foo", { durable: "dur" });
  // The nodes use an external NATS server, so the embedded server's metrics come from a separate server.
  const [port] = freePorts(1);
  await fixture.server(["-cid", "alone", "-m", String(port)]);
  for (const node of cluster.nodes.values()) {
    await eventually(async () => {
      const { leader, alarms } = await node.read<{ leader: string; alarms: string[] }>("/streaming/clusterz");
      return leader !== "" && alarms.length === 0 || undefined;
    }, `a healthy node ${node.id}`);
  }
  const urls = [...[...cluster.nodes.values()].map(({ monitorUrl }) => monitorUrl), `http://127.0.0.1:${port}`];
  const texts = await Promise.all(urls.map(async (url) => (await fetch(`${url}/metrics`)).text()));
  const known = labelsByName(texts);
  // These exist only with MQTT, a link or a problem. operations/visibility_test.ts raises their alerts.
  const isConditional = (expression: string) =>
    /nss_(mqtt|leaf|source|problem|stream_missed|bridge|host)/.test(expression);
  const asked = [...alertExpressions().filter((each) => !isConditional(each)), ...dashboardExpressions()];
  assert.ok(asked.length > 40, `${asked.length} expressions`);
  for (const expression of asked) {
    const names = [...expression.matchAll(/\b(?:nss|gnatsd)_\w+|\bup\b/g)].map(([name]) => name);
    assert.ok(names.length > 0, expression);
    const labels = new Set(names.flatMap((name) => [...known.get(name) ?? assert.fail(`there is no ${name}`)]));
    const wanted = [
      ...[...expression.matchAll(/(?:by|on) \(([^)]*)\)/g)].flatMap(([, list]) => list!.split(", ")),
      ...[...expression.matchAll(/(\w+)=~?"/g)].map(([, label]) => label!),
    ];
    for (const label of wanted) assert.ok(labels.has(label), `${label} in ${expression}`);
  }
  // How full the disk of this machine is does not matter.
  const samples = texts.join("\n").split("\n").filter((line) =>
    line !== "" && !/^(#|nss_disk_|nss_problem.*disk_low)/.test(line)
  );
  await testRules([{ name: "all is well", ...series(samples), ...firing(() => false) }]);
});

Deno.test("Prometheus accepts all rules and dashboard queries", async () => {
  const records = dashboardExpressions().map((expr, i) => ({ record: `panel_${i}`, expr }));
  await promtool(["check", "rules", fileURLToPath(rules)], {
    groups: [{ name: "panels", rules: records }],
  });
});

/** The samples that raise each alert. Two nodes report the same channel, and one of them lags. */
const raisedBy: Readonly<Record<string, readonly string[]>> = {
  StreamingServerDown: ['up{job="nats-streaming"} 0'],
  StreamingServerFailed: ['nss_server_info{state="FAILED"} 1'],
  StreamingNotServing: ["nss_server_serving 0"],
  StreamingPublishesRefused: ['nss_server_refused_msgs_total{reason="store"} 0+1x60'],
  StreamingClusterWithoutLeader: [
    'nss_raft_role{node_id="a",role="Leader"} 0',
    'nss_raft_role{node_id="b",role="Leader"} 0',
  ],
  StreamingLeaderChangesOften: ['nss_raft_elections_total{node_id="a"} 0+1x60'],
  StreamingNodeBehind: ['nss_raft_member_lag{node_id="a",member="b"} 20000'],
  StreamingClusterAlarm: ['nss_raft_alarms{node_id="a"} 1', 'nss_raft_alarms{node_id="b"} 1'],
  StreamingServerAlarm: ['nss_problem{code="alarm",about="server"} 1'],
  StreamingDurableBehind: ['nss_durable_lag_seconds{channel="foo",durable_name="d"} 700'],
  StreamingDurableMissedMessages: [
    'nss_durable_missed_msgs_total{channel="foo",durable_name="d",instance="a"} 0x9 stale',
    'nss_durable_missed_msgs_total{channel="foo",durable_name="d",instance="b"} _x9 5x50',
  ],
  StreamingQueueMissedMessages: ['nss_stream_missed_msgs_total{stream="JOBS"} _x9 5x50'],
  StreamingSubscriptionFull: ['nss_problem{code="max_ack_pending"} 1'],
  StreamingManyRedeliveries: ['nss_durable_redeliveries_total{channel="foo",durable_name="d"} 0+120x60'],
  StreamingDeadLetters: ['nss_chan_dead_letters_total{channel="foo",instance="a"} 0+1x60'],
  StreamingPublishSlow: [
    'nss_publish_seconds_bucket{le="1"} 0',
    'nss_publish_seconds_bucket{le="2.5"} 0+9x60',
    'nss_publish_seconds_bucket{le="+Inf"} 0+9x60',
  ],
  StreamingDiskSlow: [
    'nss_fsync_seconds_bucket{le="0.25"} 0',
    'nss_fsync_seconds_bucket{le="0.5"} 0+9x60',
    'nss_fsync_seconds_bucket{le="+Inf"} 0+9x60',
  ],
  StreamingDiskFillsUp: ['nss_disk_free_bytes{path="data"} 9', 'nss_disk_size_bytes{path="data"} 100'],
  StreamingChannelsNearLimit: ["nss_server_channels 95", "nss_server_max_channels 100"],
  StreamingStoreLoss: ["nss_server_losses 1"],
  StreamingFilesNearLimit: ["nss_server_open_fds 1000", "nss_server_max_fds 1024"],
  StreamingLeafRemoteDown: ['nss_leaf_remote_connected{remote="hub:7422"} 0'],
  StreamingLeafDropsMessages: ['nss_problem{code="leaf_dropping"} 1'],
  StreamingSourceStopped: ['nss_source_error_code{stream="ALL"} 10045'],
  StreamingSourceBehind: ['nss_source_lag_messages{stream="ALL"} 5000'],
  StreamingSourceMissedMessages: ['nss_problem{code="source_missed"} 1'],
  StreamingMqttQueueFull: ['nss_mqtt_queue_full{client_id="pump"} 1'],
  StreamingMqttMessagesMissed: ["nss_mqtt_overflowed_total 0+1x60"],
  StreamingMqttPublishesRefused: ["nss_mqtt_refused_total 0+1x60"],
  StreamingBridgeDown: ['nss_bridge_connected{bridge="hub"} 0'],
  StreamingBridgeBlocked: ['nss_bridge_blocked{bridge="hub"} 1'],
  StreamingBridgeBehind: ['nss_bridge_oldest_seconds{bridge="hub"} 5000', 'nss_bridge_connected{bridge="hub"} 1'],
  StreamingBridgeQueueFull: ['nss_bridge_queued_bytes{bridge="hub"} 95', 'nss_bridge_max_bytes{bridge="hub"} 100'],
  StreamingBridgeDropsMessages: ['nss_problem{code="bridge_dropping"} 1'],
  StreamingHostOffline: ['nss_host_offline{host="gw1"} 1'],
  StreamingHostBehind: ['nss_host_oldest_seconds{host="gw1"} 400'],
  StreamingHostProblem: ['nss_host_problem{host="gw1",code="disk_low"} 1'],
  StreamingDiskAlmostFull: ['nss_problem{code="disk_low"} 1'],
  StreamingMemoryLow: ['nss_problem{code="memory_low"} 1'],
  StreamingProblem: ['nss_problem{code="limit_near"} 1'],
};

/** Samples that raise no alert. */
const quiet = [
  // Without a limit, and far from one.
  ["nss_server_channels 95", "nss_server_max_channels 0"],
  ["nss_server_channels 5", "nss_server_max_channels 100"],
  ["nss_server_open_fds 1000", "nss_server_max_fds 0"],
  ['nss_disk_free_bytes{path="data"} 50', 'nss_disk_size_bytes{path="data"} 100'],
  // One leads, the other one does not.
  ['nss_raft_role{node_id="a",role="Leader"} 0', 'nss_raft_role{node_id="b",role="Leader"} 1'],
  // Refused for the client's own fault.
  ['nss_server_refused_msgs_total{reason="invalid"} 0+1x60'],
];

Deno.test("each alert fires on its own condition and on no other", async () => {
  assert.deepEqual(Object.keys(raisedBy), alertNames());
  await testRules([
    ...Object.entries(raisedBy).map(([raised, lines]) => ({
      name: raised,
      ...series(lines),
      ...firing((name) => name === raised),
    })),
    ...quiet.map((lines) => ({ name: lines[0], ...series(lines), ...firing(() => false) })),
  ]);
});
