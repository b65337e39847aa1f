/** The status page's data and files. */
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { monitoredServer as server } from "../../../tests/support/monitoring/monitored_server.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { emptyState } from "../../streaming/mod.ts";
import { healthOf } from "./health.ts";
import { MessageTimes } from "./message_times.ts";
import type { Monitored } from "./pages.ts";
import { Rates } from "./rates.ts";
import { StartupProblems } from "./startup_problems.ts";
import { statusPage } from "./status.ts";
import { statusFile } from "./status_files.ts";

const cluster = {
  node_id: "b",
  role: "Follower",
  leader: "a",
  last_index: 9,
  commit: 9,
  applied: 7,
  alarms: [],
  members: [{ id: "a", voter: true }, { id: "b", voter: true }, { id: "c", voter: false }],
} as unknown as NonNullable<Monitored["cluster"]>;

function missAck({ machine }: MachineDriver, channel: string): void {
  for (const { redeliveries } of machine.state.channels.get(channel)!.subscriptions.values()) redeliveries.set(1, 1);
}

function memory() {
  return { rates: new Rates(), times: new MessageTimes(new VirtualClock()) };
}

// deno-lint-ignore no-explicit-any
async function ask(monitored: Monitored, query: string, remembered = memory()): Promise<any> {
  return JSON.parse((await statusPage(new URLSearchParams(query), monitored, remembered)).body);
}

Deno.test("health: errors take precedence over warnings", () => {
  const driver = new MachineDriver();
  for (const id of ["ann", "ben"]) driver.connect(id);
  const { state } = driver.machine;
  const textOf = (change: Partial<Monitored>) => {
    const { level, text } = healthOf(server({ streaming: state, ...change }));
    return `${level}: ${text}`;
  };
  assert.equal(textOf({}), "ok: All is well");
  assert.equal(textOf({ cluster }), "ok: All is well: a leads 2 nodes");
  assert.equal(textOf({ state: "FT_STANDBY" }), "ok: Standing by: another server is active");
  assert.equal(textOf({ files: { open: 95, max: 100 } }), "warning: 95 of 100 files are open");
  state.clients.get("ann")!.missedHeartbeats = 1;
  assert.equal(textOf({}), "warning: Client ann does not respond to heartbeats");
  state.clients.get("ben")!.missedHeartbeats = 1;
  assert.equal(
    textOf({ cluster: { ...cluster, alarms: ["the disk of node c is full"] } }),
    "warning: The disk of node c is full; client ann and 1 other do not respond to heartbeats",
  );
  assert.match(textOf({ cluster, leader: "unknown" }), /^error: The cluster has no leader/);
  assert.match(textOf({ state: "FAILED" }), /^error: This server has failed/);
});

Deno.test("nodes are shown as this one sees them", async () => {
  const { nodes } = await ask(server({ cluster }), "");
  assert.deepEqual(nodes, [
    { id: "a", voter: true, role: "Leader" },
    { id: "b", voter: true, role: "Follower", lag: 2 },
    { id: "c", voter: false, role: "Follower" },
  ]);
});

Deno.test("stalled subscriptions come first, and each list sorts by the requested column", async () => {
  const driver = new MachineDriver();
  driver.connect("ann");
  const all = { client: "ann", position: StartPosition.first };
  for (const [channel, count] of [["b", 5], ["a", 2], ["C", 9]] as const) driver.publish(count, channel);
  driver.ack(driver.sub({ ...all, channel: "a" }), 1, 2);
  driver.sub({ ...all, channel: "C" });
  driver.sub({ ...all, channel: "b", inFlight: 1 });
  missAck(driver, "b");
  const monitored = server({ streaming: driver.machine.state });
  const order = async (query: string) => {
    const { rows } = await ask(monitored, query);
    return rows.map((row: Record<string, string>) => row.channel ?? row.name).join("");
  };
  assert.equal(await order("list=subscriptions"), "bCa");
  assert.equal(await order("list=subscriptions&sort=lag"), "Cba");
  assert.equal(await order("list=subscriptions&sort=channel"), "Cab");
  assert.equal(await order("list=subscriptions&state=full"), "b");
  assert.equal(await order("list=channels"), "Cab");
  assert.equal(await order("list=channels&search=c"), "C");
  assert.equal(await order("list=channels&sort=constructor"), "Cab");
  const { rows: [ann] } = await ask(monitored, "list=clients");
  assert.deepEqual(ann, { id: "ann", subscriptions: 3, pending: 10, missed: 0 });
  const { standing, about } = await ask(monitored, "list=subscriptions&channel=b");
  assert.deepEqual([standing, about.name, about.last, about.subscriptions], [1, "b", 5, 1]);
  assert.equal((await ask(monitored, "list=subscriptions&channel=nowhere")).about, undefined);
});

Deno.test("the busiest channel comes first when rates are known", async () => {
  const driver = new MachineDriver();
  for (const channel of ["a", "b"]) driver.publish(1, channel);
  const monitored = server({ streaming: driver.machine.state });
  const remembered = memory();
  assert.equal((await ask(monitored, "", remembered)).rows[0].rate, undefined);
  driver.publish(20, "b");
  const { rows } = await ask({ ...monitored, monotonic: 2_000 }, "sort=rate", remembered);
  assert.deepEqual(rows.map(({ name, rate }: { name: string; rate: number }) => [name, rate]), [["b", 10], ["a", 0]]);
});

Deno.test("ten thousand channels are paged on the server, at any offset", async () => {
  const streaming = emptyState();
  for (let i = 9_999; i >= 0; i--) {
    const name = `c${String(i).padStart(5, "0")}`;
    streaming.channels.set(name, { name, last: i, lastTimestamp: 0n, subscriptions: new Map() } as never);
  }
  const names = async (query: string) => {
    const { rows, total } = await ask(server({ streaming }), query);
    return [rows.length, rows[0]?.name, rows.at(-1)?.name, total];
  };
  assert.deepEqual(await names(""), [50, "c00000", "c00049", 10_000]);
  assert.deepEqual(await names("limit=100000"), [200, "c00000", "c00199", 10_000]);
  assert.deepEqual(await names("offset=9990"), [10, "c09990", "c09999", 10_000]);
  assert.deepEqual(await names("search=C0123"), [10, "c01230", "c01239", 10]);
  assert.deepEqual(await names("offset=10000"), [0, undefined, undefined, 10_000]);
});

Deno.test("the page loads nothing from elsewhere, and has every element that its scripts use", async () => {
  const page = await statusFile("/", `<a href="./varz">General</a><br/><a href="/x" onclick="y">no</a>`);
  assert.match(page!.headers["Content-Security-Policy"]!, /^default-src 'none'; script-src 'self'; style-src 'self';/);
  assert.ok(page!.body.includes(`<a href="./varz">General</a>`));
  assert.doesNotMatch(page!.body, /onclick|https?:/);
  const names = [...Deno.readDirSync(new URL("./page", import.meta.url))].map(({ name }) => name);
  const scripts = names.filter((name) => name.endsWith(".js")).map(
    async (name) => (await statusFile(`/streaming/${name}`))!.body,
  );
  const script = (await Promise.all(scripts)).join("");
  const style = (await statusFile("/streaming/status.css"))!.body;
  assert.doesNotMatch(
    style + script.replaceAll("http://www.w3.org/2000/svg", ""),
    /innerHTML|url\(|@import|import\(|https?:/,
  );
  for (const [, id] of script.matchAll(/byId\("([\w-]+)"\)/g)) assert.ok(page!.body.includes(`id="${id}"`), id);
  assert.equal(await statusFile("/streaming/status.txt"), undefined);
});

Deno.test("the headline warns of stalled subscriptions and start-up problems, which /healthz ignores", async () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.publish(3);
  driver.sub({ position: StartPosition.first, inFlight: 1 });
  missAck(driver, "foo");
  const problems = new StartupProblems();
  problems.report("config", [{ level: "warning", text: "withdrawn" }]);
  problems.report("config", [{ level: "warning", text: "second" }]);
  problems.report("store", [{ level: "error", text: "first" }]);
  const monitored = server({ streaming: driver.machine.state, startupProblems: problems.all });
  const { health, startup_problems: shown } = await ask(monitored, "");
  assert.deepEqual(health, {
    level: "warning",
    text: "1 subscription is stalled; 2 problems are in the configuration",
  });
  assert.deepEqual(shown.map(({ text }: { text: string }) => text), ["first", "second"]);
  assert.equal(healthOf(monitored).level, "ok");
});
