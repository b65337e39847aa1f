import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { Deadline } from "./deadline.ts";

function setUp(): { clock: VirtualClock; deadline: Deadline; overdue: number[]; start: number } {
  const clock = new VirtualClock();
  const start = clock.now();
  const overdue: number[] = [];
  return { clock, start, overdue, deadline: new Deadline(clock, { overdue: () => overdue.push(clock.now() - start) }) };
}

Deno.test("a postponed deadline keeps its timer, and passes once at the later time", async () => {
  const { clock, deadline, overdue, start } = setUp();
  deadline.set(start + 100);
  deadline.set(start + 300);
  assert.equal(clock.nextAt, start + 100);
  await clock.advance(1_000);
  assert.deepEqual([overdue, clock.nextAt], [[300], undefined]);
});

Deno.test("a deadline that is brought forward passes at the earlier time only", async () => {
  const { clock, deadline, overdue, start } = setUp();
  deadline.set(start + 300);
  deadline.set(start + 100);
  await clock.advance(1_000);
  assert.deepEqual(overdue, [100]);
});

Deno.test("a suspended deadline can be set again, and a stopped one leaves no timer", async () => {
  const { clock, deadline, overdue, start } = setUp();
  deadline.set(start + 100);
  deadline.set(Infinity);
  await clock.advance(200);
  deadline.set(start + 300);
  await clock.advance(200);
  deadline.set(start + 500);
  deadline.stop();
  assert.deepEqual([overdue, clock.nextAt], [[300], undefined]);
});

Deno.test("input in the turn of the timer still postpones the deadline", async () => {
  const { clock, deadline, overdue, start } = setUp();
  deadline.set(start + 100);
  const soon = clock.soon.bind(clock);
  clock.soon = (run) => {
    deadline.set(start + 200);
    soon(run);
  };
  await clock.advance(1_000);
  assert.deepEqual(overdue, [200]);
});
