/** Commands that read existing directories: their output, their exit codes, and that they change nothing. */
import assert from "node:assert/strict";
import { goClusterInMemory } from "../../tests/support/store/go_cluster_fixtures.ts";
import { MemoryFiles } from "../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { contents, writeFile } from "../../tests/support/store/store_fixtures.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { parseCommandLine } from "../config/with_files.ts";
import type { Files } from "../ports/files.ts";
import { silentLog } from "../ports/log.ts";
import type { System } from "../compose/registry.ts";
import { commandNames, runCommand } from "./mod.ts";
import { OverlayFiles } from "./overlay_files.ts";

async function type(files: MemoryFiles, args: readonly string[], environment: Record<string, string> = {}) {
  let printed = "";
  const print = (text: string) => void (printed += text);
  const systemWith = (each: Files) => {
    const ports = {
      clock: new VirtualClock(),
      random: new SeededRandom(1),
      files: each,
      log: silentLog,
      natsLog: silentLog,
      network: {},
    };
    return ports as unknown as System;
  };
  const read = () => "";
  const confirm = () => undefined;
  const io = {
    print,
    printError: print,
    confirm,
    interrupted: () => new Promise<void>(() => {}),
    write() {},
    readInput: () => 0,
    input: () => ReadableStream.from([]),
    environment: (name: string) => environment[name],
    read,
    files,
    systemWith,
  };
  const code = await runCommand(args, io);
  return { code, printed };
}

Deno.test("arguments without a command name are left to the server", () => {
  for (const first of ["-store", "version", "help", "signal"]) {
    assert.equal(runCommand([first], undefined as never), undefined);
  }
});

Deno.test("the program's help names every command, and each has help of its own", async () => {
  const help = parseCommandLine(["-help"], { read: () => "", env: () => undefined });
  const [, section = ""] = (help.kind === "exit" ? help.stdout : "").split(/\nCommands |\nExamples:/);
  const named = [...section.matchAll(/^ {4}(\S.*?) {2}/gm)].flatMap(([, names]) => names!.split(", "));
  assert.deepEqual(named.toSorted(), commandNames.toSorted());
  for (const name of named) {
    const { code, printed } = await type(new MemoryFiles(), [name, "-help"]);
    assert.equal(code, 0);
    assert.ok(printed.startsWith(`Usage: nats-streaming-server ${name} `));
  }
});

Deno.test("missing or wrong arguments print the command's usage", async () => {
  for (const args of [["inspect"], ["inspect", "--what", "x"], ["inspect", "a", "b"], ["export-go"]]) {
    const { code, printed } = await type(new MemoryFiles(), args);
    assert.equal(code, 1);
    assert.match(printed, /Usage: nats-streaming-server (inspect|export-go) /, args.join(" "));
  }
  assert.equal((await type(new MemoryFiles(), ["inspect", "--help"])).code, 0);
});

Deno.test("inspect reports the whole state of a Go node and changes nothing", async () => {
  const files = goClusterInMemory("single");
  const before = contents(files, "/data");
  const { code, printed } = await type(files, ["inspect", "--json", "--log", "/data/a/log", "/data/a/store"]);
  assert.equal(code, 0, printed);
  const report = JSON.parse(printed);
  assert.deepEqual(report.node, {
    id: "a",
    raft_directory: "/data/a/log/test-cluster",
    members: ["a"],
    term: 2,
    last_index: 77,
    last_term: 2,
  });
  assert.deepEqual(report.clients, ["keeper", "worker-1", "worker-2"]);
  assert.deepEqual(report.channels.map((channel: { name: string; last: number }) => [channel.name, channel.last]), [
    ["events", 160],
    ["foo", 120],
    ["orders.eu", 90],
  ]);
  assert.deepEqual(contents(files, "/data"), before);
});

Deno.test("inspect says why a server does not start", async () => {
  const files = goClusterInMemory("single");
  writeFile(files, "/data/a/log/test-cluster/raft.log", new Uint8Array(100));
  const corrupt = await type(files, ["inspect", "--log", "/data/a/log", "/data/a/store"]);
  assert.equal(corrupt.code, 1);
  assert.match(corrupt.printed, /start: no, node a: .*raft\.log cannot be read at offset 0: it has no valid meta page/);
  const empty = await type(files, ["inspect", "/data/a"]);
  assert.match(empty.printed, /inspect: \/data\/a is no server's store: server\.dat is missing/);
  assert.match((await type(files, ["inspect", "/nowhere"])).printed, /inspect: \/nowhere does not exist/);
});

Deno.test("export-go requires the options of the server that owns the store", async () => {
  const files = goClusterInMemory("single");
  const alone = await type(files, ["export-go", "-store", "file", "-dir", "/data/a/store"]);
  assert.match(alone.printed, /is the store of node a of a cluster: give all options that the node is started with/);
  const memory = await type(files, ["export-go", "-cid", "x"]);
  assert.match(memory.printed, /only FILE and SQL stores can be exported/);
  const options = ["-store", "file", "-dir", "/data/a/store", "-clustered", "-cluster_log_path", "/data/a/log"];
  const still = await type(files, ["export-go", ...options]);
  assert.equal(still.printed, "nothing has to be written: /data/a/log/test-cluster is a Go server's still\n");
  assert.deepEqual([alone.code, memory.code, still.code], [1, 1, 0]);
});

Deno.test({
  name: "inspect needs the key of an encrypted node",
  async fn() {
    const files = goClusterInMemory("encrypted");
    const args = ["inspect", "--log", "/data/a/log", "/data/a/store"];
    for (const key of [undefined, "another"]) {
      const { code, printed } = await type(
        files,
        args,
        key === undefined ? {} : { NATS_STREAMING_ENCRYPTION_KEY: key },
      );
      assert.deepEqual([code, /start: no.*(encrypted|key)/.test(printed)], [1, true], printed);
    }
    const { code, printed } = await type(files, args, { NATS_STREAMING_ENCRYPTION_KEY: "fixture-key-1" });
    assert.equal(code, 0, printed);
  },
});

Deno.test("a malformed NATS address is reported like an unreachable one", async () => {
  for (const command of [["channel", "ls"], ["backup", "file"], ["jetstream", "plan"]]) {
    const { code, printed } = await type(new MemoryFiles(), [...command, "-nats_server", "localhost"]);
    assert.equal(printed, `${command[0]}: malformed url: localhost: write it as nats://host:4222\n`);
    assert.equal(code, 2);
  }
});

Deno.test("options are accepted before, between and after a command's arguments", async () => {
  const address = ["-nats_server", "localhost"];
  for (
    const typed of [
      [...address, "channel", "ls"],
      ["channel", ...address, "ls"],
      ["--json", "channel", "--wait", "5s", "list", ...address],
      ["-cid", "channel", "sub", "--yes", "delete", "a", "b", ...address],
    ]
  ) {
    const { printed } = await type(new MemoryFiles(), typed);
    assert.match(printed, /^(channel|sub): malformed url: localhost: write/, typed.join(" "));
  }
  for (const typed of [["-p", "channel"], ["-store", "file", "-v", "channel"], ["-what", "ever", "channel", "ls"]]) {
    assert.equal(runCommand(typed, undefined as never), undefined, typed.join(" "));
  }
  // Other NATS tools take `-s <url>`. Here `-s` alone is a flag, so the URL would become one more message.
  for (const place of [["-s", "u:secret@localhost:99999"], ["--server=nats://u:secret@localhost:99999"]]) {
    const { printed } = await type(new MemoryFiles(), ["pub", "foo", "hello", ...place]);
    assert.match(
      printed,
      /^pub: nats: "nats:\/\/\[REDACTED\]@localhost:99999" is no URL of a NATS server: write it as/,
    );
  }
  for (
    const [channel, refusal] of [["", "is not a valid channel name"], ["foo.*", "is not a valid channel name"], [
      "a b",
      "no message can be",
    ]]
  ) {
    const { printed } = await type(new MemoryFiles(), ["pub", channel!, "hello"]);
    assert.match(printed, new RegExp(`^pub: .*${refusal}`));
  }
  const missing = await type(new MemoryFiles(), ["channel", "--json"]);
  assert.match(
    missing.printed,
    /^channel: say what to do: ls, info, messages, purge, requeue, rm; more with nats-streaming-server channel -help/,
  );
});

Deno.test("an overlay shows writes, renames and removals, and leaves the disk unchanged", () => {
  const below = new MemoryFiles();
  below.makeDirectory("d/e");
  writeFile(below, "d/one", new Uint8Array(100_000).fill(1));
  writeFile(below, "d/e/two", new Uint8Array(3).fill(2));
  const before = contents(below, "d");
  const files = new OverlayFiles(below);
  const one = files.open("d/one", { mode: "existing" });
  one.writeAt(new Uint8Array([7, 8]), 65_535);
  const read = new Uint8Array(4);
  assert.equal(one.readAt(read, 65_534), 4);
  assert.deepEqual([...read], [1, 7, 8, 1]);
  one.truncate(65_536);
  one.writeAt(new Uint8Array([9]), 65_540);
  assert.deepEqual([one.size(), one.readAt(read, 65_535), ...read], [65_541, 4, 7, 0, 0, 0]);
  files.rename("d/e", "d/f");
  files.open("d/new", { mode: "new" }).close();
  assert.deepEqual(files.list("d").map(({ name }) => name), ["f", "new", "one"]);
  assert.equal(files.open("d/f/two", { mode: "read" }).size(), 3);
  files.remove("d/one");
  assert.throws(() => files.open("d/one", { mode: "read" }), { code: "not-found" });
  assert.deepEqual(contents(below, "d"), before);
});
