import assert from "node:assert/strict";
import { StartProgress } from "./start_progress.ts";

/** Returns whether the start is over after each change of the facts. */
function after(...changes: object[]): boolean[] {
  const facts = { hasServed: false, isOutOfSpace: false, node_id: "a", leader: "", last_index: 10, applied: 0 };
  const start = new StartProgress(() => ({ ...facts, cluster: facts }));
  return changes.map((change) => (Object.assign(facts, change), start.isOver()));
}

Deno.test("a leader has started only when it serves", () => {
  assert.deepEqual(after({ applied: 10 }, { leader: "a" }, { hasServed: true }), [false, false, true]);
});

Deno.test("a follower has started when it has applied the log that it had, however far that has grown", () => {
  const changes = [{ leader: "b", applied: 9 }, { last_index: 50, applied: 10 }, { leader: "" }];
  assert.deepEqual(after(...changes), [false, true, true]);
});

Deno.test("a follower does not wait for entries that the leader has replaced, or that it has no space for", () => {
  assert.deepEqual(after({ leader: "b" }, { last_index: 7, applied: 7 }), [false, true]);
  assert.deepEqual(after({ isOutOfSpace: true }, { leader: "b" }), [false, true]);
});
