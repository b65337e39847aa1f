import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { History } from "./history.ts";

Deno.test("the history has the rates and the lag of the last hour, until it is stopped", async () => {
  const [clock, driver] = [new VirtualClock(), new MachineDriver()];
  const traffic = { inMessages: 0, inBytes: 0, outMessages: 500, outBytes: 0 };
  driver.connect();
  driver.publish(3);
  driver.sub({ position: StartPosition.first, inFlight: 1 });
  const history = new History(
    clock,
    () => ({ streaming: driver.machine.state, stores: new Map(), traffic, places: [], leader: "here" }),
  );
  await clock.advance(1_000);
  driver.publish(30);
  traffic.outMessages += 15;
  await clock.advance(30_000);
  assert.deepEqual(
    history.samples.map(({ age, in_rate, out_rate, lag }) => [age, in_rate, out_rate, lag]),
    [[31, undefined, undefined, 3], [16, 2, 1, 33], [1, 0, 0, 33]],
  );
  await clock.advance(3_600_000);
  history.stop();
  await clock.advance(100_000);
  assert.deepEqual([history.samples.length, history.samples.at(-1)?.age], [240, 101]);
});
