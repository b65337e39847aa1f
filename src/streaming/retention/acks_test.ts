import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { messagesOf } from "../../../tests/support/jetstream/stream_messages.ts";
import { readStreamConfig } from "../../protocol/jetstream/mod.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import type { Consumer } from "../core/mod.ts";
import { Feature } from "../../protocol/features.ts";

const CHANNEL = "$JS.s";

class Retaining extends MachineDriver {
  constructor(retention: string, version: number = Feature.committedAcks) {
    super();
    this.create(CHANNEL);
    this.set(retention, version);
  }

  set(retention: string, version: number): void {
    const config = JSON.stringify(readStreamConfig({ name: "s", subjects: ["a.*"], retention }, { replicas: 1 }));
    assert.equal(
      this.commit({ kind: "set stream", channel: CHANNEL, config, created: this.wall, version }).kind,
      "done",
    );
  }

  add(...subjects: string[]): void {
    const messages = messagesOf(subjects.map((subject) => ({ subject })));
    const operation: Publish = { kind: "publish", channel: CHANNEL, time: this.wall, messages };
    this.machine.stage(operation, this.channel(CHANNEL).last);
    this.commit(operation);
  }

  named(name: string, config: object = {}): Consumer {
    return this.consumer(name, config, undefined, CHANNEL);
  }

  /** Commits what the leader would propose for these messages, and for the stream as a whole. */
  finish({ sub }: Consumer, acknowledged: number[], exhausted: number[] = []): void {
    const finished = new Map([[sub.id, { acknowledged, exhausted }]]);
    for (const operation of this.machine.retentionOperations(sub.channel, finished, true)) this.commit(operation);
    this.settle();
  }

  /** The leader's proposals are lost with it. */
  changeLeader(): void {
    this.machine.follow();
    this.lead();
    this.settle();
  }

  get left(): number[] {
    return this.channel(CHANNEL).stream!.index!.sequences();
  }
}

const pendingOf = ({ sub }: Consumer) => [...sub.pending.keys()].sort((a, b) => a - b);

for (const retention of ["workqueue", "interest"]) {
  Deno.test(`${retention}: an ack that is not committed costs a redelivery, and removes nothing`, () => {
    const driver = new Retaining(retention);
    const consumer = driver.named("c");
    driver.add("a.x", "a.x", "a.x", "a.x");
    driver.pull(consumer, 3);
    driver.ack(consumer.sub, 1, 2, 3);
    driver.finish(consumer, [2]);
    assert.deepEqual([driver.left, pendingOf(consumer)], [[1, 3, 4], []]);
    driver.changeLeader();
    driver.finish(consumer, []);
    assert.deepEqual([driver.left, pendingOf(consumer)], [[1, 3, 4], [1, 3]]);
  });

  Deno.test(`${retention}: a message at max_deliver is pending until the log retains it`, () => {
    const driver = new Retaining(retention);
    const consumer = driver.named("c", { max_deliver: 1 });
    driver.add("a.x", "a.x");
    driver.pull(consumer, 2);
    driver.machine.postpone(consumer, 1, 0, driver.now);
    driver.settle();
    assert.deepEqual([pendingOf(consumer), driver.exhausted], [[1, 2], []]);
    driver.finish(consumer, [], [1]);
    assert.deepEqual([pendingOf(consumer), driver.exhausted], [[2], [1]]);
    driver.changeLeader();
    assert.deepEqual([driver.left, pendingOf(consumer)], [[1, 2], [2]]);
    driver.finish(consumer, [1]);
    assert.deepEqual(driver.left, [2]);
  });

  Deno.test(`${retention}: with ordering by key, a lost ack repeats its message before the key's next one`, () => {
    const driver = new Retaining(retention);
    const consumer = driver.named("c", { metadata: { "nss.order_by": "subject" } });
    driver.add("a.x", "a.x", "a.x", "a.y");
    driver.pull(consumer, 4);
    driver.ack(consumer.sub, 1);
    assert.deepEqual(pendingOf(consumer), [2, 4]);
    driver.changeLeader();
    assert.deepEqual(pendingOf(consumer), [1, 4]);
  });
}

Deno.test("an interest stream keeps a message until every matching consumer's ack is committed", () => {
  const driver = new Retaining("interest");
  driver.add("a.x");
  const [c, d] = ["c", "d"].map((name) => driver.named(name, { filter_subject: "a.x" }));
  driver.add("a.x", "a.y", "a.x");
  assert.deepEqual(driver.left, [2, 4]);
  driver.finish(c!, [4]);
  driver.finish(d!, [2]);
  assert.deepEqual(driver.left, [2, 4]);
  driver.finish(d!, [4]);
  assert.deepEqual(driver.left, [2]);
  driver.commit({ kind: "delete consumer", channel: CHANNEL, consumer: "c" });
  assert.deepEqual(driver.left, []);
});

Deno.test("a snapshot carries the committed acks, and which consumer has exhausted a message", () => {
  const driver = new Retaining("interest");
  const [c, d] = ["c", "d"].map((name) => driver.named(name));
  driver.add("a.x", "a.x", "a.x");
  driver.finish(c!, [3], [1]);
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  assert.deepEqual(driver.machine.snapshot(), snapshot);
  const restored = ({ name }: Consumer) => driver.channel(CHANNEL).consumers.get(name)!;
  driver.finish(restored(d!), [1, 2, 3]);
  assert.deepEqual(driver.left, [1, 2]);
  driver.finish(restored(c!), [1]);
  assert.deepEqual(driver.left, [2]);
});

Deno.test("replicas whose committed acks differ have different digests", () => {
  const [one, other] = [[1], [2]].map((acknowledged) => {
    const driver = new Retaining("interest");
    const [consumer] = ["c", "d"].map((name) => driver.named(name));
    driver.add("a.x", "a.x");
    driver.finish(consumer!, acknowledged);
    assert.deepEqual(driver.left, [1, 2]);
    return driver.machine.state.digest;
  });
  assert.notEqual(one, other);
});

Deno.test("the deletion of one of many consumers leaves exactly what the others need", () => {
  const driver = new Retaining("interest");
  const last = 6_000;
  const [leaving, ...others] = Array.from({ length: 12 }, (_, i) => driver.named(`c${i}`));
  const filtered = driver.named("filtered", { filter_subject: "a.y" });
  const all = Array.from({ length: last }, (_, i) => i + 1);
  driver.add(...all.map((each) => each % 1_000 === 0 ? "a.y" : "a.x"));
  others.forEach((each, i) => driver.finish(each, all.slice(0, last - i).filter((sequence) => sequence !== 10 + i)));
  driver.finish(filtered, [1_000, 3_000]);
  driver.commit({ kind: "delete consumer", channel: CHANNEL, consumer: leaving!.name });
  const isNeeded = (each: number) =>
    (each >= 10 && each <= 20) || each > last - 10 || [2_000, 4_000, 5_000].includes(each);
  assert.deepEqual(driver.left, all.filter(isNeeded));
});

Deno.test("an interest stream of an earlier release is served with its operations, and then imports its acks", () => {
  const driver = new Retaining("interest", Feature.loads);
  const [c, d] = ["c", "d"].map((name) => driver.named(name));
  driver.add("a.x", "a.x", "a.x");
  for (const each of [c!, d!]) driver.pull(each, 3);
  driver.ack(c!.sub, 1, 3);
  driver.ack(d!.sub, 1);
  const finished = new Map([[d!.sub.id, { acknowledged: [1], exhausted: [] }]]);
  const operations = driver.machine.retentionOperations(driver.channel(CHANNEL), finished, false);
  assert.deepEqual(operations.map(({ kind }) => kind), ["remove messages"]);
  driver.commit(operations[0]!);
  driver.set("interest", Feature.committedAcks);
  driver.finish(d!, []);
  assert.deepEqual(driver.left, [2, 3]);
  driver.finish(d!, [2, 3]);
  assert.deepEqual(driver.left, [2]);
});
