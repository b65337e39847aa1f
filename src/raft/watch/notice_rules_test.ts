/** The rules of the notices, without a cluster. */
import assert from "node:assert/strict";
import { presence } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import type { Presence } from "../members/mod.ts";
import { Notices } from "./notices.ts";

function setUp(self: Partial<Presence> = {}) {
  const [clock, log] = [new VirtualClock(), new RecordingLog()];
  const member = { nodeId: "a", removedAt: 0 };
  const directory = { member, updateMember: (changes: object): unknown => Object.assign(member, changes) };
  const notices = new Notices({
    ...{ clock, log, clusterId: "t", directory: directory as never, isMember: (id) => id === "b" },
    self: () => presence("a", self),
    confirm: (boot) => Promise.resolve(log.lines.push(`confirm ${boot}`)),
    checkLeader: () => log.lines.push("check"),
    die: (reason, code = 1) => log.lines.push(`exit ${code} ${reason}`),
  });
  return { clock, lines: log.lines, directory, notices };
}

Deno.test("of two processes with one id the younger exits, or that with the higher boot id if they began together", async () => {
  const outcome = (age: number, boot: string) => {
    const { notices, lines } = setUp({ age: 1000, boot: "5" });
    notices.heard(presence("a", { age, boot }), true);
    return lines.join().slice(0, 4);
  };
  assert.deepEqual([outcome(1201, "6"), outcome(1200, "6")], ["exit", "ERR "]);
  assert.deepEqual([outcome(799, "4"), outcome(800, "4")], ["ERR ", "exit"]);
  const { clock, notices, lines } = setUp();
  for (const boot of ["1", "2", "3"]) {
    notices.heard(presence("a", { age: 1000, boot }), false);
    if (boot === "2") await clock.settle();
  }
  assert.deepEqual(lines, ["confirm 1", "confirm 3"]);
});

Deno.test("a non-member can be added for a minute, if it is among the last thousand", async () => {
  const { clock, notices } = setUp();
  for (const id of ["b", "x", "y"]) notices.heard(presence(id), false);
  assert.equal(notices.contacted("b"), undefined);
  for (let i = 0; i < 999; i++) notices.heard(presence(`${i}`), false);
  await clock.advance(59_999);
  assert.deepEqual([notices.contacted("x"), notices.contacted("y")], [undefined, "y0"]);
  await clock.advance(1);
  assert.equal(notices.contacted("y"), undefined);
});

Deno.test("the core's notices are logged with their node, and recurring ones once", () => {
  const { notices, lines } = setUp();
  for (let i = 0; i < 2; i++) {
    notices.dropped("noise");
    notices.membership({ index: 1, membership: { members: [{ id: "a", incarnation: "", voter: false }] } });
    notices.membership({ index: 0, membership: { members: [] } });
    for (const ours of ["", "1"]) notices.fromCore({ kind: "other identity", peer: "b", theirs: "2", ours });
  }
  notices.fromCore({ kind: "other incarnation", peer: "b", incarnation: "b1" });
  notices.fromCore({ kind: "check leader", leader: "b" });
  notices.fromCore({ kind: "transfer aborted", target: "b" });
  notices.fromCore({ kind: "learner too slow", peer: "b" });
  for (const peer of ["a", "b"]) notices.fromCore({ kind: "log lost", peer, last: 1, acknowledged: 2 });
  for (const theirs of ["", "a", "b"]) notices.fromCore({ kind: "other founders", peer: "b", theirs, ours: "a" });
  const lost = "the log ends at entry 1 although entry 2 had been acknowledged: the disk went back in time";
  assert.deepEqual(lines, [
    "WRN dropped a message: noise",
    "INF cluster members: a (learner)",
    'ERR node "b" belongs to another cluster with the ID "t" (identity 2, ours is 1), which is younger: it has to stop',
    'WRN node "b" comes with an empty cluster log; it has to join again',
    "check",
    'WRN leadership could not be handed to node "b"',
    'WRN node "b" does not catch up, and stays without a vote for now',
    `ERR ${lost}; this node does not vote before it has caught up`,
    `ERR node "b": ${lost}`,
    'exit 1 the cluster peers of node "b" are b, those of this node are a: give the same list to all nodes',
  ]);
});

Deno.test("a removed node exits once and without an error after 50 ms, also on a full disk", async () => {
  const exit = "exit 0 this node was removed from the cluster";
  const { clock, notices, lines, directory } = setUp();
  for (const index of [1, 2]) notices.fromCore({ kind: "removed", index });
  assert.deepEqual([directory.member.removedAt, clock.nextAt], [1, 50]);
  await clock.advance(50);
  directory.member.removedAt = 0;
  directory.updateMember = () => assert.fail(new FileFailed("full", "member", "no space"));
  notices.fromCore({ kind: "removed", index: 3 });
  await clock.advance(50);
  assert.deepEqual(lines, [exit, "WRN Cannot record that this node was removed: no space", exit]);
});
