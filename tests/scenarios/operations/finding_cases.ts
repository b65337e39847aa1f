/** One case for each finding. Its script pauses three times: healthy, with the problem, and after the remedy. */
import { watchCertificates } from "../../../src/compose/wiring/nats/certificate_warnings.ts";
import { StartPosition } from "../../../src/protocol/messages/client_messages.ts";
import type { FindingCode } from "../../../src/protocol/monitoring/diagnosis.ts";
import { nanosFromMillis } from "../../../src/protocol/units.ts";
import type { Monitored } from "../../../src/server/mod.ts";
import { systemFiles, systemNetwork } from "../../../src/system/mod.ts";
import { certificatePath } from "../../support/certificates.ts";
import { MachineDriver } from "../../support/machine/machine_driver.ts";
import type { MqttSite, SiteNode, SiteOptions } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { admin, ask, collecting, edgeConfig, HUB, startEdge } from "./edge_site.ts";

/** What to examine: by default the leader. A view stands for a state that other tests produce on a server. */
export type Examined = SiteNode | Partial<Monitored> | undefined;

export interface FindingCase extends SiteOptions {
  /** Absent for a notice, which has neither a metric nor an alert. */
  readonly alert?: string;
  readonly remedy: RegExp;
  run(site: MqttSite): AsyncIterable<Examined>;
}

const SECOND = 1e9;
const MB = 2 ** 20;
const alert = "StreamingProblem";

const BRIDGE = 'bridges { hub { url: "mqtt://10.1.0.2", client_id: gw, out: t, max_packet_size: 1KB } }';

const FLEET = 'fleet { status: "sites/+/status", offline_after: "30s" }';
const DEVICES = `no_auth_user: a, authorization { users: [
  { user: a, password: p }, { user: pump, password: p, permissions: { publish: "sensors.>" } }
] }`;
const PUMP = { username: "pump", password: "p" };

/** The host "gw" reports these changes to its status in turn. */
function ofHost(healthy: object, raised: object | string): FindingCase["run"] {
  return async function* (site) {
    const host = await site.connect("gw");
    for (const change of [healthy, raised, healthy]) {
      const status = typeof change === "string" ? change : JSON.stringify({ version: 1, online: true, ...change });
      await host.publish("sites/gw/status", status, 1, { retain: true });
      yield void await site.sleep(31_000);
    }
  };
}

/** A trouble ends 15 minutes after its last case. */
function ofDevice(act: (site: MqttSite, isWrong: boolean) => Promise<unknown>): FindingCase["run"] {
  return async function* (site) {
    for (const isWrong of [false, true]) yield void await act(site, isWrong);
    yield void await site.sleep(900_000);
  };
}

async function startRemote(site: MqttSite): Promise<SiteNode> {
  const hub = await site.startApart("hub");
  await site.sleep(20_000);
  return hub;
}

const api = (site: MqttSite, name: string, body: object | string = "") => ask(site.leader!, `$JS.API.${name}`, body);
const setStream = (site: MqttSite, config: object, verb = "CREATE") =>
  api(site, `STREAM.${verb}.S`, { name: "S", subjects: ["s.*"], ...config });

async function publish(site: MqttSite, count = 1, payload = "x"): Promise<void> {
  for (let i = 0; i < count; i++) await ask(site.leader!, "s.a", payload);
}

/** Creates the stream and its consumer `w`. */
export async function worker(site: MqttSite, consumer: object = {}, stream: object = {}) {
  await setStream(site, stream);
  await api(site, "CONSUMER.CREATE.S.w", {
    stream_name: "S",
    config: { durable_name: "w", ack_policy: "explicit", ...consumer },
  });
  const nats = await site.leader!.nats();
  await nats.subscribe("_INBOX.w");
  const pull = (request = {}) =>
    nats.publish("$JS.API.CONSUMER.MSG.NEXT.S.w", JSON.stringify(request), { reply: "_INBOX.w" });
  const take = async (verdict?: string, request = {}) => {
    await pull(request);
    const { reply } = await nats.next("s.a");
    if (verdict !== undefined) await nats.publish(reply, verdict);
  };
  return { nats, pull, take };
}

function views(healthy: Partial<Monitored>, raised: Partial<Monitored>): FindingCase["run"] {
  return async function* () {
    yield* [healthy, raised, healthy];
  };
}

const warned = (text: string) => views({}, { problems: { failure: "", warnings: [text] } });

function ofSource(healthy: object, raised: object): FindingCase["run"] {
  const view = (state: object) => {
    const stream = { account: "", config: { name: "ALL", retention: "limits", discard: "old" }, exhausted: new Set() };
    const channels = new Map([["$JS.ALL", {
      name: "$JS.ALL",
      limits: {},
      stream,
      subscriptions: new Map(),
      durables: new Map(),
      groups: new Map(),
    }]]);
    const jetstream = {
      sources: () => [{ name: "O", lag: 0, active: 0, ...state }],
      contents: () => ({}),
      accounts: () => [],
    };
    return { jetstream, streaming: { ...new MachineDriver().machine.state, channels, streams: channels } } as never;
  };
  return views(view(healthy), view(raised));
}

function ofStan(change: object): FindingCase["run"] {
  return async function* () {
    const driver = new MachineDriver();
    driver.connect();
    driver.publish(3);
    driver.sub({ position: StartPosition.first, inFlight: 1, durable: "d" });
    const streaming = driver.machine.state;
    const [subscription] = streaming.channels.get("foo")!.subscriptions.values();
    for (const state of [{}, change, { ...subscription }]) yield (Object.assign(subscription!, state), { streaming });
  };
}

/** The certificate is valid in 2020. */
function certificateOn(day: string): Partial<Monitored> {
  const system = {
    clock: { wall: () => nanosFromMillis(Date.parse(day)) },
    files: systemFiles(),
    network: systemNetwork(),
  };
  const streaming = { natsServer: "nats://hub", tls: { clientCert: "", clientCa: certificatePath("expired.pem") } };
  return {
    startupProblems: watchCertificates({ streaming } as never, system as never)().map((alarm) => ({
      level: "warning",
      ...alarm,
    })),
  };
}

function cluster(match = 500): Partial<Monitored> {
  const members = [{ id: "a", voter: true }, { id: "b", voter: true, match }];
  const log = { commit: 500, applied: 500, last_index: 500, snapshot_index: 0, log_bytes: 0 };
  return {
    cluster: {
      node_id: "a",
      role: "Follower",
      term: 1,
      elections: 1,
      leader: "",
      identity: "",
      members,
      alarms: [],
      ...log,
    },
  };
}

function stoppedEdge(outage: number): FindingCase["run"] {
  return async function* (site) {
    const { edge } = await collecting(site);
    yield;
    edge.kill();
    yield void await site.sleep(outage);
    edge.start();
    yield void await site.sleep(40_000);
  };
}

const setDisk = (site: MqttSite, size: number) =>
  void Object.assign(site.leader!.files, { reportsSpace: true, capacity: size * MB });
const users = (...names: string[]) =>
  `no_auth_user: a, authorization { users: [${names.map((user) => `{ user: ${user}, password: p }`)}] }`;

export const FINDING_CASES: Record<FindingCode, FindingCase> = {
  paused: {
    remedy: /"nats consumer resume S w"/,
    async *run(site) {
      await worker(site);
      for (const year of [1999, 2100, 1999]) {
        yield void await api(site, "CONSUMER.PAUSE.S.w", {
          pause_until: `${year}-01-01T00:00:00Z`,
        });
      }
    },
  },
  max_ack_pending: {
    alert: "StreamingSubscriptionFull",
    remedy: /acknowledge or terminate/,
    async *run(site) {
      const { take } = await worker(site, { max_ack_pending: 1 });
      await publish(site, 3);
      await take("+ACK");
      yield void await take();
      yield void await site.sleep(31_000);
      yield void await take("+ACK");
    },
  },
  no_pull: {
    alert,
    remedy: /Start a worker/,
    async *run(site) {
      const { take } = await worker(site);
      await publish(site, 3);
      await take("+ACK");
      yield void await take("-NAK");
      yield void await site.sleep(31_000);
      yield void await take("+ACK");
    },
  },
  no_subscriber: {
    remedy: /Start the client/,
    async *run(site) {
      const { nats } = await worker(site, { deliver_subject: "to" });
      yield;
      yield void await publish(site);
      yield void await nats.subscribe("to");
    },
  },
  flow_control: {
    remedy: /reply to flow-control/,
    async *run(site) {
      const { nats } = await worker(site, { deliver_subject: "to", flow_control: true, idle_heartbeat: SECOND });
      await nats.subscribe("to");
      yield void await publish(site);
      yield void await publish(site, 6, "x".repeat(500_000));
      for (let i = 0; i < 8; i++) {
        const { reply } = await nats.next("to");
        if (reply) await nats.publish(reply, "");
      }
      yield;
    },
  },
  priority_group: {
    remedy: /without thresholds/,
    async *run(site) {
      const { pull, take } = await worker(site, { priority_policy: "overflow", priority_groups: ["g"] });
      yield void await pull({ group: "g", min_pending: 10 });
      yield void await publish(site);
      yield void await take("+ACK", { group: "g" });
    },
  },
  redelivering: {
    alert,
    remedy: /makes the worker fail/,
    async *run(site) {
      const { take } = await worker(site);
      await publish(site, 3);
      for (const verdict of ["+ACK", "-NAK", "-NAK"]) await take(verdict);
      yield;
      yield void await take("-NAK");
      yield void await take("+ACK");
    },
  },
  blocked_key: {
    alert,
    remedy: /"nats stream get S 2"/,
    async *run(site) {
      const { take } = await worker(site, { metadata: { "nss.order_by": "subject" } });
      await publish(site, 3);
      // The first pull finds all three messages.
      await take("-NAK", { batch: 2, no_wait: true });
      for (const verdict of ["+ACK", "-NAK", "-NAK"]) await take(verdict);
      yield;
      yield void await take("-NAK");
      yield void await take("+TERM");
    },
  },
  exhausted: {
    alert,
    remedy: /"nats stream rmm S 2"/,
    async *run(site) {
      const { take } = await worker(site, { max_deliver: 1, ack_wait: SECOND / 10 }, { retention: "workqueue" });
      await publish(site, 2);
      yield void await take("+ACK");
      yield void await take();
      yield void await api(site, "STREAM.MSG.DELETE.S", { seq: 2 });
    },
  },
  missed: {
    remedy: /Raise the limits/,
    async *run(site) {
      await worker(site, { filter_subject: "s.a" }, { max_msgs: 1 });
      for (let i = 0; i < 3; i++) await ask(site.leader!, "s.other");
      yield;
      yield void await publish(site, 2);
      await api(site, "CONSUMER.DELETE.S.w");
      yield void await site.sleep(10_000);
    },
  },
  alarm: {
    alert: "StreamingQueueMissedMessages",
    remedy: /Raise the limits/,
    async *run(site) {
      await setStream(site, { retention: "workqueue", max_age: 5 * SECOND });
      yield void await publish(site);
      yield void await site.sleep(20_000);
      await api(site, "STREAM.DELETE.S");
      yield void await site.sleep(10_000);
    },
  },
  send_failed: { alert, remedy: /retries/, run: ofStan({ unsent: new Set([1]) }) },
  client_silent: { alert, remedy: /server client evict \w+"/, run: ofStan({ suspect: true }) },
  offline: { remedy: /server sub rm foo 1"/, run: ofStan({ offline: true }) },
  source_failing: {
    config: HUB,
    alert: "StreamingSourceStopped",
    remedy: /Start the server/,
    run: stoppedEdge(40_000),
  },
  source_silent: {
    alert: "StreamingSourceStopped",
    remedy: /Start the server/,
    run: ofSource({ active: 7 * SECOND }, { active: 61 * SECOND }),
  },
  source_lagging: { alert: "StreamingSourceBehind", remedy: /Wait/, run: ofSource({ lag: 1_000 }, { lag: 1_001 }) },
  source_missed: {
    alert: "StreamingSourceMissedMessages",
    remedy: /origin's limits/,
    run: ofSource({}, { missed: 1 }),
  },
  source_unidentified: { remedy: /STREAM.INFO/, run: ofSource({}, { isUnidentified: true }) },
  source_unverified: { alert, remedy: /server source reset ALL O"/, run: ofSource({}, { unverified: 4 }) },
  withheld: {
    config: `no_auth_user: a, authorization { users: [
      { user: a, password: p }, { user: owner, password: p, permissions: { publish: "$JS.API.STREAM.*.S" } }
    ] }`,
    alert,
    remedy: /jq -c .config \| xargs -0 nats request .*'\$JS.API.STREAM.UPDATE.S'"/,
    async *run(site) {
      const settings = { republish: { src: "s.a", dest: "audit" } };
      await api(site, "STREAM.CREATE.AUDIT", { name: "AUDIT", subjects: ["audit"] });
      const owner = await site.leader!.nats({ user: "owner", pass: "p" });
      yield void await owner.api("STREAM.CREATE.S", { name: "S", subjects: ["s.*"], ...settings });
      yield void await publish(site);
      yield void await setStream(site, settings);
    },
  },
  queue_full: {
    mqtt: "max_queued_messages: 2",
    alert: "StreamingMqttQueueFull",
    remedy: /session rm 'a b'"/,
    async *run(site) {
      const [device, sender] = [await site.connect("a b", PERSISTENT), await site.connect("app")];
      await device.subscribe("t");
      await device.disconnect();
      for (let i = 0; i < 2; i++) yield void await sender.publish("t", "x");
      yield void await admin(site.leader!, "session.rm", { client: "a b" });
    },
  },
  bridge_disconnected: {
    mqtt: BRIDGE,
    alert: "StreamingBridgeDown",
    remedy: /"url" of the bridge/,
    async *run(site) {
      const hub = await startRemote(site);
      yield undefined;
      yield void hub.kill();
      hub.start();
      yield void await site.sleep(20_000);
    },
  },
  bridge_blocked: {
    mqtt: BRIDGE,
    alert: "StreamingBridgeBlocked",
    remedy: /add "t" to "skip"/,
    async *run(site) {
      const [hub, device] = [await startRemote(site), await site.connect("device")];
      const limit = (verb: string, max_msg_size: number) =>
        ask(hub, `$JS.API.STREAM.${verb}.S`, { name: "S", subjects: ["t"], max_msg_size });
      await limit("CREATE", 200);
      for (const size of [1, 300]) yield void await device.publish("t", "x".repeat(size));
      await limit("UPDATE", -1);
      yield void await site.sleep(40_000);
    },
  },
  bridge_dropping: {
    mqtt: BRIDGE,
    alert: "StreamingBridgeDropsMessages",
    remedy: /Publish smaller messages/,
    async *run(site) {
      await startRemote(site);
      const device = await site.connect("device");
      for (const size of [900, 2_000]) yield void await device.publish("t", "x".repeat(size));
      yield void await site.sleep(900_000);
    },
  },
  bridge_removed: {
    alert,
    remedy: /session rm '\$bridge\/hub'"/,
    async *run(site) {
      yield undefined;
      await site.leader!.reload({ mqtt: BRIDGE });
      await (await site.connect("device")).publish("t", "x");
      yield void await site.leader!.reload({ mqtt: "" });
      yield void await admin(site.leader!, "session.rm", { client: "$bridge/hub" });
    },
  },
  device_shared_id: {
    alert,
    remedy: /its own client id/,
    run: ofDevice(async (site, isWrong) => {
      for (let i = 0; i < (isWrong ? 4 : 2); i++) await site.connect("pump");
    }),
  },
  device_denied_publish: {
    config: DEVICES,
    alert,
    remedy: /acl_file/,
    run: ofDevice(async (site, isWrong) =>
      (await site.connect(`pump-${isWrong}`, PUMP, 4)).publish(isWrong ? "sensor/pump" : "sensors/pump", "1")
    ),
  },
  device_oversized: {
    config: "max_payload: 16KB",
    alert,
    remedy: /max_payload/,
    run: ofDevice(async (site, isWrong) => {
      const payload = "x".repeat(isWrong ? 100_000 : 100);
      (await site.connect(`pump-${isWrong}`)).send({ cmd: "publish", topic: "t", payload, qos: 0 });
    }),
  },
  device_refused_login: {
    config: DEVICES,
    remedy: /correct its password/,
    run: ofDevice((site, isWrong) =>
      site.leader!.tryConnect("pump", { ...PUMP, username: isWrong ? "other" : "pump" })
    ),
  },
  device_failed_handshake: {
    remedy: /its clock/,
    async *run() {
      const stranger = { account: "", client: "", user: "", topic: "", isKnown: false, count: 1 };
      const trouble = { ...stranger, kind: "failed_handshake", host: "10.2.0.1", text: "unknown CA" };
      const status = { accounts: [], bridges: [] };
      for (const recent of [[], [trouble], []]) {
        yield { mqtt: { status, troubles: { recent, totals: new Map() } } } as never;
      }
    },
  },
  host_offline: {
    mqtt: FLEET,
    alert: "StreamingHostOffline",
    remedy: /retained rm/,
    run: ofHost({}, { online: false }),
  },
  host_behind: {
    mqtt: FLEET,
    alert: "StreamingHostBehind",
    remedy: /backlogs shrink/,
    run: ofHost({ oldest_seconds: 299 }, { oldest_seconds: 300 }),
  },
  host_problem: {
    mqtt: FLEET,
    alert: "StreamingHostProblem",
    remedy: /on such a host/,
    run: ofHost({}, { findings: [{ code: "disk_low" }] }),
  },
  host_unreadable: { mqtt: FLEET, remedy: /Publish nothing else/, run: ofHost({}, "up") },
  limit_near: {
    alert,
    remedy: /"nats stream edit S --max-msgs 20"/,
    async *run(site) {
      await setStream(site, { max_msgs: 10, discard: "new" });
      for (const count of [8, 1]) yield void await publish(site, count);
      yield void await setStream(site, { max_msgs: 20, discard: "new" }, "UPDATE");
    },
  },
  no_leader: {
    alert: "StreamingNotServing",
    remedy: /Start the stopped/,
    run: views(cluster(), { ...cluster(), leader: "unknown" }),
  },
  not_serving: { alert: "StreamingNotServing", remedy: /log/, run: views({}, { state: "FAILED" }) },
  node_silent: {
    nodes: 3,
    alert,
    remedy: /server cluster remove [abc]"/,
    async *run(site) {
      const [follower] = site.followers;
      yield;
      follower!.kill();
      yield void await site.sleep(6_000);
      follower!.start();
      yield void await site.sleep(15_000);
    },
  },
  node_behind: { alert, remedy: /Wait/, run: views(cluster(400), cluster(399)) },
  route_down: {
    nodes: 3,
    alert,
    remedy: /Repair the route/,
    async *run(site) {
      const [one, other] = site.followers.map(({ name }) => name);
      yield;
      yield void site.cut.add(`${one}>${other}`).add(`${other}>${one}`);
      site.cut.clear();
      yield void await site.sleep(30_000);
    },
  },
  upgrade_pending: { remedy: /upgrade/, run: views(cluster(), { ...cluster(), isUpgradePending: true }) },
  declaration_pending: { alert, remedy: /Start all/, run: views(cluster(), { ...cluster(), declaring: ["A"] }) },
  data_lost: { alert: "StreamingStoreLoss", remedy: /backup/, run: views({}, { losses: ["message 5 is corrupt"] }) },
  disk_low: {
    alert: "StreamingDiskAlmostFull",
    remedy: /Enlarge/,
    run: warned("9 MB of 1 GB are left on the disk of /data"),
  },
  disk_filling: {
    alert,
    remedy: /Enlarge/,
    async *run(site) {
      let size = 5_000;
      for (const perMinute of [2, 5]) {
        for (let i = 0; i < 21; i++) await site.sleep(60_000).then(() => setDisk(site, size -= perMinute));
        yield;
      }
      setDisk(site, 50_000);
      yield void await site.sleep(10_000);
    },
  },
  certificate_expiring: {
    alert,
    remedy: /Renew/,
    run: views(certificateOn("2020-12-01"), certificateOn("2020-12-03")),
  },
  nodes_differ: {
    nodes: 3,
    config: users("a", "b"),
    alert,
    remedy: /same settings/,
    async *run(site) {
      for (
        const config of [users("b", "a"), users("a", "b").replace("b, password: p", "b, password: q"), users("a", "b")]
      ) {
        yield void await site.followers[0]!.reload({ config });
      }
    },
  },
  configuration: {
    nodes: 3,
    alert,
    remedy: /Correct the configuration/,
    async *run(site) {
      const [follower] = site.followers;
      yield void await follower!.reload({});
      yield void follower!.server!.reloadFailed!();
      yield void await follower!.reload({});
    },
  },
  memory_low: {
    alert: "StreamingMemoryLow",
    remedy: /memory limit/,
    run: warned("the memory budget is almost used up"),
  },
  leaf_disconnected: {
    config: HUB,
    alert: "StreamingLeafRemoteDown",
    remedy: /Start the hub/,
    async *run(site) {
      const edge = await startEdge(site);
      yield edge;
      site.nodes[0]!.kill();
      yield edge;
      site.nodes[0]!.start();
      yield site.sleep(20_000).then(() => edge);
    },
  },
  leaf_dropping: {
    config: `${HUB}, max_payload: 1KB`,
    alert: "StreamingLeafDropsMessages",
    remedy: /Raise that limit/,
    async *run(site) {
      const edge = await site.startOther("shop", `${edgeConfig()}\nstreaming { id: shop }`);
      await (await site.leader!.nats()).subscribe("t");
      for (const size of [900, 2_000]) yield (await edge.nats()).publish("t", "x".repeat(size)).then(() => edge);
      yield site.sleep(300_000).then(() => edge);
    },
  },
  not_examined: {
    config: `no_auth_user: A, accounts { ${
      ["A", "B"].map((name) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: p }] }`)
    } }`,
    remedy: /system account/,
    async *run(site) {
      const other = await site.leader!.nats({ user: "B", pass: "p" });
      yield void await setStream(site, {});
      yield void await other.publish("$JS.API.STREAM.CREATE.S", '{"name":"S"}', { reply: "_INBOX.b" });
      yield void await other.publish("$JS.API.STREAM.DELETE.S", "", { reply: "_INBOX.b" });
    },
  },
};
