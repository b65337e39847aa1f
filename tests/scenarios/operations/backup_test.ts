/** Channels are backed up from running servers, and restored in other clusters or under other names. */
import assert from "node:assert/strict";
import { Cluster } from "../../support/processes/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { scenario } from "../../support/scenario.ts";
import type { StanClient } from "../../support/stan/stan_client.ts";

async function publish(client: StanClient, channel: string, from: number, to: number): Promise<void> {
  for (let i = from; i <= to; i++) await client.publish(channel, `${i}`);
}

scenario("a restored channel keeps its sequences, timestamps, durables and groups", async (fixture) => {
  const { url } = await fixture.server([
    "-store",
    "file",
    "-dir",
    "data",
    "-encrypt",
    "-encryption_key",
    "the source's",
  ]);
  const run = adminClientOf(url);
  const client = await fixture.client(url, "me");
  await publish(client, "orders", 1, 10);
  await publish(client, "orders.old", 1, 3);
  await run("channel", "purge", "orders", "--up-to", "2", "--yes");
  await run("channel", "purge", "orders.old", "--all", "--yes");
  const away = await fixture.client(url, "away");
  const durable = await away.subscribe("orders", { start: "first", durable: "d", manualAcks: true, maxInFlight: 5 });
  const sent = await durable.take(5);
  for (const message of sent) if (message.sequence !== 4) message.ack();
  assert.deepEqual((await durable.take(3)).map(({ sequence }) => sequence), [8, 9, 10]);
  const group = await away.subscribe("orders", { start: { sequence: 9 }, durable: "g", queue: "q" });
  await group.take(2);
  await away.close();

  const file = `${fixture.folder}/backup`;
  const made = (await run("backup", file, "--json")).json;
  assert.deepEqual([made.channels, made.messages], [2, 8]);

  const other = await fixture.server(["-store", "file", "-dir", "other"]);
  const there = adminClientOf(other.url);
  assert.match((await there("restore", file)).output, /^restored: 2 channels, 8 messages, 2 durables\n$/);
  assert.match((await run("restore", file, "--as", "copy.*", "--channels", "orders")).output, /1 channels, 8 messages/);
  await other.server.kill();
  const again = await fixture.server(["-store", "file", "-dir", "other"]);

  const views = (await adminClientOf(again.url)("channel", "ls", "--json")).json;
  assert.deepEqual(
    views.map((each: Record<string, unknown>) => [each["name"], each["first_seq"], each["last_seq"], each["msgs"]]),
    [["orders", 3, 10, 8], ["orders.old", 4, 3, 0]],
  );
  for (const [at, channel] of [[again.url, "orders"], [url, "copy.orders"]] as const) {
    const reader = await fixture.client(at, "reader");
    const copied = await (await reader.subscribe(channel, { start: "first" })).take(8);
    const original =
      await (await (await fixture.client(url, `to-${at === url}`)).subscribe("orders", { start: "first" }))
        .take(8);
    const told = (messages: typeof copied) =>
      messages.map(({ sequence, text, timestamp }) => [sequence, text, timestamp]);
    assert.deepEqual(told(copied), told(original));
    assert.ok(copied.every(({ subject }) => subject === channel));
    const owner = await fixture.client(at, "away");
    const resumed = await owner.subscribe(channel, { durable: "d", manualAcks: true });
    assert.deepEqual((await resumed.take(4)).map(({ sequence }) => sequence), [4, 8, 9, 10]);
    const member = await owner.subscribe(channel, { durable: "g", queue: "q" });
    await (await fixture.client(at, "writer")).publish(channel, "next");
    assert.deepEqual((await member.take(1)).map(({ sequence }) => sequence), [11]);
  }
});

scenario("backup and restore survive the kill of leaders", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded");
  const run = adminClientOf(cluster.url);
  const client = await fixture.client(cluster.url, "me");
  const large = "x".repeat(100_000);
  await Promise.all(Array.from({ length: 60 }, (_, i) => client.publish("orders", `${i + 1} ${large}`)));
  await (await client.subscribe("orders", { start: { sequence: 41 }, durable: "d" })).takeDistinct(20);
  for (const node of cluster.nodes.values()) {
    const page = () =>
      node.fetch<{ subscriptions?: { last_sent: number }[] }>("/streaming/channelsz?channel=orders&subs=1");
    const knows = async () => (await page())?.subscriptions?.[0]?.last_sent === 60 || undefined;
    await eventually(knows, `what was delivered to be known to node ${node.id}`);
  }
  const first = await cluster.leader();
  const copying = run("backup", `${fixture.folder}/backup`, "--json");
  await first.process.kill();
  assert.equal((await copying).json.messages, 60);
  cluster.start(first.id);

  const second = await cluster.leader();
  const restoring = run("restore", `${fixture.folder}/backup`, "--as", "*.copy", "--json");
  await second.process.kill();
  assert.deepEqual((await restoring).json, { channels: 1, messages: 60, durables: 1 });
  cluster.start(second.id);
  const reader = await fixture.client(cluster.url, "reader");
  const read = async (channel: string) =>
    (await (await reader.subscribe(channel, { start: "first" })).takeDistinct(60)).map(({ text }) => text);
  assert.deepEqual(await read("orders.copy"), await read("orders"));
  const subscriptions = (await run("sub", "ls", "orders.copy", "--json")).json;
  const durable = subscriptions.find((each: Record<string, unknown>) => each["durable_name"] === "d");
  assert.deepEqual([durable.client_id, durable.last_sent, durable.is_offline], ["me", 60, true]);
});

scenario("backup and restore resume after a standalone server is killed and restarted", async (fixture) => {
  const port = freePort();
  const url = `nats://127.0.0.1:${port}`;
  const start = () => fixture.launch(["-a", "127.0.0.1", "-p", `${port}`, "-store", "file", "-dir", "data"]).ready();
  let server = await start();
  const run = adminClientOf(url);
  const client = await fixture.client(url, "me");
  const large = "x".repeat(100_000);
  await Promise.all(Array.from({ length: 60 }, (_, i) => client.publish("orders", `${i + 1} ${large}`)));
  const file = `${fixture.folder}/backup`;
  for (const command of [["backup", file], ["restore", file, "--as", "*.copy"]]) {
    const running = run(...command, "--json", "--wait", "60s");
    await server.kill();
    server = await start();
    assert.equal((await running).json.messages, 60);
  }
  const sizes = (await run("channel", "ls", "--json")).json.map(({ msgs }: { msgs: number }) => msgs);
  assert.deepEqual(sizes, [60, 60]);
});

scenario("what cannot be restored is refused with the reason, and changes nothing", async (fixture) => {
  const { url } = await fixture.server(["-max_channels", "3"]);
  const run = adminClientOf(url);
  const client = await fixture.client(url, "me");
  await publish(client, "a", 1, 5);
  await publish(client, "b", 1, 5);
  const file = `${fixture.folder}/backup`;
  await run("backup", file);
  const whole = Deno.readFileSync(file);
  const written = (name: string, bytes: Uint8Array) => {
    Deno.writeFileSync(`${fixture.folder}/${name}`, bytes);
    return `${fixture.folder}/${name}`;
  };
  const flipped = whole.slice();
  flipped[whole.length - 100]! ^= 1;
  const future = whole.slice();
  future["NATS Streaming backup ".length] = "3".charCodeAt(0);
  const refusals: [string[], RegExp][] = [
    [["backup", file], /backup exists already/],
    [["backup", `${file}2`, "--channels", "a,nowhere.*"], /there is no channel nowhere\.\*/],
    [["restore", `${file}2`], /backup2/],
    [["restore", file], /there already: a, b; give others with --as/],
    [["restore", file, "--as", "c"], /several channels would become c/],
    [["restore", file, "--as", ""], /--as needs a name/],
    [["restore", file, "--as", "c..*"], /c\.\.a is not a valid channel name/],
    [["restore", file, "--as", "c.*", "--channels", "z"], /there is no channel z/],
    [["restore", file, "--as", "c.*"], /too many channels; nothing was changed/],
    [["restore", written("torn", whole.subarray(0, whole.length - 5)), "--as", "c.*"], /it ends at byte/],
    [["restore", written("flipped", flipped), "--as", "c.*"], /corrupt between byte \d+ and \d+/],
    [["restore", written("future", future), "--as", "c.*"], /made by a later release/],
    [["restore", written("longer", new Uint8Array([...whole, 0])), "--as", "c.*"], /the file does not/],
    [["restore", written("other", new TextEncoder().encode("x".repeat(100)))], /not a backup made by this program/],
    [["restore", written("small", new TextEncoder().encode("x"))], /not a backup made by this program/],
    [["restore", written("empty", new Uint8Array(0))], /it ends at byte 0/],
  ];
  for (const [args, reason] of refusals) {
    const { code, errors } = await order([...args, "-nats_server", url]);
    assert.match(errors, reason);
    assert.equal(code, 1, args.join(" "));
  }
  const names = (await run("channel", "ls", "--json")).json.map(({ name }: { name: string }) => name);
  assert.deepEqual(names, ["a", "b"]);
  const left = [...Deno.readDirSync(fixture.folder)].map(({ name }) => name).toSorted();
  assert.deepEqual(left.filter((name) => /unfinished|backup2/.test(name)), []);
});

scenario("a durable whose pending list exceeds max_payload is backed up and restored", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/small.conf`, "max_payload: 4096");
  const { url } = await fixture.server(["-c", "small.conf"]);
  const client = await fixture.client(url, "me");
  await publish(client, "a", 1, 1_200);
  const subscription = await client.subscribe("a", {
    ...{ start: "first", durable: "d", manualAcks: true, maxInFlight: 1_200 },
  });
  const messages = await subscription.take(1_200);
  for (const message of messages) if (message.sequence % 2 === 0) message.ack();
  const run = adminClientOf(url);
  const durables = async () => (await run("sub", "ls", "--json")).output.match(/"pending_count": 600/g)?.length;
  // Acks are in flight until then.
  await eventually(durables, "a durable with many gaps");
  await run("backup", `${fixture.folder}/backup`);
  await run("restore", `${fixture.folder}/backup`, "--as", "copy");
  assert.equal(await durables(), 2);
});
