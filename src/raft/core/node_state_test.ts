import assert from "node:assert/strict";
import { stateOf } from "../../../tests/support/raft/core_nodes.ts";

Deno.test("only a commit in the current term lifts the log end that a comparison requires", () => {
  const state = stateOf({ founders: ["a", "b", "c"] });
  Object.assign(state, { term: 2, requiredEnd: { index: 9, term: 1 } });
  state.log.termAt = (index) => index;
  assert.deepEqual([1, 2].map((index) => (state.commitThrough(index), state.reachesRequiredEnd(1, 1))), [false, true]);
});
