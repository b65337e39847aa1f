/** Channels migrate to real NATS servers with JetStream while clients are active and processes are killed. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { Cluster } from "../support/processes/cluster.ts";
import { spoil } from "../support/store/corruption.ts";
import { eventually } from "../support/deadline.ts";
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { order } from "../support/admin_client.ts";
import { freePort } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import type { StanClient } from "../support/stan/stan_client.ts";

/** Returns the channel's messages as a subscriber receives them. */
async function channelOf(client: StanClient, channel: string, last: number): Promise<[number, string][]> {
  const subscription = await client.subscribe(channel, { start: "first" });
  const found: [number, string][] = [];
  while (found.at(-1)?.[0] !== last) {
    found.push(...(await subscription.take(1)).map(({ sequence, text }): [number, string] => [sequence, text]));
  }
  return found;
}

async function publish(client: StanClient, channel: string, from: number, to: number): Promise<void> {
  const all = Array.from({ length: to - from + 1 }, (_, i) => client.publish(channel, `message ${from + i}`));
  await Promise.all(all);
}

for (const [name, path] of Object.entries(jetStreamServers)) {
  const begin = async (fixture: Scenario, args: readonly string[] = []) => {
    const { url } = await fixture.server(args);
    const target = await JetStreamServer.start(fixture, path);
    const places = ["-nats_server", url, "--to", target.url];
    const run = (...words: string[]) => order(["jetstream", ...words, ...places]);
    return { url, target, places, run, client: await fixture.client(url, "publisher") };
  };

  for (const storage of ["file", "memory"]) {
    scenario(`${name}: messages keep their sequences, and gaps stay gaps; in ${storage}`, async (fixture) => {
      const { url, target, run, client } = await begin(fixture);
      await publish(client, "orders.new", 1, 300);
      await publish(client, "orders_new", 1, 3);
      await order(["channel", "purge", "orders.new", "--up-to", "100", "--yes", "-nats_server", url]);
      const plan = (await order(["jetstream", "plan", "-nats_server", url])).output;
      const file = `${fixture.folder}/plan.conf`;
      Deno.writeTextFileSync(file, plan.replaceAll("storage: file", `storage: ${storage}`));

      const first = await run("copy", "--once", "--plan", file);
      assert.deepEqual([first.errors, first.output], ["", "copied 203 messages\n"]);
      assert.equal((await run("copy", "--once", "--plan", file)).output, "copied 0 messages\n");
      const heard = await (await client.subscribe("orders.new", { start: "first" })).take(200);
      await publish(client, "orders.new", 301, 400);
      await order(["channel", "purge", "orders.new", "--up-to", "350", "--yes", "-nats_server", url]);
      assert.equal((await run("copy", "orders.new", "--once", "--plan", file)).code, 0);

      const stream = /channel: "orders\.new"\s+stream: "(.*)"/.exec(plan)![1]!;
      const copied = await target.messages(stream);
      const expected = [
        ...Array.from({ length: 200 }, (_, i) => 101 + i),
        ...Array.from({ length: 50 }, (_, i) => 351 + i),
      ];
      assert.deepEqual(copied.map(({ sequence, text }) => [sequence, text]), expected.map((n) => [n, `message ${n}`]));
      assert.deepEqual(new Set(copied.map(({ subject }) => subject)), new Set(["orders.new"]));
      if (storage === "file") {
        const times = heard.map(({ timestamp }) => timestamp.getTime());
        assert.deepEqual(copied.slice(0, 200).map(({ time }) => time.getTime()), times);
      }
      assert.equal((await target.messages("orders_new")).length, 3);
      const verified = await run("verify", "--plan", file);
      assert.deepEqual([verified.code, verified.errors], [0, ""]);
    });
  }

  scenario(`${name}: a corrupt message is missing from the stream, and no other is`, async (fixture) => {
    const args = ["-store", "file", "-dir", "data"];
    const first = await fixture.server(args);
    const writer = await fixture.client(first.url, "publisher");
    await publish(writer, "orders", 1, 20);
    await writer.close();
    await first.server.terminate("SIGTERM");
    spoil(`${fixture.folder}/data/orders/msgs.1.dat`, "message 7");
    const { target, run } = await begin(fixture, args);
    const copied = await run("copy", "--once");
    assert.equal(copied.code, 0, copied.errors);
    const messages = await target.messages("orders");
    const others = Array.from({ length: 20 }, (_, i) => i + 1).filter((sequence) => sequence !== 7);
    assert.deepEqual(messages.map(({ sequence, text }) => [sequence, text]), others.map((n) => [n, `message ${n}`]));
    const verified = await run("verify");
    assert.equal(verified.code, 0, verified.errors);
  });

  scenario(`${name}: a copy resumes whichever process is killed`, async (fixture) => {
    const port = freePort();
    const args = ["-a", "127.0.0.1", "-p", String(port), "-store", "file", "-dir", "data"];
    let server = await fixture.launch(args).ready();
    const url = `nats://127.0.0.1:${port}`;
    const target = await JetStreamServer.start(fixture, path);
    const copy = () => fixture.launch(["jetstream", "copy", "-nats_server", url, "--to", target.url]);
    let client = await fixture.client(url, "publisher");
    await publish(client, "orders", 1, 5_000);

    const hasCopied = (count: number) =>
      eventually(async () => {
        const found = await target.messages("orders").catch(() => []);
        return found.length >= count || undefined;
      }, `a copy of ${count} messages`);
    let copying = copy();
    await hasCopied(1);
    await copying.kill();
    copying = copy();
    await publish(client, "orders", 5_001, 6_000);
    await hasCopied(5_001);
    const publishing = publish(client, "orders", 6_001, 11_000);
    await hasCopied(6_001);
    await target.kill();
    await target.restart();
    await publishing;
    await hasCopied(11_000);
    await server.kill();
    server = await fixture.launch(args).ready();
    client = await fixture.client(url, "another");
    await publish(client, "orders", 11_001, 12_000);
    await hasCopied(12_000);

    const copied = await target.messages("orders");
    assert.deepEqual(copied.map(({ sequence, text }) => [sequence, text]), await channelOf(client, "orders", 12_000));
    assert.ok(copying.running);
  });

  scenario(`${name}: current and earlier publishes by others to the stream are detected`, async (fixture) => {
    const { url, target, run, client } = await begin(fixture);
    await publish(client, "orders", 1, 10);
    await run("copy", "--once");
    const outsider = await connect({ servers: target.url });
    fixture.finally(() => outsider.close());
    const { subjects } =
      (await outsider.request("$JS.API.STREAM.INFO.orders")).json<{ config: { subjects: string[] } }>()
        .config;
    await outsider.request(subjects[0]!, "not the channel's");
    const ahead = await run("verify");
    assert.deepEqual([ahead.code, /the stream has message 11, the channel ends before it/.test(ahead.output)], [
      1,
      true,
    ]);
    await publish(client, "orders", 11, 12);
    const { code, errors } = await run("copy", "--once");
    assert.equal(code, 1);
    assert.match(errors, /channel "orders" is not copied: message 11 of stream orders is not the channel's/);
    assert.match((await run("verify")).output, /message 11 has another content/);
    const nowhere = await order(["jetstream", "copy", "--once", "-nats_server", url]);
    assert.match(nowhere.errors, /there is no JetStream at .*; say where JetStream is with --to\n$/);
    assert.equal(nowhere.code, 1);
    const mistyped = await order(["jetstream", "copy", "--once", "-nats_server", url, "--to", "localhost"]);
    assert.equal(mistyped.errors, "jetstream: malformed url: localhost; say where JetStream is with --to\n");
    assert.equal(mistyped.code, 2);
  });

  scenario(`${name}: a durable and a durable group move to JetStream and back`, async (fixture) => {
    const { url, target, run, client } = await begin(fixture);
    await publish(client, "orders", 1, 100);
    const kinds = [
      { options: { durable: "bills" }, named: "bills", consumer: "worker_bills" },
      { options: { durable: "bills", queue: "team" }, named: "bills:team", consumer: "bills_team" },
    ];
    for (const { options, named, consumer } of kinds) {
      const worker = await fixture.client(url, "worker");
      const subscription = await worker.subscribe("orders", {
        ...options,
        start: "first",
        manualAcks: true,
        maxInFlight: 60,
      });
      const left = [3, 17, 18, 60];
      for (const message of await subscription.take(60)) if (!left.includes(message.sequence)) message.ack();
      // The later deliveries show that the server has processed the acks.
      await subscription.take(40);
      const inUse = await run("move", "orders", named);
      assert.deepEqual([inUse.code, /client "worker" uses it: stop them/.test(inUse.errors)], [1, true]);
      await worker.close();
      const moved = await run("move", "orders", named);
      assert.deepEqual([moved.errors, moved.code], ["", 0]);
      assert.equal((await run("move", "orders", named)).code, 0);

      const again = await fixture.client(url, "worker");
      const refusal = await again.subscribe("orders", options).then(
        () => "none",
        (error: Error) => error.message,
      );
      assert.equal(refusal, `stan: durable has moved to JetStream: consumer ${consumer} of stream orders`);
      const application = await target.use("orders", consumer);
      const pending = [...left, ...Array.from({ length: 40 }, (_, i) => 61 + i)];
      const first = await application.take(pending.length);
      assert.deepEqual(first.map(({ seq, redelivered }) => [seq, redelivered]), pending.map((seq) => [seq, true]));
      for (const message of first) if (![17, 99].includes(message.seq)) assert.ok(await message.ackAck());
      await publish(client, "orders", 101, 101);
      await run("copy", "--once");
      const [next] = await application.take(1);
      assert.deepEqual([next!.string(), next!.redelivered, await next!.ackAck()], ["message 101", false, true]);
      await application.close();

      const back = await run("move", "orders", named, "--back");
      assert.deepEqual([back.errors, back.code], ["", 0]);
      const resumed = await again.subscribe("orders", options);
      await publish(client, "orders", 102, 102);
      assert.deepEqual((await resumed.take(3)).map(({ sequence }) => sequence), [17, 99, 102]);
      assert.match((await run("move", "orders", named, "--back")).errors, /has not moved/);
      await again.close();
      await order(["channel", "rm", "orders", "--yes", "--force", "-nats_server", url]);
      await target.remove("orders");
      await publish(client, "orders", 1, 100);
    }
  });

  scenario(`${name}: a move that is killed midway is completed by the next one`, async (fixture) => {
    const { url, target, places, run, client } = await begin(fixture);
    await publish(client, "orders", 1, 5_000);
    const worker = await fixture.client(url, "worker");
    const options = { durable: "bills", start: "first", manualAcks: true, maxInFlight: 4_000 } as const;
    const subscription = await worker.subscribe("orders", options);
    const isRetained = (sequence: number) => sequence % 1_000 === 7;
    for (const message of await subscription.take(4_000)) if (!isRetained(message.sequence)) message.ack();
    await subscription.take(1_000);
    await worker.close();
    const pending = Array.from({ length: 5_000 }, (_, i) => i + 1).filter((each) => each > 4_000 || isRetained(each));

    const hasMoved = async () => {
      const { json } = await order(["sub", "info", "orders", "bills", "--json", "-nats_server", url]);
      return json[0].moved_to === "orders.worker_bills" || undefined;
    };
    const hasConsumer = async () => (await target.consumer("orders", "worker_bills")) !== undefined || undefined;
    for (const moment of [hasMoved, hasConsumer, hasConsumer]) {
      const moving = fixture.launch(["jetstream", "move", "orders", "bills", ...places]);
      await eventually(moment, "the middle of a move");
      await moving.kill();
    }
    const moved = await run("move", "orders", "bills");
    assert.deepEqual([moved.errors, moved.code], ["", 0]);
    const application = await target.use("orders", "worker_bills");
    const messages = await application.take(pending.length);
    assert.deepEqual(messages.map(({ seq }) => seq), pending);
    for (const message of messages) message.ack();
    await publish(client, "orders", 5_001, 5_001);
    await run("copy", "--once");
    assert.equal((await application.take(1))[0]!.seq, 5_001);
    await application.close();
  });

  scenario(`${name}: publishers migrate last`, async (fixture) => {
    const { target, run, client } = await begin(fixture);
    await publish(client, "orders.new", 1, 10);
    const late = await client.subscribe("orders.new", { start: "first" });
    const refused = await run("open", "orders.new", "--yes");
    assert.match(refused.errors, /of client publisher of channel orders.new would get nothing more/);
    await late.close();
    const opened = await run("open", "orders.new", "--yes");
    assert.deepEqual([opened.errors, opened.code], ["", 0]);
    assert.equal((await run("open", "orders.new", "--yes")).code, 0);

    const publisher = await connect({ servers: target.url });
    fixture.finally(() => publisher.close());
    const ack = (await publisher.request("orders.new", "message 11")).json<{ stream: string; seq: number }>();
    assert.deepEqual([ack.stream, ack.seq], ["orders_new", 11]);
    const copied = await target.messages("orders_new");
    assert.deepEqual(
      copied.map(({ sequence, subject, text }) => [sequence, subject, text]),
      Array.from({ length: 11 }, (_, i) => [i + 1, "orders.new", `message ${i + 1}`]),
    );
    const copy = await run("copy", "--once");
    assert.deepEqual([copy.code, /is open to publishers: nothing is copied/.test(copy.errors)], [1, true]);
  });

  scenario(`${name}: publishers can migrate first, through a bridge`, async (fixture) => {
    const { target, places, run, client } = await begin(fixture);
    await publish(client, "orders", 1, 10);
    const copying = fixture.launch(["jetstream", "copy", ...places]);
    await copying.line(/follows, until this command is ended/);
    const bridge = () => fixture.launch(["jetstream", "bridge", "orders", ...places]);
    let bridging = bridge();
    if (await bridging.line(/goes to the channel, until|have no bridge/).then(([text]) => text === "have no bridge")) {
      return assert.equal(await bridging.exit(), 1);
    }
    const old = await client.subscribe("orders", { start: "first" });
    await old.take(10);
    const publisher = await connect({ servers: target.url });
    fixture.finally(() => publisher.close());
    let next = 11;
    /** Retries until the publish is confirmed, as applications do. */
    const publishEarly = async () => {
      const text = `message ${next++}`;
      await eventually(() => publisher.request("orders", text, { timeout: 5_000 }).catch(() => undefined), text);
    };
    for (let i = 0; i < 20; i++) await publishEarly();
    assert.deepEqual(
      (await old.take(20)).map(({ text }) => text),
      Array.from({ length: 20 }, (_, i) => `message ${11 + i}`),
    );
    await bridging.kill();
    for (let i = 0; i < 20; i++) await publishEarly();
    bridging = bridge();
    await old.takeDistinct(20);
    await old.close();

    let isOpen = false;
    const goingOn = (async () => {
      while (!isOpen) await publishEarly();
    })();
    const opened = await run("open", "orders", "--yes");
    isOpen = true;
    await goingOn;
    assert.deepEqual([opened.errors, opened.code], ["", 0]);
    // Messages in flight when the bridge was killed may be duplicated.
    const texts = (await target.messages("orders")).map(({ text }) => text);
    assert.deepEqual([...new Set(texts)], Array.from({ length: next - 1 }, (_, i) => `message ${1 + i}`));
    assert.equal(await bridging.exit(), 0);
  });

  scenario(`${name}: missing permissions are reported`, async (fixture) => {
    const { url } = await fixture.server();
    const client = await fixture.client(url, "publisher");
    await publish(client, "orders", 1, 10);
    const users = Object.entries({ a: "$JS.API.STREAM.RESTORE.>", b: '_STAN.copy.>", "orders', c: "$JS.API.>" })
      .map(([user, denied]) => `{ user: ${user}, password: p, permissions: { publish: { deny: ["${denied}"] } } }`);
    const target = await JetStreamServer.start(fixture, path, `authorization { users: [${users.join("\n")}] }`);
    const copyAs = (user: string) => {
      const to = target.url.replace("//", `//${user}:p@`);
      return order(["jetstream", "copy", "--once", "-nats_server", url, "--to", to]);
    };
    const withoutTimes = await copyAs("a");
    assert.equal(withoutTimes.output, "copied 10 messages\n");
    assert.match(
      withoutTimes.errors,
      /its messages get new times, .* for Publish to "\$JS\.API\.STREAM\.RESTORE\.orders"/,
    );
    await publish(client, "orders", 11, 11);
    const refused = await copyAs("b");
    assert.match(refused.errors, /channel "orders" is not copied: .* for Publish to ".*orders"/);
    assert.match((await copyAs("c")).errors, /there is no JetStream at .* for Publish to "\$JS\.API\.INFO"/);
    assert.deepEqual([withoutTimes.code, refused.code], [0, 1]);
  });

  scenario(`${name}: a cluster's channels go on being copied when its leader is killed`, async (fixture) => {
    const cluster = await Cluster.ofThree(fixture, "embedded");
    const target = await JetStreamServer.start(fixture, path);
    const places = ["-nats_server", cluster.url, "--to", target.url];
    const client = await fixture.client(cluster.url, "publisher");
    await publish(client, "orders", 1, 2_000);
    const away = await fixture.client(cluster.url, "worker");
    await (await away.subscribe("orders", { durable: "bills", start: "first" })).take(2_000);
    await away.close();
    const copying = fixture.launch(["jetstream", "copy", ...places]);
    await copying.line(/follows, until this command is ended/);
    const moved = await order(["jetstream", "move", "orders", "bills", ...places]);
    assert.deepEqual([moved.errors, moved.code], ["", 0]);

    const leader = await cluster.leader();
    const publishing = publish(client, "orders", 2_001, 4_000);
    await leader.process.kill();
    await publishing;
    cluster.start(leader.id);
    const last = (await order(["channel", "info", "orders", "--json", "-nats_server", cluster.url])).json.last_seq;
    const hasAll = async () => (await target.messages("orders")).at(-1)!.sequence === last || undefined;
    await eventually(hasAll, `message ${last} in the stream`);
    const copied = (await target.messages("orders")).map(({ sequence, text }) => [sequence, text]);
    assert.deepEqual(copied, await channelOf(client, "orders", last));

    const again = await fixture.client(cluster.url, "worker");
    const refusal = await again.subscribe("orders", { durable: "bills" }).then(
      () => "none",
      (error: Error) => error.message,
    );
    assert.match(refusal, /has moved to JetStream: consumer worker_bills of stream orders/);
  });

  scenario(`${name}: a stream on three servers loses its leader while it is copied to`, async (fixture) => {
    const { url } = await fixture.server();
    const servers = await JetStreamServer.startThree(fixture, path);
    const urls = [...servers.values()].map((server) => server.url).join(",");
    const client = await fixture.client(url, "publisher");
    await publish(client, "orders", 1, 2_000);
    const copying = fixture.launch(["jetstream", "copy", "--replicas", "3", "-nats_server", url, "--to", urls]);
    await copying.line(/follows, until this command is ended/);
    const publishing = publish(client, "orders", 2_001, 12_000);
    const [asked] = servers.values();
    const leader = await eventually(() => asked!.leaderOf("orders"), "a leader of the stream");
    await servers.get(leader)!.kill();
    await publishing;
    const other = [...servers].find(([id]) => id !== leader)![1];
    const copied = await eventually(async () => {
      const found = await other.messages("orders").catch(() => []);
      return found.at(-1)?.sequence === 12_000 ? found : undefined;
    }, "all messages");
    await servers.get(leader)!.restart();
    assert.deepEqual(copied.map(({ sequence, text }) => [sequence, text]), await channelOf(client, "orders", 12_000));
  });
}
