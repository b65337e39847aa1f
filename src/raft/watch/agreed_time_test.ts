import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { AgreedTime } from "./agreed_time.ts";

const HOUR = 3_600_000;

/** Node `a`. All clocks are given as their distance from the true time, in milliseconds. */
function nodeOf(voters: string, own = 0) {
  const clock = new VirtualClock();
  const start = clock.wall();
  const truth = () => Number(start / 1_000_000n) + clock.now();
  clock.shiftWall(nanosFromMillis(own));
  const discovery = { survey: () => Promise.resolve(new Map()) };
  const time = new AgreedTime({ clock, self: "a", discovery, voters: () => [...voters] });
  const error = () =>
    time.bounds && Object.values(time.bounds).map((each) => Math.round(Number(each - start) / 1e7) * 10 + 0);
  const survey = async (clocks: Record<string, number>, delay = 0) => {
    await clock.advance(1_000);
    const [askedAt, wall] = [clock.now(), truth()];
    await clock.advance(delay);
    for (const [nodeId, by] of Object.entries(clocks)) time.heard({ nodeId, wall: wall + by, time: 0 }, askedAt);
    return error();
  };
  return { clock, time, truth, error, survey };
}

Deno.test("the time is the majority's, whichever minority is wrong in whichever direction", async () => {
  for (const by of [HOUR, -HOUR, 5_000, -5_000]) {
    assert.deepEqual(await nodeOf("abc", by).survey({ b: 0, c: 0 }), [0, 0]);
    assert.deepEqual(await nodeOf("abc").survey({ b: by, c: 0 }), [0, 0]);
    assert.deepEqual(await nodeOf("abcde", by).survey({ b: by, c: 0, d: 0, e: 0 }), [0, 0]);
  }
});

Deno.test("the time is unknown without a quorum, and uncertain while the clocks of a bare quorum differ", async () => {
  assert.equal(await nodeOf("abcde").survey({ b: 0, stranger: 0 }), undefined);
  const { survey, time } = nodeOf("abc", HOUR);
  assert.deepEqual(await survey({ b: 0 }), [0, HOUR]);
  assert.equal(time.announced, 0);
  assert.deepEqual(await survey({ b: 0, c: 0 }), [0, 0]);
  assert.deepEqual(await survey({ b: 0 }), [0, 0], "it stays certain");
});

Deno.test("a node that is uncertain takes the time of one that is certain", () => {
  const { time, truth, error } = nodeOf("abc", -HOUR);
  time.heard({ nodeId: "b", wall: truth(), time: truth() }, 0);
  assert.deepEqual(error(), [0, 0]);
});

Deno.test("neither late replies nor a clock that was wrong earlier move the time, but a majority does", async () => {
  const { clock, time, survey } = nodeOf("abc");
  await survey({ b: HOUR, c: 0 });
  assert.deepEqual(await survey({ b: 0, c: 0 }, 8_000), [0, 0]);
  await survey({ b: HOUR, c: 0 });
  clock.shiftWall(nanosFromMillis(HOUR));
  assert.equal(time.isCurrent, false);
  assert.deepEqual(await survey({ c: 0 }), [0, 0]);
  assert.deepEqual(await survey({ b: HOUR, c: 0 }), [HOUR, HOUR]);
});
