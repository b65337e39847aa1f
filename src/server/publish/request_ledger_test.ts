import assert from "node:assert/strict";
import { contentKey, operationKey, RequestKind } from "../../protocol/operations/request_keys.ts";
import { RequestLedger } from "./request_ledger.ts";
import { Windows } from "../../protocol/failover_windows.ts";

const WITH_REPLY = 400 + RequestKind.streamPublish;
const WITHOUT_REPLY = 400 + RequestKind.streamPublishWithoutReply;

Deno.test("identical requests are counted, whether a request or its decision comes first", () => {
  const ledger = new RequestLedger();
  ledger.decided(WITH_REPLY, 0);
  assert.deepEqual([1, 2, 3].map((now) => ledger.received(WITH_REPLY, now)), [false, true, true]);
  ledger.decided(WITH_REPLY, 4);
  assert.deepEqual([ledger.takeUndecided(WITH_REPLY), ledger.takeUndecided(WITH_REPLY)], [true, false]);
  assert.ok(ledger.isEmpty);
});

Deno.test("a decision whose request never arrives soon stops suppressing publishes that a client may repeat", () => {
  const ledger = new RequestLedger();
  const repeated = WITH_REPLY + 4;
  for (const key of [WITH_REPLY, WITHOUT_REPLY, repeated, repeated]) ledger.decided(key, 0);
  ledger.maintain(3_000);
  assert.deepEqual([WITH_REPLY, WITHOUT_REPLY, repeated].map((key) => ledger.takeDecided(key, 3_000)), [
    true,
    false,
    false,
  ]);
});

Deno.test("no request counts as undecided while its decision may have been missed", () => {
  const ledger = new RequestLedger();
  ledger.received(WITH_REPLY, 0);
  ledger.missedDecisions(10);
  assert.equal(ledger.received(WITH_REPLY, 9 + Windows.skew), false);
  assert.equal(ledger.takeUndecided(WITH_REPLY), false);
  assert.equal(ledger.received(WITH_REPLY, 10 + Windows.skew), true);
});

Deno.test("a full ledger forgets its undecided requests along with the decisions", () => {
  const ledger = new RequestLedger();
  ledger.received(WITHOUT_REPLY, 0);
  for (let i = 0; i < 250_000; i++) ledger.decided(4 * i, 5);
  assert.equal(ledger.takeUndecided(WITHOUT_REPLY), false);
  assert.equal(ledger.since, 5 + Windows.skew);
});

Deno.test("an execution matches one request with its content, until it expires or the ledger overflows", () => {
  const ledger = new RequestLedger();
  const key = operationKey({ kind: "unsubscribe", clientId: "me", channel: "foo", inbox: "in", remove: true })!;
  const others = [contentKey("subscribe", "me", "foo", "in"), contentKey("unsubscribe", "me", "foo", "other")];
  for (const now of [0, 1, 2]) ledger.executed(key, now);
  assert.deepEqual(others.map((other) => ledger.wasExecuted(other, true)), [false, false]);
  assert.equal(key, contentKey("unsubscribe", "me", "foo", "in"));
  ledger.maintain(10_000);
  assert.deepEqual([false, true, true].map((consumes) => ledger.wasExecuted(key, consumes)), [true, true, true]);
  ledger.maintain(10_002);
  assert.equal(ledger.wasExecuted(key, false), false);
  for (let i = 0; i <= 100_000; i++) ledger.executed(contentKey("disconnect", `c${i}`), 20_000);
  assert.deepEqual([ledger.executionsSince, ledger.wasExecuted(contentKey("disconnect", "c1"), true)], [21_000, false]);
});
