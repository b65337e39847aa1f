import assert from "node:assert/strict";
import { failureOf, replyOf } from "./api_replies.ts";
import { JetStreamApiError } from "./library.ts";

/** The servers' replies, with their exact texts. */
const refusals: readonly (readonly [status: number, code: number, text: string, whether: "again" | "impossible"])[] = [
  [500, 10118, "stream is offline", "again"],
  [500, 10119, "consumer is offline", "again"],
  [400, 10005, "no suitable peers for placement, peer offline", "again"],
  [503, 10008, "JetStream system temporarily unavailable", "again"],
  [500, 10074, "replicas > 1 not supported in non-clustered mode", "impossible"],
  [503, 10036, "not currently supported in clustered mode", "impossible"],
  [400, 10065, "subjects overlap with an existing stream", "impossible"],
];

Deno.test("the code of a refusal, not its status, tells whether it passes by itself", () => {
  for (const [status, err_code, description, whether] of refusals) {
    const { code, message } = failureOf(new JetStreamApiError({ code: status, err_code, description }));
    assert.deepEqual([code, message], [whether, description]);
  }
});

Deno.test("a refusal that stands for nothing is no failure, and silence may end", async () => {
  const refuse = (err_code: number) => () =>
    Promise.reject(new JetStreamApiError({ code: 404, err_code, description: "not found" }));
  assert.equal(await replyOf(refuse(10059), 10059), undefined);
  await assert.rejects(replyOf(refuse(10014), 10059), { name: "CopyFailed", code: "impossible" });
  await assert.rejects(replyOf(() => Promise.reject(new Error("timeout"))), { name: "CopyFailed", code: "again" });
});
