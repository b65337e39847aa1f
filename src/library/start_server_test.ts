/** Embedded servers: their options, their interface, and that they leak nothing. */
import assert from "node:assert/strict";
import { builtIns, Registry, ServerFailed, startServer, type StorePlugin } from "../../mod.ts";
import { eventually } from "../../tests/support/deadline.ts";
import { ownMemory } from "../../tests/support/own_memory.ts";
import { testInOwnProcess } from "../../tests/support/own_process.ts";
import { freePorts, isFree } from "../../tests/support/ports.ts";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { rounds } from "../../tests/support/series.ts";
import { StanClient } from "../../tests/support/stan/stan_client.ts";

const here = { addr: "127.0.0.1", port: 0 } as const;

/** The client library keeps timers of its own for a while. */
const withClient = { sanitizeOps: false, sanitizeResources: false };

/** Publishes one message and reads the whole channel. */
async function exchange(url: string, text: string, options: { clusterId?: string } = {}): Promise<string[]> {
  const client = await StanClient.connect(url, `client-${text}`, options);
  await client.publish("foo", text);
  const count = Number(text);
  const messages = await (await client.subscribe("foo", { start: "first" })).take(count);
  await client.close();
  return messages.map((message) => message.text);
}

Deno.test("a server started twice on one folder keeps its messages", withClient, async () => {
  const dir = await Deno.makeTempDir();
  const first = await startServer({ ...here, store: "file", dir });
  assert.match(first.url, /^nats:\/\/127\.0\.0\.1:[1-9]\d*$/);
  assert.deepEqual(await exchange(first.url, "1"), ["1"]);
  await first.stop();
  await first.ended;
  const second = await startServer({ ...here, store: "file", dir, http_port: 0 });
  assert.deepEqual(await exchange(second.url, "2"), ["1", "2"]);
  const page = await (await fetch(`${second.monitorUrl}/streaming/serverz`)).json();
  assert.equal(page.total_msgs, 2);
  await second.stop();
  await Deno.remove(dir, { recursive: true });
});

Deno.test("every port is free as soon as a server has stopped", async () => {
  const [port, http_port, route, leaf] = freePorts(4) as [number, number, number, number];
  const config = await Deno.makeTempFile();
  const text = `cluster { name: c, listen: "127.0.0.1:${route}" }\nleafnodes { listen: "127.0.0.1:${leaf}" }`;
  await Deno.writeTextFile(config, text);
  const server = await startServer({ ...here, port, http_port, config });
  await server.stop();
  assert.deepEqual([port, http_port, route, leaf].filter((each) => !isFree(each)), []);
  await Deno.remove(config);
});

Deno.test("a server uses an external NATS server", withClient, async () => {
  await using nats = await startServer({ ...here, cluster_id: "nats-only" });
  await using server = await startServer({ cluster_id: "mine", nats_server: nats.url });
  assert.deepEqual(await exchange(server.url, "1", { clusterId: "mine" }), ["1"]);
});

Deno.test("a custom store is selected by its name", withClient, async () => {
  const plugins = builtIns();
  const memory = plugins.get("store", "MEMORY");
  const opened: string[] = [];
  const mine: StorePlugin = {
    open(options, system) {
      opened.push(options.streaming.dir);
      return memory.open(options, system);
    },
  };
  const server = await startServer({ ...here, store: "mine", dir: "x" }, {
    plugins: plugins.add("store", "mine", mine),
  });
  assert.deepEqual(await exchange(server.url, "1"), ["1"]);
  assert.deepEqual(opened, ["x"]);
  await server.stop();
});

/** Compiled code grows for a while. A leaked server would take more than this. */
const GROWTH_MAX = 5_000_000;

// The test runner itself finds timers and sockets that are left open.
testInOwnProcess(import.meta.url, `after ${rounds(20, 1_000)} starts and stops nothing is left`, async () => {
  const dir = await Deno.makeTempDir();
  const files = () => [...Deno.readDirSync("/proc/self/fd")].length;
  const servers: WeakRef<object>[] = [];
  const round = async (store: string) => {
    const server = await startServer({ ...here, store, dir, http_port: 0, log: `${dir}/log` });
    servers.push(new WeakRef(server));
    await server.stop();
  };
  for (const store of ["file", "memory"]) await round(store);
  const [filesBefore, memoryBefore] = [files(), ownMemory()];
  for (let i = rounds(20, 1_000); i > 0; i--) await round(i % 2 === 0 ? "file" : "memory");
  await eventually(() => files() <= filesBefore || undefined, `no more than ${filesBefore} open files`);
  const growth = () => ownMemory() - memoryBefore;
  await eventually(() => growth() < GROWTH_MAX || undefined, "the memory of before");
  // The last one may still be in a register.
  const held = () => servers.filter((server) => server.deref() !== undefined).length;
  await eventually(() => held() <= 1 || undefined, "the end of all servers");
  await Deno.remove(dir, { recursive: true });
});

Deno.test("invalid options are refused with their value and a remedy, and nothing stays open", async () => {
  await using other = await startServer(here);
  const port = Number(new URL(other.url).port);
  const dir = await Deno.makeTempDir();
  await using _holder = await startServer({ ...here, store: "file", dir });
  const cases: readonly [flags: object, message: RegExp][] = [
    [{ stor: "file" }, /^there is no option "stor": use the name of a flag without its dash/],
    [{ port: "4222" }, /^option "port" is "4222": give a whole number$/],
    [{ port: 99_999 }, /99999": give a port between 1 and 65535, or 0 for a free one$/],
    [{ hb_interval: 30 }, /^option "hb_interval" is 30: give a number with a unit, e\.g\. "30s"$/],
    [{ max_bytes: "much" }, /^option "max_bytes" is "much": give a number of bytes/],
    [{ clustered: "yes" }, /^option "clustered" is "yes": give true or false$/],
    [{ cluster_peers: "a,b" }, /^option "cluster_peers" is "a,b": give a list of strings$/],
    [{ dir: null }, /^option "dir" is null: give a text$/],
    [{ version: true }, /^option "version" is for the command line/],
    [{ store: "tape" }, /^unsupported store type: TAPE; there are MEMORY, FILE, SQL$/],
    [{ store: "file" }, /^for FILE stores, root directory must be specified: give it as "dir"$/],
    [
      { clustered: true },
      /^stan: clustering mode not supported with MEMORY store type: give "store" as "file", and "dir"$/,
    ],
    [{ nats_server: "here" }, /^malformed url: here: give "nats_server" as "nats:\/\/host:port"$/],
    [{ cluster_id: "a b" }, /: "cluster_id" is "a b"; give one without blanks and wildcards$/],
    [{ tls: true }, /: give its file as "tlscert"$/],
    [{ config: `${dir}/none.conf` }, /none\.conf.*no such file/],
    [{ log: `${dir}/none/log` }, /none\/log: no such file/],
    [
      { port },
      new RegExp(`127\\.0\\.0\\.1:${port}: bind: address already in use": give another port, or 0 for a free one$`),
    ],
    [{ store: "file", dir }, /is in use by another process; stop that one or choose another$/],
  ];
  for (const [flags, message] of cases) {
    const start = startServer({ ...here, ...flags });
    await assert.rejects(start, (error: Error) => {
      assert.match(error.message, message);
      return true;
    });
  }
  await Deno.remove(dir, { recursive: true });
});

Deno.test("a fatal error stops the server and rejects `ended`", async () => {
  const plugins = builtIns();
  const solo = plugins.get("journal", "solo");
  let fail = (_reason: string, _code: number): void => assert.fail("no journal was opened");
  plugins.add("journal", "solo", {
    check: solo.check,
    wrap: solo.wrap,
    open(context) {
      fail = context.onFatal;
      return solo.open(context);
    },
  });
  const log = new RecordingLog();
  const server = await startServer(here, { plugins, logger: log });
  fail("the disk is gone", 1);
  await assert.rejects(server.ended, new ServerFailed("the disk is gone", 1));
  assert.ok(log.lines.includes("FTL the disk is gone"));
  await server.stop();
});

Deno.test("an empty registry names the missing plugin", async () => {
  await assert.rejects(startServer(here, { plugins: new Registry() }), /^StartFailed: unsupported store type: MEMORY/);
});

Deno.test("a program can replace the configuration plugin", async () => {
  const files = builtIns().get("config", "files");
  const plugins = builtIns().add("config", "files", {
    read: (args, io) => files.read([...args, "-cluster_id=replaced"], io),
    reread: files.reread,
  });
  const log = new RecordingLog();
  await using _server = await startServer(here, { plugins, logger: log });
  assert.ok(log.lines.some((line) => line.includes("[replaced]")), log.lines.join("\n"));
});
