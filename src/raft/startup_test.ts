import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { MemoryNet } from "../../tests/support/virtual/memory_bus.ts";
import { newMember } from "./members/mod.ts";
import { checkOptions, type RaftOptions } from "./raft_options.ts";
import { Startup } from "./startup.ts";

/** Node a, which sees node b. Its directory records the calls. */
function setUp(options: Partial<RaftOptions>, member: object = {}, state: object = {}) {
  const [clock, calls] = [new VirtualClock(), [] as string[]];
  const discovery = scriptedDiscovery(clock, []);
  const directory = {
    ...{ path: "/raft", member: { ...newMember("t", "a", "a0"), ...member }, wal: { lastIndex: 0 }, ...state },
    updateMember: (changes: object) => calls.push(JSON.stringify(changes)),
    beginCluster: ({ founders }: { founders: string[] }) => calls.push(`found ${founders}`),
    reportBeginning: () => calls.push("report"),
  };
  const node = { isStopped: false, run: () => Promise.resolve(void calls.push("run")) };
  const startup = new Startup({
    options: checkOptions({ clusterId: "t", nodeId: "a", store: { recovered: false, nodeId: "" }, ...options }),
    ...{ directory, boot: "a!", ports: { clock, log: new RecordingLog() } },
    network: { open: () => Promise.resolve({ discovery, control: new MemoryNet(clock).connect("a") }) },
    stopped: () => node.isStopped,
    run: () => node.run(),
    failed: (error: unknown) => calls.push(`failed ${error}`),
  } as never);
  const begin = async () => {
    startup.begin({} as never).then(() => calls.push("started"), (error) => calls.push(error.message));
    await clock.advance(10_000);
    return calls;
  };
  return { clock, discovery, node, startup, begin };
}

const GO_LOG = { predecessor: { term: 3, last: { index: 5, term: 3 }, members: ["a"] } };

Deno.test("a node with an identity, entries or a snapshot resumes, whatever its options say", async () => {
  for (const options of [{ bootstrap: true }, { leastNodes: 2 }]) {
    assert.deepEqual(await setUp(options, { identity: "i" }, GO_LOG).begin(), ["run", "started"]);
    for (const state of [{ wal: { lastIndex: 1 } }, { snapshot: {} }]) {
      assert.deepEqual(await setUp(options, {}, state).begin(), ["run", "started"]);
    }
  }
});

Deno.test("a new node records its founders before it runs, and one without peers only joins", async () => {
  assert.deepEqual(await setUp({}).begin(), ["report", "run", "started"]);
  for (const [options, founders] of [[{ bootstrap: true }, "a"], [{ peers: ["a", "b"] }, "a,b"]] as const) {
    const { clock, startup, begin } = setUp({ ...options, leastNodes: 2 });
    const deciding: boolean[] = [];
    clock.wakeAt(1, () => deciding.push(startup.isDeciding));
    assert.deepEqual(await begin(), ['{"founders":[]}', `found ${founders}`, "report", "run", "started"]);
    assert.deepEqual([...deciding, startup.isDeciding], [true, false]);
  }
});

Deno.test("a start does not wait for the nodes that it must meet, and keeps the founders that it has named", async () => {
  assert.deepEqual(await setUp({ leastNodes: 2 }).begin(), ["started"]);
  const { discovery, begin } = setUp({ leastNodes: 2 });
  discovery.present.push(presence("b"));
  assert.deepEqual(await begin(), ["started", "found a,b", "report", "run"]);
  assert.deepEqual(await setUp({ leastNodes: 2 }, { founders: ["a", "c"] }).begin(), ["report", "run", "started"]);
});

Deno.test("a node with a Go server's log founds a cluster with that log's members", async () => {
  const calls = await setUp({}, { inheritance: "open" }, GO_LOG).begin();
  assert.deepEqual(calls.filter((call) => call !== "started"), ["found a", "report", "run"]);
});

Deno.test("an error of a start that continues in the background fails the node", async () => {
  const starts = [setUp({}, { inheritance: "open" }, GO_LOG), setUp({ leastNodes: 2 }, { founders: ["a", "c"] })];
  for (const { node, begin } of starts) {
    node.run = () => Promise.reject("broken");
    assert.ok((await begin()).includes("failed broken"));
  }
});

Deno.test("a node does not run after a stop, an interrupted forcing, or standalone writes beside a Go log", async () => {
  const { node, begin } = setUp({}, { identity: "i" });
  node.isStopped = true;
  assert.deepEqual(await begin(), ["stopped while starting"]);
  assert.match((await setUp({}, { forcing: true }).begin()).join(), /^\/raft: forcing the membership was interrupted/);
  const store = { recovered: true, nodeId: "a", apart: true };
  for (const state of [GO_LOG, { stateLoss: {} }]) {
    assert.match((await setUp({ store }, {}, state).begin()).join(), /^node a has stored .* Go on without -clustered/);
  }
});
