import assert from "node:assert/strict";
import { foundersMembership } from "./core/mod.ts";
import { newMember, type Presence } from "./members/mod.ts";
import { presenceOf } from "./presence.ts";

function announced(member: object, isMember = true, leader = ""): Presence {
  const directory = {
    member: { ...newMember("t", "a", "a0"), founders: ["a", "b"], ...member },
    ...{ vote: { state: { term: 1 } }, wal: { lastIndex: 2, lastTerm: 1 } },
  };
  const running = { node: { raft: { leader } }, time: {}, digests: {}, divergence: {}, alarms: {} };
  const state = { isMember, messages: () => 7 };
  return presenceOf(directory as never, running as never, foundersMembership(["a", "c"]), state as never);
}

Deno.test("a node announces its founders until it knows its cluster, and the members from then on", () => {
  const lists = ({ founders, members, voters }: Presence) => [founders, members !== "", voters];
  assert.deepEqual(lists(announced({})), ["a,b", false, ""]);
  assert.deepEqual(lists(announced({ identity: "i" })), ["", true, "a,c"]);
});

Deno.test("a node waits to be added if it was removed, or if its cluster does not list it", () => {
  const presences = [announced({ removedAt: 1 }), announced({ identity: "i" }, false), announced({}, false)];
  assert.deepEqual([...presences, announced({ identity: "i" })].map(({ waiting }) => waiting), [
    true,
    true,
    false,
    false,
  ]);
});

Deno.test("a node counts its messages only while it knows no leader", () => {
  assert.deepEqual([announced({}).messages, announced({}, true, "c").messages], [7, 0]);
});
