import assert from "node:assert/strict";
import type { RaftDirectory } from "./disk/mod.ts";
import { Roster } from "./roster.ts";

Deno.test("a removal ends with a later membership that has this incarnation", () => {
  const updatesAfter = (removedAt: number, index: number, incarnation: string) => {
    const updates: unknown[] = [];
    const directory = {
      member: { nodeId: "a", incarnation: "a0", removedAt },
      updateMember: updates.push.bind(updates),
    };
    const roster = new Roster(directory as unknown as RaftDirectory);
    assert.deepEqual(roster.newest, { index: 0, membership: { members: [] } });
    roster.change({ index, membership: { members: [{ id: "a", incarnation, voter: false }] } });
    return updates;
  };
  assert.deepEqual(updatesAfter(1, 2, "a0"), [{ removedAt: 0 }]);
  assert.deepEqual([updatesAfter(2, 2, "a0"), updatesAfter(1, 2, "a1"), updatesAfter(0, 2, "a0")], [[], [], []]);
});
