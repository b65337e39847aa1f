import assert from "node:assert/strict";
import { decideDelivery, decideRepeats, decideStatus, type SessionState } from "./session_rules.ts";

const DURABLE = { isDurable: true, mayReorder: false, start: 0, sequence: 0 };
const EPHEMERAL = { ...DURABLE, isDurable: false };
const REORDERING = { ...EPHEMERAL, mayReorder: true };
const last = { sequence: 3, number: 1, pending: 9 };
const STATE: SessionState = {
  consumer: DURABLE,
  position: 5,
  isVerified: false,
  phase: "copying",
  last,
  flowSubject: undefined,
};

Deno.test("a delivery is stored only in order, after the position, and once the repeats are checked", () => {
  const cases: [Partial<SessionState>, object, string][] = [
    [{}, {}, "store"],
    [{}, { number: 3 }, "lost"],
    [{}, { number: 1 }, "lost"],
    [{}, { sequence: 5 }, "repeat"],
    [{ isVerified: true }, { sequence: 5 }, "skip"],
    [{}, { sequence: 3 }, "skip"],
    [{ position: 1 }, { sequence: 3 }, "skip"],
    [{}, { sequence: 3, time: 900_000n }, "reconnect"],
    [{ phase: "repeating" }, {}, "check repeats"],
    [{ consumer: { ...DURABLE, start: 5 } }, { sequence: 5 }, "repeat"],
    [{ consumer: { ...EPHEMERAL, start: 6 } }, { sequence: 5 }, "origin ends early"],
    [{ consumer: { ...EPHEMERAL, start: 6 } }, {}, "store"],
    [{ consumer: { ...EPHEMERAL, start: 7 } }, {}, "skip"],
    [{ consumer: REORDERING, flowSubject: "f" }, {}, "store"],
    [{ consumer: REORDERING, flowSubject: "f" }, { sequence: 7 }, "reconnect"],
    [{ consumer: REORDERING }, { sequence: 7 }, "store"],
    [{ consumer: REORDERING }, { sequence: 7, pending: 7 }, "check gap"],
  ];
  for (const [i, [state, more, expected]] of cases.entries()) {
    const delivery = { sequence: 6, number: 2, pending: 8, time: 100_000n, ...more };
    assert.equal(decideDelivery({ ...STATE, ...state }, delivery, 100), expected, `case ${i}`);
  }
});

Deno.test("only a durable consumer that is where the session is gets an ack, and none for unchecked repeats", () => {
  const flow = { flowSubject: "f" };
  const cases: [Partial<SessionState>, object, string][] = [
    [{}, {}, "idle"],
    [{}, { code: 0 }, "ignore"],
    [{}, { lastNumber: undefined }, "ignore"],
    [{}, { code: 409 }, "reconnect"],
    [{}, { lastNumber: 2 }, "lost"],
    [{}, flow, "acknowledge"],
    [{}, { ...flow, lastSequence: 2 }, "reconnect"],
    [{ consumer: EPHEMERAL }, { ...flow, lastSequence: 2 }, "reply"],
    [{ last: { ...last, sequence: 0 } }, flow, "reply"],
    [{ phase: "repeating" }, flow, "reply"],
    [{ phase: "repeating" }, {}, "check repeats"],
  ];
  for (const [i, [state, more, expected]] of cases.entries()) {
    const status = { code: 100, lastNumber: 1, lastSequence: 3, flowSubject: undefined, ...more };
    assert.equal(decideStatus({ ...STATE, ...state }, status), expected, `case ${i}`);
  }
});

Deno.test("without evidence, only a source that has seen all repeats copies them again", () => {
  assert.equal(decideRepeats("verified", false, true), "continue");
  assert.equal(decideRepeats("reused", false, false), "restored");
  assert.equal(decideRepeats("incomparable", true, false), "restored");
  assert.equal(decideRepeats("incomparable", false, false), "stop");
  assert.equal(decideRepeats("incomparable", true, true), "stop");
});
