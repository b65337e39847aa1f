/** Partitioning with real processes. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { natsServerPath, startNatsServer } from "../../support/processes/nats_server.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { ApiClient } from "../../support/jetstream/backup_samples.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import type { ServerProcess } from "../../support/processes/server_process.ts";
import { freePorts } from "../../support/ports.ts";

interface StartOptions {
  readonly channels: readonly string[];
  /** Lines of NATS configuration. */
  readonly nats?: string;
  readonly streaming?: string;
}

let files = 0;

/** Starts a partitioned server in the scenario's folder. */
function launch(
  fixture: Scenario,
  { channels, nats = "", streaming = "" }: StartOptions,
  ...args: string[]
): ServerProcess {
  const list = channels.map((name) => `"${name}": {}`).join("\n");
  const file = `partition-${files++}.conf`;
  const config =
    `${nats}\nstreaming {\n partitioning: true\n${streaming}\n store_limits { channels {\n${list}\n} }\n}\n`;
  Deno.writeTextFileSync(`${fixture.folder}/${file}`, config);
  return fixture.launch(["-c", file, "-a", "127.0.0.1", ...args]);
}

scenario("partitioning needs channels with proper names, and no cluster", async (fixture) => {
  const none = launch(fixture, { channels: [] }, "-p", "-1");
  assert.equal(await none.exit(), 1);
  assert.match(none.tail(), /\[FTL\] STREAM: Failed to start: stan: no configured channel$/m);
  const bad = launch(fixture, { channels: ["foo..x"] }, "-p", "-1");
  assert.equal(await bad.exit(), 1);
  assert.match(bad.tail() + await bad.output, /invalid channel name "foo\.\.x"/);
  const clustered = launch(fixture, { channels: ["foo"] }, "-p", "-1", "-store", "file", "-dir", "store", "-clustered");
  assert.equal(await clustered.exit(), 1);
  assert.match(await clustered.output, /stan: channels partitioning in clustering mode is not supported/);
});

scenario("a server whose channels conflict does not start, the other one goes on", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  await launch(fixture, { channels: ["foo.*", "bar"] }, "-nats_server", url).ready();
  const second = launch(fixture, { channels: ["baz", "foo.bar"] }, "-nats_server", url);
  assert.equal(await second.exit(), 1);
  assert.match(
    second.tail(),
    /\[FTL\] STREAM: Failed to start: channel "foo\.bar" causes conflict with channels on server "\w{22}"$/m,
  );
  const client = await fixture.client(url, "me");
  await client.publish("foo.bar", "served by the first");
});

scenario(
  "two servers with disjoint sets serve one client; other channels are served by nobody",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const [a, b] = freePorts(2) as [number, number];
    await launch(fixture, { channels: ["foo", "orders.*"] }, "-nats_server", url, "-m", `${a}`).ready();
    await launch(fixture, { channels: ["bar", "logs.>"] }, "-nats_server", url, "-m", `${b}`).ready();
    const client = await fixture.client(url, "me");
    for (const channel of ["foo", "bar", "orders.new", "logs.a.b"]) {
      await client.publish(channel, channel);
      const subscription = await client.subscribe(channel, { start: "first" });
      assert.equal((await subscription.next()).text, channel);
    }
    const names = async (port: number) => {
      const page = await (await fetch(`http://127.0.0.1:${port}/streaming/channelsz`)).json();
      return page.names;
    };
    assert.deepEqual(await names(a), ["foo", "orders.new"]);
    assert.deepEqual(await names(b), ["bar", "logs.a.b"]);
    for (const port of [a, b]) {
      const page = await (await fetch(`http://127.0.0.1:${port}/streaming/clientsz`)).json();
      assert.deepEqual(page.clients.map(({ id }: { id: string }) => id), ["me"], "each server knows the client");
    }
    const impatient = await fixture.client(url, "impatient", { ackTimeout: 300 });
    await assert.rejects(impatient.publish("orders.new.x", "nobody's"), /timeout/i);
    await impatient.close();
    await client.close();
  },
);

scenario("a standalone server does not start beside a partitioned one", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  await launch(fixture, { channels: ["foo"] }, "-nats_server", url).ready();
  // The other server has 250 ms to reply. On a busy machine it can miss that, and this one then starts.
  const alone = await eventually(async () => {
    const server = fixture.launch(["-nats_server", url]);
    if (!await server.ready().then(() => true, () => false)) return server;
    await server.terminate();
  }, "an answer in time");
  assert.equal(await alone.exit(), 1);
  assert.match(alone.tail(), /discovered another streaming server with cluster ID "test-cluster"/);
});

scenario("a list of channels larger than the maximum payload is compared in parts", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/small.conf`, "max_payload: 2048\n");
  const { url } = await fixture.server(["-c", "small.conf", "-cid", "carrier"]);
  const channels = Array.from({ length: 90 }, (_, i) => `a.long.name.of.a.channel.number.${i}`);
  await launch(fixture, { channels }, "-nats_server", url).ready();
  const second = launch(fixture, { channels: ["other", channels[89]!] }, "-nats_server", url);
  assert.equal(await second.exit(), 1);
  assert.match(
    second.tail(),
    /channel "a\.long\.name\.of\.a\.channel\.number\.89" causes conflict with channels on server/,
  );
  const many = launch(
    fixture,
    { channels: [...channels.map((name) => `b.${name}`), channels[7]!] },
    "-nats_server",
    url,
  );
  assert.equal(await many.exit(), 1);
  assert.match(
    many.tail(),
    /channel "a\.long\.name\.of\.a\.channel\.number\.7" causes conflict with channels on server/,
  );
  const large = launch(fixture, { channels: ["x".repeat(2_000)] }, "-nats_server", url);
  assert.equal(await large.exit(), 1);
  assert.match(large.tail(), /Failed to start: message payload too small to send channels list$/m);
});

scenario(
  "servers with a conflict whose NATS servers find each other later say so and end",
  async (fixture) => {
    const [a, b] = freePorts(2) as [number, number];
    const nats = (own: number, other: number) =>
      `cluster { name: "c", listen: "127.0.0.1:${own}", routes: ["nats-route://127.0.0.1:${other}"] }`;
    const first = launch(fixture, { channels: ["foo"], nats: nats(a, freePorts(1)[0]!) }, "-p", "-1");
    await first.ready();
    const second = launch(fixture, { channels: ["foo"], nats: nats(b, freePorts(1)[0]!) }, "-p", "-1");
    await second.ready();
    // A NATS server with routes to both connects them.
    const bridge =
      `cluster { name: "c", listen: "127.0.0.1:-1", routes: ["nats-route://127.0.0.1:${a}", "nats-route://127.0.0.1:${b}"] }`;
    Deno.writeTextFileSync(`${fixture.folder}/bridge.conf`, `${bridge}\nstreaming { cluster_id: bridge }\n`);
    await fixture.server(["-c", "bridge.conf"]);
    const conflict =
      /\[FTL\] STREAM: Partitioning error: channel "foo" causes conflict with channels on server "\w{22}"$/;
    const told = await Promise.any([first.line(conflict).then(() => first), second.line(conflict).then(() => second)]);
    assert.equal(await told.exit(), 1);
  },
);

scenario("the same with external NATS servers", async (fixture) => {
  const [a, b, c] = freePorts(3) as [number, number, number];
  const start = async (own: number, ...others: number[]) => {
    const routes = others.map((port) => `"nats-route://127.0.0.1:${port}"`).join(", ");
    const config = `cluster { name: "c", listen: "127.0.0.1:${own}", routes: [${routes}] }`;
    const nats = await startNatsServer({ config });
    fixture.finally(() => nats.stop());
    return `nats://127.0.0.1:${nats.port}`;
  };
  const first = launch(fixture, { channels: ["foo"] }, "-nats_server", await start(a));
  const second = launch(fixture, { channels: ["foo"] }, "-nats_server", await start(b));
  await Promise.all([first.ready(), second.ready()]);
  await start(c, a, b);
  const conflict =
    /\[FTL\] STREAM: Partitioning error: channel "foo" causes conflict with channels on server "\w{22}"$/;
  const told = await Promise.any([first.line(conflict).then(() => first), second.line(conflict).then(() => second)]);
  assert.equal(await told.exit(), 1);
}, { ignore: natsServerPath === undefined });

scenario(
  "a fault tolerant pair for a partition: the standby starts, and takes over without a false conflict",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    await launch(fixture, { channels: ["bar"] }, "-nats_server", url).ready();
    const streaming = `store: file\n dir: "shared"\n ft_group: "ft"\n`;
    const first = launch(fixture, { channels: ["foo"], streaming }, "-nats_server", url);
    await first.ready();
    const standby = launch(fixture, { channels: ["foo"], streaming }, "-nats_server", url);
    await standby.line(/Starting in standby mode$/);
    const client = await fixture.client(url, "me");
    await client.publish("foo", "kept");
    await first.kill();
    await standby.ready();
    await eventually(() => client.publish("foo", "more").then(() => true, () => undefined), "the other one to serve");
    const subscription = await client.subscribe("foo", { start: "first" });
    assert.deepEqual((await subscription.take(2)).map(({ text }) => text), ["kept", "more"]);
    await client.publish("bar", "the other partition");
  },
);

scenario(
  "a backup has the channels of all servers, and each is restored to its owner, also after a kill",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    for (const channels of [["foo", "old.foo"], ["bar", "old.bar"]]) {
      await launch(fixture, { channels }, "-nats_server", url).ready();
    }
    const client = await fixture.client(url, "me");
    for (const channel of ["foo", "bar", "foo"]) await client.publish(channel, channel);
    const run = adminClientOf(url);
    const file = `${fixture.folder}/backup`;
    assert.match((await run("backup", file)).output, /^copied: 2 channels, 3 messages/);
    const begin = (channel: string) => JSON.stringify({ channel, after: 7, job: "killed" });
    await ApiClient.use(url, async ({ connection }) => {
      const admin = "_STAN.admin.test-cluster";
      for (const channel of ["old.foo", "old.bar"]) {
        await connection.request(`${admin}.restore.channel`, begin(channel));
      }
    });
    assert.match((await run("restore", file, "--as", "old.*")).output, /^restored: 2 channels, 3 messages/);
    const repeated = await order(["restore", file, "--as", "old.*", "-nats_server", url]);
    assert.match(repeated.errors, /there already: old\.\w+, old\.\w+;/);
    const listed = (await run("channel", "ls", "--json")).json;
    assert.deepEqual(listed.map(({ name, msgs }: { name: string; msgs: number }) => `${name} ${msgs}`), [
      ...["bar 1", "foo 2", "old.bar 1", "old.foo 2"],
    ]);
  },
);

scenario("a backup waits for a late server, and a listing reports what is missing", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const start = (...channels: string[]) => launch(fixture, { channels }, "-nats_server", url).ready();
  const [, late] = [await start("foo"), await start("bar"), await start("baz")];
  const client = await fixture.client(url, "me");
  for (const channel of ["foo", "bar", "baz"]) await client.publish(channel, channel);

  late!.signal("SIGSTOP");
  const copying = order(["backup", `${fixture.folder}/backup`, "-nats_server", url, "--wait", "60s"]);
  const listed = await order(["channel", "ls", "--json", "-nats_server", url]);
  assert.deepEqual(listed.json.map(({ name }: { name: string }) => name), ["baz", "foo"]);
  assert.match(listed.errors, /^incomplete: server \w{22} with the channels bar does not respond\n$/);
  late!.signal("SIGCONT");
  assert.match((await copying).output, /^copied: 3 channels, 3 messages/);
});

scenario(
  "a backup fails on a stopped server unless it is excluded, and includes it after its restart",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const streaming = (dir: string) => `store: file\n dir: "${dir}"\n`;
    const start = (...channels: string[]) =>
      launch(fixture, { channels, streaming: streaming(channels[0]!) }, "-nats_server", url).ready();
    await start("foo");
    const second = await start("bar", "old.bar");
    const client = await fixture.client(url, "me");
    for (const channel of ["foo", "bar"]) await client.publish(channel, channel);
    let files = 0;
    const backup = (...more: string[]) =>
      order(["backup", `${fixture.folder}/${files++}`, "-nats_server", url, ...more]);

    await second.terminate();
    const refused = await backup("--wait", "1s");
    assert.equal(refused.code, 2);
    const [, id] = /server (\w{22}) with the channels bar, old\.bar was stopped\..*--without \1/.exec(refused.errors)!;
    assert.throws(() => Deno.statSync(`${fixture.folder}/0`), Deno.errors.NotFound);
    assert.match((await backup("--without", id!)).output, /^copied: 1 channels, 1 messages/);
    assert.match((await backup("--channels", "foo")).output, /^copied: 1 channels, 1 messages/);

    const waiting = backup("--wait", "60s");
    const third = await start("bar", "old.bar");
    assert.match((await waiting).output, /^copied: 2 channels, 2 messages/);
    await third.kill();
    assert.match((await backup("--wait", "1s")).errors, /with the channels bar, old\.bar does not respond/);
    await start("bar", "old.bar");
    assert.match((await backup()).output, /^copied: 2 channels, 2 messages/);
  },
);

scenario("a server without admin commands is named, not waited for", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  await launch(fixture, { channels: ["foo"], streaming: "administration: false" }, "-nats_server", url).ready();
  await launch(fixture, { channels: ["bar"] }, "-nats_server", url).ready();
  const client = await fixture.client(url, "me");
  for (const channel of ["foo", "bar"]) await client.publish(channel, channel);
  const listed = await order(["channel", "ls", "--json", "-nats_server", url]);
  assert.equal(listed.json.length, 1);
  assert.match(
    listed.errors,
    /^incomplete: server \w{22} with unknown channels does not accept admin commands: it is a Go server/,
  );
  const refused = await order(["backup", `${fixture.folder}/backup`, "-nats_server", url]);
  assert.deepEqual([refused.code, /does not accept admin commands/.test(refused.errors)], [2, true]);
});
