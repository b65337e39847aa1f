import assert from "node:assert/strict";
import { CHANNEL, StreamDriver } from "../../tests/support/machine/stream_driver.ts";
import { Agenda } from "./agenda.ts";

Deno.test("an agenda has all channels at first and after a reset, and then the changed and the requested ones", () => {
  const driver = new StreamDriver();
  for (const name of ["a", "b"]) driver.create(name);
  const agenda = new Agenda(driver.machine);
  const take = () => agenda.takeChannels().map(({ name }) => name).sort();
  assert.deepEqual([take(), take()], [[CHANNEL, "a", "b"], []]);
  driver.publish(1, "a");
  for (const name of ["b", "gone"]) agenda.again(name);
  assert.deepEqual([take(), take()], [["a", "b"], []]);
  for (const name of ["b", CHANNEL]) agenda.again(name);
  assert.deepEqual(agenda.takeStreams(), [driver.own]);
  agenda.reset();
  assert.equal(take().length, 3);
});
