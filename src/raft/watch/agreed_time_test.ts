import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { AgreedTime, announcedReport } from "./agreed_time.ts";

const HOUR = 3_600_000;

/** Node `a`. All clocks are given as their distance from the true time, in milliseconds. */
function nodeOf(voters: string, own = 0) {
  const clock = new VirtualClock();
  const start = clock.wall();
  const truth = () => Number(start / 1_000_000n) + clock.now();
  clock.shiftWall(nanosFromMillis(own));
  const discovery = scriptedDiscovery(clock);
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
  return { clock, discovery, time, truth, error, survey };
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

Deno.test("a node surveys the clocks every ten seconds, and within a second after its own has jumped", async () => {
  const { clock, discovery, time } = nodeOf("a");
  time.start();
  await clock.advance(11_500);
  clock.shiftWall(nanosFromMillis(-1001));
  await clock.advance(1500);
  time.stop();
  assert.deepEqual([discovery.surveys.map(([at]) => at), clock.nextAt], [[0, 10_000, 12_000], undefined]);
});

Deno.test("the time is current for twenty seconds, unless this node's clock moves by more than a second", async () => {
  const { clock, time, truth } = nodeOf("a");
  assert.deepEqual([time.isCurrent, await time.surveyQuorum(), time.announced], [false, true, truth()]);
  const isCurrentAfter = (shift: number) => (clock.shiftWall(nanosFromMillis(shift)), time.isCurrent);
  assert.deepEqual([1000, 1, -2001, -1, 1001].map(isCurrentAfter), [true, false, true, false, true]);
  await clock.advance(19_999);
  assert.equal(time.isCurrent, true);
  await clock.advance(1);
  assert.equal(time.isCurrent, false);
});

Deno.test("only voters count towards the quorum of a survey, and a reply without a clock gives no time", async () => {
  for (const [id, isQuorum] of [["b", true], ["stranger", false]] as const) {
    const { clock, discovery, time } = nodeOf("abc");
    discovery.present.push(presence(id));
    time.heard(presence(id), 0);
    const result = time.surveyQuorum();
    await clock.advance(1000);
    assert.deepEqual([await result, time.bounds], [isQuorum, undefined]);
  }
});

Deno.test("clocks within one second of each other give a certain time", () => {
  for (const [by, isCertain] of [[999, true], [1000, false]] as const) {
    const { time, truth } = nodeOf("abc");
    time.heard({ nodeId: "b", wall: truth() + by, time: 0 }, 0);
    assert.equal(time.announced, isCertain ? truth() : 0);
  }
});

Deno.test("a member's trusted time counts only if its process is older than this one", async () => {
  const { clock, time } = nodeOf("abcd");
  await clock.advance(100);
  const report = announcedReport({ trusted: nanosFromMillis(5000), steps: "s" }, 90);
  time.reported(presence("b", { ...report, age: 101 }), 90);
  time.reported(presence("c", { ...report, age: 100 }), 90);
  time.reported(presence("d", { ...announcedReport(undefined, 90), age: 101 }), 90);
  assert.deepEqual(time.reports, [
    { trusted: nanosFromMillis(5001), steps: "s", startedAt: -1 },
    { trusted: undefined, steps: "s", startedAt: 0 },
    { trusted: undefined, steps: "", startedAt: -1 },
  ]);
});
