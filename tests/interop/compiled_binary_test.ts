/**
 * The compiled binary serves a client from an empty directory with an empty environment, and has the same access to the
 * system as the sources. Skipped when there is no binary.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { client as loadClient } from "../bench/load_client.ts";
import { canMount } from "../support/processes/container.ts";
import { canLimitMemory, limited, removeGroupOf } from "../support/processes/control_group.ts";
import { Cluster } from "../support/processes/cluster.ts";
import { deadline, eventually } from "../support/deadline.ts";
import { freePort } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";
import { serverCommand } from "../support/processes/server_process.ts";
import { sqlScenarios } from "../support/store/sql_scenario.ts";
import { reportSkip } from "../support/skips.ts";

const built = fileURLToPath(new URL("../../dist/nats-streaming-server", import.meta.url));
const ignore = !exists(built);
if (ignore) reportSkip("no compiled binary; make one with `deno task compile`");

scenario("the compiled binary serves a client with each store and keeps what it was given", async (fixture) => {
  const binary = `${fixture.folder}/nats-streaming-server`;
  // A child that another test forks would inherit this process's open copy, and Linux refuses to run an open file.
  if (Deno.build.os === "linux") assert.ok((await new Deno.Command("cp", { args: [built, binary] }).output()).success);
  else Deno.copyFileSync(built, binary);
  const launch = { command: [binary], clearEnv: true };
  const { server, url } = await fixture.server(["-store", "file", "-dir", "data"], launch);
  const client = await fixture.client(url, "me");
  await client.publishMany("foo", 10);
  client.abandon();
  await server.kill();

  const again = await fixture.server(["-store", "file", "-dir", "data"], launch);
  const reader = await fixture.client(again.url, "other");
  const messages = await (await reader.subscribe("foo", { start: "first" })).take(10);
  assert.deepEqual(messages.map(({ sequence }) => sequence), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  assert.equal(await again.server.terminate("SIGINT"), 0);

  const memory = await fixture.server([], launch);
  const third = await fixture.client(memory.url, "me");
  await third.publish("foo", "x");
  await third.close();
}, { ignore });

scenario(
  "the compiled binary sets the runtime's variables, and keeps its process ID and arguments",
  async (fixture) => {
    const launch = { command: [built], clearEnv: true, env: { DENO_TOKIO_EVENT_INTERVAL: "3" } };
    const { server } = await fixture.server(["-store", "file", "-dir", "dä ta", "-user", ""], launch);
    const partsOf = (name: string) => Deno.readTextFileSync(`/proc/${server.pid}/${name}`).split("\0");
    const variables = partsOf("environ").filter((each) => each.startsWith("DENO_TOKIO_"));
    assert.deepEqual(variables.sort(), [
      "DENO_TOKIO_EVENT_INTERVAL=3",
      "DENO_TOKIO_GLOBAL_QUEUE_INTERVAL=1",
      "DENO_TOKIO_MAX_IO_EVENTS_PER_TICK=64",
    ]);
    assert.match(partsOf("cmdline").join("|"), /\|-dir\|dä ta\|-user\|\|/);
    assert.equal(await server.terminate("SIGINT"), 0);
  },
  { ignore: ignore || Deno.build.os !== "linux" },
);

for (const kind of ["postgres", "mysql"] as const) {
  sqlScenarios(kind)("the compiled binary keeps messages in a database", async (fixture, args) => {
    const launch = { command: [built], clearEnv: true };
    const { server, url } = await fixture.server(args, launch);
    await (await fixture.client(url, "me")).publishMany("foo", 10);
    await server.kill();
    const again = await fixture.server(args, launch);
    const reader = await fixture.client(again.url, "other");
    const messages = await (await reader.subscribe("foo", { start: "first" })).take(10);
    assert.deepEqual(messages.map(({ sequence }) => sequence), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  }, ignore);
}

scenario("64 MB are enough for the compiled binary, whatever publishers send at a time", async (fixture) => {
  const command = limited([built], 64 * 1024 * 1024);
  const { server, url } = await fixture.server(["-store", "file", "-dir", "data"], { command, clearEnv: true });
  const load = loadClient(url, "pub", "3000", "20000", "1000");
  const done = Promise.race([load.seconds, server.ended.then(() => load.stop())]);
  await deadline(done, () => new Error("the server has too little memory to go on"));
  assert.equal(server.running, true);
  await server.kill();
  removeGroupOf(server.pid);
}, { ignore: ignore || !canLimitMemory });

scenario("three nodes of the compiled binary survive the loss of their leader", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded", { command: [built], clearEnv: true });
  const client = await fixture.client(cluster.url, "me", { ackTimeout: 2_000 });
  await (await fixture.client(cluster.url, "first")).publishMany("foo", 20);
  await (await cluster.leader()).process.kill();
  await cluster.leader();
  await eventually(() => client.publish("foo", "21").catch(() => undefined), "a publish after the kill");
  const reader = await fixture.client(cluster.url, "reader");
  const messages = await (await reader.subscribe("foo", { start: "first" })).takeDistinct(21);
  assert.deepEqual(messages.map(({ text }) => text), Array.from({ length: 21 }, (_, i) => String(i + 1)));
}, { ignore });

scenario("the compiled binary logs to a device, stores below /dev/shm and counts its open files", async (fixture) => {
  const directory = Deno.makeTempDirSync({ dir: "/dev/shm", prefix: "compiled-" });
  fixture.finally(() => Deno.removeSync(directory, { recursive: true }));
  const args = ["-a", "127.0.0.1", "-p", "-1", "-m", "-1", "-ports_file_dir", fixture.folder];
  const server = fixture.launch([...args, "-l", "/dev/stdout", "-store", "file", "-dir", directory], {
    // Only the soft limit is low, as a login shell's is.
    command: ["/bin/sh", "-c", 'ulimit -Sn 1024; exec "$0" "$@"', built],
    clearEnv: true,
  });
  const portsFile = await eventually(
    () => [...Deno.readDirSync(fixture.folder)].find(({ name }) => name.endsWith(".ports"))?.name,
    "the ports file",
  );
  const ports = JSON.parse(Deno.readTextFileSync(`${fixture.folder}/${portsFile}`));
  const client = await fixture.client(ports.nats[0], "me");
  await client.publish("foo", "x");
  await openMany(1_100, new URL(ports.nats[0]));
  const page = await (await fetch(`${ports.monitoring[0]}/streaming/serverz`)).json();
  assert.ok(page.open_fds > 10, String(page.open_fds));
  assert.ok(page.max_fds > 1024, "the soft limit was raised");
  assert.match(page.git_commit, /^(?:[0-9a-f]{10}\+?|unknown)$/);
  await client.close();
  assert.equal(await server.terminate("SIGINT"), 0);
  const log = await server.output;
  assert.ok(log.includes(`Git commit: [${page.git_commit}]`), log);
  assert.ok(log.includes(`Build date: ${page.build_date}`), log);
  assert.deepEqual(server.lines, []);
}, { ignore: ignore || Deno.build.os !== "linux" });

scenario("the compiled binary prints its version and help", async (fixture) => {
  const version = fixture.launch(["-v"], { command: [built], clearEnv: true });
  assert.equal(await version.exit(), 0);
  assert.match(await version.output, /^nats-streaming-server version 0\.25\.6/);
  const help = fixture.launch(["-h"], { command: [built], clearEnv: true });
  assert.equal(await help.exit(), 0);
  assert.match(await help.output, /Usage: nats-streaming-server \[options\]/);
}, { ignore });

scenario(
  "the compiled binary prints bytes for programs, and lets users sign in on the status page",
  async (fixture) => {
    Deno.writeTextFileSync(
      `${fixture.folder}/users.conf`,
      `streaming { page_login: true, username: op, password: secret }
    authorization { users: [ { user: op, password: secret } ] }`,
    );
    const port = freePort();
    const launch = { command: [built], clearEnv: true };
    const { url } = await fixture.server(["-c", "users.conf", "-m", String(port)], launch);
    const client = await fixture.client(url.replace("//", "//op:secret@"), "me");
    await client.publish("foo", new Uint8Array([0xff, 0x00]));
    const args = ["channel", "messages", "foo", "--json", "-ns", url, "-user", "op", "-pass", "secret"];
    const reading = fixture.launch(args, launch);
    assert.equal(await reading.exit(), 0);
    assert.equal(JSON.parse(await reading.output)[0].data_base64, "/wA=");
    const base = `http://127.0.0.1:${port}`;
    const signedIn = await fetch(`${base}/streaming/login`, {
      method: "POST",
      headers: { "Content-Type": "application/json", "Origin": base },
      body: JSON.stringify({ user: "op", password: "secret" }),
    });
    assert.deepEqual([signedIn.status, await signedIn.json()], [200, { user: "op" }]);
  },
  { ignore },
);

/** Replaces the syslog socket with the test's, for the server only. `$1` is the folder that contains it. */
const WITH_OWN_SYSLOG = `set -e
mount --bind "$1" /run
if [ -S /dev/log ]; then mount --bind "$1/syslog" /dev/log; fi
shift
exec "$@"`;

/** The first `-sl` finds no process. The second stops the server, whose exit code becomes the shell's. */
const START_AND_SIGNAL = `
[ "$("$0" -sl quit 2>&1)" = "no nats-streaming-server processes running" ] || exit 2
"$0" "$@" &
until grep -qs "Server is ready" log; do sleep 0.05; done
"$0" -sl quit && wait $!`;

const isolates = canMount();

scenario("the compiled binary finds a running server by name, to signal it", async (fixture) => {
  // A private pid namespace hides other processes of the same name.
  const command = ["unshare", "--mount-proc", "--pid", "--fork", "--kill-child", "sh", "-c", START_AND_SIGNAL, built];
  const shell = fixture.launch(["-a", "127.0.0.1", "-p", "-1", "-l", "log"], { command });
  assert.equal(await shell.exit(), 0);
  assert.match(Deno.readTextFileSync(`${fixture.folder}/log`), /Server is ready\n[^]*Shutting down/);
}, { ignore: ignore || !isolates });

for (const [name, program] of [["compiled binary", [built]], ["server from its sources", serverCommand()]] as const) {
  scenario(`the ${name} logs to the syslog of its machine`, async (fixture) => {
    const daemon = Deno.listenDatagram({ transport: "unixpacket", path: `${fixture.folder}/syslog` });
    fixture.finally(() => daemon.close());
    const command = ["unshare", "--mount", "sh", "-c", WITH_OWN_SYSLOG, "sh", fixture.folder, ...program];
    const server = fixture.launch(["-a", "127.0.0.1", "-p", "-1", "-syslog"], { command });
    const lines: string[] = [];
    while (!lines.at(-1)?.endsWith("Server is ready\n")) {
      lines.push(new TextDecoder().decode((await daemon.receive())[0]));
    }
    // Facility "daemon", severity "notice".
    assert.match(lines[0]!, /^<29>.* nats-streaming-server\[\d+\]: STREAM: nats-streaming-deno \d/);
    assert.equal(await server.terminate("SIGINT"), 0);
  }, { ignore: !isolates || (program[0] === built && ignore) });
}

/** Opens `count` connections at once, more than a login shell's file limit, and checks that each gets INFO. */
async function openMany(count: number, { hostname, port }: URL): Promise<void> {
  const connections: Deno.TcpConn[] = [];
  try {
    for (let i = 0; i < count; i++) {
      const connection = await Deno.connect({ hostname, port: Number(port) });
      connections.push(connection);
      const greeting = new Uint8Array(4);
      await deadline(connection.read(greeting), () => new Error(`client ${i + 1} is not greeted`));
      assert.equal(new TextDecoder().decode(greeting), "INFO");
    }
  } finally {
    for (const connection of connections) connection.close();
  }
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
