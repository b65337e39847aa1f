import assert from "node:assert/strict";
import type { CopiedTime } from "../../../streaming/mod.ts";
import type { Verdict } from "./origin_check.ts";
import { type Survey, surveyOrigin, type SurveyStart, verdictOf } from "./origin_survey.ts";

const POSITION = 5;
const SECOND = 1_000_000_000n;
/** The copy's message 5 is from second 50. */
const [EXACT, BOUND]: CopiedTime[] = [{ time: 50e6, kind: "exact" }, { time: 20e6, kind: "lower bound" }];

/** `first` is a sequence and its second. */
function origin(last: number, first?: [number, bigint], held?: bigint): Survey {
  return { last, first: first && { sequence: first[0], time: first[1] * SECOND }, held: held && held * SECOND };
}

const CASES: [string, Survey, CopiedTime, Verdict][] = [
  ["the copied message", origin(9, [1, 10n], 50n), EXACT!, "verified"],
  ["only later sequences", origin(9, [7, 70n]), BOUND!, "verified"],
  ["no message", origin(5), BOUND!, "verified"],
  ["only newer messages", origin(9, [1, 60n], 64n), EXACT!, "new stream"],
  ["few newer messages", origin(2, [1, 60n]), EXACT!, "new stream"],
  ["a new empty stream", origin(0), EXACT!, "reused"],
  ["an older backup that has grown", origin(9, [1, 10n], 64n), EXACT!, "reused"],
  ["a new stream with a clock that is behind", origin(9, [1, 1n], 5n), EXACT!, "reused"],
  ["a gap at the position", origin(9, [1, 10n]), EXACT!, "unverified"],
  ["any message at the position after a crash of the copy", origin(9, [1, 60n], 64n), BOUND!, "unverified"],
];

for (const [name, survey, copied, verdict] of CASES) {
  Deno.test(`an origin with ${name} is ${verdict}`, () => assert.equal(verdictOf(survey, POSITION, copied), verdict));
}

Deno.test("no consumer starts beyond the origin's end", async () => {
  const startsAt = async (last: number) => {
    const starts: SurveyStart[] = [];
    await surveyOrigin(POSITION, EXACT!, (start) => {
      starts.push(start);
      return Promise.resolve({ before: last });
    });
    return starts;
  };
  assert.deepEqual(await startsAt(5), ["end", 1, 5]);
  assert.deepEqual(await startsAt(4), ["end", 1]);
});

Deno.test("a copy without a time cannot tell a new stream by the time of its first message", () => {
  assert.equal(verdictOf(origin(2, [1, 60n]), POSITION, { time: 0, kind: "exact" }), "reused");
});
