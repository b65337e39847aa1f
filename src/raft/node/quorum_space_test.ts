import assert from "node:assert/strict";
import { fits, type WriteClass } from "../../protocol/disk_budget.ts";
import { betterLeader, type MemberDisk, membersToSpare, voterWithoutRoom } from "./quorum_space.ts";
import { SpaceLedger } from "./space_ledger.ts";

const CLASSES: readonly WriteClass[] = ["channel", "message", "addition", "reader", "removal", "copy"];
const room = (bytes: number, files = Infinity) => ({ bytes, margin: 100, headroom: 100, files });
const member = (id: string, bytes: number, backlog = 0): MemberDisk => {
  return { id, voter: true, state: "replicate", disk: "low", match: 0, backlog, room: room(bytes) };
};

Deno.test("each class has a floor in bytes and in files, and a member of release 1.6.0 at its limit takes only removals", () => {
  const admitted = (each: Parameters<typeof fits>[0]) =>
    CLASSES.filter((kind) => fits(each, { kind, bytes: 1 })).length;
  assert.deepEqual([1, 0, -50, -150, -200, -250].map((bytes) => admitted(room(bytes))), [6, 4, 3, 2, 1, 0]);
  assert.deepEqual([72, 71, 43, 7, 5].map((files) => admitted(room(1, files))), [6, 5, 3, 1, 0]);
  assert.deepEqual([-99, -100].map((bytes) => admitted({ bytes, margin: 100 })), [3, 2]);
});

Deno.test("a member that a quorum needs is spared only from a backlog below the lowest floor", () => {
  assert.deepEqual(membersToSpare([{ ...member("b", 0), state: "probe" }, member("c", -60)], 2, 3), ["c"]);
  assert.deepEqual(membersToSpare([member("c", -60, 500)], 2, 3), []);
  assert.deepEqual(membersToSpare([member("c", -300)], 2, 3), []);
  assert.deepEqual(membersToSpare([member("c", -300, 500)], 2, 3), ["c"]);
});

Deno.test("a backlog that fits on no member goes only to those that a quorum needs, the longest logs first", () => {
  const [b, c] = [member("b", -900, 500), member("c", -300, 500)];
  assert.deepEqual(membersToSpare([{ ...b, match: 9 }, c], 2, 3), ["c"]);
  assert.deepEqual(membersToSpare([c, b], 2, 3), ["b"]);
  assert.deepEqual(membersToSpare([b, { ...c, voter: false }], 2, 2), ["c"]);
});

Deno.test("a refusal names the voter that lacks the least, unless it installs a snapshot", () => {
  const [b, c, demand] = [member("b", -900), member("c", -10), { kind: "message", bytes: 1 } as const];
  for (const peers of [[b, c], [c, b]]) assert.equal(voterWithoutRoom(peers, 2, demand), "c");
  assert.equal(voterWithoutRoom([b, { ...c, state: "snapshot" }], 2, demand), "b");
});

Deno.test("the unreported writes to one channel count as one new slice", () => {
  const ledger = new SpaceLedger(0, () => 0);
  ledger.add(1, 0, [{ kind: "create channel", channel: "a" }]);
  for (let index = 2; index <= 50; index++) {
    ledger.add(index, 0, [{ kind: "publish", channel: "ab"[index % 2] } as never]);
  }
  assert.deepEqual([0, 1, 49, 50].map((index) => ledger.filesAfter(index)), [14, 6, 3, 0]);
});

Deno.test("only a voter that stores entries counts towards a quorum with room", () => {
  const [able, demand] = [{ ...member("b", 500), disk: "ok" }, { kind: "message", bytes: 1 }] as const;
  const lacking = (b: Partial<MemberDisk>) => voterWithoutRoom([{ ...able, ...b }, member("c", -60)], 2, demand);
  assert.deepEqual([lacking({}), lacking({ room: undefined })], [undefined, undefined]);
  assert.deepEqual([lacking({ voter: false }), lacking({ state: "snapshot" })], ["c", "c"]);
  assert.deepEqual([lacking({ disk: "full" }), lacking({ disk: "low", room: undefined })], ["b", "b"]);
  assert.deepEqual(membersToSpare([{ ...able, disk: "full" }, member("c", -60)], 2, 3), []);
  assert.deepEqual([50, 51].map((backlog) => membersToSpare([member("c", -300, backlog)], 2, 3)), [[], ["c"]]);
  const better = (c: Partial<MemberDisk>) => betterLeader([able, { ...able, id: "c", ...c }], 2, demand);
  assert.deepEqual([better({}), better({ room: room(501) }), better({ state: "probe" })], ["b", "c", undefined]);
});
