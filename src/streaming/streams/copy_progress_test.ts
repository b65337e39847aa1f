import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { copiesRange, copyProgress, identifications } from "./mirror_positions.ts";

Deno.test("a position from a stored message only advances, and knows its time only if the message has it", () => {
  const driver = new StreamDriver({ sources: [{ name: "O" }] });
  driver.add("a.a", "a.a", "a.a");
  const after = (source: string, copy?: { sequence: number; time: number }) => {
    driver.machine.restoreSourcePosition(driver.own.name, source, copy);
    const { position, time, atPosition } = copyProgress(driver.own, "O");
    return [position, time, atPosition.time, atPosition.kind, copiesRange(driver.own, "O").last];
  };
  assert.deepEqual(after("O 1"), [1, 0, 0, "latest", 3]);
  assert.deepEqual(after("O 1", { sequence: 1, time: 50 }), [1, 50, 50, "exact", 1]);
  assert.deepEqual(after("O 4", { sequence: 2, time: 40 }), [4, 50, 40, "exact", 2]);
  for (const source of ["O 3", "O 4", "O x"]) assert.deepEqual(after(source), [4, 50, 40, "exact", 2]);
  assert.deepEqual(after("O 5"), [5, 50, 50, "lower bound", 3]);
});

Deno.test("an identity is recorded where it is new, and a restart only from the position that was seen", () => {
  const driver = new StreamDriver({ sources: [{ name: "O" }] }, { clustered: false });
  const identify = (created: number, identity: number) =>
    identifications(driver.own, "O", { created, identity }).map((each) => driver.commit(each)).length;
  assert.deepEqual([identify(7, 8), identify(7, 8), identify(7, 9), driver.records.get("origin/O/created")], [
    2,
    0,
    1,
    "7",
  ]);
  driver.add("a.a");
  driver.machine.restoreSourcePosition(driver.own.name, "O 4", { sequence: 1, time: 50 });
  const restart = (position: number, more = {}) =>
    driver.change({ kind: "restart source", origin: "O", position, ...more }).kind;
  assert.deepEqual([restart(4, { incarnation: 99 }), restart(3), copyProgress(driver.own, "O").position], [
    "refused",
    "done",
    4,
  ]);
  const written = driver.effectsOf(() => restart(4)).flatMap((each) => each.kind === "metadata" ? [each.key] : []);
  assert.deepEqual(written.slice(-3), ["origin/O/restarted", "origin/O", "origin/O/time"]);
  const { position, time, wasRestarted } = copyProgress(driver.own, "O");
  assert.deepEqual([position, time, wasRestarted, copiesRange(driver.own, "O").after], [0, 0, true, 1]);
  assert.equal(driver.own.stream.checkpoints.latest?.last, 1);
});
