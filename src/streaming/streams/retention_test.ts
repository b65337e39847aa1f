/** Retention in indexed streams: on every replica, after a snapshot and after a restart. */
import fc from "fast-check";
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { messagesOf, type Published } from "../../../tests/support/jetstream/stream_messages.ts";
import { rounds } from "../../../tests/support/series.ts";
import { MARKS, type Publish } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { sizeOf } from "./retention.ts";
import { Machine } from "../machine.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import { readPublishConditions, readStreamConfig, type StreamConfig } from "../../protocol/jetstream/mod.ts";
import { recoverState } from "../recovery/recovery.ts";
import { readSummary, type StreamSummary, summaryOf } from "./stream_summary.ts";
import { asStream } from "../core/mod.ts";

const CHANNEL = "$JS.s";
const SETTINGS = { heartbeatInterval: 1_000, heartbeatTimeout: 100, heartbeatFailCount: 3 };

function withIndexedStream(config: Partial<StreamConfig> = {}): MachineDriver {
  const driver = new MachineDriver({ clustered: false });
  configure(driver, config);
  return driver;
}

function configure(driver: MachineDriver, config: Partial<StreamConfig>): void {
  const outcome = driver.stream({ name: "s", subjects: ["a.>", "b"], allow_rollup_hdrs: true, ...config }, CHANNEL);
  assert.equal(outcome.kind, "done");
}

function publish(driver: MachineDriver, ...published: Published[]): Outcome {
  const messages = messagesOf(published);
  const operation: Publish = { kind: "publish", channel: CHANNEL, time: driver.wall, messages, conditional: true };
  driver.machine.stage(operation, driver.channel(CHANNEL).last);
  return driver.commit(operation);
}

function left(driver: Pick<MachineDriver, "machine">): [number, string][] {
  const found: [number, string][] = [];
  driver.machine.state.channels.get(CHANNEL)!.stream!.index!.visit(
    0,
    (sequence, { name }) => found.push([sequence, name]) > 0,
  );
  return found;
}

function refusals(outcome: Outcome): (string | number)[] {
  assert.ok(outcome.kind === "published");
  return (outcome.unstored ?? []).map(({ why }) => "duplicateOf" in why ? why.duplicateOf : why.description);
}

Deno.test("each subject keeps its newest messages, within the stream's total limit", () => {
  const driver = withIndexedStream({ max_msgs_per_subject: 2, max_msgs: 3 });
  publish(driver, { subject: "a.x" }, { subject: "a.x" }, { subject: "b" }, { subject: "a.x" });
  assert.deepEqual(left(driver), [[2, "a.x"], [3, "b"], [4, "a.x"]]);
  publish(driver, { subject: "a.y" });
  assert.deepEqual(left(driver), [[3, "b"], [4, "a.x"], [5, "a.y"]]);
});

Deno.test("a full stream with discard new refuses a message, unless it replaces one of its subject", () => {
  const driver = withIndexedStream({ max_msgs_per_subject: 1, max_msgs: 2, discard: "new" });
  const outcome = publish(driver, { subject: "a.x" }, { subject: "a.y" }, { subject: "a.z" }, { subject: "a.x" });
  assert.deepEqual(refusals(outcome), ["maximum messages exceeded"]);
  assert.deepEqual(left(driver), [[2, "a.y"], [3, "a.x"]]);
  configure(driver, { max_msgs_per_subject: 1, discard: "new", discard_new_per_subject: true });
  assert.deepEqual(refusals(publish(driver, { subject: "a.x" })), ["maximum messages per subject exceeded"]);
});

Deno.test("a subject's expected sequence is checked against its last live message", () => {
  const driver = withIndexedStream();
  const after = (sequence: number) => ({ subject: "a.x", lines: [`Nats-Expected-Last-Subject-Sequence: ${sequence}`] });
  const outcome = publish(driver, after(0), { subject: "b" }, after(0), after(1), after(1));
  assert.deepEqual(refusals(outcome), ["wrong last sequence: 1", "wrong last sequence: 3"]);
  const of = (pattern: string) => ({
    subject: "b",
    lines: ["Nats-Expected-Last-Subject-Sequence: 3", `Nats-Expected-Last-Subject-Sequence-Subject: ${pattern}`],
  });
  assert.deepEqual(refusals(publish(driver, of("a.*"), of("b"))), ["wrong last sequence: 4"]);
});

Deno.test("messages with a TTL are due at its end, on every replica", () => {
  const driver = withIndexedStream({ allow_msg_ttl: true });
  const lines = (ttl: string) => [`Nats-TTL: ${ttl}`];
  publish(driver, { subject: "a.x", lines: lines("3") }, { subject: "a.y", lines: lines("1") }, { subject: "b" });
  const now = Number(driver.wall / 1_000_000n);
  const replica = new Machine(SETTINGS);
  replica.restore(driver.machine.snapshot());
  for (const { state } of [driver.machine, replica]) {
    const { ending } = state.channels.get(CHANNEL)!.stream!.index!;
    assert.deepEqual([999, 1_000, 3_000].map((later) => ending.due(now + later)), [[], [2], [1, 2]]);
  }
  const refused = publish(withIndexedStream(), { subject: "b", lines: lines("1") });
  assert.deepEqual(refusals(refused), ["per-message TTL is disabled"]);
});

Deno.test("a message of an atomic batch is refused", () => {
  const outcome = publish(withIndexedStream(), { subject: "b", lines: ["Nats-Batch-Id: x", "Nats-Batch-Sequence: 1"] });
  assert.deepEqual(refusals(outcome), ["atomic publish is disabled"]);
});

Deno.test("a rollup replaces the earlier messages", () => {
  const driver = withIndexedStream();
  const rollup = (subject: string, value: string) => ({ subject, lines: [`Nats-Rollup: ${value}`] });
  publish(driver, { subject: "a.x" }, { subject: "b" }, { subject: "a.x" }, rollup("a.x", "sub"));
  assert.deepEqual(left(driver), [[2, "b"], [4, "a.x"]]);
  assert.deepEqual(refusals(publish(driver, rollup("b", "some"))), [`rollup value invalid: "some"`]);
  publish(driver, rollup("b", "all"));
  assert.deepEqual(left(driver), [[5, "b"]]);
});

Deno.test("a publish that the store refused is rolled back completely", () => {
  const driver = withIndexedStream({ max_msgs_per_subject: 1 });
  publish(driver, { subject: "a.x" }, { subject: "b" });
  const before = left(driver);
  const operations = [["a.x", "a.y"], ["b", "a.x"]].map((subjects): Publish => {
    const messages = messagesOf(subjects.map((subject) => ({ subject })));
    return { kind: "publish", channel: CHANNEL, time: driver.wall, messages, conditional: true };
  });
  driver.machine.stage(operations[0]!, 2);
  driver.machine.stage(operations[1]!, 4);
  for (const operation of operations.toReversed()) driver.machine.unstage(operation);
  assert.deepEqual(left(driver), before);
  // Publishers try again, and the store fails again.
  driver.machine.stage(operations[0]!, 2);
  const { index } = driver.channel(CHANNEL).stream!;
  const meanwhile = index!.share();
  driver.machine.unstage(operations[0]!);
  assert.deepEqual([left(driver), index!.size, meanwhile.sequences()], [before, 2, [2, 3, 4]]);
});

Deno.test("replicas agree whether they apply publishes in batches or one by one", () => {
  const digests = [true, false].map((together) => {
    const driver = withIndexedStream({ max_msgs_per_subject: 1 });
    const operations = ["b", "a.x", "b"].map((subject): Publish => {
      return { kind: "publish", channel: CHANNEL, time: 5n, messages: messagesOf([{ subject }]), conditional: true };
    });
    if (together) operations.forEach((operation, i) => driver.machine.stage(operation, i));
    for (const operation of operations) {
      if (!together) driver.machine.stage(operation, driver.channel(CHANNEL).last);
      driver.machine.apply(operation, 9, 0);
    }
    return driver.machine.state.digest;
  });
  assert.equal(digests[0], digests[1]);
});

Deno.test("a stream's subjects cannot overlap another stream or a STAN channel, and vice versa", () => {
  const driver = withIndexedStream();
  driver.create("orders");
  const refused = (name: string, subjects: string[], channel: string) => {
    const outcome = driver.stream({ name, subjects }, channel);
    return outcome.kind === "refused" ? outcome.text : outcome.kind;
  };
  assert.match(refused("t", ["a.*", "c"], "$JS.t"), /subjects overlap with an existing stream/);
  assert.match(refused("t", ["orders", "c"], "$JS.t"), /takes in the channel "orders"/);
  const outcome = driver.commit({ kind: "create channel", channel: "a.new" });
  assert.match(
    outcome.kind === "refused" ? outcome.text : "",
    /the JetStream stream "s" takes what is published there/,
  );
  driver.connect("me");
  assert.match(String(driver.admit({ channel: CHANNEL })), /which is no channel/);
});

Deno.test("a channel-backed stream can gain subjects while no STAN client is subscribed", () => {
  const driver = new MachineDriver();
  driver.stream({ name: "s", subjects: ["orders"] }, "orders");
  driver.publish(3, "orders");
  driver.connect("me");
  const subscription = driver.sub({ channel: "orders" });
  const widen = () => {
    const config = readStreamConfig({ name: "s", subjects: ["orders", "bills"] }, { replicas: 1 });
    const operation = { channel: "orders", config: JSON.stringify(config), created: 0n, first: 2, size: 50 };
    return driver.commit({ kind: "set stream", ...operation });
  };
  assert.match(JSON.stringify(widen()), /streaming clients are subscribed/);
  driver.unsubscribe(subscription);
  assert.equal(widen().kind, "done");
  const { index } = driver.channel("orders").stream!;
  assert.deepEqual([index!.sequences(), index!.lastOf("orders"), index!.bytes], [[2, 3], 3, 100]);
});

const SUBJECTS = ["a.x", "a.y", "a.y.東", "b"];

/** A naive reference model. */
class Model {
  list: { sequence: number; subject: string }[] = [];

  publish(sequence: number, subject: string, rollup: string | undefined): void {
    if (rollup === "all") this.list = [];
    if (rollup === "sub") this.purge(subject, 0, 0);
    this.list.push({ sequence, subject });
  }

  limit({ max_msgs: most = -1, max_msgs_per_subject: mostOfSubject = -1 }: Partial<StreamConfig>): void {
    for (const subject of mostOfSubject > 0 ? SUBJECTS : []) this.purge(subject, 0, mostOfSubject);
    if (most > 0) this.purge(">", 0, most);
  }

  purge(filter: string, before: number, keep: number): void {
    const gone = this.list.filter(({ sequence, subject }) =>
      matches(filter, subject) && (before === 0 || sequence < before)
    );
    gone.splice(Math.max(0, gone.length - keep));
    this.list = this.list.filter((each) => !gone.includes(each));
  }
}

Deno.test("random publishes, purges and limit changes end alike on replicas, after a snapshot and a restart", () => {
  const limits = fc.record({
    max_msgs: fc.constantFrom(-1, -1, 3, 8),
    max_msgs_per_subject: fc.constantFrom(-1, 1, 3),
  });
  const rollups = fc.constantFrom(undefined, undefined, undefined, "sub", "all");
  const step = fc.oneof(
    fc.constant({ summary: true }),
    { weight: 5, arbitrary: fc.record({ subject: fc.constantFrom(...SUBJECTS), rollup: rollups }) },
    fc.record({ filter: fc.constantFrom(">", "a.>", "b"), before: fc.nat(20), keep: fc.nat(2) }),
    fc.record({ drop: fc.nat(30) }),
    limits,
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const driver = withIndexedStream();
      const model = new Model();
      let config: Partial<StreamConfig> = {};
      /** The store's contents: all published messages, except those deleted one by one. */
      const stored = new Map<number, Published>();
      /** The lowest sequence at which the store can begin. */
      let purgedBefore = 0;
      /** The summary that the last shutdown wrote; none once a message was erased. */
      let summary: Uint8Array[] = [];
      for (const step of steps) {
        const { last, incarnation } = driver.channel(CHANNEL);
        if ("summary" in step) {
          summary = Array.from(summaryOf(asStream(driver.channel(CHANNEL))), (piece) => piece.slice());
        } else if ("subject" in step) {
          const { subject, rollup } = step;
          const message = { subject, lines: rollup === undefined ? [] : [`Nats-Rollup: ${rollup}`] };
          publish(driver, message);
          stored.set(last + 1, message);
          model.publish(last + 1, subject, rollup);
        } else if ("filter" in step) {
          const before = step.keep > 0 ? 0 : step.before;
          const count = model.list.length;
          driver.commit({ kind: "purge", channel: CHANNEL, incarnation, ...step, before });
          model.purge(step.filter, before, step.keep);
          if (model.list.length < count) purgedBefore = driver.channel(CHANNEL).expiredBefore;
        } else if ("drop" in step) {
          const outcome = driver.commit({ kind: "delete message", channel: CHANNEL, incarnation, sequence: step.drop });
          if (outcome.kind !== "done") continue;
          purgedBefore = driver.channel(CHANNEL).expiredBefore;
          model.list = model.list.filter(({ sequence }) => sequence !== step.drop);
          stored.delete(step.drop);
          summary = [];
        } else configure(driver, config = step);
        model.limit(config);
        assert.deepEqual(left(driver), model.list.map(({ sequence, subject }) => [sequence, subject]));
      }
      const replica = new Machine(SETTINGS);
      replica.restore(driver.machine.snapshot());
      assert.deepEqual(left({ machine: replica }), left(driver));
      const { expiredBefore } = driver.channel(CHANNEL);
      for (const first of [purgedBefore, expiredBefore]) {
        assert.deepEqual(left({ machine: restarted(driver, stored, first) }), left(driver));
        assert.deepEqual(left({ machine: restarted(driver, stored, first, summaryIn(summary)) }), left(driver));
      }
    }),
    { seed: 30, numRuns: rounds(150, 10_000) },
  );
});

/** Returns copies, because a reader may modify the pieces. */
function summaryIn(pieces: readonly Uint8Array[]): StreamSummary | undefined {
  return readSummary(pieces.map((piece) => piece.slice()));
}

/** A standalone server that has replayed the messages after its summary, from a store that begins at `first`. */
function restarted(
  driver: MachineDriver,
  stored: ReadonlyMap<number, Published>,
  first: number,
  summary?: StreamSummary,
): Machine {
  const { last, lastTimestamp } = driver.channel(CHANNEL);
  const { notes: metadata } = driver.channels.get(CHANNEL)!;
  const channel = { name: CHANNEL, last, lastTimestamp, subscriptions: [], highestSubscriptionId: 0, notes: metadata };
  const machine = new Machine(SETTINGS, recoverState([], [channel]).state);
  const replay = machine.replay(CHANNEL, first, summary)!;
  const parts = new MessageParts();
  for (const [sequence, message] of stored) {
    if (sequence < first || sequence <= (summary?.last ?? 0)) continue;
    const { bytes, bounds } = messagesOf([message]);
    parts.find(bytes, bounds[0]!, bounds[MARKS - 1]!);
    const { rollup } = readPublishConditions(bytes, parts.headersStart, parts.headersEnd) ?? {};
    const subject = { bytes, start: parts.subjectStart, end: parts.subjectEnd };
    replay.take(sequence, { subject, size: sizeOf(parts), rollup }, 0);
  }
  replay.end();
  return machine;
}
