import assert from "node:assert/strict";
import { runAtOnce } from "../../protocol/steps.ts";
import { RecentReplies } from "./recent_replies.ts";

/** More than are remembered. */
const MANY = 70_000;

function add(replies: RecentReplies, subject: string, sequence: number): void {
  const bytes = new TextEncoder().encode(subject);
  replies.add("foo", bytes, 0, bytes.length, { sequence, isDuplicate: false }, sequence);
}

function textsOf(found: ReturnType<RecentReplies["repeatable"]>): string[] {
  return runAtOnce(found).map(({ subject, outcome }) =>
    `${new TextDecoder().decode(subject)} ${"sequence" in outcome && outcome.sequence}`
  );
}

Deno.test("a reply is repeatable if it is recent, and no other publish has used its subject", () => {
  const replies = new RecentReplies();
  ["old", "shared", "once", "shared", "reused later", "reused later", "later"].forEach((each, i) =>
    add(replies, each, i)
  );
  assert.deepEqual(textsOf(replies.repeatable(5, 1)), ["once 2"]);
});

Deno.test("publishes between the steps of a search do not change the replies that it finds", () => {
  const replies = new RecentReplies();
  for (let i = 0; i < MANY; i++) add(replies, `old.${i}`, i);
  const search = replies.repeatable(replies.total, MANY - 2);
  assert.equal(search.next().done, false);
  for (let i = MANY; i < 2 * MANY; i++) add(replies, `new.${i}`, i);
  assert.deepEqual(textsOf(search), [MANY - 2, MANY - 1].map((i) => `old.${i} ${i}`));
});
