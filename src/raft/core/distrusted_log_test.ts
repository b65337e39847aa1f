/** A node whose log may lack what it acknowledged, and one that must not be elected. */
import assert from "node:assert/strict";
import { bytes, form, make, type Node, settle, summaryOf } from "../../../tests/support/raft/core_nodes.ts";
import type { Entry } from "./messages.ts";

Deno.test("a log that is not trusted neither votes nor campaigns until it holds the leader's commit", () => {
  const founders = ["a", "b", "c"];
  const c = make("c", { founders, distrustLog: true, hardState: { term: 1, vote: "" } });
  c.tick(100);
  assert.deepEqual(c.take(), [], "it does not campaign");
  const [a, b] = [make("a", { founders }), make("b", { founders })];
  a.tick(3);
  for (const message of a.take()) if (message.to === "c") c.raft.step(message);
  c.perform();
  assert.deepEqual(c.take().map((message) => "reason" in message && message.reason), ["distrusted"]);
  a.tick(12);
  settle(a, b);
  a.raft.propose("operations", [bytes(1), bytes(1)]);
  settle(a, b);
  for (let i = 0; i < 4; i++) {
    a.tick(2);
    settle(a, b, c);
  }
  const { term, lastIndex } = a.raft.status().hardState && { term: a.raft.term, lastIndex: a.raft.status().lastIndex };
  assert.equal(c.raft.status().commit, a.raft.status().commit);
  c.tick(25);
  c.take();
  c.raft.step({
    kind: "vote",
    from: "b",
    incarnation: "b0",
    to: "c",
    expected: "c0",
    identity: a.raft.identity,
    founders: "",
    term: term + 1,
    lastIndex,
    lastTerm: term,
    hint: false,
    transfer: false,
  });
  c.perform();
  assert.deepEqual(c.take().map((message) => "reason" in message && message.reason), ["granted"]);
});

Deno.test("trustLog() ends the distrust", () => {
  const a = make("a", { founders: ["a"], distrustLog: true });
  a.tick(50);
  assert.equal(a.raft.role, "follower");
  a.raft.trustLog();
  a.tick(50);
  assert.equal(a.raft.role, "leader");
});

Deno.test("after a majority lost entries, a node with a shorter log than the longest gets no vote and does not campaign", () => {
  const c = distrusted(3);
  c.raft.trustLog({ index: 5, term: 1 });
  c.tick(100);
  assert.equal(c.raft.role, "follower");
  const ask = { kind: "pre-vote", from: "a", incarnation: "a0", to: "c", expected: "c0", identity: "x" } as const;
  const replyFor = (lastIndex: number, lastTerm: number) => {
    c.raft.step({ ...ask, founders: "", term: 1, lastIndex, lastTerm, hint: false });
    c.perform();
    return c.take().map((message) => "reason" in message && message.reason);
  };
  assert.deepEqual(replyFor(4, 1), ["log older"]);
  assert.deepEqual(replyFor(5, 1), ["granted"]);
  assert.deepEqual(replyFor(4, 2), ["granted"]);
  assert(c.raft.mayLackEntries, "a restart compares again");
  c.raft.trustLog();
  c.tick(100);
  assert.equal(c.raft.role, "pre-candidate");
  assert(!c.raft.mayLackEntries);
});

Deno.test("a node that is not electable does not campaign", () => {
  const a = make("a", { founders: ["a"] });
  a.raft.setElectable(false);
  a.tick(50);
  assert.equal(a.raft.role, "follower");
});

/** A follower that lost the end of its log; it was in term 1 and knows that entry 2 is committed. */
function distrusted(lastIndex: number): Node {
  const terms = Array(lastIndex).fill(1);
  const log = { ...summaryOf(...terms), commit: 2, identityIndex: 1, identityInLog: "x" };
  return make("c", {
    founders: ["a", "b", "c"],
    identity: "x",
    distrustLog: true,
    log,
    hardState: { term: 1, vote: "a" },
  });
}

const fromLeader = { from: "a", incarnation: "a0", to: "c", expected: "c0", identity: "x", founders: "" } as const;

/** Returns the number of the comparison that `node` requests from the leader of `term`. */
function comparisonOf(node: Node, term: number): number {
  node.raft.step({
    kind: "heartbeat",
    ...fromLeader,
    term,
    commit: 2,
    commitTerm: 1,
    round: 1,
    sentAt: 0,
    successor: "",
  });
  node.perform();
  const refusal = node.take().find((message) => message.kind === "append refusal");
  assert(
    refusal?.kind === "append refusal" && refusal.comparison > 0 && refusal.sequence === 0,
    "it asks to be compared",
  );
  return refusal.comparison;
}

Deno.test("an append sent before the loss does not end the distrust", () => {
  const c = distrusted(3);
  const append = { kind: "append", ...fromLeader, term: 1, sequence: 1, prevTerm: 1, entries: [] } as const;
  c.raft.step({ ...append, prevIndex: 3, commit: 3, comparison: 0 });
  c.perform();
  assert(c.raft.distrustsLog, "sent before the end was lost, perhaps");
  const comparison = comparisonOf(c, 1);
  c.raft.step({ ...append, prevIndex: 3, commit: 5, comparison: comparison + 1 });
  c.perform();
  assert(c.raft.distrustsLog, "an answer to somebody else");
  c.raft.step({ ...append, prevIndex: 3, commit: 5, comparison });
  c.perform();
  assert(c.raft.distrustsLog, "4 and 5 are missing");
  const entries = [4, 5].map((index): Entry => ({ kind: "no-op", index, term: 1 }));
  c.raft.step({ ...append, prevIndex: 3, commit: 5, comparison, entries });
  c.perform();
  assert(!c.raft.distrustsLog);
});

Deno.test("a new leader ends the distrust only after it has committed an entry of its own term", () => {
  const c = distrusted(3);
  const append = { kind: "append", ...fromLeader, term: 2, sequence: 1, prevTerm: 1 } as const;
  const comparison = comparisonOf(c, 2);
  const entries: Entry[] = [{ kind: "no-op", index: 4, term: 1 }, { kind: "no-op", index: 5, term: 2 }];
  c.raft.step({ ...append, prevIndex: 3, commit: 3, comparison, entries });
  c.perform();
  assert(c.raft.distrustsLog, "entry 4 may be committed without the leader's knowing");
  c.raft.step({ ...append, prevIndex: 5, prevTerm: 2, commit: 5, comparison, entries: [] });
  c.perform();
  assert(!c.raft.distrustsLog);
});

Deno.test("acknowledgements from before a log loss no longer count", () => {
  const [a, b, c] = form(["a", "b", "c"]) as [Node, Node, Node];
  // c acknowledges an entry that the leader's own disk does not have yet; then c loses it.
  a.raft.propose("operations", [bytes(1)]);
  assert.ok(a.raft.hasReady);
  const ready = a.raft.takeReady();
  for (const { message } of ready.messages) if (message.to === "c") c.raft.step(message);
  c.perform();
  for (const message of c.take()) a.raft.step(message);
  const lost = distrusted(2);
  lost.raft.step({
    ...fromLeader,
    kind: "heartbeat",
    identity: "x",
    term: 1,
    commit: 2,
    commitTerm: 1,
    round: 9,
    sentAt: 0,
    successor: "",
  });
  lost.perform();
  for (const message of lost.take()) a.raft.step({ ...message, identity: a.raft.identity });
  a.raft.stored(ready.ticket);
  assert.equal(a.raft.status().commit, 2, "only the leader has it");
  a.perform();
  a.tick(2);
  settle(a, b);
  assert.equal(a.raft.status().commit, 3, "now b has it, too");
});
