import assert from "node:assert/strict";
import { encodeSnapshot } from "../../../tests/support/raft/raft_snapshots.ts";
import { decodeSnapshot } from "./snapshot_format.ts";

Deno.test("a snapshot of another format or cluster, or with a corrupt part, is refused with the reason", () => {
  const mark = { index: 4, term: 1, identity: "i", membership: { index: 0, membership: { members: [] } } };
  const bytes = encodeSnapshot("t", { mark, state: Uint8Array.of(1) });
  assert.deepEqual(decodeSnapshot(bytes, "t"), { mark, state: Uint8Array.of(1), sealed: false });
  assert.throws(() => decodeSnapshot(bytes, "u"), /snapshot of cluster t/);
  const cases = [[0, /not a snapshot/], [8, /format 2, this server reads 1/], [21, /head/], [-1, /state/]] as const;
  for (const [at, reason] of cases) assert.throws(() => decodeSnapshot(bytes.with(at, 2), "t"), reason);
});
