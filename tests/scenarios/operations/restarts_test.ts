/** What a start serves and says, and what an idle server leaves on its disk. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { STORE_FORMAT, StoreFormat } from "../../../src/protocol/store_format.ts";
import { Checksum, encodeRecord, HEADER_SIZE, IEEE, VERSION_SIZE } from "../../../src/store/file/format/mod.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { readFile } from "../../support/store/store_fixtures.ts";
import { ask } from "./edge_site.ts";

const LIFETIME = 20;
const STREAMS = {
  channel: { subjects: ["channel"], max_age: LIFETIME * 1e9 },
  queue: { subjects: ["queue"], max_age: LIFETIME * 1e9, retention: "workqueue" },
  keys: { subjects: ["keys"], max_age: LIFETIME * 1e9, max_msgs_per_subject: 1 },
  ttl: { subjects: ["ttl"], allow_msg_ttl: true },
  marked: { subjects: ["marked"], allow_msg_ttl: true, allow_rollup_hdrs: true, subject_delete_marker_ttl: 1e12 },
};

/** Connects as early as the node accepts, and asks for every message until the end. Returns the subjects of those served. */
async function askEarly(site: MqttSite, node: SiteNode, isOver: () => boolean): Promise<string[]> {
  let nats;
  while ((nats = await node.nats().catch(() => undefined)) === undefined) await site.sleep(1);
  await nats.subscribe("reply.>");
  for (; !isOver(); await site.sleep(10)) {
    for (const name of Object.keys(STREAMS)) {
      void nats.publish(`$JS.API.DIRECT.GET.${name}`, `{"seq":1}`, { reply: `reply.get.${name}` });
      void nats.publish(`$JS.API.CONSUMER.MSG.NEXT.${name}.c`, `{"no_wait":true}`, { reply: `reply.pull.${name}` });
    }
  }
  assert.ok(nats.messages.some(({ headers }) => headers.includes("404")), "the requests are served");
  return nats.messages.filter(({ payload }) => payload === "expired").map(({ subject }) => subject);
}

for (const nodes of [1, 3] as const) {
  siteTest(`${nodes} node(s) serve nothing that has expired while they were down`, { nodes }, async (site) => {
    const nats = await site.leader!.nats();
    for (const [name, config] of Object.entries(STREAMS)) {
      await nats.api(`STREAM.CREATE.${name}`, { name, allow_direct: true, ...config });
      const consumer = { durable_name: "c", ack_policy: "explicit" };
      await nats.api(`CONSUMER.CREATE.${name}.c`, { stream_name: name, config: consumer });
      const headers = "allow_msg_ttl" in config ? `NATS/1.0\r\nNats-TTL: ${LIFETIME}s\r\n\r\n` : "";
      await nats.publish(name, "expired", { headers });
      await site.until(async () => (await nats.api(`STREAM.INFO.${name}`)).state.messages === 1);
    }
    for (const node of site.nodes) node.kill(true);
    await site.sleep((LIFETIME + 3) * 1_000);
    site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 20;
    for (const node of site.nodes) node.start();
    let isOver = false;
    void site.until(() => site.leader !== undefined).then(() => site.sleep(1_500)).then(() => isOver = true);
    const served = await Promise.all(site.nodes.map((node) => askEarly(site, node, () => isOver)));
    assert.deepEqual([...new Set(served.flat())], []);
  });

  siteTest(
    `an emptied queue on ${nodes} node(s) leaves no payload, and keeps its sequence`,
    { nodes },
    async (site) => {
      const nats = await site.leader!.nats();
      await nats.api("STREAM.CREATE.q", { name: "q", subjects: ["q.*"], retention: "workqueue" });
      await nats.api("CONSUMER.CREATE.q.c", {
        stream_name: "q",
        config: { durable_name: "c", ack_policy: "explicit" },
      });
      await ask(site.leader!, "q.a", "x".repeat(200_000));
      await nats.subscribe("inbox");
      await nats.publish("$JS.API.CONSUMER.MSG.NEXT.q.c", "", { reply: "inbox" });
      await nats.publish((await nats.next()).reply, "+ACK");
      await site.sleep(70_000);
      await Promise.all(site.nodes.map((node) => node.stop()));
      for (const { files } of site.nodes) {
        const slices = files.list("/data/streaming").filter(({ isDirectory }) => isDirectory).flatMap(({ name }) =>
          files.list(`/data/streaming/${name}`).map((file) => `/data/streaming/${name}/${file.name}`)
        ).filter((path) => /msgs\.\d+\.dat$/.test(path));
        assert.deepEqual(slices.map((path) => Buffer.from(readFile(files, path)).includes("xxxx")), [false]);
      }
      for (const node of site.nodes) node.start();
      await site.until(() => site.leader !== undefined);
      assert.equal((await ask(site.leader!, "q.a", "y")).seq, 2);
      assert.equal((await ask(site.leader!, "$JS.API.STREAM.INFO.q")).state.messages, 1);
    },
  );
}

siteTest("a consumer that is created while its stream is deleted gets an ordinary reply", {}, async (site) => {
  const nats = await site.leader!.nats();
  await nats.subscribe("created");
  const request = JSON.stringify({ stream_name: "s", config: { durable_name: "c", ack_policy: "explicit" } });
  for (const delay of [0, 1, 2, 3, 4]) {
    await nats.api("STREAM.CREATE.s", { name: "s", subjects: ["s.*"] });
    site.leader!.files.onSync = (done) => void site.sleep(2).then(() => done());
    void nats.publish("$JS.API.CONSUMER.CREATE.s.c", request, { reply: "created" });
    if (delay > 0) await site.sleep(delay);
    await nats.publish("$JS.API.STREAM.DELETE.s", "", { reply: "deleted" });
    const { error } = JSON.parse((await nats.next("created")).payload);
    assert.ok(error === undefined || error.code === 404, JSON.stringify(error));
    await site.sleep(100);
  }
});

siteTest("a start names the store that the other way of giving the directory uses", {}, async (site) => {
  const node = site.leader!;
  assert.equal(node.log.count(/another store/), 0);
  for (const [flags, other] of [[["-store", "file", "-dir", "/data"], "/data/streaming"], [[], "/data"]] as const) {
    await node.stop();
    node.start(...flags);
    await site.until(() => node.leads);
    assert.equal(node.log.count(new RegExp(`^WRN ${other} holds another store.* -dir ${other};`)), 1);
  }
});

siteTest("a store that a newer release has changed is refused by its name, and stays as it is", {}, async (site) => {
  const node = site.leader!, path = "/data/streaming/server.dat";
  await ask(node, "$JS.API.STREAM.CREATE.s", { name: "s", subjects: ["s"] });
  await ask(node, "s", "x");
  node.kill();
  const info = readFile(node.files, path).subarray(VERSION_SIZE + HEADER_SIZE);
  const added = StoreFormat.encode({ format: STORE_FORMAT + 1, release: "9.1.0" });
  const record = encodeRecord(0, Buffer.concat([info, added]), new Checksum(IEEE));
  const file = node.files.open(path, { mode: "create" });
  file.writeAt(record, VERSION_SIZE);
  file.close();
  const changes: string[] = [];
  node.onDisk = (files) =>
    files.onCall = ({ kind, path }) => void (/write|remove|rename|truncate/.test(kind) && changes.push(path));
  node.start();
  await site.until(() => node.fatal !== undefined);
  assert.match(node.fatal!, /release "9\.1\.0" has changed this store/);
  assert.deepEqual(changes.filter((path) => !path.endsWith(".lck")), []);
});
