import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { backlogOf, durablesOf, missedBy, namesOf } from "./backlog.ts";
import { nextFor } from "./subscription_condition.ts";

Deno.test("the backlog of a durable or a durable group counts from the channel's first message", () => {
  for (const group of ["", "g"]) {
    const driver = new MachineDriver();
    driver.connect();
    driver.sub({ group: "plain" });
    const subscription = driver.sub({ durable: "d", group, inFlight: 2, ackWait: 1000 });
    const backlog = (first: number) => {
      const [durable, ...others] = durablesOf(driver.channel());
      const { undelivered, unacknowledged, oldestUnacknowledged, oldest, redelivered, missed } = backlogOf(
        durable!,
        first,
      );
      assert.deepEqual([durable!.durableName, durable!.queueName, others], ["d", group, []]);
      return [
        undelivered,
        unacknowledged,
        oldestUnacknowledged,
        oldest,
        redelivered,
        missed,
        nextFor(subscription, first),
      ];
    };
    assert.deepEqual(namesOf(subscription), { clientId: group ? "" : "me", durableName: "d", queueGroup: group });
    assert.deepEqual(backlog(0), [0, 0, undefined, undefined, 0, 0, undefined]);
    driver.publish(5);
    driver.advance(1000);
    driver.close(subscription);
    assert.deepEqual([backlog(1), backlog(5)], [[3, 2, 1, 1, 2, 0, 3], [1, 2, 1, 5, 2, 2, 5]]);
    assert.deepEqual(backlog(6), [0, 2, 1, undefined, 2, 3, undefined]);
  }
});

Deno.test("a consumer's backlog follows its filter, and only a watcher misses nothing", () => {
  const driver = new StreamDriver();
  const filtered = driver.named("f", { filter_subject: "a.y" });
  driver.add("a.x", "a.y", "a.x");
  const missed = ({ group, sub }: typeof filtered) => missedBy({ position: group, members: [sub] }, 3);
  assert.deepEqual([nextFor(filtered.sub, 1), missed(filtered)], [2, 0]);
  const all = driver.named("all", { ack_policy: "none" });
  const missedAs = (config: object) => missed(Object.assign(all, { config: { ...all.config, ...config } }));
  assert.deepEqual([missedAs({}), missedAs({ durable_name: "" }), missedAs({ sourcing: true })], [2, 0, 2]);
});
