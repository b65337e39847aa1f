import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { MessageSchedules, type Schedule, type ScheduleChanges } from "./message_schedules.ts";
import { SubjectIndex } from "./subject_index.ts";

const SEQUENCES = 60;

function assertHolds(schedules: MessageSchedules, model: ReadonlyMap<number, Schedule>): void {
  for (let sequence = 1; sequence <= SEQUENCES; sequence++) {
    assert.deepEqual(schedules.get(sequence), model.get(sequence));
  }
  const order = [...model].filter(([, { state, due }]) => state !== "stopped" && due <= 15)
    .sort(([a, first], [b, second]) => first.due - second.due || a - b).map(([sequence]) => sequence);
  assert.deepEqual(schedules.due(15, 12), order.slice(0, 12));
}

Deno.test("schedules are due in order of time and sequence, through changes, rollbacks and snapshots", () => {
  const random = new SeededRandom(1);
  const schedules = new MessageSchedules(new SubjectIndex(), 0);
  let model = new Map<number, Schedule>();
  for (let round = 0; round < rounds(100, 3_000); round++) {
    const before = new Map(model);
    const changes: ScheduleChanges = schedules.changes = [];
    for (let i = 0; i < 8; i++) {
      const sequence = random.between(1, SEQUENCES);
      const state = random.pick(["new", "new", "repeating", "stopped", undefined] as const);
      const schedule = state && { state, due: state === "stopped" ? 0 : random.between(1, 30) };
      schedules.set(sequence, schedule);
      if (schedule === undefined) model.delete(sequence);
      else model.set(sequence, schedule);
    }
    schedules.changes = undefined;
    if (random.chance(0.3)) {
      schedules.undo(changes);
      model = before;
    }
    assertHolds(schedules, model);
  }
  const restored = new MessageSchedules(new SubjectIndex(), 0);
  restored.restore(schedules.serialize());
  assertHolds(restored, model);
});

Deno.test("postponing a schedule lets later ones pass, and changes nothing that is replicated", () => {
  const schedules = new MessageSchedules(new SubjectIndex(), 0);
  for (const sequence of [1, 2]) schedules.set(sequence, { state: "repeating", due: 10 * sequence });
  schedules.postpone(1, 50);
  schedules.postpone(1, 60);
  assert.deepEqual([schedules.next, schedules.due(59, 9), schedules.due(60, 9)], [20, [2], [2, 1]]);
  const restored = new MessageSchedules(new SubjectIndex(), 0);
  restored.restore(schedules.serialize());
  for (const each of [schedules, restored]) assert.deepEqual(each.get(1), { state: "repeating", due: 10 });
});

Deno.test("a schedule ends with its message, also when the index is cleared at once", () => {
  const index = new SubjectIndex();
  const schedules = new MessageSchedules(index, 0);
  for (let sequence = 1; sequence <= 5_000; sequence++) index.add(sequence, "s", 1);
  for (const sequence of [1, 2, 3]) schedules.set(sequence, { state: sequence === 3 ? "repeating" : "new", due: 1 });
  schedules.unrecorded = new Set();
  index.remove(2);
  assert.deepEqual(schedules.due(1, 9), [1, 3]);
  index.removeBefore(Infinity);
  assert.deepEqual([schedules.size, schedules.next, [...schedules.unrecorded]], [0, Infinity, [3]]);
});
