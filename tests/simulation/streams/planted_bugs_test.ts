/** The bugs that the stream and storage simulations must find. */
import { DecisionTracker } from "../../../src/server/failover/decision_tracker.ts";
import { MirrorWriter } from "../../../src/server/jetstream/mirror/mirror_writer.ts";
import { Recorder } from "../../../src/server/replica/recorder.ts";
import { KeyOrder } from "../../../src/streaming/core/key_order.ts";
import { Machine } from "../../../src/streaming/machine.ts";
import { simulateStreams } from "./stream_simulation.ts";
import { type PlantedBug, replace, testCatching } from "./planted_bugs.ts";
import { simulateStorage } from "./storage_simulation.ts";
import { AckProposer } from "../../../src/server/jetstream/consume/ack_proposer.ts";
import { WritePolicy } from "../../../src/server/replica/write_policy.ts";

const BUGS: readonly PlantedBug[] = [
  {
    bug: "passes over the first message of a large batch",
    seed: 0,
    caughtBy: ["ordered dispatch", "only sent messages are pending"],
    plant: () =>
      replace(Machine.prototype, "nextDeliveries", (original) =>
        function (this: Machine, ...parameters) {
          const sequences = original.apply(this, parameters);
          return sequences.length > 10 ? sequences.slice(1) : sequences;
        }),
  },
  {
    bug: "acknowledges sourced messages before it has stored them",
    seed: 2,
    caughtBy: ["copies are complete"],
    plant: () => replace(MirrorWriter.prototype, "whenStored", () => (callback) => callback()),
  },
  {
    bug: "sends a key's next message before the ack of the previous one is committed",
    seed: 81,
    caughtBy: ["order per key"],
    plant: () =>
      replace(KeyOrder.prototype, "takeReady", (original) =>
        function (this: KeyOrder) {
          this.endCommit(Infinity);
          return original.call(this);
        }),
  },
  {
    bug: "does not persist acks",
    seed: 3,
    caughtBy: ["a restart changes nothing"],
    plant: () => replace(Recorder.prototype, "acked", () => () => {}),
  },
  {
    bug: "forgets as a follower which publishes the leader refused",
    seed: 9,
    caughtBy: ["every reply is final"],
    plant: () => replace(DecisionTracker.prototype, "applied", () => () => {}),
  },
];

testCatching(BUGS, simulateStreams);

const STORAGE_BUGS: readonly PlantedBug[] = [
  {
    bug: "replies before a full disk has taken the record",
    seed: 2,
    caughtBy: ["a reply is true"],
    plant: () => replace(WritePolicy.prototype, "whenResumed", () => () => undefined),
  },
  {
    bug: "takes a message at max_deliver for acknowledged",
    seed: 1,
    caughtBy: ["removed only on evidence"],
    plant: () =>
      replace(AckProposer.prototype, "add", (original) =>
        function (this: AckProposer, consumer, sequence) {
          original.call(this, consumer, sequence, false);
        }),
  },
];

testCatching(STORAGE_BUGS, simulateStorage);
