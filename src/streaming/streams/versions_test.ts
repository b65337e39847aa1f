/** A stream keeps the rules of its version, because nodes of earlier releases must reach the same state. */
import assert from "node:assert/strict";
import { CHANNEL, ofKind, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { Feature } from "../../protocol/features.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { Machine, recoverState } from "../mod.ts";

/** Returns the results of `act` in the last version without the feature, and in the first with it. */
function around<T>(feature: number, config: object, act: (driver: StreamDriver) => T): T[] {
  return [feature - 1, feature].map((version) => act(new StreamDriver(config, { clustered: true }, version)));
}

Deno.test("with discard new, a larger replacement is refused even if the stream would fit afterwards", () => {
  const config = { discard: "new", max_msgs_per_subject: 1, max_bytes: 140 };
  const left = around(Feature.replicatedLimits, config, (driver) => {
    driver.add("a.x", "a.y", "a.z", "a.x");
    driver.add({ subject: "a.y", lines: ["A: 1"] });
    return driver.left;
  });
  assert.deepEqual(left, [[3, 4, 5], [2, 3, 4]]);
});

Deno.test("a rollup may replace a full subject that discards new messages", () => {
  const config = { discard: "new", discard_new_per_subject: true, max_msgs_per_subject: 1, allow_rollup_hdrs: true };
  const rollup = { subject: "a.x", lines: ["Nats-Rollup: sub"] };
  assert.deepEqual(around(Feature.replicatedLimits, config, (each) => (each.add("a.x", rollup), each.left)), [[1], [
    2,
  ]]);
});

Deno.test("a message that no consumer wants neither meets a limit nor pushes out another", () => {
  for (const discard of ["old", "new"]) {
    const results = around(Feature.replicatedLimits, { retention: "interest", max_msgs: 1, discard }, (driver) => {
      driver.named("c", { filter_subject: "a.x" });
      driver.add("a.x", "a.y");
      return [driver.own.last, ...driver.left];
    });
    assert.deepEqual(results, [discard === "old" ? [2] : [1, 1], [2, 1]]);
  }
});

Deno.test("a memory stream counts its own overhead", () => {
  const bytes = (driver: StreamDriver) => (driver.add("a.x"), driver.own.stream.contents.bytes);
  assert.deepEqual(around(Feature.replicatedLimits, { storage: "memory" }, bytes), [37, 23]);
});

Deno.test("the messages of one publish get their own timestamps", () => {
  const ahead = (driver: StreamDriver) => (driver.add("a.x", "a.y"), driver.own.lastTimestamp > driver.wall);
  assert.deepEqual(around(Feature.ownTimestamps, {}, ahead), [false, true]);
});

Deno.test("a standalone server upgrades a recovered stream, and records that once", () => {
  const results = around(Feature.replicatedLimits, {}, ({ records: notes }) => {
    const stored = { name: CHANNEL, last: 0, lastTimestamp: 0n, subscriptions: [], highestSubscriptionId: 0, notes };
    const settings = { heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1, clustered: false };
    const machine = new Machine(settings, recoverState([], [stored]).state);
    machine.replay(CHANNEL, 1)!.end();
    const records = ofKind(machine.takeEffects(), "metadata").filter(({ key }) => key === STREAM_KEY);
    return [
      machine.state.channels.get(CHANNEL)!.stream!.version,
      ...records.map(({ text }) => JSON.parse(text!).version),
    ];
  });
  assert.deepEqual(results, [[2, 2], [2]]);
});
