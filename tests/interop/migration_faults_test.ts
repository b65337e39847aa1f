/** Migration to JetStream under real conditions: restarting servers, restricted users, exhausted limits. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../support/deadline.ts";
import { JetStreamServer, jetStreamServers } from "../support/processes/jetstream_server.ts";
import { order } from "../support/admin_client.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import type { StanClient } from "../support/stan/stan_client.ts";

async function publish(client: StanClient, channel: string, from: number, to: number): Promise<void> {
  for (let i = from; i <= to; i++) await client.publish(channel, `message ${i}`);
}

/** Besides the channels' names, for older servers. */
function documentedRights(): string[] {
  const page = Deno.readTextFileSync(new URL("../../docs/migrating-to-nats-server.md", import.meta.url));
  const [, list] = /The user on the target\s+must\s+be\s+allowed\s+to\s+publish\s+to ([^]*?)\.\s+It\s+must/.exec(
    page,
  )!;
  return [...list!.matchAll(/`([^`]+)`/g)].map(([, subject]) => subject!);
}

for (const [name, path] of Object.entries(jetStreamServers)) {
  const begin = async (fixture: Scenario, { args = [], more = "", user = "" }: {
    readonly args?: readonly string[];
    readonly more?: string;
    readonly user?: string;
  } = {}) => {
    const { url } = await fixture.server(args);
    const target = await JetStreamServer.start(fixture, path, more);
    const places = ["-nats_server", url, "--to", target.url.replace("//", `//${user}`)];
    const run = (...words: string[]) => order(["jetstream", ...words, ...places]);
    return { url, target, places, run, client: await fixture.client(url, "publisher") };
  };

  /** A durable of `worker` that has not acknowledged message 1. */
  const leaveDurable = async (fixture: Scenario, url: string, count: number, options: object = {}) => {
    const worker = await fixture.client(url, "worker");
    const subscription = await worker.subscribe("orders", {
      ...{ durable: "bills", start: "first", manualAcks: true, ackWaitMillis: 600_000 },
      ...options,
    });
    for (const message of await subscription.take(count)) if (message.sequence !== 1) message.ack();
    await worker.close();
  };

  scenario(`${name}: a bridge outlives restarts of the servers with JetStream`, async (fixture) => {
    const { target, places, client } = await begin(fixture);
    await publish(client, "orders", 1, 1);
    const bridging = fixture.launch(["jetstream", "bridge", "orders", ...places]);
    const [text] = await bridging.line(/goes to the channel, until|have no bridge/);
    if (text === "have no bridge") return assert.equal(await bridging.exit(), 1);
    const publisher = await connect({ servers: target.url, maxReconnectAttempts: -1, reconnectTimeWait: 50 });
    fixture.finally(() => publisher.close());
    const subscription = await client.subscribe("orders", { start: "first" });
    let next = 2;
    for (let round = 0; round < 3; round++) {
      const publishing = Array.from({ length: 300 }, () => {
        const message = `message ${next++}`;
        const ask = () => publisher.request("orders", message, { timeout: 1_000 }).catch(() => undefined);
        return eventually(ask, message);
      });
      await target.kill();
      await target.restart();
      await Promise.all(publishing);
    }
    const texts = new Set<string>();
    while (texts.size < next - 1) texts.add((await subscription.take(1))[0]!.text);
    assert.ok(bridging.running);
  });

  scenario(`${name}: a copy resumes when the stream's only server is back`, async (fixture) => {
    const { url } = await fixture.server();
    const servers = await JetStreamServer.startThree(fixture, path);
    const urls = [...servers.values()].map((server) => server.url).join(",");
    const client = await fixture.client(url, "publisher");
    await publish(client, "orders", 1, 10);
    const copying = fixture.launch(["jetstream", "copy", "-nats_server", url, "--to", urls]);
    await copying.line(/follows, until this command is ended/);
    const [asked] = servers.values();
    const only = servers.get(await eventually(() => asked!.leaderOf("orders"), "the stream's server"))!;
    // After a kill, nats-server treats a stream that was just restored as not yet restored.
    await only.stop();
    await publish(client, "orders", 11, 20);
    await copying.line(/channel "orders": /);
    // A channel that is created meanwhile gets a stream too.
    await publish(client, "others", 1, 10);
    await only.restart();
    for (const [stream, count] of [["orders", 20], ["others", 10]] as const) {
      const hasAll = async () => await only.countIn(stream) === count || undefined;
      await eventually(hasAll, `${count} messages in ${stream}`);
    }
    assert.ok(copying.running);
  });

  scenario(`${name}: the documented rights are enough for every command`, async (fixture) => {
    const rights = [...documentedRights(), "orders"];
    assert.equal(rights.length, 6);
    const permissions = `{ publish: [${rights.map((right) => `"${right}"`).join(", ")}], subscribe: "_INBOX.>" }`;
    const more = `authorization { users: [
      { user: mover, password: p, permissions: ${permissions} }
      { user: all, password: p }
    ] }`;
    const { url, target, places, run, client } = await begin(fixture, { more, user: "mover:p@" });
    await publish(client, "orders", 1, 10);
    await leaveDurable(fixture, url, 10);
    for (
      const words of [
        ["copy", "--once"],
        ["verify"],
        ["move", "orders", "bills"],
        ["move", "orders", "bills", "--back"],
      ]
    ) {
      const { code, errors } = await run(...words);
      assert.deepEqual([code, errors], [0, ""], words.join(" "));
    }
    const bridging = fixture.launch(["jetstream", "bridge", "orders", ...places]);
    const [text] = await bridging.line(/goes to the channel, until|have no bridge/);
    if (text === "have no bridge") return;
    const publisher = await connect({ servers: target.url, user: "all", pass: "p" });
    fixture.finally(() => publisher.close());
    await publisher.request("orders", "message 11");
    assert.equal((await (await client.subscribe("orders", { start: "first" })).take(11))[10]!.text, "message 11");
    await bridging.kill();
    await order(["sub", "rm", "orders", "bills", "--yes", "-nats_server", url]);
    const opened = await run("open", "orders", "--yes", "--force");
    assert.deepEqual([opened.code, opened.errors], [0, ""]);
  });

  scenario(
    `${name}: users of the streaming servers need the documented rights, and hear which one they lack`,
    async (fixture) => {
      const looks = ["_STAN.admin.*.*.ls", "_STAN.admin.*.*.info", "_STAN.admin.test-cluster.backup.read"];
      const moves = ["_STAN.admin.test-cluster.sub.move", "_STAN.admin.test-cluster.sub.return"];
      const publishes = [
        ...["_STAN.discover.test-cluster", "_STAN.discover.test-cluster.pings", "_STAN.close.test-cluster", "_INBOX.>"],
        "_STAN.pub.test-cluster.orders",
      ];
      const userWith = (user: string, rights: readonly string[]) =>
        `{ user: ${user}, password: p, permissions: { publish: ${JSON.stringify(rights)}, subscribe: "_INBOX.>" } }`;
      const users = [userWith("copier", [...looks, ...moves]), userWith("mover", [...looks, ...moves, ...publishes])];
      Deno.writeTextFileSync(
        `${fixture.folder}/users.conf`,
        `authorization { users: [ ${users.join(", ")}, { user: all, password: p } ] }`,
      );
      const { url } = await fixture.server(["-c", "users.conf"]);
      const target = await JetStreamServer.start(fixture, path);
      const client = await fixture.client(url.replace("//", "//all:p@"), "publisher");
      await publish(client, "orders", 1, 10);
      await leaveDurable(fixture, url.replace("//", "//all:p@"), 10);
      const placesOf = (user: string) => ["-nats_server", url.replace("//", `//${user}:p@`), "--to", target.url];
      const run = async (user: string, ...words: string[]) => {
        const { code, errors } = await order(["jetstream", ...words, ...placesOf(user)]);
        return [code, errors.trim()];
      };
      for (const words of [["copy", "--once"], ["move", "orders", "bills"], ["move", "orders", "bills", "--back"]]) {
        assert.deepEqual(await run("copier", ...words), [0, ""], words.join(" "));
      }
      const bridging = fixture.launch(["jetstream", "bridge", "orders", ...placesOf("copier")]);
      const [text] = await bridging.line(/goes to the channel, until|have no bridge/);
      if (text === "have no bridge") return;
      const publisher = await connect({ servers: target.url });
      fixture.finally(() => publisher.close());
      await publisher.request("orders", "message 11");
      assert.equal(await bridging.exit(), 1);
      const open = ["open", "orders", "--yes", "--force"];
      const [code, errors] = await run("copier", ...open);
      assert.equal(code, 1);
      assert.match(String(errors), /needs the permission to publish to _STAN\.discover\.test-cluster$/);
      // Its publishers go on meanwhile.
      await publisher.request("orders", "message 12");
      await client.close();
      assert.deepEqual(await run("mover", ...open), [0, ""]);
    },
  );

  scenario(`${name}: a comparison finds what the stream has lost, and what was not copied`, async (fixture) => {
    const { target, run, client } = await begin(fixture);
    await publish(client, "orders", 1, 10);
    await publish(client, "$JS.own", 1, 1);
    const copied = await run("copy", "--once");
    assert.match(copied.errors, /channel \$JS\.own is not copied: it cannot be a stream/);
    assert.deepEqual([(await run("verify", "orders")).code, (await run("verify")).code], [0, 1]);
    const manager = await connect({ servers: target.url });
    fixture.finally(() => manager.close());
    const differenceAfter = async (purge: object) => {
      await manager.request("$JS.API.STREAM.PURGE.orders", JSON.stringify(purge));
      const { code, json } = await run("verify", "--json", "orders");
      return [code, json.channels[0].difference];
    };
    assert.deepEqual(await differenceAfter({ seq: 4 }), [1, "messages 1 to 3 are missing"]);
    assert.deepEqual(await differenceAfter({}), [1, "messages 1 to 10 are missing"]);
    await publish(client, "others", 1, 10);
    await run("copy", "others", "--once");
    await publish(client, "others", 11, 12);
    assert.match((await run("verify", "others")).output, /messages 11 to 12 are not copied yet/);
  });

  scenario(`${name}: a channel at its subscription limit is still moved`, async (fixture) => {
    const { url, run, client } = await begin(fixture, { args: ["-max_subs", "1"] });
    await publish(client, "orders", 1, 10);
    await order(["channel", "purge", "orders", "--up-to", "0", "--yes", "-nats_server", url]);
    await leaveDurable(fixture, url, 10);
    const plan = (await order(["jetstream", "plan", "-nats_server", url])).output;
    const file = `${fixture.folder}/plan.conf`;
    // Older releases created streams this way.
    Deno.writeTextFileSync(file, plan.replace(/max_consumers: \d+/, "max_consumers: 1"));
    for (const words of [["copy", "--once"], ["move", "orders", "bills"], ["verify"]]) {
      const { code, errors } = await run(...words, "--plan", file);
      assert.deepEqual([code, errors], [0, ""], words.join(" "));
    }
  });

  scenario(`${name}: a consumer that JetStream would refuse leaves the durable where it is`, async (fixture) => {
    const limited = `jetstream { store_dir: "${fixture.folder}/limited", limits { max_ack_pending: 100 } }`;
    const { url, target, run, client } = await begin(fixture, { more: limited });
    await publish(client, "orders", 1, 150);
    await leaveDurable(fixture, url, 150, { maxInFlight: 1_000 });
    const refused = await run("move", "orders", "bills");
    assert.equal(refused.code, 1);
    assert.match(refused.errors, /do not let a consumer have 1000 messages that are not acknowledged.*max_ack_pending/);
    const worker = await fixture.client(url, "worker");
    const resumed = await worker.subscribe("orders", { durable: "bills", manualAcks: true });
    assert.deepEqual((await resumed.take(1)).map(({ sequence }) => sequence), [1]);
    await worker.close();

    const plan = (await order(["jetstream", "plan", "-nats_server", url])).output;
    const file = `${fixture.folder}/plan.conf`;
    Deno.writeTextFileSync(file, plan.replace(/max_ack_pending: \d+/, "max_ack_pending: 100"));
    const moved = await run("move", "orders", "bills", "--plan", file);
    assert.deepEqual([moved.code, moved.errors], [0, ""]);
    const application = await target.use("orders", "worker_bills");
    assert.deepEqual((await application.take(1)).map(({ seq, redelivered }) => [seq, redelivered]), [[1, true]]);
    await application.close();
  });
}
