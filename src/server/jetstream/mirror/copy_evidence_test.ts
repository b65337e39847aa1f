import assert from "node:assert/strict";
import type { HeldMessage } from "./origin_history.ts";
import { type CopyFingerprint, verdictOfMessages } from "./copy_evidence.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import type { Verdict } from "./origin_check.ts";

/** The copy has reached message 6, which is from second 60. */
const PROGRESS: CopyProgress = {
  identity: 0,
  position: 6,
  wasRestarted: false,
  time: 60e6,
  created: 0,
  atPosition: { time: 60e6, kind: "exact" },
};

/** The origin delivers 4 and 5. A message's sequence is its checksum, and a tenth of its second. */
const [FOURTH, FIFTH] = [4, 5].map((n): HeldMessage => ({
  sequence: n,
  time: BigInt(n * 10e9),
  subject: "o",
  checksum: n,
}));

function copy(sequence: number, changes: Partial<CopyFingerprint> = {}): [number, CopyFingerprint] {
  return [sequence, { time: sequence * 10e6, subject: "o", checksum: sequence, ...changes }];
}

const UNTIMED = { time: undefined };

const CASES: [string, [number, CopyFingerprint][], Verdict][] = [
  ["the same last message", [copy(5)], "verified"],
  ["only an earlier message", [copy(4)], "incomparable"],
  ["the same data from another time", [copy(5, { time: 51e6 })], "incomparable"],
  ["the same time with other data", [copy(5, { checksum: 0 })], "reused"],
  ["the same time under a subject that a transform has changed", [copy(5, { subject: "p" })], "verified"],
  ["the same content without a time", [copy(4, UNTIMED), copy(5, UNTIMED)], "verified"],
  ["the same data without a time under another subject", [copy(5, { ...UNTIMED, subject: "p" })], "reused"],
  ["the same content without a time after another message", [copy(4, { checksum: 0 }), copy(5, UNTIMED)], "reused"],
  ["neither a time nor the origin's data", [copy(5, { ...UNTIMED, checksum: undefined })], "incomparable"],
  ["only the same timestamp", [copy(5, { ...UNTIMED, checksum: undefined, timestamp: 50e6 })], "verified"],
];

for (const [name, copies, verdict] of CASES) {
  Deno.test(`repeats are ${verdict} if the copy has ${name}`, () => {
    const evidence = { known: 0, stored: new Map(copies), isMirror: false };
    assert.equal(verdictOfMessages([FOURTH!, FIFTH!], evidence, PROGRESS), verdict);
  });
}

Deno.test("a message that is newer than all copies refutes a source, but a mirror may have forgotten its time", () => {
  const verdicts = [false, true].map((isMirror) =>
    verdictOfMessages([{ ...FIFTH!, time: BigInt(70e9) }], { known: 0, stored: new Map(), isMirror }, PROGRESS)
  );
  assert.deepEqual(verdicts, ["reused", "unverified"]);
});
