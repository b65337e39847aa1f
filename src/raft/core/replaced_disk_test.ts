import assert from "node:assert/strict";
import { bytes, form, make, type Node, settle, summaryOf } from "../../../tests/support/raft/core_nodes.ts";
import type { Message } from "./messages.ts";

/** Returns node c restored from a backup, with entries up to `terms.length`, of which `commit` are committed. */
function restored(identity: string, commit: number, ...terms: number[]): Node {
  const log = { ...summaryOf(...terms), commit, identityIndex: 1, identityInLog: identity };
  return make("c", { founders: ["a", "b", "c"], identity, log, hardState: { term: terms.at(-1)!, vote: "" } });
}

Deno.test("a heartbeat does not commit the stale entries of a rolled-back disk", () => {
  const c = restored("x", 1, 1, 1, 1, 1);
  const header = {
    from: "a",
    incarnation: "a0",
    to: "c",
    expected: "c0",
    identity: "x",
    founders: "",
    term: 3,
  } as const;
  // Before the restore, this node had acknowledged entries 2 to 4 of term 2.
  c.raft.step({ kind: "heartbeat", ...header, commit: 4, commitTerm: 2, round: 1, sentAt: 0, successor: "" });
  c.perform();
  assert.equal(c.raft.status().commit, 1);
  assert.ok(c.raft.distrustsLog, "it may have voted for somebody since");
  const refusal = c.take().find((message) => message.kind === "append refusal");
  assert(refusal?.kind === "append refusal" && refusal.comparison > 0);
  assert.equal(refusal.lastIndex, 1, "the leader may count no entry after its commit index");
});

Deno.test("a leader brings a member up to date whose old disk holds other entries in the same places", () => {
  const [a, b, c] = form(["a", "b", "c"]) as [Node, Node, Node];
  const shared = a.raft.status().lastIndex;
  a.raft.transfer("b");
  settle(a, b, c);
  assert.equal(b.raft.role, "leader");
  for (let i = 1; i <= 3; i++) b.raft.propose("operations", [bytes(i)]);
  settle(a, b, c);
  const { commit, lastIndex } = b.raft.status();
  assert.deepEqual([commit, lastIndex], [shared + 4, shared + 4]);
  // Its backup has entries of the first term that never reached a quorum.
  const old = restored(a.raft.identity, shared, ...Array(lastIndex).fill(1));
  for (let i = 0; i < 8; i++) {
    b.tick(2);
    settle(a, b, old);
  }
  assert.equal(old.raft.status().commit, commit);
  assert.ok(!old.raft.distrustsLog);
  assert.deepEqual(old.entries.slice(-3).map((entry) => entry.term), [2, 2, 2]);
});

Deno.test("a follower learns of its lost entries before it gets them again, even if the leader noticed first", () => {
  const [a, b, c] = form(["a", "b", "c"]) as [Node, Node, Node];
  for (let i = 1; i <= 3; i++) a.raft.propose("operations", [bytes(i)]);
  settle(a, b, c);
  a.tick(2);
  settle(a, b, c);
  const { commit } = a.raft.status();
  const back = restored(a.raft.identity, 1, ...Array(commit - 2).fill(1));
  // The next append does not match its log.
  a.raft.propose("operations", [bytes(4)]);
  settle(a, b, back);
  // The node reports its log position, as it may at any time.
  const { identity, term } = a.raft;
  const header = { from: "c", incarnation: "c0", to: "a", expected: "a0", identity, founders: "", term } as const;
  a.raft.step({ kind: "append reply", ...header, match: 1, disk: "ok" });
  settle(a, b, back);
  assert.ok(a.notices.some(({ kind }) => kind === "log lost"));
  assert.equal(back.raft.status().lastIndex, commit - 2, "nothing is sent that would hide the loss");
  a.tick(2);
  a.perform();
  for (const message of a.take()) if (message.to === "c") back.raft.step(message);
  back.perform();
  assert.ok(back.raft.distrustsLog, "it gives no vote meanwhile");
  for (let i = 0; i < 4; i++) {
    settle(a, b, back);
    a.tick(2);
  }
  settle(a, b, back);
  assert.equal(back.raft.status().commit, a.raft.status().commit);
  assert.ok(!back.raft.distrustsLog);
});

Deno.test("a vote is addressed to the requesting incarnation only", () => {
  const b = make("b", { founders: ["a", "b", "c"] });
  const ask = { from: "a", incarnation: "a7", to: "b", expected: "", identity: "", founders: "a,b,c" } as const;
  const question = { ...ask, term: 1, lastIndex: 0, lastTerm: 0, hint: false };
  b.raft.step({ kind: "pre-vote", ...question, term: 0 });
  b.raft.step({ kind: "vote", ...question, transfer: false });
  b.perform();
  const responses = b.take().filter((message: Message) =>
    message.kind === "vote reply" || message.kind === "pre-vote reply"
  );
  assert.deepEqual(responses.map((response) => response.expected), ["a7", "a7"]);
});

Deno.test("a follower whose disk was rolled back is detected", () => {
  const [a, b, c] = form(["a", "b", "c"]) as [Node, Node, Node];
  a.raft.propose("operations", [bytes(1), bytes(1)]);
  settle(a, b, c);
  const old = make("c", { founders: ["a", "b", "c"], identity: a.raft.identity, log: summaryOf(1, 1) });
  for (let i = 0; i < 3; i++) {
    a.tick(2);
    settle(a, b, old);
  }
  assert(old.notices.some((notice) => notice.kind === "log lost" && notice.peer === "c"));
  a.raft.propose("operations", [bytes(1)]);
  for (let i = 0; i < 4; i++) {
    a.tick(2);
    settle(a, b, old);
  }
  assert(a.notices.some((notice) => notice.kind === "log lost" && notice.peer === "c"));
  assert.equal(old.entries.length, 5, "and gets back what it lost");
});
