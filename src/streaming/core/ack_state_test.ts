import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { ackStateKey, applyStoredNumbers, storedDeadlines } from "./ack_state.ts";

function pulled() {
  const driver = new StreamDriver({}, { clustered: false });
  const consumer = driver.named("c");
  driver.add("a.x", "a.x", "a.x");
  /** Returns the record if it is written now. The wall clock is a second ahead of the monotonic one. */
  const checkpoint = (isFinal = false) => {
    const time = { now: driver.now, wall: 1_000_000_000n };
    const effects = driver.effectsOf(() => driver.machine.checkpointAckStates(time, isFinal));
    return effects.length === 0 ? undefined : JSON.parse(driver.records.get(ackStateKey(consumer.group))!);
  };
  driver.pull(consumer, 1);
  return { driver, consumer, checkpoint };
}

Deno.test("the ack state is stored once a consumer has been idle for a period, and at shutdown at once", () => {
  const { driver, consumer, checkpoint } = pulled();
  const record = { floor: { lowestPending: 1, number: 0, sequence: 0 }, writtenAt: 1000, pending: [[1, 1, 0, 31_000]] };
  assert.deepEqual([checkpoint(), checkpoint(), checkpoint(), checkpoint(true)], [
    undefined,
    record,
    undefined,
    undefined,
  ]);
  driver.pull(consumer, 1);
  assert.equal(checkpoint(true).pending.length, 2);
});

Deno.test("the shutdown stores every ack state that is out of date, whatever the periodic work has seen", () => {
  const { consumer, checkpoint } = pulled();
  for (let i = 0; i < 4; i++) checkpoint();
  consumer.dispatch.ackState = "changed";
  assert.deepEqual([checkpoint(), checkpoint(true)?.pending.length], [undefined, 1]);
});

Deno.test("a stored deadline holds for the same delivery, and a clock that is behind counts no downtime", () => {
  const { driver, consumer } = pulled();
  driver.pull(consumer, 1);
  consumer.storedAckState = { writtenAt: 1000, pending: [[1, 7, 0, 1500], [2, 0, 1, 1500], [3, 9, 0, 1200]] };
  const deadlines = (wall: bigint) => [...storedDeadlines(consumer, { now: 10, wall: wall * 1_000_000n })].flat();
  assert.deepEqual([deadlines(1100n), deadlines(900n)], [[1, 410, 3, 110], [1, 510, 3, 210]]);
  applyStoredNumbers(consumer);
  assert.deepEqual([...consumer.numbers], [[1, 7], [2, 2]]);
});
