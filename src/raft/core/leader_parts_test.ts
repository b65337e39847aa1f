/** The leader's decisions about single members, without a cluster. */
import assert from "node:assert/strict";
import { stateOf, summaryOf } from "../../../tests/support/raft/core_nodes.ts";
import type { Membership } from "./membership.ts";
import { MembershipChanges } from "./membership_changes.ts";
import type { AppendRefusal } from "./messages.ts";
import { Progress } from "./progress.ts";
import { goBack } from "./replication.ts";
import { Transfer } from "./transfer.ts";

/** Leader a with the voters b and c and the learner d, which have all responded. */
function setUp() {
  const members = ["a", "b", "c", "d"].map((id) => ({ id, incarnation: `${id}0`, voter: id !== "d" }));
  const log = { ...summaryOf(1, 1, 2, 2, 4, 4), commit: 1, memberships: [{ index: 1, membership: { members } }] };
  const state = stateOf({ log });
  const [b, c, d] = members.slice(1).map((member) =>
    Object.assign(new Progress(member, 7, 0, state.limits), { heard: true })
  ) as [Progress, Progress, Progress];
  const peers = new Map([b, c, d].map((peer) => [peer.id, peer]));
  const changed: string[] = [];
  const changeMembership = ({ members }: Membership) => {
    changed.push(members.map(({ incarnation, voter }) => voter ? incarnation : `(${incarnation})`).join(" "));
    return { kind: "appended", index: 7, term: 4 } as const;
  };
  const changes = new MembershipChanges(state, { peers, termCommitted: true, transferring: false, changeMembership });
  const notices = () => state.outbox.take(state.log, []).notices;
  return { state, b, c, d, changes, changed, notices, transfer: new Transfer(state, peers) };
}

Deno.test("after a refusal the leader probes behind the last entry that both logs may share", () => {
  const next = (conflictTerm: number, conflictIndex: number, prevIndex = 6) => {
    const { state, b } = setUp();
    const lastIndex = conflictTerm === 0 ? conflictIndex - 1 : 9;
    goBack(
      state,
      b,
      { sequence: 1, comparison: 0, prevIndex, conflictTerm, conflictIndex, lastIndex } as AppendRefusal,
    );
    return b.next;
  };
  assert.deepEqual([next(0, 4), next(2, 3), next(1, 1), next(3, 4), next(3, 6), next(5, 6)], [4, 5, 3, 4, 5, 6]);
  assert.equal(next(0, 2, 5), 7, "the refusal of an earlier probe");
});

Deno.test("a refusal of acknowledged entries is a loss only if the append was sent after the acknowledgement", () => {
  const refuse = (sequence: number, lastIndex: number, comparison = 0) => {
    const { state, b, notices } = setUp();
    b.sequence = 3;
    b.accepted(4);
    const conflict = { prevIndex: 4, conflictTerm: 0, conflictIndex: lastIndex + 1 };
    goBack(state, b, { sequence, comparison, lastIndex, ...conflict } as AppendRefusal);
    return [b.state, b.match, b.lost, notices().length];
  };
  assert.deepEqual([refuse(3, 3), refuse(4, 3)], [["replicate", 4, 0, 0], ["probe", 3, 4, 1]]);
  assert.deepEqual([refuse(0, 4, 9), refuse(0, 3, 9)], [["probe", 4, 0, 0], ["probe", 3, 0, 1]]);
});

Deno.test("a transfer prefers a healthy disk, then the follower that has kept up longest, then the longest log", () => {
  const target = (ofB: Partial<Progress>, ofC: Partial<Progress>) => {
    const { b, c, transfer } = setUp();
    Object.assign(b, ofB);
    Object.assign(c, ofC);
    const result = transfer.start(undefined);
    return result.kind === "started" ? result.target : result.reason;
  };
  const steady = (steadySince: number) => ({ state: "replicate", steadySince }) as const;
  const pairs: [Partial<Progress>, Partial<Progress>][] = [
    [{}, { ...steady(1), reportedDisk: "slow" }],
    [steady(1), { match: 5 }],
    [steady(1), steady(2)],
    [{ match: 2 }, { match: 1 }],
  ];
  for (const [better, worse] of pairs) assert.deepEqual([target(better, worse), target(worse, better)], ["b", "c"]);
  assert.deepEqual([target({}, {}), target(steady(1), steady(1))], ["b", "b"]);
  for (const out of [{ heard: false }, { contact: -10 }]) assert.equal(target(out, { isSpared: true }), "nobody there");
});

Deno.test("the target of a transfer is asked once per heartbeat when it has all entries, until the timeout", () => {
  const { state, b, transfer, notices } = setUp();
  for (const id of ["a", "d", "x"]) assert.deepEqual(transfer.start(id), { kind: "refused", reason: "no such voter" });
  const asked: number[] = [];
  for (transfer.start("b"); !transfer.tick(); state.now++) {
    if (state.now === 14) b.match = 6;
    transfer.start("b");
    if (state.outbox.takeMessages().length > 0) asked.push(state.now);
  }
  assert.deepEqual([asked, state.now, transfer.tick()], [[14, 16, 18], 20, false]);
  assert.deepEqual(notices(), [{ kind: "transfer aborted", target: "b" }]);
});

Deno.test("a learner is promoted after a short round, and rests after ten long ones", () => {
  const { state, d, changes, changed, notices } = setUp();
  const advance = (ticks: number, match = 6) => {
    d.contact = state.now += ticks;
    d.match = match;
    changes.learnerAdvanced(d);
  };
  advance(0, 5);
  for (let round = 1; round < 10; round++) advance(20);
  assert.deepEqual(notices(), []);
  advance(20);
  assert.deepEqual(notices(), [{ kind: "learner too slow", peer: "d" }]);
  advance(19);
  assert.deepEqual(changed, []);
  advance(1);
  assert.deepEqual(changed, ["a0 b0 c0 d0"]);
});

Deno.test("a voter is removed only if the rest has a live quorum with disk space, or by force", () => {
  const remove = (ofC: Partial<Progress>, id = "b", force = false) => {
    const { c, changes } = setUp();
    Object.assign(c, ofC);
    const result = changes.request({ kind: "remove", id, force });
    return "reason" in result ? result.reason : result.kind;
  };
  for (const unfit of [{ heard: false }, { contact: -10 }, { isSpared: true }, { reportedDisk: "low" }] as const) {
    assert.deepEqual([remove(unfit), remove(unfit, "b", true)], ["quorum at risk", "appended"]);
  }
  assert.deepEqual([remove({ contact: -9 }), remove({ reportedDisk: "low", isReviewed: true })], [
    "appended",
    "appended",
  ]);
  assert.equal(remove({}, "x"), "unchanged");
});

Deno.test("a member is tight below sixteen windows of room, and paused at a full window", () => {
  const { state: { limits }, b } = setUp();
  const isTight = (bytes: number) => (b.room = { bytes, margin: 0, index: 0 }, b.isTight);
  assert.deepEqual([isTight(16 * limits.windowBytes), isTight(16 * limits.windowBytes - 1)], [false, true]);
  b.accepted(0);
  b.sent([{ kind: "facts", index: 1, term: 1, payload: new Uint8Array(limits.windowBytes - 64) }], 0);
  assert.equal(b.paused, false);
  b.sent([{ kind: "no-op", index: 2, term: 1 }], 0);
  assert.equal(b.paused, true);
});
