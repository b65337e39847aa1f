/**
 * What the request layer guarantees: current reads, contained failures, and safe handling of what older releases
 * stored.
 */
import assert from "node:assert/strict";
import { readStreamConfig } from "../../../src/protocol/jetstream/mod.ts";
import type { Harness } from "../../simulation/servers/harness.ts";
import { RawClient, standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

/** Commits a stream as the first release did, without today's validation of `options`. */
async function commitUnvalidated(harness: Harness, name: string, options: object): Promise<void> {
  const valid = readStreamConfig({ name, subjects: [`${name}.>`] }, { replicas: 3 });
  const channel = `$JS.${name}`;
  const config = JSON.stringify({ ...valid, ...options });
  const { journal } = await harness.leader();
  const committed = journal!.commit([
    { kind: "create channel", channel, last: 0 },
    { kind: "set stream", channel, config, created: harness.clock.wall() },
  ]);
  await harness.pass(200);
  assert.equal((await committed).at(-1)!.kind, "done");
}

virtualTest("a cluster whose log holds rules without a destination runs and restarts", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await commitUnvalidated(harness, "R", { republish: { src: "R.>", dest: "" } });
  await commitUnvalidated(harness, "T", { subject_transform: { src: "T.>", dest: "" } });
  for (const count of [1, 2]) {
    for (const name of ["R", "T"]) assert.equal((await client.json(`${name}.a`, "x")).seq, count);
    assert.deepEqual(servers.failures(), []);
    await servers.restart();
  }
  assert.equal((await client.api("STREAM.MSG.GET.T", { seq: 2 })).message.subject, "T.a");
  assert.equal((await client.api("STREAM.UPDATE.R", { name: "R", subjects: ["R.>"] })).error, undefined);
});

virtualTest("a stored stream that republishes into itself stores each message once", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await commitUnvalidated(harness, "S", { republish: { src: ">", dest: ">" } });
  const seen = client.collect("S.a");
  await client.json("S.a", "x");
  await harness.pass(500);
  assert.deepEqual([await client.countIn("S"), seen.length], [1, 2]);
});

virtualTest("streams that republish to each other store each message once", standalone, async ({ client, clock }) => {
  for (const [name, next] of [["A", "B"], ["B", "C"], ["C", "A"]] as const) {
    await client.createStream({ name, subjects: [`${name}.*`], republish: { src: `${name}.*`, dest: `${next}.$1` } });
  }
  await client.json("B.1", "x", ["Own: header"]);
  await clock.advance(500);
  for (const name of ["A", "B", "C"]) assert.equal(await client.countIn(name), 1);
});

virtualTest("a republish cycle through a mirror ends", standalone, async ({ client, clock }) => {
  await client.createStream({ name: "A", subjects: ["A.*"] });
  await client.createStream({ name: "M", mirror: { name: "A" }, republish: { src: ">", dest: ">" } });
  await client.json("A.1", "x");
  await clock.advance(2_000);
  assert.ok(await client.countIn("A") <= 3);
});

virtualTest("a message republished by a stream of the same name elsewhere is stored", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "A", subjects: ["A.*"], republish: { src: "A.*", dest: "out.$1" } });
  const out = client.collect("out.1");
  client.publish("A.1", "x", "", ["Nats-Stream: A", "Nats-Subject: B.1", "Nats-Sequence: 7", "Nats-Last-Sequence: 0"]);
  await clock.advance(100);
  assert.deepEqual([await client.countIn("A"), out.length], [1, 1]);
});

const READS: readonly (readonly [operation: string, body: object | ""])[] = [
  ["DIRECT.GET.KV.KV.key", ""],
  ["DIRECT.GET.KV", { multi_last: ["KV.>"] }],
  ["STREAM.MSG.GET.KV", { last_by_subj: "KV.key" }],
  ["STREAM.INFO.KV", ""],
  ["STREAM.LIST", ""],
  ["STREAM.NAMES", ""],
  ["CONSUMER.LIST.KV", ""],
  ["CONSUMER.INFO.KV.none", ""],
  ["INFO", ""],
];

for (const fault of ["cut off", "paused"] as const) {
  virtualTest(
    `a leader that was ${fault} serves no read after its successor has written`,
    threeNodes,
    async (servers) => {
      const { client, harness, net, clock } = servers;
      await client.createStream({ name: "KV", subjects: ["KV.>"], allow_direct: true, max_msgs_per_subject: 1 });
      await client.json("KV.key", "old");
      const old = await harness.leader();
      const reader = new RawClient(net, clock, `${old.name}-reader`);
      const isOnOldSide = (bus: string) => bus.startsWith(`${old.name}-`);
      net.reaches = (from, to) => isOnOldSide(from) === isOnOldSide(to);
      if (fault === "paused") old.freeze();
      while (!(await client.request("KV.key", "new", [], 50))?.text.includes('"seq":2')) await harness.pass(10);
      // This is the case that a lease check would miss.
      if (fault === "cut off") assert.ok(old.journal!.mayServe, "the old lease ended before the new leader wrote");
      const replies = READS.map(([operation, body]) => reader.send(`$JS.API.${operation}`, body));
      await harness.pass(1);
      if (fault === "paused") old.thaw();
      await harness.pass(2_500);
      assert.deepEqual(replies.flat(), []);
      net.heal();
      await harness.pass(1_000);
      assert.equal((await reader.request("$JS.API.DIRECT.GET.KV.KV.key"))?.text, "new");
    },
  );
}

virtualTest("a handler that fails replies with an error, and the server goes on", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await client.createStream({ name: "S", allow_direct: true });
  await client.json("S", "x");
  const { server, log } = await harness.leader();
  const { channels } = server!.recorder;
  const broken = () => assert.fail("planted bug");
  Object.defineProperty(channels.get("S")!.messages, "read", { value: broken, configurable: true });
  assert.equal((await client.api("STREAM.MSG.GET.S", { seq: 1 })).error.err_code, 10051);
  assert.equal((await client.request("$JS.API.DIRECT.GET.S", { seq: 1 }))?.status, "500 Internal Error");
  Reflect.deleteProperty(channels.get("S")!.messages, "read");
  assert.match(log.lines.splice(0).join("\n"), /STREAM\.MSG\.GET\.S" failed\. This is a bug.*\n.*planted bug/);
  assert.equal((await client.request("$JS.API.DIRECT.GET.S", { seq: 1 }))?.text, "x");
});

virtualTest("requests above the limits are refused with the limit", standalone, async ({ client, net }) => {
  net.maxPayload = 8 * 1024 * 1024;
  await client.createStream({ name: "S", allow_direct: true });
  const refusalOf = async (body: string) => (await client.api("STREAM.CREATE.T", body)).error.description;
  assert.match(await refusalOf(`{"a":${"[".repeat(40)}`), /maximum of 32 levels/);
  assert.match(await refusalOf(`"${"x".repeat(1024 * 1024)}"`), /the maximum is 1048576/);
  const patterns = Array.from({ length: 10_001 }, (_, i) => `S.${i}`);
  assert.equal(
    (await client.request("$JS.API.DIRECT.GET.S", { multi_last: patterns }))?.status,
    "413 Too Many Results",
  );
  const { error } = await client.json("$JS.API.STREAM.INFO.S", "", ["Nats-Required-Api-Level: 5"]);
  assert.equal(error.err_code, 10185);
});

virtualTest("more replicas than nodes are refused with a code that clients retry", threeNodes, async ({ client }) => {
  assert.equal((await client.api("STREAM.CREATE.S", { name: "S", num_replicas: 5 })).error.err_code, 10005);
});

virtualTest("publish headers are refused or honoured as on nats-server", standalone, async ({ client }) => {
  await client.createStream({ name: "S", subjects: ["S.*"], allow_rollup_hdrs: true });
  await client.json("S.a", "x", ["Nats-Msg-Id: 1"]);
  const refusals = {
    "Nats-Msg-Id: 1\r\nNats-Expected-Stream: T": 10060,
    "Nats-Expected-Last-Sequence: x": 10071,
    "Nats-Expected-Last-Subject-Sequence: -1": 10071,
    "Nats-Expected-Last-Subject-Sequence-Subject: S.*": 10193,
    "Nats-Incr: +1": 10168,
    "Nats-Schedule: @hourly": 10188,
  };
  for (const [line, code] of Object.entries(refusals)) {
    assert.equal((await client.json("S.a", "x", [line])).error?.err_code, code, line);
  }
  assert.equal((await client.json("S.a", "x", ["Own: é", "Nats-Rollup: SUB"])).seq, 2);
  assert.equal(await client.countIn("S"), 1);
});

virtualTest("messages are selected by time, without headers, and in long batches", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "S", subjects: ["S.*"], allow_direct: true });
  await client.json("S.a", "first", ["Own: header"]);
  await clock.advance(1_000);
  for (let i = 0; i < 1_500; i++) client.publish(`S.${i % 2}`, "x");
  await clock.advance(100);
  await client.json("S.1", "last");
  const { time } = (await client.api("STREAM.MSG.GET.S", { seq: 2 })).message;
  assert.equal((await client.api("STREAM.MSG.GET.S", { start_time: time })).message.seq, 2);
  const bare = await client.request("$JS.API.DIRECT.GET.S.S.a", { no_hdr: true });
  assert.deepEqual([bare?.headers, bare?.text], ["", "first"]);
  assert.equal((await client.request("$JS.API.DIRECT.GET.S.S.a", { seq: 2 }))?.status, "408 Bad Request");
  const batch = client.send("$JS.API.DIRECT.GET.S", { seq: 1, batch: 1_400 });
  const lasts = client.send("$JS.API.DIRECT.GET.S", {
    multi_last: ["*.0", ..."abcdefghi".split("").map((each) => `S.${each}`)],
  });
  await clock.advance(100);
  assert.equal(batch.length, 1_401);
  assert.match(batch.at(-1)!.headers, /204 EOB\r\nNats-Num-Pending: 102\r\nNats-Last-Sequence: 1400/);
  assert.deepEqual(lasts.map(({ headers }) => /Nats-Subject: (.*)/.exec(headers)?.[1]), ["S.a", "S.0", undefined]);
});

virtualTest("a mirror with mirror_direct replies for an origin that is not here", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "S", allow_direct: true });
  await client.createStream({ name: "M", mirror: { name: "S" }, mirror_direct: true });
  await client.json("S", "x");
  await clock.advance(1_000);
  await client.api("STREAM.DELETE.S");
  assert.match((await client.request("$JS.API.DIRECT.GET.S", { seq: 1 }))!.headers, /Nats-Stream: M\r\n/);
});

virtualTest("a stream keeps advisories, and the audit omits message reads", standalone, async ({ client, clock }) => {
  await client.createStream({ name: "EVENTS", subjects: ["$JS.EVENT.ADVISORY.STREAM.CREATED.S"] });
  const audit = client.collect("$JS.EVENT.ADVISORY.API");
  await client.createStream({ name: "S" });
  await clock.advance(100);
  const { message } = await client.api("STREAM.MSG.GET.EVENTS", { seq: 1 });
  assert.equal(JSON.parse(atob(message.data)).action, "create");
  assert.deepEqual(audit.map(({ text }) => JSON.parse(text).subject), ["$JS.API.STREAM.CREATE.S"]);
});

virtualTest(
  "an interest stream republishes only the messages that it stores",
  standalone,
  async ({ client, clock }) => {
    const republish = { src: "I.*", dest: "out.$1" };
    await client.createStream({ name: "I", subjects: ["I.*"], retention: "interest", republish });
    await client.api("CONSUMER.CREATE.I.c", {
      stream_name: "I",
      config: { durable_name: "c", ack_policy: "explicit", filter_subject: "I.wanted" },
    });
    const out = client.collect("out.*");
    for (const name of ["unwanted", "wanted"]) await client.json(`I.${name}`, name);
    await clock.advance(100);
    assert.deepEqual(out.map(({ text }) => text), ["wanted"]);
  },
);

virtualTest("stream info counts a publish that was in flight when the request arrived", threeNodes, async (servers) => {
  const { client, clock, harness } = servers;
  await client.createStream({ name: "F", subjects: ["F.*"] });
  for (const { files } of harness.nodes.values()) files.onSync = (done) => void clock.wakeAt(clock.now() + 40, done);
  await client.json("F.a", "x");
  client.publish("F.a", "x");
  await clock.advance(10);
  assert.equal(await client.countIn("F"), 2);
});

for (const subject of ["J.a", "J.*"]) {
  virtualTest(
    `a wall clock jump does not expire a recent message on ${subject}`,
    standalone,
    async ({ client, clock }) => {
      await client.createStream({ name: "J", subjects: [subject], max_age: 20e9 });
      await client.json("J.a", "x");
      clock.shiftWall(3_600_000_000_000n);
      await clock.advance(10_000);
      assert.equal(await client.countIn("J"), 1);
      await clock.advance(12_000);
      assert.equal(await client.countIn("J"), 0);
    },
  );
}

virtualTest("new features stay available to a leader that has never heard of a node", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await harness.pass(3_000);
  await client.createStream({ name: "FIRST", subjects: ["first"] });
  const [, ...restarted] = harness.nodes.values();
  for (const node of harness.nodes.values()) node.kill();
  for (const node of restarted) harness.restart(node);
  await harness.leader();
  await client.createStream({ name: "COUNTS", subjects: ["counts.*"], allow_msg_counter: true });
});

virtualTest("a durable takes its name from the request's subject", standalone, async ({ client }) => {
  await client.createStream({ name: "N", subjects: ["n"] });
  const config = { durable_name: "durable", name: "other", ack_policy: "explicit" };
  const { name, config: shown } = await client.api("CONSUMER.CREATE.N.durable", { stream_name: "N", config });
  assert.deepEqual([name, shown.name], ["durable", "durable"]);
});
