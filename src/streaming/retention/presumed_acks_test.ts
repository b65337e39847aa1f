import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { withPresumedAcks } from "./presumed_acks.ts";

type Given = Parameters<typeof withPresumedAcks>[1][number];

function presumed(retention: string, records: object[], hasFloors = true) {
  const driver = new StreamDriver();
  driver.add("a.a", "a.a", "a.b", "a.a", "a.a");
  Object.assign(driver.own.stream.config, { retention });
  const all = records.map((each) => ({
    config: {},
    cursor: 4,
    delivered: 4,
    floor: [1, 1],
    pending: [],
    exhausted: [],
    ...each,
  }));
  return withPresumedAcks(driver.own, all as unknown as Given[], hasFloors)
    .map(({ exhausted, acks }) => acks === undefined ? [exhausted] : [exhausted, acks.upTo, acks.unacknowledged]);
}

const limited = (max_deliver: number, more = {}) => ({ config: { max_deliver, ...more } });

Deno.test("a stored message that nobody waits for counts as exhausted by those with max_deliver that passed it", () => {
  const pending = [[2, 2, 0, 0]];
  assert.deepEqual(presumed("interest", [{ ...limited(2, { filter_subject: "a.a" }), pending }]), [[[1, 4], 4, [
    1,
    2,
    4,
  ]]]);
  assert.deepEqual(presumed("interest", [limited(2), { ...limited(0), cursor: 2 }]), [[[1, 2], 4, [1, 2]], [
    [],
    2,
    [],
  ]]);
  const listing = { ...limited(3), cursor: 1, exhausted: [1] };
  assert.deepEqual(presumed("interest", [listing, limited(2), limited(1)]).map(([each]) => each), [[1], [], [1]]);
  assert.deepEqual(presumed("interest", [{ cursor: "last" }, { config: { order_by: [] } }]), [[[]], [[]]]);
  assert.deepEqual(presumed("limits", [limited(1)]), [[[]]]);
});

Deno.test("a work queue's acks reach its floor, or its cursor beside a copy", () => {
  assert.deepEqual(
    presumed("workqueue", [{}, { delivered: 0 }, { config: { opt_start_seq: 4 } }, { cursor: "last" }]),
    [
      [[], 1, []],
      [[], 4, []],
      [[], 3, []],
      [[]],
    ],
  );
  const copy = { config: { sourcing: true }, pending: [[2, 2, 0, 0]] };
  assert.deepEqual([presumed("workqueue", [copy]), presumed("workqueue", [copy], false)], [[[[], 1, []]], [[[]]]]);
  assert.deepEqual(presumed("workqueue", [copy, {}]), [[[], 4, [2]], [[], 4, []]]);
});
