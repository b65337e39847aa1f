import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import { firingMark } from "./schedules.ts";

const CHANNEL = "$JS.S";
const EVERY = ["Nats-Schedule: @every 10s", "Nats-Schedule-Target: t"];
const ONCE = ["Nats-Schedule: @at 2001-01-01T00:00:00Z", "Nats-Schedule-Target: t"];
const PURGE = ["Nats-Scheduler: s", "Nats-Schedule-Next: purge"];
const encoder = new TextEncoder();

class Stream {
  readonly driver = new MachineDriver();

  constructor(options: object = {}) {
    this.driver.stream({ name: "S", subjects: ["s", "t"], allow_msg_schedules: true, ...options }, CHANNEL);
  }

  get state() {
    const { index, schedules } = this.driver.channel(CHANNEL).stream!;
    return index!.sequences().map((sequence) => [sequence, schedules!.get(sequence)]);
  }

  /** `fires` is the sequence of the schedule that has produced the message. */
  stage(subject: string, lines: readonly string[], fires?: number, due?: number): Publish {
    const { driver } = this;
    const packer = new MessagePacker();
    const block = encoder.encode(lines.length === 0 ? "" : ["NATS/1.0", ...lines, "", ""].join("\r\n"));
    const mark = fires === undefined ? undefined : firingMark({ schedule: fires, due });
    packer.addPlain(encoder.encode(subject), block, 0, 0, 0, block.length, block.length, mark);
    const publish: Publish = { kind: "publish", channel: CHANNEL, time: driver.wall, messages: packer.packed() };
    driver.machine.stage(publish, driver.channel(CHANNEL).last);
    return publish;
  }

  /** Returns whether the message is stored. */
  publish(subject: string, lines: readonly string[], fires?: number, due?: number): boolean {
    const outcome = this.driver.machine.apply(this.stage(subject, lines, fires, due), 1, this.driver.now);
    return outcome.kind === "published" && outcome.count === 1;
  }

  /** The headers of a recurring schedule that fires now. */
  recurrence(): string[] {
    const next = new Date(Number(this.driver.wall / 1_000_000n) + 10_000);
    return ["Nats-Scheduler: s", `Nats-Schedule-Next: ${next.toISOString()}`];
  }
}

Deno.test("a firing that is proposed twice is stored once", () => {
  const stream = new Stream();
  stream.publish("s", ONCE);
  assert.deepEqual([stream.publish("t", PURGE, 1), stream.publish("t", PURGE, 1)], [true, false]);
  stream.publish("s", EVERY);
  const fireAfter = (time: number) => {
    stream.driver.now += time;
    return stream.publish("t", stream.recurrence(), 3);
  };
  assert.deepEqual([10_000, 0, 9_999, 1].map(fireAfter), [true, false, false, true]);
});

Deno.test("a firing before its due time is stored once, if it names that time", () => {
  const stream = new Stream();
  stream.publish("s", EVERY);
  stream.driver.now += 10_000;
  stream.publish("t", stream.recurrence(), 1);
  const { due } = stream.driver.channel(CHANNEL).stream!.schedules!.get(1)!;
  stream.driver.now -= 5_000;
  const fire = (named: number | undefined) => stream.publish("t", stream.recurrence(), 1, named);
  assert.deepEqual([undefined, due, due].map(fire), [false, true, false]);
});

Deno.test("a firing is dropped if its schedule has ended since it was proposed", () => {
  for (const [subject, lines] of [["s", ONCE], ["s", []], ["t", PURGE]] as const) {
    const stream = new Stream();
    stream.publish("s", ONCE);
    stream.publish(subject, lines);
    const before = stream.state;
    assert.equal(stream.publish("t", PURGE, 1), false);
    assert.deepEqual(stream.state, before);
  }
});

Deno.test("a publish that the store refuses leaves the schedules as they were", () => {
  const stream = new Stream({ max_msgs: 2 });
  stream.publish("s", EVERY);
  const assertRolledBack = (...publish: Parameters<Stream["stage"]>) => {
    const before = stream.state;
    const staged = stream.stage(...publish);
    assert.notDeepEqual(stream.state, before);
    stream.driver.machine.unstage(staged);
    assert.deepEqual(stream.state, before);
    assert.equal(stream.driver.channel(CHANNEL).stream!.schedules!.size, 1);
  };
  assertRolledBack("t", stream.recurrence(), 1);
  assertRolledBack("t", PURGE);
  assertRolledBack("s", ONCE);
  assertRolledBack("s", []);
  stream.publish("t", stream.recurrence(), 1);
  assertRolledBack("t", []);
});

Deno.test("a rollup of many messages ends their schedules, and a rollback brings them back", () => {
  for (const [scope, left] of [["all", []], ["sub", [1]]] as const) {
    const stream = new Stream({ subjects: ["s", "t", "u"], allow_rollup_hdrs: true });
    const { schedules } = stream.driver.channel(CHANNEL).stream!;
    stream.publish("s", EVERY);
    stream.publish("u", EVERY);
    for (let i = 0; i < 4_100; i++) stream.publish("u", []);
    const before = stream.state;
    const staged = stream.stage("u", [`Nats-Rollup: ${scope}`]);
    assert.deepEqual([schedules!.size, schedules!.due(Number.MAX_SAFE_INTEGER, 9)], [left.length, left]);
    stream.driver.machine.unstage(staged);
    assert.deepEqual([schedules!.size, stream.state], [2, before]);
  }
});
