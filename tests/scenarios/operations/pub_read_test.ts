/** The commands `pub` and `read`, beside unmodified clients. */
import assert from "node:assert/strict";
import { order } from "../../support/admin_client.ts";
import { scenario, sharedServer } from "../../support/scenario.ts";
import { serverCommand } from "../../support/processes/server_process.ts";

const shared = sharedServer(["-store", "memory"]);
const bytes = (text: string) => new TextEncoder().encode(text);
const textOf = (written: readonly Uint8Array[]) => written.map((each) => new TextDecoder().decode(each)).join("");

scenario("clients get what pub sends, and read prints what clients send", async (fixture) => {
  const url = await shared();
  const sent = await order(["pub", "both", "one", "two", "-nats_server", url]);
  assert.deepEqual([sent.code, sent.output], [0, "2 messages are stored in channel both\n"]);
  const client = await fixture.client(url, "both");
  const subscription = await client.subscribe("both", { start: "first" });
  assert.deepEqual((await subscription.take(2)).map(({ data }) => new TextDecoder().decode(data)), ["one", "two"]);
  await client.publish("both", "three");
  const printed = await order(["read", "both", "--all", "--count", "3", "-nats_server", url]);
  assert.deepEqual([printed.code, textOf(printed.written)], [0, "one\ntwo\nthree\n"]);
});

scenario("standard input is one message, or each of its lines is", async () => {
  const url = await shared();
  const input = [bytes("a\r\nbb"), bytes("b\n\nc")];
  assert.equal((await order(["pub", "input", "-nats_server", url], input)).code, 0);
  assert.match((await order(["pub", "input", "--lines", "-nats_server", url], input)).output, /^4 messages/);
  const { written } = await order(["read", "input", "--all", "--count", "5", "--json", "-nats_server", url]);
  const data = textOf(written).trim().split("\n").map((line) => JSON.parse(line).data);
  assert.deepEqual(data, ["a\r\nbbb\n\nc", "a", "bbb", "", "c"]);
});

scenario("a durable read resumes where the last one ended, also with JSON output", async (fixture) => {
  const url = await shared();
  Deno.writeFileSync(`${fixture.folder}/image`, new Uint8Array([0xff, 0x00]));
  const files = ["text", "image"].map((name) => `${fixture.folder}/${name}`);
  Deno.writeTextFileSync(files[0]!, "text");
  await order(["pub", "kept", "--files", ...files, "-nats_server", url]);
  const read = () => order(["read", "kept", "--durable", "d", "--all", "--count", "1", "--json", "-nats_server", url]);
  const [first, second] = [JSON.parse(textOf((await read()).written)), JSON.parse(textOf((await read()).written))];
  assert.deepEqual([first.sequence, first.data, second.sequence, second.data_base64], [1, "text", 2, "/wA="]);
});

scenario("a read that gets too few messages fails, and so does a refused publish", async () => {
  const url = await shared();
  const less = await order(["read", "few", "--count", "2", "--timeout", "50ms", "-nats_server", url]);
  assert.deepEqual([less.code, less.errors], [1, "read: only 0 of 2 messages came within 50ms\n"]);
  const wrong = await order(["pub", "a*b", "x", "-nats_server", url]);
  assert.equal(wrong.code, 1);
  const both = await order(["read", "few", "--all", "--last", "-nats_server", url]);
  assert.match(both.errors, /^read: --all and --last: say one place to begin\nUsage: /);
});

scenario("an interrupted read releases its durable at once", async (fixture) => {
  const url = await shared();
  await order(["pub", "followed", "one", "-nats_server", url]);
  const args = ["read", "followed", "--durable", "f", "--all", "-nats_server", url];
  const onStandardError = ["sh", "-c", 'exec "$@" >&2', "sh", ...serverCommand()];
  const reading = fixture.launch(args, { command: onStandardError });
  await reading.line(/^one$/);
  reading.signal("SIGINT");
  assert.equal(await reading.exit(), 0);
  await order(["pub", "followed", "two", "-nats_server", url]);
  assert.equal(textOf((await order([...args, "--count", "1"])).written), "two\n");
});

const WRONG: readonly (readonly [command: string, complaint: string])[] = [
  ["read few --all --count 0", '"0" is not a positive number of messages'],
  ["read few --since -5m --count 1", '"-5m" is not a duration, e.g. 90s or 24h'],
  ["read few --durable --all", "--durable needs a value; if --all is one, write --durable=--all"],
  ["pub few --files", "which files? Name them"],
  ["channel purge few --yes --older-than -24h", '"-24h" is not a duration, e.g. 90s or 24h'],
];

scenario("a typo changes nothing, and is reported with its remedy", async () => {
  const url = await shared();
  await order(["pub", "few", "one", "-nats_server", url]);
  for (const [command, complaint] of WRONG) {
    const { code, errors } = await order([...command.split(" "), "-nats_server", url]);
    assert.deepEqual([code, errors.split("\n")[0]], [1, `${command.split(" ")[0]}: ${complaint}`]);
  }
  assert.equal((await order(["channel", "info", "few", "--json", "-nats_server", url])).json.msgs, 1);
  const named = await order(["read", "few", "--client", "a b", "-nats_server", url]);
  assert.match(named.errors, /^read: client a b cannot connect: stan: invalid clientID/);
});

scenario("a missing permission is reported at once, by name", async (fixture) => {
  Deno.writeTextFileSync(
    `${fixture.folder}/users.conf`,
    `authorization { users: [
      { user: server, password: s }
      { user: deaf, password: d, permissions: { publish: ">", subscribe: "none" } }
      { user: shop, password: p, permissions: {
          publish: ["_STAN.discover.>", "_STAN.close.>", "_STAN.pub.*.orders"], subscribe: "_INBOX.>"
      } }
    ] }
    streaming { username: server, password: s }`,
  );
  const { url } = await fixture.server(["-c", "users.conf"]);
  const as = (user: string, pass: string, ...typed: string[]) =>
    order([...typed, "-nats_server", url, "-user", user, "-pass", pass]);
  assert.equal((await as("shop", "p", "pub", "orders", "x")).code, 0);
  const missing = "this NATS user needs the permission to";
  const other = await as("shop", "p", "pub", "other", "x");
  assert.deepEqual([other.code, other.errors.split("\n")[1]], [
    1,
    `pub: ${missing} publish to _STAN.pub.test-cluster.other`,
  ]);
  const reading = await as("shop", "p", "read", "orders");
  assert.equal(reading.errors, `read: ${missing} publish to _STAN.sub.test-cluster\n`);
  assert.equal((await as("deaf", "d", "read", "orders")).errors, `read: ${missing} subscribe to _INBOX.>\n`);
  assert.equal((await as("deaf", "d", "channel", "ls")).errors, `channel: ${missing} subscribe to _INBOX.>\n`);
});
