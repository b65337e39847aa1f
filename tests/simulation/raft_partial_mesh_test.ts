import assert from "node:assert/strict";
import { RaftSimulation } from "./raft_simulation.ts";

const RUNS = 30;

/** Advances time by `ms`, and calls `each` after every event. */
function live(sim: RaftSimulation, ms: number, each: () => void = () => {}): void {
  const end = sim.queue.now + ms;
  while (sim.queue.now < end && sim.queue.step()) each();
}

/** Proposes an entry to the current leader every 20 ms. */
function propose(sim: RaftSimulation): void {
  sim.leader()?.enter((raft) => raft.propose("operations", [new Uint8Array(5)]));
  sim.queue.after(20, () => propose(sim));
}

function committed(sim: RaftSimulation): number {
  return Math.max(...[...sim.nodes.values()].map((node) => node.committed));
}

/** Cuts most links, some in one direction only, but leaves one node fully connected. */
function cutAllButABridge(sim: RaftSimulation): void {
  const ids = [...sim.nodes.keys()];
  const bridge = sim.random.pick(ids);
  for (const left of ids) {
    for (const right of ids) {
      const isLinked = left >= right || left === bridge || right === bridge || sim.random.chance(0.4);
      if (!isLinked) sim.network.split([left], [right], sim.random.chance(0.2));
    }
  }
}

Deno.test("in a partial mesh with one fully connected node, one leader stays and keeps committing", () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    const sim = new RaftSimulation({ seed });
    if (sim.nodes.size < 3) continue;
    propose(sim);
    live(sim, 1_500);
    cutAllButABridge(sim);
    live(sim, 2_000);
    const before = committed(sim);
    const terms = new Set<number>();
    live(sim, 3_000, () => terms.add(sim.leader()?.raft?.term ?? -1));
    assert(committed(sim) - before > 100, `seed ${seed}: ${committed(sim) - before} entries in three seconds`);
    assert.equal(terms.size, 1, `seed ${seed}: leaders of terms ${[...terms].join(", ")}`);
  }
});
