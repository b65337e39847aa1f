/** What a leader sends and when, and how its leadership ends. */
import assert from "node:assert/strict";
import { limits } from "../../../tests/support/raft/core_nodes.ts";
import { fieldsOf, markOf, PlayedNode, routes } from "../../../tests/support/raft/played_peers.ts";

const peerOf = (node: PlayedNode, id: string) => node.raft.peers.find((peer) => peer.id === id)!;

/** Lets time pass, in which the members `replying` reply to each heartbeat. */
function live(node: PlayedNode, ticks: number, replying = "bc"): void {
  for (let i = 0; i < ticks; i++) {
    node.tick(1);
    for (const message of node.take()) {
      if (message.kind !== "heartbeat" || !replying.includes(message.to)) continue;
      node.hear(message.to, "heartbeat reply", { round: message.round, sentAt: message.sentAt });
    }
  }
}

Deno.test("a new leader sends heartbeats at once and at each interval, and steps down a lease after its last quorum", () => {
  const a = new PlayedNode().campaign();
  const sent = a.hear("b", "vote reply", { reason: "granted", forTerm: 2 });
  assert.equal(routes(sent), "heartbeat b, heartbeat c, append b, append c");
  assert.deepEqual([a.ticksTo("heartbeat"), a.ticksTo("heartbeat"), peerOf(a, "b").sentRound], [12, 12, 3]);
  assert.deepEqual([a.raft.leading, a.raft.hasUncommitted, a.raft.hasEntriesInFlight], [false, true, true]);
  a.hear("b", "append reply", { match: 4 });
  assert.deepEqual([a.raft.hasUncommitted, a.raft.hasEntriesInFlight], [false, false]);
  assert.equal(a.ticksUntil(() => a.raft.role === "follower"), 50);
});

Deno.test("each kind of reply shows that a member is alive, but not one from another incarnation", () => {
  const replies = [["append reply", { match: 0 }], ["append refusal", {}], ["heartbeat reply", {}], ["snapshot reply", {
    failed: true,
  }]] as const;
  for (const [kind, fields] of replies) {
    const a = new PlayedNode().lead("");
    a.tick(5);
    a.hear("b", kind, { ...fields, disk: "slow" });
    a.hear("c", kind, { ...fields, incarnation: "c1" });
    const { peers } = a.raft.status();
    assert.deepEqual(peers.map(({ silentTicks }) => silentTicks), [0, 5]);
    assert.equal(peers[0]!.disk, kind === "snapshot reply" ? "ok" : "slow");
    assert.deepEqual(a.notices, [{ kind: "other incarnation", peer: "c", incarnation: "c1" }]);
  }
});

Deno.test("a slow entry keeps a leader in office for a while, and a stall voids its lease and brings heartbeats", () => {
  const slow = new PlayedNode().lead();
  slow.raft.appliedSlowly(10, slow.now);
  assert.equal(slow.ticksUntil(() => slow.raft.role === "follower"), 130);
  const a = new PlayedNode().lead();
  live(a, 61);
  a.tick(5);
  assert.ok(a.raft.leaseUntil > a.now);
  a.raft.stall();
  assert.deepEqual([a.raft.leaseUntil, a.ticksTo("heartbeat")], [0, 1]);
  assert.equal(a.ticksUntil(() => a.raft.role === "follower"), 49);
});

Deno.test("a leader that leaves says goodbye, fails its reads, and passes on an earlier lease", () => {
  const a = new PlayedNode().campaign();
  a.hear("b", "vote reply", { reason: "granted", forTerm: 2, guardTicks: 99 });
  a.raft.read();
  a.raft.leave();
  assert.deepEqual(fieldsOf(a.output(), "kind", "guardTicks"), ["goodbye", 99, "goodbye", 99]);
  assert.deepEqual([a.raft.leader, a.readies.at(-1)!.reads], ["", [{ read: 1, index: undefined }]]);
  assert.deepEqual(fieldsOf(a.hear("b", "pre-vote", { lastTerm: 2, lastIndex: 4 }), "guardTicks"), [99]);
  a.raft.read();
  assert.deepEqual([a.raft.confirmRound("b", "b0", 2, 1), a.raft.takeReady().reads], [[], [{
    read: 2,
    index: undefined,
  }]]);
});

Deno.test("a late vote of the previous leader ends the wait for its lease", () => {
  for (const [fields, hasLease] of [[{}, true], [{ reason: "voted" }, false], [{ forTerm: 1 }, false]] as const) {
    const a = new PlayedNode().follow("c").campaign();
    a.hear("b", "vote reply", { reason: "granted", forTerm: 2, guardTicks: 40, guardLeader: "c" });
    a.hear("c", "vote reply", { reason: "granted", forTerm: 2, ...fields });
    a.hear("b", "heartbeat reply", { sentAt: a.now });
    assert.equal(a.raft.leaseUntil, hasLease ? a.now + 45 : 0);
  }
});

Deno.test("an idle follower learns the commit index at the commit interval, or at once before a long entry", () => {
  const a = new PlayedNode().lead();
  a.tick(1);
  a.add("b");
  assert.deepEqual([a.ticksTo("append"), fieldsOf(a.take(), "commit")], [3, [5, 5]]);
  a.tick(6);
  assert.equal(routes(a.take()), "");
  a.add("b").raft.announceCommit();
  assert.deepEqual(fieldsOf(a.output(), "to", "commit"), ["b", 6, "c", 6]);
  a.raft.announceCommit();
  assert.deepEqual([a.raft.catchUp("b"), a.output()], [false, []]);
  a.raft.propose("facts", [new Uint8Array(0)]);
  a.raft.announceCommit();
  assert.equal(a.raft.takeMessages().length, 2);
});

Deno.test("a member that is silent for a lease gets no entries until it replies, and one that is stuck is probed", () => {
  const a = new PlayedNode().lead();
  live(a, 49, "b");
  assert.deepEqual([peerOf(a, "c").state, a.raft.livePeers.length], ["replicate", 2]);
  a.tick(1);
  a.add("");
  assert.deepEqual([peerOf(a, "c").state, routes(a.take())], ["probe", "append b"]);
  assert.equal(routes(a.hear("c", "heartbeat reply", { round: 5 })), "append c");
  assert.equal(routes(a.hear("b", "heartbeat reply")), "append b", "its match has not moved");
  a.add("").hear("b", "append reply", { match: 5 });
  assert.deepEqual([routes(a.hear("b", "heartbeat reply")), routes(a.hear("b", "heartbeat reply"))], ["", "append b"]);
  a.hear("b", "append reply", { match: 6 });
  for (let i = 0; i < 2; i++) assert.equal(routes(a.hear("b", "heartbeat reply")), "");
});

Deno.test("proposals may reach the limit of uncommitted bytes exactly", () => {
  const a = new PlayedNode("abc", limits({ uncommittedBytes: 100 })).lead().add("", 8);
  const propose = (bytes: number) => a.raft.propose("facts", [new Uint8Array(bytes)]).kind;
  assert.deepEqual([propose(61), propose(60), a.raft.status().uncommittedBytes], ["refused", "accepted", 132]);
  a.hear("b", "append reply", { match: 5 });
  assert.equal(a.raft.status().uncommittedBytes, 92);
});

Deno.test("the load is light up to three uncommitted entries and 16 KiB", () => {
  const isLight = (...sizes: number[]) =>
    sizes.reduce((a, size) => a.add("", size), new PlayedNode().lead()).raft.isLightlyLoadedLeader;
  assert.deepEqual([isLight(0, 0, 0), isLight(0, 0, 0, 0), isLight(16_352), isLight(16_353)], [
    true,
    false,
    true,
    false,
  ]);
});

Deno.test("a transfer voids the lease and refuses proposals, and the target is asked when it has caught up", () => {
  const a = new PlayedNode().lead();
  live(a, 60);
  a.add("b").raft.transfer("c");
  assert.deepEqual([a.raft.isTransferring, a.raft.leaseUntil], [true, 0]);
  const refusal = { kind: "refused", reason: "transferring" };
  assert.deepEqual(a.raft.propose("facts", []), refusal);
  assert.deepEqual(a.raft.changeMembership({ kind: "add", id: "d", incarnation: "d0" }), refusal);
  assert.equal(routes(a.hear("c", "append reply", { match: 5 })), "timeout now c");
  assert.equal(a.ticksTo("timeout now"), 12);
  a.take();
  a.raft.transfer("b");
  assert.equal(routes(a.output()), "timeout now b");
  live(a, 119);
  a.tick(1);
  assert.deepEqual([a.raft.isTransferring, a.raft.leaseUntil], [false, 0]);
});

Deno.test("a leader with a full disk hands over, and tries again after an election timeout", () => {
  const a = new PlayedNode().lead();
  a.raft.setDisk("full");
  assert.equal(routes(a.output()), "timeout now b");
  const alone = new PlayedNode().lead("");
  alone.raft.setDisk("full");
  live(alone, 119);
  assert.equal(alone.raft.isTransferring, false);
  live(alone, 1);
  assert.equal(alone.raft.isTransferring, true);
});

Deno.test("the target of a transfer is told to buffer at once, unless it does already", () => {
  const a = new PlayedNode().lead();
  assert.equal(a.raft.prepareTransfer("c"), false);
  live(a, 511);
  assert.equal(a.raft.prepareTransfer("c"), false);
  live(a, 1);
  assert.deepEqual([a.raft.prepareTransfer("b"), a.output()], [false, []]);
  assert.deepEqual([a.raft.prepareTransfer("c"), fieldsOf(a.output(), "successor")], [true, ["", ""]]);
});

Deno.test("a removed member is told once its removal is committed, and no other change is accepted until then", () => {
  const remove = { kind: "remove", id: "c", force: false } as const;
  const early = new PlayedNode().lead("").raft.changeMembership({ ...remove, force: true });
  assert.deepEqual(early, { kind: "refused", reason: "term not committed" });
  const a = new PlayedNode().lead();
  assert.deepEqual(a.raft.changeMembership(remove), { kind: "appended", index: 5, term: 2 });
  assert.deepEqual([routes(a.output()), a.readies.at(-1)!.membership?.index, a.raft.voters], ["append b", 5, 2]);
  const add = () => a.raft.changeMembership({ kind: "add", id: "d", incarnation: "d0" });
  assert.deepEqual([add(), a.raft.isBeingRemoved], [{ kind: "refused", reason: "change pending" }, false]);
  const told = a.hear("b", "append reply", { match: 5 });
  assert.deepEqual(fieldsOf(told, "kind", "expected", "index"), ["removed", "c0", 5]);
  add();
  assert.equal(routes(a.hear("b", "append reply", { match: 6 })), "");
});

Deno.test("a leader that has removed itself announces the commit, hands over and steps down", () => {
  const a = new PlayedNode().lead();
  a.raft.changeMembership({ kind: "remove", id: "a", force: false });
  a.hear("b", "append reply", { match: 5 });
  assert.deepEqual([a.raft.isBeingRemoved, a.raft.role], [true, "leader"]);
  const sent = a.hear("c", "append reply", { match: 5 });
  assert.equal(routes(sent), "append b, append c, goodbye b, goodbye c, timeout now b");
  assert.deepEqual([a.raft.isBeingRemoved, a.raft.role, a.notices], [false, "follower", [{
    kind: "removed",
    index: 5,
  }]]);
  a.tick(300);
  assert.deepEqual(a.take(), []);
});

Deno.test("a member that returns as another incarnation starts again as a learner", () => {
  const a = new PlayedNode().lead();
  const add = (id: string, incarnation: string) =>
    Object.values(a.raft.changeMembership({ kind: "add", id, incarnation }));
  assert.deepEqual([add("c", ""), add("c", "c0")], [["unchanged"], ["unchanged"]]);
  for (const id of ["", "a"]) assert.deepEqual(add(id, "new"), ["refused", "invalid node ID"]);
  add("c", "c1");
  assert.deepEqual([peerOf(a, "c").match, peerOf(a, "c").voter], [0, false]);
  assert.deepEqual(fieldsOf(a.hear("b", "append reply", { match: 5 }), "kind", "expected"), ["removed", "c0"]);
  a.hear("c", "append reply", { match: 5, incarnation: "c1" });
  assert.deepEqual([peerOf(a, "c").match, peerOf(a, "c").voter], [5, true]);
  const sole = new PlayedNode("a");
  sole.tick(3);
  assert.deepEqual(sole.raft.changeMembership({ kind: "remove", id: "a", force: true }), {
    kind: "refused",
    reason: "last voter",
  });
});

Deno.test("a snapshot that a member installs proves the commit of the leader's entry of the same term", () => {
  const a = new PlayedNode().lead().add("").add("");
  const commitAfter = (installing: number, installingTerm: number) => {
    a.hear("b", "heartbeat reply", { installing, installingTerm });
    return a.raft.status().commit;
  };
  assert.deepEqual([commitAfter(5, 1), commitAfter(5, 2)], [4, 5]);
});

Deno.test("a snapshot is announced at each election timeout until it is installed, and a newer one after a failure", () => {
  const a = new PlayedNode("abc", limits({ trailingEntries: 0 })).lead("b");
  a.raft.snapshotTaken(markOf(4, 2));
  const refusal = { prevIndex: 3, conflictTerm: 0, conflictIndex: 1, lastIndex: 0 };
  assert.equal(routes(a.hear("c", "append refusal", refusal)), "snapshot announce c");
  a.add("b").raft.snapshotTaken(markOf(5, 2));
  for (const [failed, index] of [[false, 4], [true, 5]] as const) {
    if (failed) a.hear("c", "snapshot reply", { failed, match: 4 });
    live(a, 119);
    assert.deepEqual([a.ticksTo("snapshot announce"), peerOf(a, "c").announced?.index], [1, index]);
  }
  a.hear("c", "snapshot reply", { failed: false, match: 5 });
  assert.deepEqual([peerOf(a, "c").state, peerOf(a, "c").hasReportedRoom], ["replicate", false]);
});

Deno.test("a leader retains entries for a member within twice the trailing entries, unless either lacks space", () => {
  const baseAfter = (entries: number, change: (a: PlayedNode) => unknown = () => {}) => {
    const a = new PlayedNode("abc", limits({ trailingEntries: 2 })).lead();
    for (let i = 0; i < entries; i++) a.add("b");
    change(a);
    a.raft.snapshotTaken(markOf(4 + entries, 2), 4 + entries);
    return a.raft.status().baseIndex;
  };
  assert.deepEqual([baseAfter(4), baseAfter(5)], [4, 9]);
  assert.equal(baseAfter(4, (a) => a.raft.setDisk("low")), 8);
  assert.equal(baseAfter(4, (a) => a.raft.spare(["c"])), 8);
  assert.equal(baseAfter(4, (a) => live(a, 120, "b")), 8);
});

Deno.test("a member's room is reviewed once it has reported it, and a spared member gets no entries", () => {
  const a = new PlayedNode().lead();
  const room = { bytes: 1, margin: 0, index: 4 };
  a.hear("b", "heartbeat reply", { room });
  a.raft.spare(["c"]);
  assert.deepEqual(a.raft.peers.map((peer) => [peer.room, peer.isReviewed]), [[room, true], [undefined, false]]);
  assert.equal(routes(a.add("").take()), "append b");
  a.raft.spare([]);
  assert.equal(routes(a.output()), "append c");
});

Deno.test("a failed or stale read from disk sends no entries, and is repeated after a heartbeat reply", () => {
  const a = new PlayedNode().lead("b");
  a.hear("c", "append reply", { match: 1 });
  const fetched = (...entries: [number, number][]) => {
    a.raft.fetched(a.fetches.pop()!, entries.map(([index, term]) => ({ kind: "no-op", index, term })));
    return routes(a.output());
  };
  assert.deepEqual([a.fetches[0]!.from, a.fetches[0]!.to, fetched([3, 1]), fetched([2, 2])], [2, 3, "", ""]);
  assert.deepEqual([fetched(), a.fetches, peerOf(a, "c").state], ["", [], "probe"]);
  assert.equal(routes(a.hear("c", "heartbeat reply", { round: 2 })), "append c");
  a.hear("c", "append reply", { match: 1 });
  assert.equal(fetched([2, 1], [3, 1]), "append c, append c");
});

Deno.test("a read round goes to the follower that has replied first to the newest heartbeats", () => {
  const a = new PlayedNode().lead();
  a.tick(12);
  const askedAfter = (...replies: [string, number][]) => {
    for (const [id, round] of replies) a.hear(id, "heartbeat reply", { round });
    const read = a.raft.read();
    const { round, voters } = a.raft.startReadRound(() => true)!;
    assert.deepEqual(a.raft.confirmRound(voters[0]!, `${voters[0]}0`, 2, round), [{ read, index: 4 }]);
    return voters;
  };
  assert.deepEqual([askedAfter(["b", 1]), askedAfter(["c", 2], ["b", 2]), askedAfter(["b", 1])], [["b"], ["c"], ["c"]]);
  assert.equal(a.raft.startReadRound(() => true), undefined);
});

Deno.test("a read that is in its round fails with the leadership", () => {
  const a = new PlayedNode().lead();
  a.raft.read();
  assert.equal(routes(a.output()), "heartbeat b, heartbeat c");
  a.hear("b", "heartbeat", { term: 3 });
  assert.deepEqual(a.readies.flatMap(({ reads }) => reads), [{ read: 1, index: undefined }]);
});

Deno.test("a sole voter renews its lease at each tick, and confirms a read without a reply", () => {
  const a = new PlayedNode("a");
  a.tick(70);
  assert.deepEqual([a.raft.leaseUntil, a.raft.quorum], [115, 1]);
  a.raft.read();
  a.perform();
  assert.deepEqual(a.readies.at(-1)!.reads, [{ read: 1, index: 4 }]);
});

Deno.test("a learner that has caught up before the term is committed is promoted at the next tick or reply", () => {
  for (const next of [(a: PlayedNode) => a.tick(1), (a: PlayedNode) => a.hear("d", "heartbeat reply")]) {
    const a = new PlayedNode("abcD").lead("db");
    assert.deepEqual([a.raft.voters, (next(a), a.raft.voters)], [3, 4]);
  }
});

Deno.test("a new leader yields to the named successor within 500 ticks of its naming, and only once", () => {
  for (const [successor, age, yields] of [["c", 499, true], ["c", 500, false], ["a", 200, false]] as const) {
    const a = new PlayedNode().follow("b");
    a.hear("b", "heartbeat", { successor });
    const named = a.now;
    a.lead();
    live(a, named + age - a.now);
    assert.deepEqual([a.raft.yield(), a.raft.yield()], [yields, false]);
    assert.deepEqual(fieldsOf(a.output(), "to", "unfinished"), yields ? ["c", true] : []);
  }
});
