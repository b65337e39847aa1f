/** What counts as a message that a limit has taken from a stream or a consumer. */
import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { ConsumerIndex } from "./consumer_index.ts";
import { needsEverySequence } from "./evictions.ts";

const many = (count: number, subject = "a.a") => new Array<string>(count).fill(subject);

Deno.test("each limit has its own total, and a purge or a rollup has none", () => {
  const cases = [[{ max_msgs: 2 }, "max_msgs"], [{ max_msgs_per_subject: 2 }, "max_msgs_per_subject"], [
    {},
    "max_age",
  ]] as const;
  for (const [config, total] of [...cases, [{ max_bytes: 80 }, "max_bytes"] as const]) {
    const driver = new StreamDriver({ allow_rollup_hdrs: true, ...config });
    for (const subject of many(5)) driver.add(subject);
    if (total === "max_age") driver.change({ kind: "expire", first: 4 });
    const evicted = 5 - driver.left.length;
    driver.add({ subject: "a.a", lines: ["Nats-Rollup: sub"] });
    driver.change({ kind: "expire", first: 7, byOperator: true });
    assert.deepEqual(Object.entries(driver.machine.evictions).filter(([, count]) => count > 0), [[total, evicted]]);
  }
});

for (const count of [1, 9]) {
  Deno.test(`each of ${count} consumers misses the evicted messages that it has not acknowledged`, () => {
    for (const [first, missed] of [[3, 1], [6, 4], [9, 7]] as const) {
      const driver = new StreamDriver();
      const consumers = Array.from({ length: count }, (_, i) => driver.named(`c${i}`, { filter_subject: "a.a" }));
      const other = driver.named("other", { filter_subject: "a.b" });
      driver.add(...many(8));
      for (const consumer of consumers) {
        driver.pull(consumer, 4);
        driver.ack(consumer.sub, 2);
      }
      driver.change({ kind: "expire", first });
      assert.deepEqual([...consumers, other].map(({ sub }) => sub.evicted), [...many(count).map(() => missed), 0]);
      assert.equal(consumers[0]!.sub.pending.size, first === 3 ? 2 : 0);
    }
  });
}

Deno.test("a replaced value is missed only if its ack is late, and never in a bucket", () => {
  for (const [name, wait, missed] of [["s", 0, 0], ["s", 30_000, 1], ["KV_s", 30_000, 0]] as const) {
    const driver = new StreamDriver();
    Object.assign(driver.own.stream.config, { name, max_msgs_per_subject: 1 });
    const consumer = driver.named("c");
    driver.add("a.a");
    driver.pull(consumer, 1);
    driver.advance(wait);
    driver.add("a.a");
    assert.deepEqual([consumer.sub.evicted, needsEverySequence(consumer)], [missed, name === "s"]);
  }
});

Deno.test("a work queue counts the evicted messages that no consumer had", () => {
  for (const [first, unclaimed] of [[3, 1], [9, 2]] as const) {
    const driver = new StreamDriver({ retention: "workqueue" });
    const consumer = driver.named("c", { filter_subject: "a.a" });
    driver.add("a.a", "a.b", "a.b");
    driver.change({ kind: "expire", first });
    assert.deepEqual([ConsumerIndex.of(driver.own.stream.index!).unclaimed, consumer.sub.evicted], [unclaimed, 1]);
    assert.ok(!needsEverySequence(consumer));
  }
});
