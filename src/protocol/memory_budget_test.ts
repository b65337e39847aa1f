import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { emptyStateMemory, MemoryBudget, roomForState } from "./memory_budget.ts";

const MB = 2 ** 20;

function withState(budget: MemoryBudget, indexes: number): MemoryBudget {
  budget.setState({ ...emptyStateMemory(), indexes });
  return budget;
}

Deno.test("in any order, admissions stay within the budget, were announced, and fit a start", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed);
    const limit = random.pick([64, 128, 256, 4096]) * MB;
    // The process leaves no room, so only the guaranteed part counts at a start.
    const budget = new MemoryBudget(limit, random.pick([false, true]), { ownMemory: () => limit });
    const bias = random.below(10);
    for (let step = 0; step < 500; step++) {
      const bytes = Math.floor(budget.capacity * random.below(20) / 1_000);
      const kind = random.pick(["addition", "message", "reader", "firstSubscription"] as const);
      const isClient = random.below(9) < bias;
      const fits = isClient ? budget.admitsClient(bytes) : bytes <= roomForState(budget, budget.state, kind);
      if (!fits) assert.ok(budget.isShort, `seed ${seed}`);
      else if (isClient) budget.hold("connections", bytes);
      else withState(budget, budget.state + bytes);
      assert.ok(budget.state + budget.clients <= budget.capacity && budget.roomAtStart > 0, `seed ${seed}`);
    }
  }
});

Deno.test("a server with 128 MB has room for 400,000 keys, and one with 256 MB for 10,000 MQTT sessions", () => {
  assert.ok(roomForState(new MemoryBudget(128 * MB), 0, "addition") > 400_000 * 105);
  const { capacity } = new MemoryBudget(256 * MB);
  assert.ok(roomForState({ capacity, clients: 10_000 * 12_200 }, 0, "addition") > 10_000 * 3_700);
  assert.ok(withState(new MemoryBudget(256 * MB), 10_000 * 3_000).admitsClient(10_000 * 12_500));
});

Deno.test("clients spare a part of what the state leaves", () => {
  for (const [limit, state, most] of [[128, 0, 40], [128, 20, 26], [128, 70, 5], [1_056, 99, 640]] as const) {
    const budget = withState(new MemoryBudget(limit * MB), state * MB);
    assert.deepEqual([most, most + 1].map((each) => budget.admitsClient(each * MB)), [true, false]);
  }
});

Deno.test("a start loads more than is admitted while the process has room, and clients can still connect", () => {
  const load = (used: number) => withState(new MemoryBudget(128 * MB, false, { ownMemory: () => used * MB }), 65 * MB);
  assert.deepEqual([load(100).roomAtStart > 0, load(115).roomAtStart > 0], [true, false]);
  assert.ok(load(100).admitsClient(MB));
});

Deno.test("without a limit, nothing is refused", () => {
  const budget = withState(new MemoryBudget(), 2 ** 50);
  assert.deepEqual([budget.isShort, budget.admitsClient(2 ** 50), budget.bufferShare], [false, true, 1]);
  assert.deepEqual([roomForState(budget, budget.state, "addition"), budget.roomAtStart], [Infinity, Infinity]);
});

Deno.test("a snapshot is refused only above the budget, and only if the process has no room for the copy", () => {
  const admits = (indexes: number, used: number) => {
    const budget = new MemoryBudget(128 * MB, true, { ownMemory: () => used * MB });
    budget.refresh = () => budget.setState({ ...emptyStateMemory(), indexes: indexes * MB });
    return budget.admitsSnapshot();
  };
  assert.deepEqual([admits(40, 120), admits(60, 90), admits(60, 100)], [true, true, false]);
});
