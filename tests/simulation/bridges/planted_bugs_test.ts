/** The bugs that the bridge simulation must find. */
import { Receiver } from "../../../src/server/mqtt/bridges/receiver.ts";
import { Sender } from "../../../src/server/mqtt/bridges/sender.ts";
import { Router } from "../../../src/server/mqtt/router.ts";
import { type PlantedBug, replace, testCatching } from "../streams/planted_bugs.ts";
import { bridgeSimulation } from "./bridge_simulation.ts";

const BUGS: readonly PlantedBug[] = [
  {
    bug: "repeats a message to the remote as a new one",
    seed: 1,
    caughtBy: ["delivered as promised"],
    plant: () =>
      replace(Sender.prototype, "deliver", (original) =>
        function (this: Sender, delivery) {
          original.call(this, { ...delivery, isDuplicate: false });
        }),
  },
  {
    bug: "acknowledges an incoming message that it has refused",
    seed: 1,
    caughtBy: ["delivered as promised", "recovery"],
    plant: () =>
      replace(Receiver.prototype, "replied", (original) =>
        function (this: Receiver, reply) {
          original.call(this, { ...reply, reasons: [0] });
        }),
  },
  {
    bug: "does not record its position in a stream",
    seed: 1,
    caughtBy: ["delivered as promised", "recovery"],
    plant: () =>
      replace(Router.prototype, "copy", () =>
        function (this: Router, message, recipient) {
          return this.route(message, [recipient]);
        }),
  },
];

testCatching(BUGS, async (seed) => await bridgeSimulation.run(seed, { trace: false }));
