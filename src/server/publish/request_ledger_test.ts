import assert from "node:assert/strict";
import { RequestKind } from "../../protocol/request_keys.ts";
import { ARRIVAL_SKEW, RequestLedger } from "./request_ledger.ts";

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
  assert.equal(ledger.received(WITH_REPLY, 9 + ARRIVAL_SKEW), false);
  assert.equal(ledger.takeUndecided(WITH_REPLY), false);
  assert.equal(ledger.received(WITH_REPLY, 10 + ARRIVAL_SKEW), true);
});

Deno.test("a full ledger forgets its undecided requests along with the decisions", () => {
  const ledger = new RequestLedger();
  ledger.received(WITHOUT_REPLY, 0);
  for (let i = 0; i < 250_000; i++) ledger.decided(4 * i, 5);
  assert.equal(ledger.takeUndecided(WITHOUT_REPLY), false);
  assert.equal(ledger.since, 5 + ARRIVAL_SKEW);
});
