import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { emptyStateMemory, MemoryBudget, roomForState } from "./memory_budget.ts";
import { type BufferName, BUFFERS } from "./memory_buffers.ts";

const MB = 2 ** 20;

function withState(budget: MemoryBudget, indexes: number): MemoryBudget {
  budget.setState({ ...emptyStateMemory(), indexes });
  return budget;
}

function roomFor(budget: MemoryBudget, held: number): number {
  return roomForState(budget, budget.chargedState, held);
}

Deno.test("in any order, lasting holders stay within the budget, were announced, and fit a start", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed);
    const limit = random.pick([64, 128, 256, 4096]) * MB;
    // The process leaves no room, so only the guaranteed part counts at a start.
    const budget = new MemoryBudget(limit, random.pick([false, true]), { ownMemory: () => limit });
    const streams = Array.from({ length: 1 + random.below(20) }, () => ({ held: 0 }));
    const bias = random.below(10);
    for (let step = 0; step < 500; step++) {
      const bytes = Math.floor(budget.capacity * random.below(20) / 1_000), stream = random.pick(streams);
      const item = random.below(9) < bias ? random.pick(["connections", "subscriptions"] as const) : undefined;
      const fits = item === undefined
        ? bytes <= roomFor(budget, stream.held)
        : budget[item === "connections" ? "admitsClient" : "admitsSubscription"](bytes);
      if (!fits) assert.ok(budget.isShort, `seed ${seed}`);
      else if (item !== undefined) budget.hold(item, bytes);
      else withState(budget, budget.state + bytes), stream.held += bytes;
      assert.ok(budget.state + budget.clients <= budget.capacity && budget.roomAtStart > 0, `seed ${seed}`);
    }
  }
});

Deno.test("in any order, buffers and lasting holders stay within the pool, and each buffer has its minimum", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed);
    const budget = new MemoryBudget(random.pick([64, 128, 256, 4096]) * MB, random.pick([false, true]));
    withState(budget, random.pick([0, 0.5, 1]) * budget.capacity);
    const names = Object.keys(BUFFERS) as BufferName[];
    for (let step = 0; step < 500; step++) {
      const name = random.pick(names), buffer = budget.buffers[name];
      assert.ok(buffer.limit >= Math.floor(BUFFERS[name].minimumShare * budget.pool), `seed ${seed}`);
      if (random.chance(0.1)) buffer.add(-buffer.bytes);
      else buffer.add(Math.max(0, Math.floor((buffer.limit - buffer.bytes) / (1 + random.below(3)))));
      const total = names.reduce((sum, each) => sum + budget.buffers[each].bytes, budget.used);
      assert.ok(total <= budget.pool, `seed ${seed}`);
    }
  }
});

Deno.test("the minimums of all buffers fit into any pool, beside a full budget", () => {
  const share = Object.values(BUFFERS).reduce((sum, { minimumShare }) => sum + minimumShare, 0);
  for (const { pool, capacity } of [1, 128, 256, 65_536].map((limit) => new MemoryBudget(limit * MB))) {
    assert.ok(share * pool <= pool - capacity);
  }
});

Deno.test("buffers do not change what lasting holders are admitted", () => {
  const budget = new MemoryBudget(128 * MB), before = roomFor(budget, 0);
  budget.buffers.output.add(budget.pool);
  assert.deepEqual([roomFor(budget, 0), budget.admitsClient(30 * MB)], [before, true]);
});

Deno.test("a server with 128 MB has room for 450,000 keys, and one with 256 MB for 10,000 MQTT sessions", () => {
  assert.ok(roomFor(new MemoryBudget(128 * MB), 0) > 450_000 * 105);
  const budget = new MemoryBudget(256 * MB);
  assert.ok(withState(budget, 10_000 * 3_100).admitsClient(10_000 * 11_500));
  budget.hold("connections", 10_000 * 11_500);
  assert.ok(budget.admitsSubscription(10_000 * 700));
  budget.hold("subscriptions", 10_000 * 700);
  assert.ok(roomFor(budget, budget.state) > 0);
});

Deno.test("connections get in beside a stream at its threshold, unless they are the larger holder", () => {
  for (const [connections, isAdmitted] of [[0, true], [15, true], [30, false]] as const) {
    const budget = new MemoryBudget(128 * MB);
    budget.hold("connections", connections * MB);
    withState(budget, roomFor(budget, 0));
    assert.equal(budget.admitsClient(100_000), isAdmitted);
  }
});

Deno.test("a start loads more than is admitted while the process has room, and clients can still connect", () => {
  const load = (used: number) => withState(new MemoryBudget(128 * MB, false, { ownMemory: () => used * MB }), 65 * MB);
  assert.deepEqual([load(100).roomAtStart > 0, load(115).roomAtStart > 0], [true, false]);
  assert.ok(load(100).admitsClient(MB));
});

Deno.test("without a limit, nothing is refused", () => {
  const budget = withState(new MemoryBudget(), 2 ** 50);
  assert.deepEqual([budget.isShort, budget.admitsClient(2 ** 50), budget.buffers.output.limit], [
    false,
    true,
    Infinity,
  ]);
  assert.deepEqual([roomFor(budget, budget.state), budget.roomAtStart], [Infinity, Infinity]);
});

Deno.test("a snapshot is refused only above the budget, and only if the process has no room for the copy", () => {
  const admits = (indexes: number, used: number) => {
    const budget = new MemoryBudget(128 * MB, true, { ownMemory: () => used * MB });
    return withState(budget, indexes * MB).admitsSnapshot();
  };
  assert.deepEqual([admits(40, 120), admits(60, 90), admits(60, 100)], [true, true, false]);
});
