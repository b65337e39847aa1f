import assert from "node:assert/strict";
import { PendingCommit, Proposals } from "./proposals.ts";

Deno.test("a proposal succeeds only if entries of its own term are applied", async () => {
  const proposals = new Proposals();
  const [split, replaced, covered] = [new PendingCommit(2), new PendingCommit(1), new PendingCommit(1)];
  [split, split, replaced, covered].forEach((commit, i) => proposals.add(i + 1, 1, [], commit));
  assert.deepEqual([proposals.operations(1, 1), proposals.operations(1, 2)], [[], undefined]);
  for (const index of [1, 2, 3]) proposals.applied(index, index === 3 ? 2 : 1, [{ kind: "done" }]);
  proposals.replaced(4, 1);
  assert.equal((await split.promise).length, 2);
  for (const { promise } of [replaced, covered]) await assert.rejects(promise, { code: "unknown" });
  assert.deepEqual([proposals.operations(1, 1), proposals.operations(4, 1)], [undefined, undefined]);
});

Deno.test("a node recognizes its own report once, by its index and its term", () => {
  const proposals = new Proposals();
  for (const index of [1, 2, 3]) proposals.addReport(index, 1);
  proposals.replaced(3, 1);
  const asked = [[1, 1], [1, 1], [2, 2], [3, 1]] as const;
  assert.deepEqual(asked.map(([index, term]) => proposals.isOwnReport(index, term)), [true, false, false, false]);
});
