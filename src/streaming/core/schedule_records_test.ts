import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { Context } from "./context.ts";
import { applyScheduleRecords, readScheduleRecords, recordSchedules } from "./schedule_records.ts";

function fixture() {
  const { own, machine } = new StreamDriver({ allow_msg_schedules: true });
  const schedules = own.stream.schedules!;
  return { own, machine, schedules, unrecorded: schedules.unrecorded = new Set<number>() };
}

Deno.test("of a replayed schedule and its record, the one that is further ahead counts", () => {
  const cases = [
    [["new", 50], 40, ["repeating", 40], false],
    [["repeating", 50], 40, ["repeating", 50], true],
    [["repeating", 50], 50, ["repeating", 50], false],
    [["repeating", 50], 0, ["stopped", 0], false],
    [["stopped", 0], 60, ["stopped", 0], true],
    [["stopped", 0], 0, ["stopped", 0], false],
  ] as const;
  for (const [[state, due], recorded, expected, isOutdated] of cases) {
    const { own, schedules, unrecorded } = fixture();
    schedules.set(1, { state, due });
    unrecorded.clear();
    applyScheduleRecords(own.stream, [1, recorded, 2, 9]);
    assert.deepEqual([Object.values(schedules.get(1)!), [...unrecorded]], [expected, isOutdated ? [1, 2] : [2]]);
  }
});

Deno.test("only schedules that have fired or stopped are recorded, once, in spans of 128", () => {
  const { own, machine, schedules } = fixture();
  const context = new Context(machine.state, { heartbeatInterval: 0, heartbeatTimeout: 0, heartbeatFailCount: 0 });
  const written = () => {
    recordSchedules(context, own);
    return context.take().flatMap((each) =>
      each.kind === "metadata" ? [[each.key, each.text] as [string, string]] : []
    );
  };
  for (const sequence of [1, 300]) schedules.set(sequence, { state: "new", due: 5 });
  schedules.set(127, { state: "repeating", due: 6 });
  schedules.set(128, { state: "stopped", due: 0 });
  assert.deepEqual([readScheduleRecords(new Map([...written(), ["other", "1 1"]])), written()], [[127, 6, 128, 0], []]);
  schedules.set(128, undefined);
  assert.deepEqual(written(), [["schedules/1", undefined]]);
});

Deno.test("a schedule that the leader postpones or brings forward keeps its replicated time", () => {
  const { schedules } = fixture();
  for (const sequence of [1, 2]) schedules.set(sequence, { state: "new", due: 50 });
  schedules.set(3, { state: "stopped", due: 0 });
  for (const until of [70, 60]) schedules.postpone(1, until);
  for (const sequence of [2, 3, 4]) for (const at of [30, 40]) schedules.bringForward(sequence, at);
  assert.deepEqual([[1, 2, 3].map((each) => schedules.firesAt(each)), schedules.later(30)], [[70, 30, Infinity], [1]]);
  assert.deepEqual([1, 2].map((each) => schedules.get(each)?.due), [50, 50]);
  schedules.set(1, { state: "repeating", due: 90 });
  assert.equal(schedules.get(1)?.due, 90);
});
