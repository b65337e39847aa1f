/** The bugs that the MQTT simulation must find. */
import { NatsPublishes } from "../../../src/server/mqtt/nats_publishes.ts";
import { SessionLog } from "../../../src/server/mqtt/session_log.ts";
import { Publications } from "../../../src/server/mqtt/publications.ts";
import { type PlantedBug, replace, testCatching } from "../streams/planted_bugs.ts";
import { mqttSimulation } from "./mqtt_simulation.ts";

const BUGS: readonly PlantedBug[] = [
  {
    bug: "sends PUBACK before the commit",
    seed: 27,
    caughtBy: ["delivered as promised"],
    plant: () => replace(SessionLog.prototype, "afterQuorum", () => (callback) => callback()),
  },
  {
    bug: "ignores the receipt of a repeated QoS 2 message",
    seed: 12,
    caughtBy: ["delivered as promised"],
    plant: () =>
      replace(Publications.prototype, "publish", (original) =>
        function (this: Publications, publication) {
          publication.session.receipts.delete(publication.id);
          return original.call(this, publication);
        }),
  },
  {
    bug: "confirms a command before its commit",
    seed: 12,
    caughtBy: ["delivered as promised"],
    plant: () =>
      replace(NatsPublishes.prototype, "receive", (original) =>
        function (this: NatsPublishes, request, done) {
          queueMicrotask(() => done({ queued: 1, missed: 0 }));
          original.call(this, request, () => {});
        }),
  },
  {
    bug: "does not queue the commands of a feed",
    seed: 12,
    caughtBy: ["delivered as promised"],
    plant: () =>
      replace(
        NatsPublishes.prototype,
        "receive",
        (original) =>
          function (this: NatsPublishes, { message, ackSubject }, done) {
            original.call(
              this,
              { message: ackSubject === undefined ? message : { ...message, qos: 0 }, ackSubject },
              done,
            );
          },
      ),
  },
];

testCatching(BUGS, async (seed) => await mqttSimulation.run(seed, { trace: false }));
