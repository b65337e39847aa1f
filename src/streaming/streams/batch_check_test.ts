import assert from "node:assert/strict";
import { messagesOf, type Published } from "../../../tests/support/jetstream/stream_messages.ts";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { type ApiError, ApiErrors, PublishErrors, STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { firstRefusalOfBatch } from "./batch_check.ts";
import { mayEndInTornBatch } from "./batch_recovery.ts";

/** A message to `a.<name>`. */
const to = (name: string, ...lines: string[]): Published => ({ subject: `a.${name}`, lines });
const PASSED: ApiError = { code: 0, err_code: 0, description: "passed" };

/** Checks a batch against a stream that has one message on `a.x`, of 69 bytes and with the id 1. */
function check(config: object, messages: Published[], error = PASSED, last = to("z")): string {
  const driver = new StreamDriver({ allow_atomic: true, allow_rollup_hdrs: true, ...config });
  driver.add(to("x", "Nats-Msg-Id: 1"));
  const packed = messagesOf([...messages, last]);
  return firstRefusalOfBatch(driver.machine.state, driver.own, packed, error, driver.wall).description;
}

Deno.test("a whole batch must fit beside the present messages", () => {
  const full = { discard: "new" };
  const [two, bytes] = [[to("y"), to("y")], 69 + 2 * 37];
  assert.deepEqual([3, 2].map((most) => check({ ...full, max_msgs: most }, two)), [
    "passed",
    "maximum messages exceeded",
  ]);
  assert.deepEqual([bytes, bytes - 1].map((most) => check({ ...full, max_bytes: most }, two)), [
    "passed",
    "maximum bytes exceeded",
  ]);
  const bySubject = { ...full, max_msgs_per_subject: 2, discard_new_per_subject: true };
  assert.deepEqual([check(bySubject, two), check({ max_msgs: 1 }, two)], ["passed", "passed"]);
  assert.equal(check(bySubject, [to("x"), to("x")]), "maximum messages per subject exceeded");
  assert.equal(check({ ...bySubject, max_msgs_per_subject: 1 }, [to("x", "Nats-Rollup: sub")]), "passed");
});

Deno.test("a message of a batch may not depend on an earlier one of it, or replace that", () => {
  const within = PublishErrors.conditionWithinBatch.description;
  const [last, ofSubject] = ["Nats-Expected-Last-Sequence", "Nats-Expected-Last-Subject-Sequence"];
  const cases: [Published[], string][] = [
    [[to("y", `${last}: 1`), to("x", `${ofSubject}: 1`)], "passed"],
    [[to("y"), to("y", `${last}: 2`)], within],
    [[to("y"), to("y", `${last}: 1`)], "wrong last sequence: 2"],
    [[to("x"), to("x", `${ofSubject}: 1`)], within],
    [[to("y", "Nats-Rollup: all"), to("x", "Nats-Rollup: sub")], "passed"],
    [[to("y"), to("x", "Nats-Rollup: all")], "batch rollup all invalid"],
    [[to("x"), to("x", "Nats-Rollup: sub")], "batch rollup sub invalid"],
    [[to("y", "Nats-Msg-Id: 1")], PublishErrors.atomicDuplicate.description],
    [[to("y", "Nats-Msg-Id: 2"), to("y", "Nats-Msg-Id: 2")], PublishErrors.atomicDuplicate.description],
  ];
  assert.deepEqual(cases.map(([messages]) => check({}, messages)), cases.map(([, expected]) => expected));
});

Deno.test("the refusal of a batch's header precedes that of admission, unless that is an early one", () => {
  const [early, duplicate] = [ApiErrors.streamNotMatch, to("y", "Nats-Msg-Id: 1")];
  assert.equal(check({}, [], PASSED, duplicate), PublishErrors.atomicDuplicate.description);
  assert.equal(check({}, [], early, duplicate), early.description);
  assert.equal(
    check({}, [], early, to("y", "Nats-Expected-Last-Msg-Id: 1")),
    PublishErrors.atomicWithLastId.description,
  );
  assert.match(check({}, [], PASSED, to("y", "Nats-TTL: 1s")), /TTL is disabled/);
});

Deno.test("a stream can end in a torn batch only beyond its checkpoint and its backup", () => {
  const mayBeTorn = (allows: boolean, last: number, ...records: [string, string][]) =>
    mayEndInTornBatch(new Map([[STREAM_KEY, `{"config":{"allow_atomic":${allows}}}`], ...records]), last);
  assert.deepEqual([mayBeTorn(true, 1), mayBeTorn(false, 1)], [true, false]);
  for (const record of [["removed/0", "5 1 0"], ["origin/backup", "5"]] as [string, string][]) {
    assert.deepEqual([mayBeTorn(true, 5, record), mayBeTorn(true, 6, record)], [false, true]);
  }
});
