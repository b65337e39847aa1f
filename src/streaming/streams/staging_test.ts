import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { channelOf, readStreamConfig } from "../../protocol/jetstream/mod.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import { Feature } from "../../protocol/features.ts";

const encoder = new TextEncoder();
const CHANNEL = "$JS.s";

interface Message {
  readonly subject: string;
  readonly reply?: string;
  readonly lines: readonly string[];
}

function driverWith(options: object, version: number = Feature.publishOptions): MachineDriver {
  const config = readStreamConfig({ name: "s", subjects: ["s.*"], ...options }, { replicas: 1 });
  assert.ok(!("err_code" in config) && channelOf(config) === CHANNEL);
  const driver = new MachineDriver({ clustered: true });
  driver.create(CHANNEL);
  driver.commit({ kind: "set stream", channel: CHANNEL, config: JSON.stringify(config), created: 1n, version });
  return driver;
}

function publishOf(messages: readonly Message[], time = 1n): Publish {
  const packer = new MessagePacker();
  for (const { subject, reply = "", lines } of messages) {
    const bytes = encoder.encode(reply + ["NATS/1.0", ...lines, "", ""].join("\r\n"));
    packer.addPlain(encoder.encode(subject), bytes, 0, reply.length, reply.length, bytes.length, bytes.length);
  }
  return { kind: "publish", channel: CHANNEL, time, messages: packer.packed(), conditional: true };
}

function apply(driver: MachineDriver, publish: Publish) {
  driver.machine.stage(publish, driver.channel(CHANNEL).last);
  const outcome = driver.machine.apply(publish, 1, driver.now);
  assert.ok(outcome.kind === "published");
  return outcome;
}

/** Increments: alone, in an atomic batch, or continuing the fast batch whose last sequence is `fast.last`. */
function randomMessages(random: SeededRandom, fast: { last: number }): Message[] {
  const kind = random.pick(["plain", "atomic", "fast"]);
  const count = random.between(1, 3);
  return Array.from({ length: count }, (_, i) => {
    const message = { subject: `s.${random.below(4)}`, lines: [`Nats-Incr: ${random.between(-9, 9)}`] };
    if (random.chance(0.3)) message.lines.push(`Nats-Msg-Id: ${random.below(30)}`);
    if (kind === "fast") return { ...message, reply: `r.b.2.ok.${++fast.last}.${fast.last === 1 ? 0 : 1}.$FI` };
    if (kind === "atomic") message.lines.push("Nats-Batch-Id: a", `Nats-Batch-Sequence: ${i + 1}`);
    if (kind === "atomic" && i === count - 1) message.lines.push(`Nats-Batch-Commit: ${i === 2 ? "eob" : 1}`);
    return message;
  });
}

Deno.test("snapshots and rollbacks change no outcome of batches and counters", () => {
  for (let seed = 1; seed <= rounds(5, 100); seed++) {
    const random = new SeededRandom(seed);
    const options = {
      allow_msg_counter: true,
      allow_atomic: true,
      allow_batched: true,
      max_msgs: random.between(2, 9),
    };
    const [steady, disturbed] = [driverWith(options), driverWith(options)];
    const fast = { last: 0 };
    for (let step = 1; step <= 40; step++) {
      const publish = publishOf(randomMessages(random, fast), BigInt(step) * 1_000_000_000n);
      if (random.chance(0.3)) {
        const snapshot = disturbed.machine.snapshot();
        disturbed.replaceMachine().restore(snapshot);
      }
      if (random.chance(0.3)) {
        disturbed.machine.stage(publish, disturbed.channel(CHANNEL).last);
        disturbed.machine.unstage(publish);
      }
      assert.deepEqual(apply(disturbed, publish), apply(steady, publish), `seed ${seed}, step ${step}`);
    }
  }
});

Deno.test("counters whose messages are evicted do not stay in memory", () => {
  const driver = driverWith({ allow_msg_counter: true, max_msgs: 10 });
  for (let i = 0; i < 30; i++) {
    apply(
      driver,
      publishOf(Array.from({ length: 100 }, (_, j) => ({ subject: `s.${i}-${j}`, lines: ["Nats-Incr: 1"] }))),
    );
  }
  assert.ok(driver.channel(CHANNEL).stream!.counters.size < 1_200);
  assert.equal(apply(driver, publishOf([{ subject: "s.29-99", lines: ["Nats-Incr: 1"] }])).details![0]!.value, "2");
});

Deno.test("a stream of an earlier operations version ignores fast batch subjects and increments", () => {
  const publish = publishOf([{ subject: "s.a", reply: "r.b.2.ok.5.4.$FI", lines: ["Nats-Incr: 1"] }]);
  const outcome = apply(driverWith({}, Feature.ownTimestamps), publish);
  assert.deepEqual(outcome, { kind: "published", first: 1, count: 1, unstored: [] });
});

Deno.test("the checks that a publish skips as a whole would change no outcome of its messages", () => {
  for (let seed = 1; seed <= rounds(60, 1_000); seed++) {
    const random = new SeededRandom(seed);
    const sometimes = (options: object) => random.chance(0.25) ? options : {};
    const options = {
      allow_rollup_hdrs: true,
      allow_msg_ttl: true,
      ...sometimes({ max_msgs: 7 }),
      ...sometimes({ max_bytes: 600 }),
      ...sometimes({ max_msgs_per_subject: 2 }),
      ...sometimes({ retention: "interest" }),
      ...sometimes(random.pick([{ discard: "new" }, { allow_msg_schedules: true }])),
    };
    // A limit that is never reached and a condition that always holds make a stream check each message.
    const [skipping, checking] = [driverWith(options), driverWith({ max_msgs_per_subject: 1e9, ...options })];
    const stateOf = (driver: MachineDriver) => {
      const { index, schedules } = driver.channel(CHANNEL).stream!;
      const subjects = [...index!.subjects()].map(({ name, sequences }) => `${name} ${sequences}`).sort();
      return { subjects, bytes: index!.bytes, due: index!.ending.due(Infinity), schedules: schedules?.size };
    };
    for (let step = 1; step <= 10; step++) {
      const messages = Array.from({ length: random.between(1, 6) }, () => ({
        subject: `s.${random.below(3)}`,
        lines: random.chance(0.2) ? [random.pick(["Nats-Rollup: sub", "Nats-Rollup: all", "Nats-TTL: 5"])] : [],
      }));
      const publishWith = (line: string) =>
        publishOf(messages.map((each) => ({ ...each, lines: [...each.lines, line] })), BigInt(step));
      const publish = publishWith("Other-Expected-Stream:s");
      const before = stateOf(skipping);
      skipping.machine.stage(publish, skipping.channel(CHANNEL).last);
      skipping.machine.unstage(publish);
      assert.deepEqual(stateOf(skipping).subjects, before.subjects, `seed ${seed}, step ${step}`);
      const expected = [apply(checking, publishWith("Nats-Expected-Stream: s")), stateOf(checking)];
      assert.deepEqual([apply(skipping, publish), stateOf(skipping)], expected, `seed ${seed}, step ${step}`);
    }
  }
});
