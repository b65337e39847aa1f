/** Wrong clocks end no lifetime early, and prolong none for ever. Every kind of lifetime is tried in each situation. */
import assert from "node:assert/strict";
import { backup } from "../../../src/commands/operator/backup/backup.ts";
import { restore } from "../../../src/commands/operator/backup/restore.ts";
import { nanosFromMillis } from "../../../src/protocol/units.ts";
import { ClusterTime } from "../../../src/server/replica/cluster_time.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { RELEASES } from "../../../scripts/releases.ts";
import { hasRelease } from "../../support/releases.ts";
import { loadRelease } from "../../support/virtual/released_program.ts";
import { operate } from "../../support/mqtt/backup_commands.ts";
import { MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { DISK, diskTest, DiskUser } from "../full_disks/disk_user.ts";
import { ask, HUB, startEdge } from "../operations/edge_site.ts";
import "../../../src/server/admin/mod.ts";
import "../../../src/interop/nats_backup/mod.ts";

const LIFETIME = 40;
const [HOUR, DAY] = [3_600_000, 86_400_000];
const NANOS = LIFETIME * 1e9;
const STREAMS = {
  channel: { subjects: ["channel"], max_age: NANOS },
  indexed: { subjects: ["indexed.*"], max_age: NANOS, allow_msg_ttl: true },
  ttl: { subjects: ["ttl"], allow_msg_ttl: true },
  ids: { subjects: ["ids"], duplicate_window: NANOS },
};
const ALL = ["channel", "indexed", "ttl", "id", "retained", "session", "queued", "will delay"];

/** Sets the node's clock to this distance from the true time, also for later processes. */
function setClock(node: SiteNode, error: number): void {
  node.setClockError(nanosFromMillis(error));
}

function to1970({ clock }: MqttSite): number {
  return -Number(clock.wall() / 1_000_000n) + 5_000;
}

async function publish(node: SiteNode, subject: string, header = "A: b") {
  const nats = await node.nats(), reply = `reply.${nats.connection.local.port}`;
  await nats.subscribe(reply);
  await nats.publish(subject, "x", { reply, headers: `NATS/1.0\r\n${header}\r\n\r\n` });
  return JSON.parse((await nats.next(reply)).payload);
}

async function begin(site: MqttSite): Promise<void> {
  const node = site.leader!;
  const nats = await node.nats();
  for (const [name, config] of Object.entries(STREAMS)) await nats.api(`STREAM.CREATE.${name}`, { name, ...config });
  await publish(node, "channel");
  await publish(node, "indexed.a");
  await publish(node, "ttl", `Nats-TTL: ${LIFETIME}s`);
  await publish(node, "ids", "Nats-Msg-Id: a");
  for (const id of ["early", "late"]) {
    await (await node.connect(id, { clean: false, properties: { sessionExpiryInterval: LIFETIME } })).disconnect();
    const queue = await node.connect(`${id} queue`, { clean: false, properties: { sessionExpiryInterval: 1e6 } });
    await queue.subscribe("valve");
    await queue.disconnect();
  }
  const will = { topic: "will", payload: "gone", qos: 1, retain: true, properties: { willDelayInterval: LIFETIME } };
  const device = await node.connect("device", { will, properties: { sessionExpiryInterval: 1e6 } });
  await device.publish("valve", "open", 1, { retain: true, properties: { messageExpiryInterval: LIFETIME } });
  device.drop();
  await site.sleep(2_000);
}

/** Returns the lifetimes that have not ended. */
async function lasting(site: MqttSite, id: "early" | "late"): Promise<string[]> {
  await site.until(() => site.leader !== undefined);
  await site.sleep(3_000);
  const node = site.leader!;
  const nats = await node.nats();
  const found: string[] = [];
  for (const name of ["channel", "indexed", "ttl"]) {
    if ((await nats.api(`STREAM.INFO.${name}`)).state.messages > 0) found.push(name);
  }
  if ((await publish(node, "ids", "Nats-Msg-Id: a")).duplicate) found.push("id");
  const reader = await node.connect("reader");
  await reader.subscribe("+");
  const retained = await reader.drain();
  if (retained.includes("valve open")) found.push("retained");
  if ((await node.connect(id, { clean: false })).connack.sessionPresent) found.push("session");
  if ((await (await node.connect(`${id} queue`, { clean: false })).drain()).length > 0) found.push("queued");
  if (!retained.includes("will gone")) found.push("will delay");
  return found;
}

async function checkLifetimes(site: MqttSite, heal = () => {}): Promise<void> {
  assert.deepEqual(await lasting(site, "early"), ALL);
  heal();
  await site.sleep(LIFETIME * 1_000);
  assert.deepEqual(await lasting(site, "late"), []);
  const { seq } = await publish(site.leader!, "ids");
  const { message } = await (await site.leader!.nats()).api("STREAM.MSG.GET.ids", { seq });
  assert.ok(Math.abs(Date.parse(message.time) - Number(site.clock.wall() / 1_000_000n)) < 1_000, message.time);
}

async function makeLeader(site: MqttSite, node: SiteNode): Promise<void> {
  while (site.leader !== node) {
    await (await node.nats()).api("STREAM.LEADER.STEPDOWN.ids", { placement: { preferred: node.name } });
    await site.sleep(1_000);
  }
}

siteTest("a leader whose clock is behind begins no lifetime early", { nodes: 3 }, async (site) => {
  const wrong = site.leader!;
  setClock(wrong, -HOUR);
  await begin(site);
  wrong.kill();
  await checkLifetimes(site);
});

siteTest("a node that restarts with a fast clock keeps everything, and leads on time", { nodes: 3 }, async (site) => {
  await begin(site);
  const [wrong, other] = site.followers;
  other!.kill();
  setClock(wrong!, HOUR);
  await wrong!.restart();
  await site.sleep(4_000);
  await makeLeader(site, wrong!);
  await checkLifetimes(site);
});

for (const error of [HOUR, -HOUR]) {
  siteTest(`two nodes that start with clocks ${error} ms apart end nothing early`, { nodes: 3 }, async (site) => {
    await begin(site);
    for (const node of site.nodes) node.kill();
    const [wrong, right, absent] = site.nodes;
    setClock(wrong!, error);
    for (const node of [wrong!, right!]) node.start();
    await site.until(() => site.leader !== undefined);
    await site.sleep(1_000);
    await makeLeader(site, wrong!);
    const nats = await wrong!.nats();
    await nats.api("CONSUMER.CREATE.ids.c", { stream_name: "ids", config: { durable_name: "c" } });
    const until = new Date(Number(site.clock.wall() / 1_000_000n) + 60_000).toISOString();
    assert.equal((await nats.api("CONSUMER.PAUSE.ids.c", { pause_until: until })).paused, true);
    assert.equal((await nats.api("CONSUMER.INFO.ids.c")).paused, true);
    await checkLifetimes(site, () => absent!.start());
  });
}

for (const nodes of [1, 3] as const) {
  for (const start of ["in 1970", "a day behind"]) {
    for (const restarts of [false, true]) {
      const name = `${nodes} node(s) that start ${start} and are corrected${
        restarts ? " and restarted" : ""
      } keep time`;
      siteTest(name, { nodes }, async (site) => {
        const restartAll = async () => {
          for (const node of site.nodes) node.kill(true);
          for (const node of site.nodes) node.start();
          await site.until(() => site.leader !== undefined);
        };
        for (const node of site.nodes) setClock(node, start === "in 1970" ? to1970(site) : -DAY);
        await restartAll();
        await begin(site);
        for (const node of site.nodes) setClock(node, 0);
        await site.sleep(3_000);
        if (restarts) await restartAll();
        await checkLifetimes(site);
      });
    }
  }
}

/** Begins every lifetime under wrong clocks, backs up, and replaces all nodes by empty ones with right clocks. */
async function backUpAndReplace(site: MqttSite, error: number, isCorrected = true): Promise<MemoryFiles> {
  const replaceAll = async (error: number) => {
    for (const node of site.nodes) {
      node.kill();
      node.files = new MemoryFiles();
      setClock(node, error);
    }
    for (const node of site.nodes) node.start();
    await site.until(() => site.leader !== undefined);
    await site.sleep(1_000);
  };
  await replaceAll(error);
  await begin(site);
  if (isCorrected) { for (const node of site.nodes) setClock(node, 0); }
  await site.sleep(3_000);
  const files = new MemoryFiles();
  await operate(site, files, backup);
  await replaceAll(0);
  return files;
}

async function timeOfFirst(site: MqttSite, stream: string): Promise<number> {
  const { message } = await (await site.leader!.nats()).api(`STREAM.MSG.GET.${stream}`, { seq: 1 });
  return Date.parse(message.time);
}

for (const nodes of [1, 3] as const) {
  for (const start of ["in 1970", "a day behind", "in 1970 and stay there"]) {
    siteTest(`a restore keeps the ages of ${nodes} node(s) that start ${start}`, { nodes }, async (site) => {
      const error = start === "a day behind" ? -DAY : to1970(site);
      const files = await backUpAndReplace(site, error, !start.endsWith("there"));
      await operate(site, files, restore);
      await site.leader!.restart();
      for (const name of Object.keys(STREAMS)) {
        assert.ok(await timeOfFirst(site, name) < Number(site.clock.wall() / 1_000_000n) + error, name);
      }
      await checkLifetimes(site);
    });
  }
}

for (const error of [DAY, -DAY]) {
  const name = `a restore keeps each timestamp and each age on both sides of a correction by ${-error} ms`;
  siteTest(
    name,
    { config: `streaming { store_limits { channels { "*": { max_age: "${LIFETIME}s" } } } }` },
    async (site) => {
      const [node, files] = [site.leader!, new MemoryFiles()];
      const subjects = { channel: "channel", indexed: "indexed.a" };
      await reboot(site, error);
      for (const name of ["channel", "indexed"] as const) {
        await ask(node, `$JS.API.STREAM.CREATE.${name}`, { name, ...STREAMS[name] });
      }
      for (const subject of Object.values(subjects)) {
        await publish(node, subject);
      }
      setClock(node, 0);
      await site.sleep(LIFETIME * 500);
      for (const subject of Object.values(subjects)) await publish(node, subject);
      const stored = () =>
        Promise.all(
          Object.keys(subjects).flatMap((name) =>
            [1, 2].map((seq) => ask(node, `$JS.API.STREAM.MSG.GET.${name}`, { seq }))
          ),
        );
      const before = await stored();
      await operate(site, files, backup);
      node.kill();
      node.files = new MemoryFiles();
      await reboot(site, 0);
      await operate(site, files, restore, "--channels", "channel", "--as", "plain");
      await operate(site, files, restore);
      assert.deepEqual(await stored(), before);
      for (const [wait, count] of [[LIFETIME / 2 - 5, 2], [10, 1], [LIFETIME / 2, 0]] as const) {
        await site.sleep(wait * 1_000);
        const { msgs } = await node.page("/streaming/channelsz", "channel=plain");
        assert.deepEqual([await countOf(site, "channel"), await countOf(site, "indexed"), msgs], [count, count, count]);
      }
    },
  );
}

siteTest("a restore with steps merges MQTT state, and the target's own data expires on time", {}, async (site) => {
  const files = await backUpAndReplace(site, to1970(site));
  const nats = await site.leader!.nats();
  await nats.api("STREAM.CREATE.own", { name: "own", subjects: ["own"], max_age: 8e9 });
  await publish(site.leader!, "own");
  await (await site.connect("newcomer")).disconnect();
  await operate(site, files, restore);
  const count = async () => (await nats.api("STREAM.INFO.own")).state.messages;
  assert.equal(await count(), 1);
  await site.sleep(10_000);
  assert.equal(await count(), 0);
  await site.leader!.restart();
  assert.deepEqual(await lasting(site, "early"), ALL);
});

siteTest("with --original-times the timestamps alone decide what has expired", {}, async (site) => {
  const files = await backUpAndReplace(site, -DAY);
  await operate(site, files, restore, "--original-times");
  assert.deepEqual(await lasting(site, "early"), []);
});

siteTest("a clock that is set from 1970 while the server is down ends nothing early", {}, async (site) => {
  const node = site.leader!;
  setClock(node, to1970(site));
  await node.restart();
  await begin(site);
  setClock(node, 0);
  await node.restart();
  await checkLifetimes(site);
});

diskTest("a step is recorded on a disk that another program has filled", [DISK], async (user) => {
  const { site } = user, node = site.leader!;
  await begin(site);
  // The server frees what it can, and the program takes that too.
  for (let i = 0; i < 10; i++, await site.sleep(1_000)) user.takeRest(node);
  setClock(node, DAY);
  await site.sleep(3_000);
  node.kill(true);
  node.files.remove("/other");
  node.start();
  assert.deepEqual(await lasting(site, "early"), ALL);
});

siteTest("a server that starts in 1970 continues from its newest timestamp", {}, async (site) => {
  const node = site.leader!;
  await begin(site);
  setClock(node, to1970(site));
  await node.restart();
  assert.deepEqual(await lasting(site, "early"), ALL);
  await site.sleep(LIFETIME * 1_000);
  assert.deepEqual(await lasting(site, "late"), []);
});

siteTest("lifetimes end on time again after a clock that was ahead is corrected", {}, async (site) => {
  const node = site.leader!;
  setClock(node, DAY);
  await (await node.nats()).api("STREAM.CREATE.ids", { name: "ids", ...STREAMS.ids });
  await publish(node, "ids", "Nats-Msg-Id: from the future");
  await (await node.connect("early")).disconnect();
  setClock(node, 0);
  await begin(site);
  await checkLifetimes(site);
});

siteTest("a standalone server's clock that is ahead for a while ends nothing early", {}, async (site) => {
  await begin(site);
  setClock(site.leader!, DAY);
  assert.deepEqual(await lasting(site, "early"), ALL);
  await site.sleep(LIFETIME * 1_000);
  assert.deepEqual(await lasting(site, "late"), []);
});

async function countOf(site: MqttSite, stream: string): Promise<number> {
  return (await (await site.leader!.nats()).api(`STREAM.INFO.${stream}`)).state.messages;
}

/** Stops all nodes, and starts them after `downtime` with this error. */
async function reboot(site: MqttSite, error: number, downtime = 0): Promise<void> {
  await Promise.all(site.nodes.map((node) => node.stop()));
  await site.sleep(downtime);
  for (const node of site.nodes) setClock(node, error), node.start();
  await site.until(() => site.leader?.server !== undefined);
}

for (const nodes of [1, 3] as const) {
  siteTest(`downtime counts on ${nodes} node(s) whose clocks are right`, { nodes }, async (site) => {
    await begin(site);
    await reboot(site, 0, LIFETIME * 1_000);
    assert.deepEqual(await lasting(site, "late"), []);
  });

  siteTest(
    `downtime before a start of ${nodes} node(s) with old clocks ages nothing later`,
    { nodes },
    async (site) => {
      await (await site.leader!.nats()).api("STREAM.CREATE.old", { name: "old", subjects: ["old"], max_age: NANOS });
      await publish(site.leader!, "old");
      await reboot(site, -60 * DAY, 2 * LIFETIME * 1_000);
      await begin(site);
      assert.equal(await countOf(site, "old"), 1);
      await reboot(site, 0);
      await checkLifetimes(site);
      assert.equal(await countOf(site, "old"), 0);
    },
  );

  for (const restarts of [false, true]) {
    const name = `schedules of ${nodes} node(s) follow a clock that is set back${restarts ? " at a restart" : ""}`;
    siteTest(name, { nodes }, async (site) => {
      const config = { name: "jobs", subjects: ["jobs.>"], allow_msg_schedules: true };
      await (await site.leader!.nats()).api("STREAM.CREATE.jobs", config);
      for (const node of site.nodes) setClock(node, 2 * HOUR);
      await site.sleep(3_000);
      for (const [key, pattern] of [["every", "@every 2s"], ["cron", "*/2 * * * * *"], ["rare", "@every 20s"]]) {
        await publish(
          site.leader!,
          `jobs.${key}`,
          `Nats-Schedule: ${pattern}\r\nNats-Schedule-Target: jobs.run.${key}`,
        );
      }
      await site.sleep(5_000);
      if (restarts) await reboot(site, 0);
      else for (const node of site.nodes) setClock(node, 0);
      await site.sleep(4_000);
      const fired = async () => {
        const { state } = await (await site.leader!.nats()).api("STREAM.INFO.jobs", { subjects_filter: "jobs.run.*" });
        return ["every", "cron", "rare"].map((key) => state.subjects[`jobs.run.${key}`] ?? 0);
      };
      const before = await fired();
      await site.sleep(20_000);
      assert.deepEqual((await fired()).map((count, i) => count - before[i]), [10, 10, 1]);
    });
  }
}

siteTest("a small step back does not repeat the occurrence of a calendar schedule", {}, async (site) => {
  const node = site.leader!;
  await (await node.nats()).api("STREAM.CREATE.jobs", {
    name: "jobs",
    subjects: ["jobs.>"],
    allow_msg_schedules: true,
  });
  await publish(node, "jobs.minutely", "Nats-Schedule: 0 * * * * *\r\nNats-Schedule-Target: jobs.run");
  await site.until(async () => await countOf(site, "jobs") === 2);
  setClock(node, -5_000);
  await site.sleep(20_000);
  assert.equal(await countOf(site, "jobs"), 2);
});

siteTest("short runs that end in a power loss add up, although each begins at the same date", {}, async (site) => {
  const node = site.leader!;
  await begin(site);
  for (let run = 0; run < 6; run++) {
    setClock(node, -60 * DAY - Math.round(site.clock.now()));
    await node.restart();
    await site.sleep(12_000);
  }
  assert.deepEqual(await lasting(site, "late"), []);
});

siteTest("an idle server records the time rarely, and only while something can expire", {}, async (site) => {
  const node = site.leader!, nats = await node.nats();
  await nats.api("STREAM.CREATE.kept", { name: "kept", subjects: ["kept"] });
  await publish(node, "kept");
  await site.sleep(10_000);
  let records = 0;
  node.files.onCall = ({ kind }) => void (kind === "rename" && records++);
  await site.sleep(400_000);
  assert.equal(records, 0);
  await (await node.nats()).api("STREAM.UPDATE.kept", { name: "kept", subjects: ["kept"], max_age: 1e15 });
  await site.sleep(400_000);
  assert.ok(records >= 2 && records <= 4, `${records} records`);
});

for (const error of [-DAY, DAY]) {
  siteTest(
    `a mirror keeps messages for its max_age if its origin is off by ${error} ms`,
    { config: HUB },
    async (site) => {
      const [hub, edge] = [site.leader!, await startEdge(site)];
      setClock(edge, error);
      await ask(edge, "$JS.API.STREAM.CREATE.LOG", { name: "LOG", subjects: ["log"] });
      const mirror = { name: "LOG", external: { api: "$JS.shop.API" } };
      await ask(hub, "$JS.API.STREAM.CREATE.COPY", { name: "COPY", mirror, max_age: NANOS });
      await ask(edge, "log", "a");
      await site.until(async () => await countOf(site, "COPY") === 1);
      await hub.restart();
      await site.sleep(LIFETIME * 1_000 - 5_000);
      assert.equal(await countOf(site, "COPY"), 1);
      await site.sleep(10_000);
      assert.equal(await countOf(site, "COPY"), 0);
    },
  );
}

for (const error of [-DAY, DAY]) {
  siteTest(
    `a mirror keeps messages for their TTL if its origin is off by ${error} ms`,
    { config: HUB },
    async (site) => {
      const [hub, edge] = [site.leader!, await startEdge(site)];
      setClock(edge, error);
      await ask(edge, "$JS.API.STREAM.CREATE.LOG", { name: "LOG", subjects: ["log"], allow_msg_ttl: true });
      const mirror = { name: "LOG", external: { api: "$JS.shop.API" } };
      await ask(hub, "$JS.API.STREAM.CREATE.COPY", { name: "COPY", mirror, max_age: 2 * NANOS, allow_msg_ttl: true });
      await publish(edge, "log", `Nats-TTL: ${LIFETIME}s`);
      await publish(edge, "log");
      await site.sleep(5_000);
      await hub.restart();
      for (const [wait, count] of [[LIFETIME - 10, 2], [10, 1], [LIFETIME, 0]] as const) {
        await site.sleep(wait * 1_000);
        assert.equal(await countOf(site, "COPY"), count);
      }
    },
  );
}

for (const [error, isCorrected] of [[0, false], [DAY, false], [-DAY, false], [-DAY, true]] as const) {
  const origin = `an origin that is off by ${error} ms${isCorrected ? " and corrected" : ""}`;
  siteTest(`a mirror that gets a message late counts its age as ${origin} does`, { config: HUB }, async (site) => {
    const [hub, edge] = [site.leader!, await startEdge(site)];
    setClock(edge, error);
    const config = { max_age: NANOS, allow_msg_ttl: true };
    await ask(edge, "$JS.API.STREAM.CREATE.LOG", { name: "LOG", subjects: ["log"], ...config });
    const mirror = { name: "LOG", external: { api: "$JS.shop.API" } };
    await ask(hub, "$JS.API.STREAM.CREATE.COPY", { name: "COPY", mirror, ...config });
    await hub.stop();
    await publish(edge, "log", `Nats-TTL: ${LIFETIME - 10}s`);
    await publish(edge, "log");
    const start = site.clock.now();
    if (isCorrected) setClock(edge, 0);
    await site.sleep(15_000);
    await hub.restart();
    await site.until(async () => await countOf(site, "COPY") === 2);
    for (const [count, lifetime] of [[1, LIFETIME - 10], [0, LIFETIME]] as const) {
      await site.until(async () => await countOf(site, "COPY") <= count);
      assert.ok(Math.abs(site.clock.now() - start - lifetime * 1_000) < 2_000, `${site.clock.now() - start} ms`);
    }
  });
}

siteTest(
  "a key that reaches a mirror after a short outage of the link expires on time",
  { config: HUB },
  async (site) => {
    const [hub, edge] = [site.leader!, await startEdge(site)];
    const config = { max_age: NANOS, max_msgs_per_subject: 1 };
    await ask(edge, "$JS.API.STREAM.CREATE.KEYS", { name: "KEYS", subjects: ["keys.*"], ...config });
    const mirror = { name: "KEYS", external: { api: "$JS.shop.API" } };
    await ask(hub, "$JS.API.STREAM.CREATE.COPY", { name: "COPY", mirror, ...config });
    await publish(edge, "keys.first");
    await site.until(async () => await countOf(site, "COPY") === 1);
    site.cut.add("a>shop").add("shop>a");
    site.net.break((from, to) => from !== "client" && to !== "client");
    await publish(edge, "keys.late");
    const start = site.clock.now();
    await site.sleep(7_000);
    site.cut.clear();
    await site.until(async () => await countOf(site, "COPY") === 2);
    await site.until(async () => await countOf(site, "COPY") === 0);
    assert.ok(Math.abs(site.clock.now() - start - LIFETIME * 1_000) < 2_000, `${site.clock.now() - start} ms`);
  },
);

siteTest("a node that restarts long after the last record loses no running time", { nodes: 3 }, async (site) => {
  await begin(site);
  await reboot(site, -DAY);
  await site.sleep(150_000);
  await publish(site.leader!, "ttl", "Nats-TTL: 100s");
  const end = site.clock.now() + 100_000;
  for (const node of site.followers) {
    await site.sleep(25_000);
    await node.restart();
    await site.sleep(8_000);
    await makeLeader(site, node);
  }
  await site.until(async () => await countOf(site, "ttl") === 0);
  assert.ok(Math.abs(site.clock.now() - end) < 4_000, `${site.clock.now() - end} ms late`);
});

siteTest("the nats tool's backup of a host that has started a day behind keeps the ages", {}, async (site) => {
  await begin(site);
  await reboot(site, -DAY);
  await publish(site.leader!, "channel");
  const source = new DiskUser(site);
  const chunks: Uint8Array[] = [];
  source.nats.subscribe("_INBOX.backup", ({ buffer, replyStart, replyEnd, payloadStart, payloadEnd }) => {
    chunks.push(buffer.slice(payloadStart, payloadEnd));
    if (replyEnd > replyStart) source.nats.publish(buffer.slice(replyStart, replyEnd), new Uint8Array(0));
  });
  const { config } = await source.api("STREAM.SNAPSHOT.channel", { deliver_subject: "_INBOX.backup" });
  site.awaitsImports = true;
  await site.until(() => chunks.at(-1)?.length === 0);
  const target = new DiskUser(site, await site.startOther("target", ""));
  await site.sleep(1_000);
  const { deliver_subject: subject } = await target.api("STREAM.RESTORE.channel", { config });
  site.awaitsImports = true;
  for (const chunk of chunks) await target.request(subject, chunk);
  await site.sleep(3_000);
  assert.equal(await target.count("channel"), 2);
});

siteTest("restored timestamps that are ahead keep nothing from expiring", {}, async (site) => {
  const files = await backUpAndReplace(site, 3_650 * DAY, false);
  await operate(site, files, restore, "--original-times");
  await publish(site.leader!, "channel");
  await site.sleep(LIFETIME * 1_000 - 5_000);
  assert.deepEqual([await countOf(site, "channel"), await countOf(site, "indexed")], [2, 1]);
  await site.sleep(10_000);
  assert.deepEqual([await countOf(site, "channel"), await countOf(site, "indexed")], [0, 0]);
});

siteTest("a node that was down during the correction, or is new, keeps everything", { nodes: 3 }, async (site) => {
  await reboot(site, -DAY);
  await begin(site);
  const [absent, replaced] = site.followers;
  await absent!.stop();
  for (const node of site.nodes) setClock(node, 0);
  await site.sleep(3_000);
  absent!.start();
  await site.until(() => absent!.server !== undefined);
  await makeLeader(site, absent!);
  replaced!.kill();
  replaced!.files = new MemoryFiles();
  replaced!.start();
  await site.until(() => replaced!.server !== undefined);
  await makeLeader(site, replaced!);
  await checkLifetimes(site);
});

for (const error of [DAY, -DAY]) {
  siteTest(`a restore keeps the ages of data that follows a step by ${error} ms`, {}, async (site) => {
    const [node, files] = [site.leader!, new MemoryFiles()];
    await (await node.connect("first", { properties: { sessionExpiryInterval: 1 } })).disconnect();
    await site.sleep(2_000);
    setClock(node, error);
    await begin(site);
    await operate(site, files, backup);
    node.kill();
    node.files = new MemoryFiles();
    await reboot(site, 0);
    await operate(site, files, restore);
    await checkLifetimes(site);
  });
}

siteTest("downtime before a start in 1970 ages nothing later, although the timestamps go on", {}, async (site) => {
  const nats = await site.leader!.nats();
  await nats.api("STREAM.CREATE.channel", { name: "channel", ...STREAMS.channel });
  await publish(site.leader!, "channel");
  await reboot(site, to1970(site), 2 * LIFETIME * 1_000);
  await begin(site);
  await reboot(site, 0);
  await checkLifetimes(site);
});

siteTest("a start with a clock that is behind prolongs no ack wait", {}, async (site) => {
  const pull = async () => {
    const nats = await site.leader!.nats();
    await nats.subscribe("inbox");
    await nats.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.c", `{"batch":1,"expires":20000000000}`, { reply: "inbox" });
    return (await nats.next()).payload;
  };
  const nats = await site.leader!.nats();
  await nats.api("STREAM.CREATE.jobs", { name: "jobs", subjects: ["jobs"] });
  const config = { durable_name: "c", ack_policy: "explicit", ack_wait: 10e9 };
  await nats.api("CONSUMER.CREATE.jobs.c", { stream_name: "jobs", config });
  await publish(site.leader!, "jobs");
  assert.equal(await pull(), "x");
  await reboot(site, -60 * DAY);
  assert.equal(await pull(), "x");
});

/** Begins every lifetime without a record of the elapsed time, as release 1.6.0 does, and stops all nodes. */
async function beginUnrecorded(site: MqttSite, error: number): Promise<void> {
  const original = Object.getOwnPropertyDescriptor(ClusterTime.prototype, "mayRecord")!;
  Object.defineProperty(ClusterTime.prototype, "mayRecord", { get: () => false });
  try {
    for (const node of site.nodes) node.kill(), node.files = new MemoryFiles();
    await reboot(site, error);
    await begin(site);
    await Promise.all(site.nodes.map((node) => node.stop()));
  } finally {
    Object.defineProperty(ClusterTime.prototype, "mayRecord", original);
  }
}

for (const nodes of [1, 3] as const) {
  for (const course of ["was ahead", "is behind and corrected", "is behind until a restart"]) {
    siteTest(`lifetimes survive an upgrade of ${nodes} node(s) whose clock ${course}`, { nodes }, async (site) => {
      await beginUnrecorded(site, course === "was ahead" ? DAY : 0);
      await reboot(site, course === "was ahead" ? 0 : -DAY);
      await site.sleep(4_000);
      if (course.endsWith("restart")) await reboot(site, 0);
      else for (const node of site.nodes) setClock(node, 0);
      await site.sleep(15_000);
      await checkLifetimes(site);
    });
  }
}

siteTest("short runs after an upgrade add up, although each begins at the same date", {}, async (site) => {
  await beginUnrecorded(site, 0);
  for (let run = 0; run < 5; run++) {
    await reboot(site, -60 * DAY - Math.round(site.clock.now()));
    await site.sleep(12_000);
  }
  assert.deepEqual(await lasting(site, "late"), []);
});

/** Upgrades node by node while the clocks are a day behind the timestamps. Each release leads the mixed cluster. */
async function upgradeBehind(site: MqttSite, corrected: string): Promise<void> {
  const setClocks = (error: number) => site.nodes.forEach((node) => setClock(node, error));
  await begin(site);
  await reboot(site, corrected === "before" ? 0 : -DAY);
  for (const [i, node] of site.nodes.entries()) {
    if (i === 2 && corrected === "during") setClocks(0), await site.sleep(2_000);
    await node.stop();
    node.program = undefined;
    node.start();
    await site.until(() => node.server !== undefined && site.leader !== undefined);
    await site.sleep(1_000);
    if (i < 2) await makeLeader(site, site.nodes[2 * i]!);
  }
  await site.sleep(4_000);
  if (corrected === "in a downtime after") await reboot(site, 0);
  else setClocks(0);
  await checkLifetimes(site);
}

const LAST_UNRECORDED = RELEASES.find(({ version }) => version === "1.6.0")!;

Deno.test("lifetimes survive a rolling upgrade from 1.6.0", { ignore: !hasRelease(LAST_UNRECORDED) }, async (test) => {
  const folder = Deno.makeTempDirSync();
  try {
    const program = await loadRelease(folder, LAST_UNRECORDED);
    for (const corrected of ["before", "during", "after", "in a downtime after"]) {
      await test.step(`the clocks are corrected ${corrected} it`, async () => {
        const site = new MqttSite({ nodes: 3 });
        for (const node of site.nodes) node.program = program, setClock(node, corrected === "before" ? DAY : 0);
        await site.run(() => upgradeBehind(site, corrected));
      });
    }
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});
