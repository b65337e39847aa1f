/**
 * Signals to real processes, what a reload changes while clients are connected, and log files.
 */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { configuration } from "../../../scripts/cluster.ts";
import { startNatsServer } from "../../../src/nats/embedded/mod.ts";
import { silentLog } from "../../../src/ports/log.ts";
import { systemClock, systemNetwork, systemRandom } from "../../../src/system/mod.ts";
import { eventually } from "../../support/deadline.ts";
import { apiReply } from "../../support/jetstream/jetstream_dump.ts";
import { freePort } from "../../support/ports.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import {
  isOwnServer,
  serverCommand,
  type ServerProcess,
  sourceCommand,
} from "../../support/processes/server_process.ts";
import { DEFAULT_NATS_LIMITS } from "../../support/nats/default_limits.ts";

const loopback = ["-a", "127.0.0.1", "-p", "-1"];

function write(fixture: Scenario, name: string, text: string): void {
  Deno.writeTextFileSync(`${fixture.folder}/${name}`, text);
}

function read(fixture: Scenario, name: string): string {
  return Deno.readTextFileSync(`${fixture.folder}/${name}`);
}

/** Returns the sorted names of the files that start with `prefix`. */
function files(fixture: Scenario, prefix: string): string[] {
  return [...Deno.readDirSync(fixture.folder)].map(({ name }) => name).filter((name) => name.startsWith(prefix))
    .toSorted();
}

scenario("log lines to a pipe have no colours, and with -T=false no time", async (fixture) => {
  const { server } = await fixture.server(["-T=false"]);
  assert.ok(server.lines.length > 15);
  for (const line of server.lines) assert.match(line, /^\[\d+\] \[INF\] /);
});

scenario("a low limit of open files causes a warning with the remedy", async (fixture) => {
  const command = ["/bin/sh", "-c", 'ulimit -n 1024; exec "$0" "$@"', ...serverCommand()];
  const { server } = await fixture.server([], { command });
  await server.line(/\[WRN\] STREAM: Only 1024 files and connections can be open at once, .*"LimitNOFILE=65536"/);
}, { ignore: Deno.build.os !== "linux" });

scenario("a log file is rotated under load without a lost line", async (fixture) => {
  const server = fixture.launch([...loopback, "-l", "f.log", "-log_size_limit", "3000", "-mc", "0", "-m", "-1"]);
  const addressIn = async (name: string) => {
    // A rotation may rename the file after it was listed.
    const text = await Deno.readTextFile(`${fixture.folder}/${name}`).catch(() => "");
    return /client connections on (\S+)\n/.exec(text)?.[1];
  };
  const url = await eventually(async () => {
    const addresses = await Promise.all(files(fixture, "f.log").map(addressIn));
    return addresses.find((address) => address !== undefined);
  }, "the line with the address");
  const client = await fixture.client(`nats://${url}`, "me");
  const count = 300;
  await Promise.all(Array.from({ length: count }, (_, i) => client.publish(`c${i}`, "x")));
  await client.close();
  assert.equal(await server.terminate("SIGINT"), 0);
  const names = files(fixture, "f.log");
  const backups = names.filter((name) => name !== "f.log");
  assert.ok(backups.length > 3, names.join(" "));
  for (const name of backups) assert.match(name, /^f\.log\.\d{4}(?:\.\d\d){5}\.\d{9}$/);
  const text = [...backups, "f.log"].map((name) => read(fixture, name)).join("");
  const created = [...text.matchAll(/^\[\d+\] \S+ \S+ \[INF\] STREAM: Channel "c(\d+)" has been created$/gm)];
  assert.deepEqual(
    new Set(created.map(([, number]) => Number(number))),
    new Set(Array.from({ length: count }, (_, i) => i)),
  );
  assert.equal(created.length, count);
  assert.match(
    read(fixture, backups[1]!),
    /^\[\d+\] \S+ \S+ \[INF\] Rotated log, backup saved as "f\.log\.[\d.]+"\r\n/,
  );
  assert.deepEqual(server.lines, [], "nothing on the terminal");
}, { ignore: Deno.build.os === "windows" });

scenario("SIGUSR1 reopens the log file after it was renamed", async (fixture) => {
  const server = fixture.launch([...loopback, "-l", "f.log"]);
  const ready = () =>
    files(fixture, "f.log").length > 0 && read(fixture, "f.log").includes("Streaming Server is ready\n");
  await eventually(() => ready() || undefined, "the ready line");
  Deno.renameSync(`${fixture.folder}/f.log`, `${fixture.folder}/old.log`);
  server.signal("SIGUSR1");
  await eventually(
    () => files(fixture, "f.log").length > 0 && read(fixture, "f.log").includes("\n") || undefined,
    "the new file",
  );
  assert.match(read(fixture, "f.log"), /^\[\d+\] \S+ \S+ \[INF\] STREAM: File log re-opened\n/);
});

scenario("an unexpected error is written to the log file too", async (fixture) => {
  const [deno, ...rest] = sourceCommand();
  const program = rest.pop()!;
  write(
    fixture,
    "faulty.ts",
    `Deno.addSignalListener("SIGQUIT", () => { throw new Error("seeded\\nfault"); }); await import("file://${program}");`,
  );
  const server = fixture.launch([...loopback, "-l", "f.log"], { command: [deno!, ...rest, "faulty.ts"] });
  await eventually(
    () =>
      files(fixture, "f.log").length > 0 && read(fixture, "f.log").includes("Streaming Server is ready\n") || undefined,
    "the ready line",
  );
  server.signal("SIGQUIT");
  assert.equal(await server.exit(), 1);
  assert.match(
    read(fixture, "f.log"),
    /\[FTL\] STREAM: This is a bug, please report it: Error: seeded\\nfault\\n {4}at .*\n$/,
  );
  assert.match(server.tail(), /Uncaught .*Error: seeded/);
}, { ignore: !isOwnServer || Deno.build.os === "windows" });

scenario("SIGUSR1 without a log file says so", async (fixture) => {
  const { server } = await fixture.server();
  server.signal("SIGUSR1");
  await server.line(/\[INF\] STREAM: File log re-open ignored, not a file logger$/);
});

scenario("SIGINT ends with 0, SIGTERM with 143", async (fixture) => {
  const { server: first } = await fixture.server();
  first.signal("SIGHUP");
  await first.line(/can only reload config/);
  assert.ok(first.running);
  assert.equal(await first.terminate("SIGINT"), 0);
  await first.line(/\[INF\] STREAM: Shutting down\.$/);
  const { server: second } = await fixture.server();
  assert.equal(await second.terminate("SIGTERM"), 143);
  assert.deepEqual(second.lines.slice(-3).map((line) => line.slice(line.indexOf("[INF]"))), [
    "[INF] STREAM: Shutting down.",
    "[INF] Initiating Shutdown...",
    "[INF] Server Exiting..",
  ]);
});

scenario("SIGUSR2 sends clients to other servers, and ends with 0 when the last is gone", async (fixture) => {
  const { server, url } = await fixture.server();
  const client = await RawNatsClient.connect(Number(new URL(url).port));
  await client.ask(quietConnect({ protocol: 1 }));
  server.signal("SIGUSR2");
  assert.equal(JSON.parse((await client.until((text) => text !== "")).slice(5)).ldm, true);
  assert.ok(server.running);
  await client.close();
  assert.equal(await server.exit(), 0);
  await server.line(/\[INF\] Entering lame duck mode, stop accepting new clients$/);
}, { ignore: Deno.build.os === "windows" });

scenario("a leader hands over at the start of lame duck mode", async (fixture) => {
  const ports = [0, 1, 2].map(() => ({ client: freePort(), monitor: freePort(), route: freePort() }));
  const nodes = ports.map((_, i) => {
    write(fixture, `${i}.conf`, `${configuration(i, ports, fixture.folder)}\nlame_duck_grace_period: "100s"`);
    return fixture.launch(["-c", `${i}.conf`]);
  });
  const leader = await eventually(() => nodes.find((node) => node.isPromoted), "a leader");
  const publisher = await fixture.client(await leader.natsUrl(), "me");
  await publisher.publish("foo", "a follower is up to date");
  const client = await RawNatsClient.connect(Number(new URL(await leader.natsUrl()).port));
  await client.ask(quietConnect());
  leader.signal("SIGUSR2");
  await eventually(() => nodes.find((node) => node !== leader && node.isPromoted), "another leader");
  assert.deepEqual([await client.ask(""), client.closed], ["", false]);
}, { ignore: Deno.build.os === "windows" });

scenario("signals that arrive during the start take effect after it", async (fixture) => {
  // The start waits until this external NATS server greets its clients.
  const [opening, network] = [Promise.withResolvers<void>(), systemNetwork()];
  const ports = { network, clock: systemClock(), random: systemRandom(), log: silentLog };
  const nats = await startNatsServer({ ...DEFAULT_NATS_LIMITS, host: "127.0.0.1", port: 0 }, ports, opening.promise);
  fixture.finally(() => nats.close());
  const server = fixture.launch(["-ns", nats.url]);
  await server.line(/Starting nats-streaming-server/);
  server.signal("SIGHUP");
  server.signal("SIGUSR2");
  opening.resolve();
  assert.equal(await server.exit(), 0);
  await server.line(/Reload supported only/);
  await server.line(/Entering lame duck mode/);
}, { ignore: Deno.build.os === "windows" });

scenario("-P names the file for the process id, which -sl reads", async (fixture) => {
  const { server } = await fixture.server(["-P", "f.pid"]);
  const pid = read(fixture, "f.pid");
  assert.equal(pid, String(server.pid));
  const signaller = fixture.launch(["-sl", "quit=f.pid"]);
  assert.equal(await signaller.exit(), 0);
  assert.deepEqual(signaller.lines, []);
  assert.equal(await server.exit(), 0);
  assert.equal(read(fixture, "f.pid"), pid, "the file stays");
});

scenario("pgrep and killall know the server by its name, whatever runs it", async (fixture) => {
  const { server } = await fixture.server();
  assert.equal(Deno.readTextFileSync(`/proc/${server.pid}/comm`), "nats-streaming-\n", "as much as Linux keeps of it");
}, { ignore: Deno.build.os !== "linux" });

scenario("a pid file that cannot be written fails start-up", async (fixture) => {
  const server = fixture.launch([...loopback, "-P", "missing/f.pid"]);
  assert.equal(await server.exit(), 1);
  const problem = "open missing/f.pid: no such file or directory";
  assert.ok(server.lines.at(-1)!.endsWith(`[FTL] Could not write pidfile: ${problem}`), server.tail());
});

scenario("the pid file replaces a stale one before the port opens", async (fixture) => {
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  Deno.writeTextFileSync(`${fixture.folder}/f.pid`, "999999999");
  const server = fixture.launch(["-a", "127.0.0.1", "-p", String(taken.addr.port), "-P", "f.pid"]);
  assert.equal(await server.exit(), 1);
  assert.equal(read(fixture, "f.pid"), String(server.pid));
});

scenario("a second server that is started by mistake leaves the pid file alone", async (fixture) => {
  const { server, url } = await fixture.server(["-P", "f.pid"]);
  const second = fixture.launch(["-a", "127.0.0.1", "-p", new URL(url).port, "-P", "f.pid"]);
  assert.equal(await second.exit(), 1);
  assert.equal(read(fixture, "f.pid"), String(server.pid));
});

scenario("pid and ports files obey the umask, and the ports file is removed on exit", async (fixture) => {
  const command = ["/bin/sh", "-c", 'umask 027; exec "$0" "$@"', ...serverCommand()];
  const { server, url } = await fixture.server(["-P", "f.pid", "-ports_file_dir", "."], { command });
  const ports = await eventually(() => files(fixture, "").find((name) => name.endsWith(".ports")), "the ports file");
  // The file is created before it is written.
  const text = await eventually(() => read(fixture, ports) || undefined, "the contents of the ports file");
  assert.deepEqual(JSON.parse(text), { nats: [url] });
  const modeOf = (name: string) => (Deno.statSync(`${fixture.folder}/${name}`).mode! & 0o777).toString(8);
  assert.deepEqual([modeOf("f.pid"), modeOf(ports)], ["640", "640"]);
  await server.terminate("SIGINT");
  assert.deepEqual(files(fixture, ""), ["f.pid"]);
}, { ignore: Deno.build.os === "windows" });

scenario("a process that is not there cannot be signalled", async (fixture) => {
  const signaller = fixture.launch(["-sl", "quit=999999999"]);
  assert.equal(await signaller.exit(), 1);
  assert.deepEqual(signaller.lines, ["no such process"]);
});

scenario("SIGHUP without a file is an error in the log, and nothing more", async (fixture) => {
  const { server, url } = await fixture.server();
  server.signal("SIGHUP");
  await server.line(/\[ERR\] STREAM: Reload: can only reload config when a file is provided using -c or --config$/);
  const client = await fixture.client(url, "me");
  await client.publish("foo", "x");
});

const base = 'port: -1\nhost: "127.0.0.1"\nhttp_port: -1\nstreaming { id: test-cluster }\n';

/** Rewrites the configuration file and makes the server reload it. */
async function reload(fixture: Scenario, server: ServerProcess, text: string, until: RegExp): Promise<void> {
  write(fixture, "r.conf", base + text);
  const from = server.lines.length;
  server.signal("SIGHUP");
  await server.line(until, { from });
}

async function startWithFile(fixture: Scenario, text = ""): Promise<{ server: ServerProcess; url: string }> {
  write(fixture, "r.conf", base + text);
  const server = await fixture.launch(["-c", "r.conf"]).ready();
  return { server, url: await server.natsUrl() };
}

scenario("a reload raises max_file_store", async (fixture) => {
  const limit = (size: string) => `jetstream { store_dir: data, max_file_store: ${size} }\n`;
  const { server, url } = await startWithFile(fixture, limit("10MB"));
  const nc = await connect({ servers: url, reconnect: false });
  fixture.finally(() => nc.close());
  const create = async () => (await apiReply(nc, "STREAM.CREATE.S", { name: "S", max_bytes: 15e6 })).error?.err_code;
  assert.equal(await create(), 10047);
  await reload(fixture, server, limit("100MB"), /Reloaded server configuration$/);
  assert.equal(await create(), undefined);
});

scenario("a top-level variable named password is not streaming's login", async (fixture) => {
  write(fixture, "v.conf", "password: p\naccounts { A { users: [{ user: a, password: $password }] } }\n");
  const { url } = await fixture.server(["-c", "v.conf"]);
  assert.ok(await (await fixture.client(url.replace("//", "//a:p@"), "me")).publish("foo", "x"));
});

scenario("a reload writes the pid file that it names", async (fixture) => {
  const { server } = await startWithFile(fixture);
  await reload(fixture, server, "pid_file: new.pid\n", /Reloaded server configuration$/);
  assert.equal(read(fixture, "new.pid"), String(server.pid));
});

scenario("a reload changes what can be changed, and names what cannot", async (fixture) => {
  const { server } = await startWithFile(fixture);
  const monitor = await server.monitorUrl();
  const maxPayload = async () => (await (await fetch(`${monitor}/varz`)).json()).max_payload;
  assert.equal(await maxPayload(), 1048576);
  await reload(fixture, server, "max_payload: 2097152\n", /Reloaded server configuration$/);
  assert.ok(server.lines.some((line) => line.endsWith("[INF] Reloaded: max_payload = 2097152")));
  assert.equal(await maxPayload(), 2097152);
  await reload(
    fixture,
    server,
    "port: 4223\nmax_payload: 3000000\n",
    /config reload not supported for Port: old=-1, new=4223$/,
  );
  assert.equal(await maxPayload(), 2097152, "nothing was applied");
  await reload(fixture, server, "max_payload: many\n", /\[ERR\] STREAM: Reload: r\.conf:5:1: interface conversion/);
  assert.equal(await maxPayload(), 2097152);
});

scenario(
  "a reload of users while clients are connected lets in who is new and not who is gone; streaming goes on",
  async (fixture) => {
    const users = (...names: string[]) => {
      const list = names.map((name) => `{ user: ${name}, password: secret }`).join(", ");
      return `authorization { users: [ ${list} ] }\nstreaming { id: test-cluster, user: stan, pass: secret }\n`;
    };
    const { server, url } = await startWithFile(fixture, users("stan", "old", "stays"));
    const login = (name: string) => ({ user: name, pass: "secret" });
    const staying = await fixture.client(url, "staying", login("stays"));
    const leaving = await fixture.client(url, "leaving", login("old"));
    const subscription = await staying.subscribe("foo");
    await leaving.publish("foo", "before");
    await reload(fixture, server, users("stan", "stays", "new"), /Reloaded server configuration$/);
    const entering = await fixture.client(url, "entering", login("new"));
    await entering.publish("foo", "after");
    assert.deepEqual((await subscription.take(2)).map(({ text }) => text), ["before", "after"]);
    await assert.rejects(fixture.client(url, "late", { ...login("old"), connectTimeout: 1_000 }));
    assert.equal(await server.terminate("SIGINT"), 0);
  },
);

scenario("a reload moves the log into a file, and debug lines with it", async (fixture) => {
  const { server } = await startWithFile(fixture);
  await reload(fixture, server, "", /Reloaded server configuration$/);
  const before = server.lines.length;
  write(fixture, "r.conf", `${base}log_file: "new.log"\ndebug: true\n`);
  server.signal("SIGHUP");
  await eventually(
    () =>
      files(fixture, "new.log").length > 0 && /Reloaded server configuration\n/.exec(read(fixture, "new.log")) ||
      undefined,
    "the line in the new log",
  );
  assert.match(read(fixture, "new.log"), /\[INF\] Reloaded: log_file = new\.log\n/);
  assert.equal(await server.terminate("SIGINT"), 0);
  assert.match(read(fixture, "new.log"), /\[INF\] STREAM: Shutting down\.\n/);
  assert.equal(server.lines.length, before, "nothing more on the terminal");
});

scenario("a log that cannot be opened fails start-up with one line", async (fixture) => {
  for (
    const [args, text] of [
      [
        ["-l", "none/x.log"],
        /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d error opening file: open none\/x\.log: no such file or directory$/,
      ],
      [["-r", "foo://a"], /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d error invalid network type: "foo"$/],
    ] as const
  ) {
    const server = fixture.launch([...loopback, ...args]);
    assert.equal(await server.exit(), 1);
    assert.equal(server.lines.length, 1);
    assert.match(server.lines[0]!, text);
  }
});
