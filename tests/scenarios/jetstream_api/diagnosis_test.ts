/** Causes each finding, and checks that the `doctor` command's request and the status page report the same. */
import assert from "node:assert/strict";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/server/admin/mod.ts";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { ScriptedOrigin } from "../../support/jetstream/scripted_origin.ts";
import { type VirtualServer, VirtualServers } from "../../support/virtual/virtual_servers.ts";
import { HOUR, publishTo, SECOND, TestConsumer } from "./test_consumer.ts";
import { type Json, RawClient, type VirtualJetStream, virtualTest } from "./virtual_jetstream.ts";

interface Examinable extends VirtualJetStream {
  readonly nodes: ReadonlyMap<string, VirtualServer>;
  statusPage(query: string): Promise<Json>;
  doctor(request?: object): Promise<Json>;
}

/** Starts servers that have the stream `S` on `s.>`. Several names make a cluster, whose `absent` peers never start. */
function started(stream: object = {}, config = "", names = ["a"], absent: string[] = []): () => Promise<Examinable> {
  return async () => {
    const servers = new VirtualServers();
    const { clock, net } = servers;
    const nodes = new Map<string, VirtualServer>();
    const start = async () => {
      for (const name of names) {
        const cluster = [
          "-clustered",
          "-cluster_node_id",
          name,
          "-cluster_peers",
          [...names, ...absent].join(),
          "-cluster_links=false",
        ];
        const args = ["-js", "-store", "file", "-dir", "/store", "-c", "file", ...names.length > 1 ? cluster : []];
        nodes.set(name, servers.start(name, args, config));
      }
      await servers.pass(Promise.all(nodes.values().map(({ started }) => started)));
      await clock.advance(names.length > 1 ? 5_000 : 100);
    };
    const stop = () => nodes.forEach((node) => node.kill());
    await start();
    const client = new RawClient(net, clock);
    await client.createStream({ name: "S", subjects: ["s.>"], ...stream });
    return {
      ...{ client, clock, net, nodes, stop },
      failures: () => [...nodes.values()].flatMap(({ log }) => log.lines.filter((line) => /^FTL|a bug/.test(line))),
      restart: () => (stop(), start()),
      doctor: (request = {}) => client.json("_STAN.admin.test-cluster.doctor.info", request),
      async statusPage(query) {
        const leader = nodes.values().find(({ log }) => log.lines.some((line) => line.endsWith("Server is ready")));
        assert.ok(leader);
        const page = (await leader.started).page("/streaming/statusz", new URLSearchParams(query));
        return JSON.parse((await servers.pass(Promise.resolve(page)))?.body ?? "");
      },
    };
  };
}

/** Asserts the findings, each given as `level code about: cause`. */
async function assertFindings(servers: Examinable, ...expected: readonly RegExp[]): Promise<void> {
  const findings: Finding[] = (await servers.doctor()).findings;
  const texts = findings.map(({ level, code, about, cause }) => `${level} ${code} ${about}: ${cause}`);
  assert.equal(texts.length, expected.length, texts.join("\n"));
  expected.forEach((pattern, i) => assert.match(texts[i] ?? "", pattern));
  for (const { remedy } of findings) assert.match(remedy, /^[A-Z].{15,}\.$/);
  const page = await servers.statusPage("list=consumers");
  const shown = [...page.findings, ...page.rows.flatMap((row: Json) => row.findings)];
  const sorted = (all: readonly Finding[]) => all.map((each) => JSON.stringify(each)).sort();
  assert.deepEqual(sorted(shown), sorted(findings));
  assert.equal(page.health.level, findings.some(({ level }) => level === "warning") ? "warning" : "ok");
}

virtualTest("a consumer that keeps up has no finding", started(), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w");
  await publishTo(servers, "s.a", "s.b");
  await consumer.ack((await consumer.fetch())[0]);
  await assertFindings(servers);
  const examined = { nodes: 1, streams: 1, consumers: 1, channels: 0, subscriptions: 0 };
  assert.deepEqual((await servers.doctor()).examined, examined);
});

virtualTest("max_ack_pending names the oldest unacknowledged message", started(), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w", { max_ack_pending: 2, ack_wait: 20 * SECOND });
  await publishTo(servers, "s.a", "s.a", "s.a", "s.a");
  await consumer.ack((await consumer.fetch())[0]);
  await servers.clock.advance(11_000);
  await consumer.fetch();
  await assertFindings(servers);
  await servers.clock.advance(11_000);
  await assertFindings(servers, /^notice max_ack_pending /);
  await servers.clock.advance(11_000);
  await assertFindings(
    servers,
    /^warning max_ack_pending consumer "w" of stream "S": max_ack_pending \(2\).* is 2, delivered once\. 1 message is/,
  );
});

virtualTest("no waiting pull is a notice, and a warning once an ack is overdue", started(), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w", { ack_wait: SECOND });
  await publishTo(servers, "s.a", "s.a");
  await assertFindings(servers, /^notice no_pull .*: No pull request is waiting\. 2 messages are undelivered\.$/);
  await consumer.fetch(1);
  await servers.clock.advance(2_000);
  await assertFindings(servers, /^warning no_pull .* unacknowledged message is 1,/);
});

virtualTest("a push consumer lacks a subscriber, and then a flow-control reply", started(), async (servers) => {
  const push = { deliver_subject: "to.w", flow_control: true, idle_heartbeat: HOUR };
  await TestConsumer.create(servers, "S", "w", push);
  for (let i = 0; i < 20; i++) await servers.client.json("s.a", "x".repeat(500_000));
  await assertFindings(servers, /^notice no_subscriber .*: Nothing subscribes to its deliver subject "to\.w"\./);
  servers.client.collect("to.w");
  await servers.clock.advance(1_000);
  await assertFindings(servers, /^notice flow_control /);
});

virtualTest("a priority policy admits no waiting pull", started(), async (servers) => {
  await TestConsumer.create(servers, "S", "w", { priority_policy: "overflow", priority_groups: ["g"] });
  await publishTo(servers, "s.a");
  servers.client.send("$JS.API.CONSUMER.MSG.NEXT.S.w", { batch: 1, group: "g", min_pending: 10 });
  await servers.clock.advance(100);
  await assertFindings(servers, /^notice priority_group .* overflow admits none/);
});

virtualTest("a pause is the cause until it ends", started(), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w");
  await publishTo(servers, "s.a");
  await consumer.api("PAUSE", { pause_until: "2100-01-01T00:00:00Z" });
  await assertFindings(servers, /^notice paused .*: It is paused until 2100-01-01/);
  await consumer.api("PAUSE", {});
  await assertFindings(servers, /^notice no_pull /);
});

virtualTest("a message is redelivered, exhausted, and kept", started({ retention: "workqueue" }), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w", { max_deliver: 2, ack_wait: SECOND });
  await publishTo(servers, "s.a");
  await consumer.ack((await consumer.fetch())[0], "-NAK");
  await consumer.fetch();
  await assertFindings(servers, /^notice redelivering .* Message 1 was delivered 2 times\.$/);
  await servers.clock.advance(2_000);
  await assertFindings(
    servers,
    /^warning exhausted consumer "w" .*max_deliver \(2\) ended the deliveries of message 1 /,
  );
  await servers.restart();
  await assertFindings(servers, /^warning exhausted consumer "w" /);
  await consumer.api("DELETE");
  await assertFindings(servers, /^warning exhausted stream "S": .* such as message 1\.$/);
  await servers.client.api("STREAM.MSG.DELETE.S", { seq: 1 });
  await assertFindings(servers);
});

for (const order of ["subject", "2"]) {
  virtualTest(`a key is blocked by its own message: order by ${order}`, started(), async (servers) => {
    const consumer = await TestConsumer.create(servers, "S", "w", { metadata: { "nss.order_by": order } });
    await publishTo(servers, "s.alone", "s.secret", "s.secret", "s.secret");
    const [, head] = await consumer.fetch();
    await assertFindings(servers, /^notice blocked_key .* the ack of message 2\. In all, 2 messages wait/);
    await consumer.ack(head, "-NAK");
    await consumer.ack((await consumer.fetch())[0], "-NAK");
    await consumer.fetch();
    await assertFindings(servers, /^warning redelivering /, /^warning blocked_key .* the ack of message 2\./);
    assert.doesNotMatch(JSON.stringify(await servers.doctor()), /secret/);
  });
}

virtualTest("limits remove messages before their delivery", started({ max_msgs: 1 }), async (servers) => {
  const consumer = await TestConsumer.create(servers, "S", "w");
  await publishTo(servers, "s.a", "s.a", "s.a");
  await consumer.ack((await consumer.fetch())[0]);
  await assertFindings(servers, /^notice missed .* removed 2 messages that it had not/);
});

async function missedOf(servers: Examinable): Promise<Record<string, number>> {
  const findings: Finding[] = (await servers.doctor()).findings.filter(({ code }: Finding) => code === "missed");
  return Object.fromEntries(findings.map(({ about, cause }) => [about.split('"')[1], Number(/\d+/.exec(cause))]));
}

for (const retention of ["limits", "interest", "workqueue"]) {
  const limits = [{ max_msgs: 1 }, { max_bytes: 40 }, { max_msgs_per_subject: 1 }, { max_age: 5 * SECOND }, {
    allow_msg_ttl: true,
  }];
  for (const limit of limits) {
    for (const subject of ["t.*", "t.a"]) {
      const name = `${retention} retention on ${subject} counts what ${Object.keys(limit)} removes unprocessed`;
      virtualTest(name, started(), async (servers) => {
        const { client, clock } = servers;
        await client.createStream({ name: "T", subjects: [subject], retention, ...limit });
        const publish = (to: string) => client.json(to, "x", "allow_msg_ttl" in limit ? ["Nats-TTL: 5"] : []);
        // Many consumers with one filter learn of removals in batches.
        const idle = retention === "workqueue" ? [] : [..."012345678"];
        for (const each of idle) await TestConsumer.create(servers, "T", each, { filter_subject: "t.a" });
        const worker = await TestConsumer.create(servers, "T", "w", { filter_subject: "t.a" });
        if (subject === "t.*") await publish("t.b");
        for (const verdict of ["+ACK", "+ACK", "max_msgs_per_subject" in limit ? "-NAK" : "+WPI"]) {
          await publish("t.a");
          await worker.ack((await worker.fetch(1))[0], verdict);
        }
        assert.equal((await missedOf(servers)).w, undefined);
        for (let i = 0; i < 4; i++) await publish("t.a");
        await clock.advance(15_000);
        const removed = 7 - (await worker.fetch()).length;
        const { T: _unclaimed, ...missed } = await missedOf(servers);
        assert.deepEqual(missed, {
          ...Object.fromEntries(idle.map((each) => [each, removed])),
          w: removed - 2,
        });
      });
    }
  }
}

for (const [count, restarts] of [[5, true], [5_000, false]] as const) {
  const queue = started({ retention: "workqueue", max_age: 5 * SECOND });
  virtualTest(`${count} jobs expire at once${restarts ? " while the server is down" : ""}`, queue, async (servers) => {
    await TestConsumer.create(servers, "S", "w", { filter_subject: "s.a" });
    for (let i = 0; i < count; i++) servers.client.publish("s.a");
    await publishTo(servers, "s.b", "s.b");
    if (restarts) servers.stop();
    await servers.clock.advance(20_000);
    if (restarts) await servers.restart();
    await servers.clock.advance(20_000);
    assert.deepEqual(await missedOf(servers), { S: 2, w: count });
    assert.match(JSON.stringify(await servers.doctor()), /2 messages were removed .* before delivery to any consumer/);
  });
}

virtualTest("a consumer misses nothing before its start", started({ max_msgs: 1 }), async (servers) => {
  await TestConsumer.create(servers, "S", "w", { deliver_policy: "by_start_sequence", opt_start_seq: 4 });
  await publishTo(servers, ...Array(5).fill("s.a"));
  assert.deepEqual(await missedOf(servers), { w: 1 });
});

virtualTest("a purge, a deletion and a bucket's newer value are no losses", started(), async (servers) => {
  await servers.client.createStream({ name: "KV_b", subjects: ["$KV.b.>"], max_msgs_per_subject: 1 });
  await TestConsumer.create(servers, "KV_b", "watcher");
  await TestConsumer.create(servers, "S", "w", { filter_subject: "s.a" });
  await publishTo(servers, "$KV.b.k", "$KV.b.k", "s.a", "s.a");
  await servers.client.api("STREAM.MSG.DELETE.S", { seq: 1 });
  await servers.client.api("STREAM.PURGE.S");
  assert.deepEqual(await missedOf(servers), {});
});

virtualTest(
  "a stream that refuses at its limit is near it",
  started({ max_msgs: 10, discard: "new" }),
  async (servers) => {
    await publishTo(servers, ...Array(8).fill("s.a"));
    await assertFindings(servers);
    await publishTo(servers, "s.a");
    await assertFindings(servers, /^warning limit_near stream "S": It holds 9 of 10 messages\. At max_msgs, publishes/);
  },
);

virtualTest(
  "the server is near max_file_store",
  started({}, "jetstream { max_file_store: 10000 }"),
  async (servers) => {
    await servers.client.json("s.a", "x".repeat(9_200));
    await assertFindings(
      servers,
      /^warning limit_near server: Streams take .* At max_file_store, publishes are refused/,
    );
  },
);

virtualTest("a mirror has no origin", started(), async (servers) => {
  await servers.client.createStream({ name: "M", mirror: { name: "none" } });
  await servers.clock.advance(500);
  await assertFindings(servers, /^warning source_failing stream "M": Its mirror of "none" is not copying: .*not found/);
});

virtualTest("a mirror lags by more than is in flight", started(), async (servers) => {
  const origin = new ScriptedOrigin(servers.net, "limits");
  origin.held = Array.from({ length: 1_002 }, (_, i) => i + 1);
  await servers.client.createStream({ name: "M", mirror: { name: "O", external: { api: "$JS.API" } } });
  await servers.clock.advance(500);
  // The scripted origin has no stream info.
  const unidentified = /^notice source_unidentified stream "M": /;
  origin.deliver([1]);
  await servers.clock.advance(100);
  await assertFindings(
    servers,
    /^warning source_lagging stream "M": Its mirror of "O" is 1001 messages behind\.$/,
    unidentified,
  );
  origin.deliver([2]);
  await servers.clock.advance(100);
  await assertFindings(servers, unidentified);
  origin.lose();
  origin.deliver([4]);
  await servers.clock.advance(100);
  await assertFindings(servers, /^warning source_unverified stream "M": .* has continued after message 2, and cannot/);
});

virtualTest("a node is silent and behind", started({}, "", ["a", "b", "c"]), async (servers) => {
  await assertFindings(servers);
  const { leader } = (await servers.client.json("_STAN.admin.test-cluster.cluster.info")).cluster;
  const [name, follower] = servers.nodes.entries().find(([name]) => name !== leader) ?? [];
  follower?.kill();
  for (let i = 0; i < 120; i++) await publishTo(servers, "s.a");
  await assertFindings(servers, new RegExp(`^warning node_behind node "${name}": It lacks 1\\d\\d log entries\\.$`));
  await servers.clock.advance(10_000);
  await assertFindings(servers, /^warning node_silent .* for \d+ s, and lacks 1\d\d log .* One more failure stops/);
});

virtualTest("a node has never announced its release", started({}, "", ["a", "b"], ["c"]), async (servers) => {
  await servers.clock.advance(10_000);
  await assertFindings(servers, /^warning node_silent node "c"/, /^notice upgrade_pending cluster: /);
});

virtualTest("a request names one stream or consumer", started(), async (servers) => {
  await servers.client.createStream({ name: "T", subjects: ["t.>"] });
  for (const [stream, name] of [["S", "v"], ["S", "w"], ["T", "w"]] as const) {
    await TestConsumer.create(servers, stream, name);
  }
  await publishTo(servers, "s.a", "t.a");
  const about = async (request: object) => {
    const { error, findings } = await servers.doctor(request);
    return error ?? findings.map(({ about }: Finding) => about).join(", ");
  };
  assert.equal(await about({ name: "S" }), 'consumer "v" of stream "S", consumer "w" of stream "S"');
  assert.equal(await about({ name: "T", consumer: "w" }), 'consumer "w" of stream "T"');
  assert.equal(await about({ name: "T", consumer: "v" }), 'stream "T" has no consumer "v"');
  assert.equal(await about({ name: "U" }), 'there is no stream or channel "U"');
  assert.match(await about({ name: 1 }), /"name" is missing, or no text/);
});

virtualTest("the log speaks of streams", started(), async (servers) => {
  const about = () => servers.nodes.get("a")?.log.lines.filter((line) => /Recovered|has been|\$JS/.test(line));
  assert.match(servers.nodes.get("a")?.log.lines[0] ?? "", /^INF nats-streaming-deno \d+\.\d+\.\d+, /);
  assert.deepEqual(about(), ['INF Stream "S" has been created']);
  await servers.restart();
  await servers.client.api("STREAM.DELETE.S");
  assert.deepEqual(about(), ["INF Recovered 1 stream(s)", 'INF Stream "S" has been deleted']);
});

virtualTest("an ephemeral consumer without acks misses nothing", started({ max_msgs: 1 }), async (servers) => {
  await TestConsumer.create(servers, "S", "w", { ack_policy: "none" });
  await TestConsumer.create(servers, "S", "peek", { ack_policy: "none", name: "peek", durable_name: undefined });
  await publishTo(servers, "s.a", "s.a", "s.a");
  assert.deepEqual(await missedOf(servers), { w: 2 });
});
