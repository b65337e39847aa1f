import assert from "node:assert/strict";
import { stateOf } from "../../../tests/support/raft/core_nodes.ts";
import { Candidate } from "./candidate.ts";

Deno.test("a candidate counts on a suspected leader's vote until another voter refuses", () => {
  for (const founders of [["a", "b"], ["a", "b", "c"]]) {
    const state = stateOf({ founders });
    let hasGivenUp = false;
    state.transitions.follow = () => void (hasGivenUp = true);
    state.suspectedLeader = "b";
    const candidate = state.role = new Candidate(state, "vote");
    candidate.start();
    assert.ok(!hasGivenUp);
    candidate.step({ kind: "vote reply", from: "c", incarnation: "c0", forTerm: 1, reason: "voted" } as never);
    assert.equal(hasGivenUp, founders.includes("c"));
  }
});
