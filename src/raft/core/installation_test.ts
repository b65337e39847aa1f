/** A follower's snapshots: the installation of an announced one, and the compaction after its own. */
import assert from "node:assert/strict";
import { EMPTY_LOG, limits } from "../../../tests/support/raft/core_nodes.ts";
import { fieldsOf, markOf, membersOf, PlayedNode, routes } from "../../../tests/support/raft/played_peers.ts";
import type { Entry } from "./messages.ts";

/** Appends the entries from 4 to `last`. */
function append(node: PlayedNode, last: number, commit: number): PlayedNode {
  const entries = Array.from({ length: last - 3 }, (_, i): Entry => ({ kind: "no-op", index: 4 + i, term: 1 }));
  node.hear("b", "append", { prevIndex: 3, prevTerm: 1, entries, commit });
  return node;
}

const replyOf = (node: PlayedNode) => fieldsOf(node.output(), "kind", "match", "failed");

Deno.test("an announced snapshot whose last entry the log holds commits that entry, and is not fetched", () => {
  const a = append(new PlayedNode(), 5, 3);
  const reply = a.hear("b", "snapshot announce", { snapshot: markOf(5) });
  assert.deepEqual([fieldsOf(reply, "match", "failed"), a.readies.some(({ install }) => install)], [[5, false], false]);
});

Deno.test("an installed snapshot restarts the log, with its members and its identity", () => {
  const a = new PlayedNode("", { identity: "", log: EMPTY_LOG, applied: 0 });
  const [snapshot, newer] = [markOf(9), markOf(12, 1, "abcd")];
  a.hear("b", "snapshot announce", { snapshot });
  assert.deepEqual([a.readies.at(-1)!.install, a.raft.leader], [{ from: "b", snapshot }, "b"]);
  assert.deepEqual(fieldsOf(a.hear("b", "heartbeat"), "installing", "installingTerm"), [9, 1]);
  a.hear("b", "snapshot announce", { snapshot });
  assert.equal(a.raft.newerSnapshot, undefined);
  a.hear("b", "snapshot announce", { snapshot: newer });
  assert.deepEqual(a.raft.newerSnapshot, { from: "b", snapshot: newer });
  assert.deepEqual([a.raft.mayInstall(snapshot), a.output()], [true, []]);
  a.raft.installInstead(newer);
  assert.deepEqual([a.raft.newerSnapshot, a.readies.filter(({ install }) => install).length], [undefined, 1]);
  a.raft.snapshotInstalled(newer);
  assert.deepEqual(replyOf(a).slice(0, 3), ["snapshot reply", 12, false]);
  const { restartLogAt, membership, identity } = a.readies.findLast(({ ticket }) => ticket > 0)!;
  assert.deepEqual([restartLogAt, membership, identity], [{ index: 12, term: 1 }, newer.membership, "x"]);
  const stale = a.hear("b", "append", { prevIndex: 2, prevTerm: 1 });
  assert.deepEqual(fieldsOf(stale, "match"), [12]);
  a.ticksTo("pre-vote");
});

Deno.test("entries that arrive during an installation are kept, and those after the snapshot are applied later", () => {
  const a = new PlayedNode();
  a.appliesAtOnce = false;
  append(a, 4, 4).hear("b", "snapshot announce", { snapshot: markOf(6) });
  a.raft.mayInstall(markOf(6));
  append(a, 7, 5).raft.snapshotInstalled(markOf(6));
  const { applied, commit, lastIndex, applyingBytes } = a.raft.status();
  assert.deepEqual([applied, commit, lastIndex, applyingBytes], [6, 6, 7, 0]);
  append(a, 7, 7);
  assert.deepEqual([a.applied.map(({ index }) => index), a.raft.status().applyingBytes], [[4, 7], 32]);
  assert.ok(a.readies.every(({ restartLogAt, membership }) => !restartLogAt && !membership));
});

Deno.test("a node does not campaign during an installation, and tells the leader if it fails or is not needed", () => {
  const snapshot = markOf(5);
  const a = new PlayedNode();
  a.hear("b", "snapshot announce", { snapshot });
  a.raft.mayInstall(snapshot);
  a.tick(120);
  assert.equal(a.raft.role, "follower");
  a.follow("b").raft.snapshotFailed();
  assert.deepEqual(replyOf(a), ["snapshot reply", 3, true]);
  assert.equal(a.raft.mayInstall(snapshot), false);
  a.hear("b", "snapshot announce", { snapshot });
  assert.equal(append(a, 5, 5).applied.length, 2);
  assert.deepEqual([a.raft.mayInstall(snapshot), replyOf(a)], [false, ["snapshot reply", 5, false]]);
  a.ticksTo("pre-vote");
  a.raft.snapshotFailed();
  assert.equal(routes(a.output()), "pre-vote b, pre-vote c");
});

Deno.test("a log is compacted up to the trailing entries, in steps of an eighth of them or up to the snapshot", () => {
  const a = append(new PlayedNode("abc", limits({ trailingEntries: 32 })), 20, 20);
  const cutAt = (last: number) => {
    append(a, last, last).readies.length = 0;
    a.tick(1);
    return a.readies.at(-1)?.cutThrough ?? 0;
  };
  a.raft.snapshotTaken(markOf(10));
  a.raft.snapshotTaken(markOf(10), 10);
  assert.deepEqual([32, 35, 36, 39, 40, 41, 42, 50].map(cutAt), [0, 0, 4, 0, 8, 0, 10, 0]);
  const b = append(new PlayedNode(), 9, 9);
  b.raft.snapshotTaken(markOf(9), 5);
  assert.equal(b.raft.takeReady().cutThrough, 5);
});

Deno.test("a failed read of entries to apply is repeated at the next tick", () => {
  const a = new PlayedNode("abc", { applied: 1 });
  a.perform();
  a.raft.fetched(a.fetches.pop()!, []);
  a.perform();
  assert.equal(a.fetches.length, 0);
  a.tick(1);
  assert.deepEqual(a.fetches.map(({ from, to }) => [from, to]), [[2, 3]]);
});

Deno.test("no more entries are released once the limit is being applied, and the cache is released on request", () => {
  const a = new PlayedNode("abc", limits({ applyBytes: 32 }));
  a.appliesAtOnce = false;
  assert.equal(append(a, 5, 5).applied.length, 1);
  a.raft.forgetCached();
  assert.equal(a.raft.status().cachedBytes, 32);
  const small = append(new PlayedNode("abc", limits({ cacheBytes: 64 })), 9, 3);
  small.hear("b", "heartbeat", { commit: 9, commitTerm: 1 });
  assert.equal(small.raft.status().cachedBytes, 64);
});

Deno.test("a follower that applies slowly evicts committed entries, and reads them back", () => {
  const a = new PlayedNode("abc", limits({ cacheBytes: 64, applyBytes: 32 }));
  a.appliesAtOnce = false;
  append(a, 50, 50).hear("b", "heartbeat", { commit: 50, commitTerm: 1 });
  assert.equal(a.raft.status().cachedBytes, 128);
  a.raft.applied(4);
  a.perform();
  assert.deepEqual(a.fetches.map(({ from, to }) => [from, to]), [[5, 46]]);
});

Deno.test("a follower reports its disk and its room to the leader", () => {
  const a = new PlayedNode();
  const room = { bytes: 1, margin: 2, index: 3 };
  a.raft.setRoom(room);
  a.raft.setDisk("low");
  assert.deepEqual(fieldsOf(a.hear("b", "heartbeat"), "room", "disk", "applied"), [room, "low", 3]);
});

Deno.test("an uncommitted removal takes effect, leaves the node a candidate, and is reported when it is taken back", () => {
  const a = new PlayedNode().follow("b");
  const removal = { kind: "membership", index: 4, term: 1, membership: membersOf("bc") };
  const changes = () => a.readies.flatMap(({ membership }) => membership?.index ?? []);
  a.hear("b", "append", { prevIndex: 3, prevTerm: 1, entries: [removal] });
  assert.deepEqual([changes(), a.raft.isBeingRemoved, a.ticksTo("pre-vote")], [[4], true, 120]);
  a.hear("c", "append", { term: 2, prevIndex: 3, prevTerm: 1, entries: [{ kind: "no-op", index: 4, term: 2 }] });
  assert.deepEqual([changes(), a.raft.isBeingRemoved], [[4, 1], false]);
});
