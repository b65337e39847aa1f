/** Admin commands on running servers, with unmodified clients connected and leaders killed in between. */
import assert from "node:assert/strict";
import { certificatePath } from "../../support/certificates.ts";
import { Cluster } from "../../support/processes/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { scenario } from "../../support/scenario.ts";
import type { StanClient } from "../../support/stan/stan_client.ts";

async function publish(client: StanClient, channel: string, from: number, to: number): Promise<void> {
  for (let i = from; i <= to; i++) await client.publish(channel, `${i}`);
}

scenario(
  "messages and channels are permanently removed from a standalone server while clients keep working",
  async (fixture) => {
    const args = ["-store", "file", "-dir", "data"];
    const { server, url } = await fixture.server(args);
    const run = adminClientOf(url);
    const client = await fixture.client(url, "me");
    await publish(client, "orders", 1, 10);
    await publish(client, "old", 1, 3);
    const subscription = await client.subscribe("orders", { start: "first", durable: "d" });
    await subscription.take(10);

    const listed = (await run("channel", "ls", "--json")).json;
    assert.deepEqual(listed.map(({ name, msgs }: { name: string; msgs: number }) => [name, msgs]), [["old", 3], [
      "orders",
      10,
    ]]);
    assert.match((await run("channel", "ls")).output, /^CHANNEL +MESSAGES.*\nold +3 .*\norders +10 /);
    assert.equal((await run("channel", "purge", "orders", "--up-to", "7", "--yes", "--json")).json.first_seq, 8);
    assert.match((await run("channel", "purge", "orders", "--older-than", "24h", "--yes")).output, /no such messages/);
    await publish(client, "orders", 11, 11);
    assert.deepEqual((await subscription.take(1)).map(({ sequence }) => sequence), [11]);
    await run("channel", "rm", "old", "--yes");
    const inUse = await order(["channel", "rm", "orders", "--yes", "-nats_server", url]);
    assert.deepEqual([inUse.code, /channel "orders" is in use: 1 client is subscribed/.test(inUse.errors)], [1, true]);

    await server.kill();
    const again = await fixture.server(args);
    const { json } = await adminClientOf(again.url)("channel", "ls", "--json");
    assert.deepEqual([json.length, json[0].name, json[0].first_seq, json[0].last_seq], [1, "orders", 8, 11]);
  },
);

scenario("admin commands run exactly once when the leader is killed meanwhile", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded");
  const run = adminClientOf(cluster.url);
  const client = await fixture.client(cluster.url, "me");
  await publish(client, "orders", 1, 20);
  await publish(client, "old", 1, 3);
  const subscription = await client.subscribe("orders", { start: "first" });
  await subscription.takeDistinct(20);
  const away = await fixture.client(cluster.url, "away");
  await (await away.subscribe("orders", { start: "first", durable: "d" })).takeDistinct(20);
  await away.close();

  const before = (await run("cluster", "info", "--json")).json;
  assert.deepEqual(before.members.map(({ id }: { id: string }) => id).toSorted(), ["a", "b", "c"]);
  const next = before.leader === "b" ? "c" : "b";
  assert.equal((await run("cluster", "transfer", next)).output, `node ${next} leads\n`);
  assert.match((await run("cluster", "info")).output, new RegExp(`\\n${next} +leader +0 `));
  const nobody = await order(["cluster", "transfer", "x", "-nats_server", cluster.url]);
  assert.match(nobody.errors, /the cluster has no node "x" that could lead/);

  const leader = await cluster.leader();
  const purging = run("channel", "purge", "orders", "--up-to", "15", "--yes", "--json");
  const removing = run("channel", "rm", "old", "--yes");
  const resetting = run("sub", "reset", "orders", "d", "--sequence", "18", "--yes");
  await leader.process.kill();
  assert.equal((await purging).json.first_seq, 16);
  await removing;
  await resetting;
  cluster.start(leader.id);
  await publish(client, "orders", 21, 21);
  // Messages whose acks the dead leader had not received are redelivered first.
  while ((await subscription.take(1))[0]!.sequence !== 21);
  const resumed = await (await fixture.client(cluster.url, "away")).subscribe("orders", { durable: "d" });
  assert.equal((await resumed.take(1))[0]!.sequence, 18);
  for (const node of cluster.nodes.values()) {
    const page = async () => {
      const found = await node.fetch<{ channels?: { name: string; first_seq: number; last_seq: number }[] }>(
        "/streaming/channelsz?subs=1",
      );
      const channels = found?.channels?.map(({ name, first_seq, last_seq }) => `${name} ${first_seq} ${last_seq}`);
      return channels?.join() === "orders 16 21" || undefined;
    };
    await eventually(page, `the same on node ${node.id}`);
  }
  await run("cluster", "remove", leader.id, "--yes");
  assert.equal((await run("cluster", "info", "--json")).json.members.length, 2);
  const alone = await order(["cluster", "remove", "x", "--yes", "-nats_server", cluster.url]);
  assert.match(alone.errors, /the cluster has no node x/);
});

scenario("every admin command gets a reply even if the leader is killed as it is sent", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded");
  const run = adminClientOf(cluster.url);
  const me = await fixture.client(cluster.url, "me");
  await fixture.client(cluster.url, "guest");
  await publish(me, "orders", 1, 10);
  await publish(me, "old", 1, 3);
  for (const durable of ["kept", "gone"]) {
    const away = await fixture.client(cluster.url, "away");
    await (await away.subscribe("orders", { start: "first", durable })).takeDistinct(10);
    await away.close();
  }
  const file = `${fixture.folder}/backup`;
  await run("backup", file);

  const first = await cluster.leader();
  const given = {
    channels: run("channel", "ls", "--json"),
    channel: run("channel", "info", "orders", "--json"),
    subscriptions: run("sub", "ls", "--json"),
    subscription: run("sub", "info", "orders", "kept", "--json"),
    clients: run("client", "ls", "--json"),
    cluster: run("cluster", "info", "--json"),
    purged: run("channel", "purge", "orders", "--up-to", "4", "--yes", "--json"),
    removed: run("channel", "rm", "old", "--yes"),
    reset: run("sub", "reset", "orders", "kept", "--sequence", "9", "--yes"),
    forgotten: run("sub", "rm", "orders", "gone", "--yes"),
    evicted: run("client", "evict", "guest", "--yes"),
    copied: run("backup", `${file}.again`, "--channels", "orders"),
    restored: run("restore", file, "--as", "*.copy", "--json"),
  };
  await first.process.kill();
  assert.equal((await given.purged).json.first_seq, 5);
  assert.equal((await given.channel).json.last_seq, 10);
  assert.equal((await given.subscription).json[0].durable_name, "kept");
  assert.equal((await given.cluster).json.members.length, 3);
  assert.deepEqual((await given.restored).json, { channels: 2, messages: 13, durables: 2 });
  await Promise.all(Object.values(given));

  const names = (list: { name?: string; id?: string; durable_name?: string }[]) =>
    list.map(({ name, id, durable_name }) => durable_name ?? name ?? id);
  assert.deepEqual(names((await run("channel", "ls", "--json")).json), ["old.copy", "orders", "orders.copy"]);
  assert.deepEqual(names((await run("client", "ls", "--json")).json), ["me"]);
  const [kept, ...more] = (await run("sub", "ls", "orders", "--json")).json;
  assert.deepEqual([kept.durable_name, kept.last_sent, more], ["kept", 8, []]);

  // The failed node is removed while the next leader fails too, and then rejoins.
  cluster.start(first.id);
  const second = await cluster.leader();
  const [third] = ["a", "b", "c"].filter((id) => id !== first.id && id !== second.id) as [string];
  const transferred = run("cluster", "transfer", third, "--json");
  await second.process.kill();
  assert.ok((await order(["cluster", "info", "-nats_server", cluster.url])).code === 0);
  await transferred.catch((error: Error) => assert.match(error.message, /did not take over/));
  await run("cluster", "remove", second.id, "--yes");
  cluster.start(second.id);
  await run("cluster", "add", second.id);
  const { members } = (await run("cluster", "info", "--json")).json;
  assert.deepEqual(members.map(({ id }: { id: string }) => id).toSorted(), ["a", "b", "c"]);

  for (const id of [first.id, third]) await cluster.nodes.get(id)!.process.kill();
  const nobody = await order(["channel", "rm", "orders", "--yes", "--wait", "2s", "-nats_server", cluster.url]);
  assert.equal(nobody.code, 2);
  assert.match(nobody.errors, /no server replies for cluster "test-cluster": it has no leader/);
});

scenario("subscriptions are repositioned or removed, and clients are closed", async (fixture) => {
  const { url } = await fixture.server();
  const run = adminClientOf(url);
  const client = await fixture.client(url, "me");
  await publish(client, "orders", 1, 10);
  const plain = await client.subscribe("orders", { start: "first" });
  await plain.take(10);
  const away = await fixture.client(url, "away");
  await (await away.subscribe("orders", { start: "first", durable: "d" })).take(10);
  await away.close();

  const listed = (await run("sub", "ls", "--json")).json;
  assert.deepEqual(
    listed.map(({ client_id, durable_name, condition }: Record<string, { state?: string }>) => {
      return [client_id, durable_name, condition!.state];
    }),
    [["me", "", "idle"], ["away", "d", "offline"]],
  );
  await run("sub", "reset", "orders", String(listed[0].id), "--sequence", "9", "--yes");
  assert.deepEqual((await plain.take(2)).map(({ sequence }) => sequence), [9, 10]);
  await run("sub", "reset", "orders", "d", "--ago", "24h", "--yes");
  const resumed = await (await fixture.client(url, "away")).subscribe("orders", { durable: "d" });
  assert.equal((await resumed.take(1))[0]!.sequence, 1);

  await run("sub", "rm", "orders", "d", "--yes");
  assert.match((await run("sub", "ls", "orders")).output, /^CHANNEL .*\norders +3 +me +plain +10 +0 +0 +idle\n$/);
  assert.match((await run("client", "ls")).output, /^CLIENT +SUBSCRIPTIONS\naway +0\nme +1\n$/);
  await run("client", "evict", "me", "--yes");
  assert.deepEqual((await run("client", "ls", "--json")).json.map(({ id }: { id: string }) => id), ["away"]);
});

scenario("an application's permissions do not allow admin commands; the server's own file does", async (fixture) => {
  Deno.writeTextFileSync(
    `${fixture.folder}/server.conf`,
    `authorization {
      users: [
        { user: node, password: n }, { user: app, password: a }
        { user: shop, password: s, permissions: { publish: ["_STAN.>", "_INBOX.>"] } }
        { user: boss, password: b, permissions: { publish: ["_STAN.>", "_STAN.admin.>"], subscribe: "_INBOX.>" } }
      ]
      default_permissions: { publish: { deny: "_STAN.raft.>" }, subscribe: { deny: "_STAN.raft.>" } }
    }
    streaming { username: node, password: n }`,
  );
  const { url } = await fixture.server(["-c", "server.conf"]);
  for (const login of ["app:a", "shop:s"]) {
    const client = await fixture.client(url.replace("//", `//${login}@`), login.replace(":", "-"));
    await client.publish("orders", "1");
    const [user, password] = login.split(":") as [string, string];
    const refused = await order([
      "channel",
      "rm",
      "orders",
      "--yes",
      "-nats_server",
      url,
      "-user",
      user,
      "-pass",
      password,
    ]);
    assert.match(refused.errors, /needs the permission to publish to _STAN\.admin\.test-cluster\.channel\.info/);
  }
  const file = ["-c", `${fixture.folder}/server.conf`, "-nats_server", url];
  assert.match((await order(["channel", "ls", ...file])).output, /\norders +2 /);
  const removed = await order(["channel", "rm", "orders", "--yes", "-nats_server", url, "-user", "boss", "-pass", "b"]);
  assert.equal(removed.output, "channel orders is removed\n");
});

scenario(
  "commands reach a TLS server through its configuration file, whichever CA signed its certificate",
  async (fixture) => {
    const tls = (name: string, more = "") => {
      const file = `${fixture.folder}/${name}.conf`;
      const [certificate, key] = [certificatePath(`${name}.pem`), certificatePath(`${name}.key`)];
      Deno.writeTextFileSync(file, `tls { cert_file: "${certificate}", key_file: "${key}", timeout: 60${more} }`);
      return file;
    };
    const list = (...args: string[]) => order(["channel", "ls", ...args]);
    const authority = certificatePath("authority.pem");
    // The first certificate is for another host name. The second configuration requires client certificates.
    for (const file of [tls("host_a"), tls("server", `, verify: true, ca_file: "${authority}"`)]) {
      const { url } = await fixture.server(["-c", file]);
      const port = new URL(url).port;
      const own = await list("-c", file, "-p", port);
      assert.deepEqual([own.errors, own.output], ["", "there are no channels\n"]);
      const other = await list("-c", tls("stranger"), "-p", port);
      assert.match(other.errors, /^channel: x509: .*: give its CA with -tls_client_cacert/);
      assert.equal(other.code, 2);
    }
    const { url } = await fixture.server(["-c", tls("server")]);
    const byAuthority = ["-secure", "-tls_client_cacert", authority, "-p", new URL(url).port];
    assert.equal((await list(...byAuthority)).output, "there are no channels\n");
  },
);

scenario("an impossible command is refused with the reason, and changes nothing", async (fixture) => {
  Deno.writeTextFileSync(
    `${fixture.folder}/server.conf`,
    `authorization { users: [
      { user: boss, password: b }
      { user: clerk, password: c, permissions: { publish: { deny: "_STAN.admin.*.channel.rm" }, subscribe: ">" } }
    ] }
    streaming { username: boss, password: b }`,
  );
  const { url } = await fixture.server(["-c", "server.conf"]);
  const boss = ["-nats_server", url, "-user", "boss", "-pass", "b"];
  const client = await fixture.client(url.replace("//", "//boss:b@"), "me");
  await client.publish("<b\u001b[31m", "1");
  await client.subscribe("<b\u001b[31m", { queue: "s" });
  const refusals: [string[], RegExp, number][] = [
    [["channel", "info", "nowhere"], /there is no channel "nowhere"/, 1],
    [["channel", "purge", "<b\u001b[31m", "--up-to", "2", "--yes"], /has no message 2: the newest one is 1/, 1],
    [["channel", "purge", "<b\u001b[31m", "--up-to", "-1", "--yes"], /"-1" is not a sequence/, 1],
    [["channel", "purge", "<b\u001b[31m", "--yes"], /which messages\?/, 1],
    [["channel", "purge", "<b\u001b[31m", "--all"], /without a terminal: add --yes/, 1],
    [["channel", "rm"], /an argument is missing\nUsage: nats-streaming-server channel rm <channel>/, 1],
    [["sub", "reset", "<b\u001b[31m", "7", "--all", "--yes"], /has no subscription "7"/, 1],
    [["sub", "reset", "<b\u001b[31m", "s", "--sequence", "3", "--yes"], /has no message 3 yet: the next one is 2/, 1],
    [["sub", "rm", "<b\u001b[31m", "s"], /without a terminal: add --yes/, 1],
    [["client", "evict", "<i>", "--yes"], /there is no client "<i>"/, 1],
    [["channel", "rm", "<b\u001b[31m", "--yes"], /1 client is subscribed to it; close them, or add --force\n/, 1],
    [["channel", "ls", "-c", "none.conf"], /^channel: open none\.conf: no such file or directory\n$/, 1],
    [
      ["channel", "ls", "-tls", "-pass", "hunter2", "-sl", "stop"],
      /^channel: -sl does not say which servers are meant\n$/,
      1,
    ],
    [["channel", "ls", "--verbose"], /--verbose is not an option/, 1],
    [["channel", "ls", "-cid", "other", "--wait", "1s"], /no server replies for cluster "other"/, 2],
  ];
  for (const [args, reason, expected] of refusals) {
    const { code, errors, output } = await order([...args, ...boss]);
    assert.match(errors, reason);
    assert.deepEqual([code, output], [expected, ""]);
  }
  const clerk = ["-nats_server", url, "-user", "clerk", "-pass", "c"];
  const denied = await order(["channel", "rm", "<b\u001b[31m", "--yes", ...clerk]);
  assert.match(
    denied.errors,
    /this NATS user needs the permission to publish to _STAN\.admin\.test-cluster\.channel\.rm/,
  );
  const { output } = await order(["channel", "ls", ...clerk]);
  assert.match(output, /\n<b\\u\{1b\}\[31m +1 /);
});
