import assert from "node:assert/strict";
import {
  bytes,
  form,
  idOf,
  make,
  type Node,
  settle,
  summaryOf,
  TIMEOUTS,
} from "../../../tests/support/raft/core_nodes.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Message } from "./messages.ts";

const founders = ["a", "b", "c"];
const timeouts = { ...TIMEOUTS, heartbeatTimeout: 200, electionTimeout: 200, leaseTimeout: 100, heartbeatInterval: 20 };
const latest = { below: (bound: number) => bound - 1 };

/** Returns the number of ticks until `node` requests pre-votes. */
function ticksToPreVote(node: Node, most: number): number {
  for (let ticks = 0; ticks <= most; ticks++) {
    node.perform();
    if (node.take().some(({ kind }) => kind === "pre-vote")) return ticks;
    node.tick(1);
  }
  return Infinity;
}

Deno.test("after a start the first pre-vote comes within little more than a heartbeat", () => {
  assert.equal(ticksToPreVote(make("a", { founders, timeouts }), 100), 5);
  assert.equal(ticksToPreVote(make("a", { founders, timeouts, random: latest }), 100), 24);
});

Deno.test("a node that refuses a pre-vote because its log is longer campaigns soon", () => {
  const hard = { founders, timeouts, hardState: { term: 2, vote: "" }, random: latest };
  const a = make("a", { ...hard, log: summaryOf(1, 2) });
  const b = make("b", { ...hard, log: summaryOf(1, 2, 2) });
  assert.equal(ticksToPreVote(b, 100), 24);
  // No node received the request.
  assert.equal(ticksToPreVote(a, 100), 24);
  a.tick(200);
  settle(a, b);
  assert.ok(ticksToPreVote(b, 200) <= timeouts.heartbeatInterval, "b waits for its next turn");
  b.tick(200);
  settle(a, b);
  b.tick(1);
  assert.equal(b.raft.role, "leader");
});

/** Delivers another voter's reply to a pre-vote for the next term of `node`, or to a vote for its current term. */
function respond(node: Node, from: string, kind: "pre-vote reply" | "vote reply", granted: boolean): void {
  const { term, identity } = node.raft;
  const header = { from, incarnation: `${from}0`, to: "a", expected: "a0", identity, founders: "", term };
  const reason = granted ? "granted" : "distrusted";
  node.raft.step({
    ...{ kind, ...header, reason, forTerm: kind === "vote reply" ? term : term + 1, guardTicks: 0, guardLeader: "" },
  });
  node.perform();
}

Deno.test("a candidate waits for the vote of a restarted leader despite another refusal", () => {
  for (const isBack of [true, false]) {
    const [, a] = form(["b", "a", "c"], { timeouts }) as [Node, Node];
    const role = (): string => a.raft.role;
    a.raft.leaderGone("b");
    assert.ok(ticksToPreVote(a, 30) < 30);
    respond(a, isBack ? "b" : "c", "pre-vote reply", true);
    assert.equal(role(), "candidate");
    respond(a, "c", "vote reply", false);
    // The other node may be persisting its vote.
    a.tick(30);
    assert.equal(role() === "candidate", isBack);
    if (isBack) respond(a, "b", "vote reply", true);
    assert.equal(role() === "leader", isBack);
  }
});

Deno.test("a node with a live leader does not campaign, whatever its log holds", () => {
  const [a, b, c] = form(founders) as [Node, Node, Node];
  a.raft.propose("operations", [bytes(1)]);
  settle(a, b);
  assert.ok(ticksToPreVote(c, 100) < 100);
  c.tick(20);
  settle(b, c);
  assert.equal(ticksToPreVote(b, TIMEOUTS.heartbeatInterval + 1), Infinity);
});

/**
 * Runs three nodes with default timeouts and a message delay of `delay` ticks. Returns the ticks from the leader's
 * death, of which the others get a hint, until a new leader is elected.
 */
function ticksWithoutLeader(delay: number, seed: number): number {
  const usual = { ...TIMEOUTS, heartbeatTimeout: 100, electionTimeout: 100, leaseTimeout: 80, heartbeatInterval: 10 };
  const random = new SeededRandom(seed);
  let nodes = founders.map((id) => make(id, { founders, timeouts: usual, random }));
  let way: { readonly due: number; readonly message: Message }[] = [];
  const leader = () => nodes.find(({ raft }) => raft.role === "leader");
  const pass = () => {
    for (const node of nodes) node.tick(1);
    const { now } = nodes[0]!;
    for (const { message } of way.filter(({ due }) => due <= now)) {
      const to = nodes.find((node) => idOf(node) === message.to);
      to?.raft.step(message);
      to?.perform();
    }
    way = way.filter(({ due }) => due > now);
    for (const message of nodes.flatMap((node) => node.take())) way.push({ due: now + delay, message });
  };
  while (leader() === undefined) pass();
  for (let i = 0; i < 200; i++) pass();
  const dead = leader()!;
  nodes = nodes.filter((node) => node !== dead);
  for (let ticks = 0; ticks < 10_000; ticks++) {
    if (leader() !== undefined) return ticks;
    if (ticks === delay) { for (const { raft } of nodes) raft.leaderGone(idOf(dead)); }
    pass();
  }
  return Infinity;
}

Deno.test("nodes that are far apart do not split their votes again and again", () => {
  for (const delay of [1, 5, 10, 20, 30]) {
    for (let seed = 1; seed <= 10; seed++) {
      const ticks = ticksWithoutLeader(delay, seed);
      assert.ok(ticks <= 20 + 12 * delay, `${ticks} ticks without a leader, one way takes ${delay}, seed ${seed}`);
    }
  }
});
