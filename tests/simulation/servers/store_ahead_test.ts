/** Stores that are ahead of their logs: every acknowledged message is stored, and no sequence has two contents. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { readFile } from "../../support/store/store_fixtures.ts";
import { copyTree } from "./faults/disk_copies.ts";
import { Harness, stored } from "./harness.ts";

function test(name: string, names: readonly string[], run: (sim: Harness) => Promise<void>): void {
  Deno.test(name, async () => {
    const sim = await Harness.start({}, 1, names.length === 1 ? { raft: { bootstrap: true } } : {}, [...names]);
    try {
      await sim.connect("me");
      await run(sim);
    } finally {
      sim.stop();
    }
  });
}

async function publish(sim: Harness, count: number, text: string, channel = "foo"): Promise<void> {
  for (let i = 0; i < count; i++) assert.equal(await sim.publish("me", channel, `${text} ${i}`), "");
}

/** Returns a channel's payloads in order. The sequences must be consecutive from 1. */
function texts(lines: readonly string[]): string[] {
  return lines.map((line, i) => {
    const [, sequence, text] = /^(\d+) [^]*?(old|lost|new) /.exec(line) ?? assert.fail(line);
    assert.equal(Number(sequence), i + 1);
    return text!;
  });
}

function count(lines: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const text of texts(lines)) counts[text] = (counts[text] ?? 0) + 1;
  return counts;
}

/** Kills and restarts all nodes. Those named in `logs` get their earlier log back. */
function restartWithLogs(
  sim: Harness,
  logs: ReadonlyMap<string, MemoryFiles>,
  change: (files: MemoryFiles) => void = () => {},
): void {
  const left = [...sim.nodes.values()].map((node) => [node.name, node.files.afterKill()] as const);
  for (const node of sim.nodes.values()) if (node.alive) node.kill();
  for (const [name, files] of left) {
    const log = logs.get(name);
    if (log !== undefined) {
      files.removeTree("/raft");
      copyTree(log, files, "/raft");
    }
    change(files);
    sim.begin(name, files);
  }
}

/** Copies of the disks as they are now. */
function copies(sim: Harness, names: readonly string[]): Map<string, MemoryFiles> {
  return new Map(names.map((name) => [name, sim.nodes.get(name)!.files.afterKill()]));
}

for (const [what, old] of [["log", 20], ["log and snapshot", 70]] as const) {
  test(
    `a single node with an older ${what} keeps the newer stored messages and appends after them`,
    ["a"],
    async (sim) => {
      await publish(sim, old, "old");
      const before = copies(sim, ["a"]);
      await publish(sim, 10, "lost");
      await publish(sim, 5, "lost", "bar");
      await sim.pass(2_000);
      restartWithLogs(sim, before);
      await sim.leader();
      await publish(sim, 15, "new");
      await publish(sim, 15, "new", "bar");
      const [node] = sim.nodes.values();
      assert.deepEqual(count(stored(node!)), { old, lost: 10, new: 15 });
      assert.deepEqual(count(stored(node!, "bar")), { lost: 5, new: 15 });
      const subscription = await sim.subscribe("me", "foo");
      assert.equal((await sim.received(subscription, old + 25)).length, old + 25);
      const said = node!.log.lines.join("\n");
      assert.match(
        said,
        new RegExp(`channel "foo": messages ${old + 1} to ${old + 10} are in the store, but not in the log`),
      );
      assert.match(said, /channel "bar": messages 1 to 5 are in the store, but not in the log.*committed again/);
    },
  );
}

test(
  "a single node with an older log and a corrupt newer message keeps the later sequences",
  ["a"],
  async (sim) => {
    await publish(sim, 20, "old");
    const before = copies(sim, ["a"]);
    await publish(sim, 10, "lost");
    await sim.pass(2_000);
    restartWithLogs(sim, before, (files) => {
      const path = "/store/foo/msgs.1.dat";
      files.rot(path, new TextDecoder("latin1").decode(readFile(files, path)).indexOf("lost 4"));
    });
    const node = await sim.leader();
    await publish(sim, 5, "new");
    const received = await sim.received(await sim.subscribe("me", "foo"), 34);
    const others = Array.from({ length: 35 }, (_, i) => i + 1).filter((sequence) => sequence !== 25);
    assert.deepEqual(received.map(({ sequence }) => sequence), others);
    assert.match(
      node.log.lines.join("\n"),
      /ERR channel "foo": message 25 cannot be read: .* Later ones are kept/,
    );
    assert.match(node.server!.losses.join("\n"), /^channel "foo": message 25 cannot be read/);
  },
);

const ALL = ["a", "b", "c"];

/** Publishes 20 messages and then 10 more. Returns the disks as they were in between. */
async function publishBeyond(sim: Harness): Promise<Map<string, MemoryFiles>> {
  await publish(sim, 20, "old");
  await sim.converged(stored);
  const before = copies(sim, ALL);
  await publish(sim, 10, "lost");
  await sim.converged(stored);
  await sim.pass(2_000);
  return before;
}

test(
  "three nodes with older logs: one content under each sequence, and what was acknowledged is there",
  ALL,
  async (sim) => {
    const before = await publishBeyond(sim);
    restartWithLogs(sim, before);
    await sim.leader();
    await publish(sim, 15, "new");
    assert.deepEqual(count(await sim.converged(stored)), { old: 20, lost: 10, new: 15 });
  },
);

for (const ahead of ["the leader", "a follower"] as const) {
  test(`three nodes with older logs, ${ahead} alone has a store beyond them`, ALL, async (sim) => {
    const before = await publishBeyond(sim);
    const after = copies(sim, ["a"]);
    for (const node of sim.nodes.values()) node.kill();
    for (const name of ALL) {
      const files = before.get(name)!;
      if (name === "a") {
        files.removeTree("/store/foo");
        copyTree(after.get("a")!, files, "/store/foo");
      }
      sim.begin(name, files);
    }
    const wanted = ahead === "the leader";
    for (let i = 0; ((await sim.leader()).name === "a") !== wanted; i++) {
      assert.ok(i < 20);
      void (await sim.leader()).journal!.handOver(wanted ? "a" : "b");
      await sim.pass(100);
    }
    await publish(sim, 15, "new");
    const counts = count(await sim.converged(stored));
    assert.equal(counts.old, 20);
    assert.equal(counts.new, 15);
    if (wanted) assert.equal(counts.lost, 10);
  });
}

for (const [path, new_] of [["the log", 10], ["a snapshot", 100]] as const) {
  test(
    `a follower with a store beyond its older log is brought in step by ${path}: what differs goes`,
    ALL,
    async (sim) => {
      const before = await publishBeyond(sim);
      const after = copies(sim, ["a"]).get("a")!;
      for (const node of sim.nodes.values()) node.kill();
      for (const name of ["b", "c"]) sim.begin(name, before.get(name)!);
      await sim.leader();
      await publish(sim, new_, "new");
      const files = before.get("a")!;
      files.removeTree("/store/foo");
      copyTree(after, files, "/store/foo");
      const back = sim.begin("a", files);
      assert.deepEqual(count(await sim.converged(stored)), { old: 20, new: new_ });
      const said = back.log.lines.join("\n");
      if (path === "the log") {
        assert.match(said, /channel "foo": messages 21 to 30 in the store are not those that were committed/);
      } else {assert.match(
          said,
          /channel "foo": what the store holds, 21 to 30, is dropped: no other node holds the same/,
        );}
      await publish(sim, 5, "new");
      assert.deepEqual(count(await sim.converged(stored)), { old: 20, new: new_ + 5 });
    },
  );
}
