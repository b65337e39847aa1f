/** Full disks recover through the server alone, whatever has filled them. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ConnectRequest, ConnectResponse, PubAck, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { END, entry, entryArchive } from "../jetstream_api/copies/backup_clients.ts";
import { DISK, diskTest, MAX_PAYLOAD, PAYLOAD } from "./disk_user.ts";

const NONE = new Uint8Array(0);

for (const sizes of [[DISK], [DISK, DISK, DISK]]) {
  const where = sizes.length === 1 ? "standalone" : "clustered";

  diskTest(
    `a purge of a subject frees the disk after a restart, and each line is logged once, ${where}`,
    sizes,
    async (user) => {
      const { site } = user;
      await user.createStream("S");
      assert.ok(await user.fillStream("S") * MAX_PAYLOAD > 0.7 * DISK);
      await site.sleep(20_000);
      for (const { log } of site.nodes) {
        const problems = log.lines.filter((line) => /^(WRN|ERR).*(disk|space)/.test(line));
        assert.deepEqual(problems, [...new Set(problems)]);
        assert.equal(log.count(/is almost full/), 1);
      }
      const stored = await user.count("S");
      for (const node of site.nodes) node.kill(true);
      for (const node of site.nodes) user.takeRest(node), node.start();
      await user.soon("the start", () => site.leader !== undefined && site.nodes.every(({ server }) => server));
      assert.equal(await user.count("S"), stored);
      await user.api("STREAM.PURGE.S", { filter: "S.many" });
      await user.expectResumed("S");
    },
  );

  diskTest(`a batch that does not fit is refused, and smaller publishes go on, ${where}`, sizes, async (user) => {
    await user.createStream("S", { allow_atomic: true, allow_batched: true });
    const headers = (place: number) => `Nats-Batch-Id: 1\r\nNats-Batch-Sequence: ${place}\r\n`;
    for (let i = 1; i < 62; i++) user.nats.publishRequest(Buffer.from("S.a"), NONE, PAYLOAD, headers(i));
    assert.equal(await user.publish("S.a", PAYLOAD, `${headers(62)}Nats-Batch-Commit: 1\r\n`), false);
    assert.equal(await user.count("S"), 0);
    await user.expectResumed("S");
    await user.api("STREAM.PURGE.S");
    // The small messages of a fast batch would still fit after a large one was refused.
    user.nats.subscribe("fast.>", () => {});
    for (let i = 1; i <= 150; i++, await user.site.sleep(5)) {
      const [subject, reply] = [`S.${i}`, `fast.2.10.fail.${i}.${i === 1 ? 0 : 1}.$FI`];
      user.nats.publishRequest(Buffer.from(subject), Buffer.from(reply), i % 2 === 0 ? PAYLOAD : NONE);
    }
    await user.site.sleep(1_000);
    const { state } = await user.api("STREAM.INFO.S", { subjects_filter: ">" });
    assert.ok(state.messages > 20 && state.messages < 150);
    const stored = Object.keys(state.subjects).map((subject) => Number(subject.slice(2)));
    assert.equal(Math.max(...stored), state.messages, "a prefix is stored");
  });

  diskTest(`copies wait for space and skip nothing, ${where}`, sizes, async (user) => {
    for (const name of ["BALLAST", "T"]) await user.createStream(name);
    await user.createStream("S");
    for (let i = 0; i < 24; i++) await user.publish("S.a", i % 2 === 0 ? PAYLOAD : "x");
    for (let i = 0; i < 30; i++) await user.soon("a publish", () => user.publish("BALLAST.a"));
    await user.api("STREAM.CREATE.M", { name: "M", mirror: { name: "S" } });
    await user.api("STREAM.UPDATE.T", { name: "T", subjects: ["T.*"], sources: [{ name: "S" }] });
    await user.site.sleep(5_000);
    assert.ok(await user.count("M") + await user.count("T") < 48);
    await user.api("STREAM.PURGE.BALLAST");
    await user.soon("copying", async () => await user.count("M") === 24 && await user.count("T") === 24);
  });

  diskTest(`a restore that does not fit fails and leaves nothing behind, ${where}`, sizes, async (user) => {
    await user.createStream("T");
    const config = { name: "S", subjects: ["S.*"] };
    const { deliver_subject: subject } = await user.api("STREAM.RESTORE.S", { config, state: {} });
    await import("../../../src/interop/nats_backup/mod.ts");
    const archive = Buffer.concat(entryArchive(Array.from({ length: 70 }, (_, i) => entry("S.a", i + 1, PAYLOAD))));
    let error;
    for (let at = 0; error === undefined && at < archive.length + PAYLOAD.length; at += PAYLOAD.length) {
      user.site.awaitsImports = true;
      ({ error } = await user.request(subject, at < archive.length ? archive.subarray(at, at + PAYLOAD.length) : END));
    }
    assert.match(error.description, /no space left/);
    await user.expectResumed("T");
  });

  diskTest(`many STAN channels free their space when their messages expire, ${where}`, sizes, async (user) => {
    const ask = async (subject: string, bytes: Uint8Array) => {
      const reply = await user.nats.request(subject, bytes, 5_000);
      assert.ok(reply.kind === "reply");
      return reply.payload;
    };
    const request = ConnectRequest.encode({ clientId: "me", heartbeatInbox: "beat" });
    const { pubPrefix } = ConnectResponse.decode(await ask("_STAN.discover.test-cluster", request));
    let count = 0;
    const publish = async (subject: string) => {
      const message = PubMsg.encode({
        clientId: "me",
        guid: `g${++count}`,
        subject,
        data: PAYLOAD.subarray(0, 15_000),
      });
      const { error } = PubAck.decode(await ask(`${pubPrefix}.${subject}`, message));
      assert.match(error, /^$|no space left/);
      return error === "";
    };
    await user.fill((number) => publish(`aged.${number % 30}`));
    assert.equal(user.site.leader!.log.count(/Error processing message/), 1);
    await user.site.sleep(15_000);
    let stored = 0;
    await user.soon("resuming", async () => (stored += Number(await publish("other"))) >= 70);
  }, 'store_limits { channels { "aged.*" { max_age: "15s" } } }');

  diskTest(`an MQTT subscriber drains the queue that has left no room at all, ${where}`, sizes, async (user) => {
    const { site } = user;
    const first = await site.connect("sub", PERSISTENT);
    await first.subscribe("a", 2);
    await first.disconnect();
    const camera = await site.connect("camera");
    const stored = await user.fill(async () => await camera.publish("a", PAYLOAD.toString(), 2) === 0);
    for (const node of site.nodes) user.takeRest(node);
    await site.sleep(1_500);
    for (const id of ["new", "newer"]) {
      assert.equal((await site.leader!.tryConnect(id, PERSISTENT)).connack.reasonCode, 0x97);
    }
    for (const line of [/is not stored/, / - the store has no space/]) assert.equal(site.leader!.log.count(line), 1);
    await site.leader!.connectInVain("visitor");
    const will = { topic: "gone", payload: Buffer.from("sub"), qos: 1, retain: false };
    const second = await site.connect("sub", { ...PERSISTENT, will });
    assert.deepEqual(await second.subscribe("a", 2), [2]);
    assert.equal((await second.drain()).length, stored);
    await user.soon("resuming", async () => await camera.publish("a", PAYLOAD.toString(), 1) === 0);
  });

  diskTest(`the first MQTT clients are disconnected at once on a full disk, ${where}`, sizes, async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    for (const node of site.nodes) user.takeRest(node);
    await site.sleep(1_000);
    const start = site.clock.now();
    for (const node of [...site.nodes, site.leader!]) {
      await node.connectInVain("first");
    }
    assert.ok(site.clock.now() - start < 1_000);
    await user.api("STREAM.PURGE.S");
    await user.soon("connecting", () => site.leader!.connect("first").then(() => true, () => false));
  });
}

diskTest("an MQTT session whose will finds no room still frees its queue when it expires", [DISK], async (user) => {
  const { site } = user;
  await user.createStream("S");
  const properties = { sessionExpiryInterval: 20 };
  const will = { topic: "gone", payload: Buffer.from("sub"), qos: 1, properties: { willDelayInterval: 20 } };
  const sleeper = await site.connect("sub", { clean: false, properties, will });
  await sleeper.subscribe("a", 1);
  sleeper.send({ cmd: "disconnect", reasonCode: 4 });
  const camera = await site.connect("camera");
  await user.fill(async () => await camera.publish("a", PAYLOAD.toString(), 1) === 0);
  user.takeRest(site.nodes[0]!);
  await site.sleep(20_000);
  await user.expectResumed("S");
});

diskTest("a disk that is too small for max_payload gets a warning at the start", [31 * MAX_PAYLOAD], ({ site }) => {
  assert.equal(site.nodes[0]!.log.count(/^WRN.*may not recover by itself.*at least 2\.\d+ ?Mi?B/), 1);
  return Promise.resolve();
});
