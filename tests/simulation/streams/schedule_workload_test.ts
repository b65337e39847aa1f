import assert from "node:assert/strict";
import { MessageSchedules } from "../../../src/streaming/contents/mod.ts";
import { rounds } from "../../support/series.ts";
import { assertSound, failureText, Violation } from "../simulation.ts";
import { simulateStreams, streamSimulation } from "./stream_simulation.ts";

const [STANDALONE, CLUSTERED] = [90, 95];

Deno.test("in simulation, schedules fire exactly once", async () => {
  for (let i = 0; i < rounds(1, 2); i++) assertSound(streamSimulation, await simulateStreams(STANDALONE + i));
  for (let i = 0; i < rounds(0, 2); i++) assertSound(streamSimulation, await simulateStreams(CLUSTERED + i));
});

Deno.test("a server that does not record which schedules have fired or stopped is caught", {
  ignore: rounds(0, 1) === 0,
}, async () => {
  const { set } = MessageSchedules.prototype;
  MessageSchedules.prototype.set = function (sequence, schedule) {
    set.call(this, sequence, schedule);
    this.unrecorded?.clear();
  };
  const { failure } = await simulateStreams(STANDALONE).finally(() => MessageSchedules.prototype.set = set);
  assert.ok(failure instanceof Violation, failure && failureText(failure));
  assert.equal(failure.invariant, "schedules fire exactly once");
});
