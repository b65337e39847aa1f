import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { HEADERS_OVERHEAD, writeHeadersAndData } from "../../protocol/messages/message_headers.ts";
import { MARKS, type PackedMessages, type Publish } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { Feature } from "../../protocol/features.ts";

const encoder = new TextEncoder();

/** One message for each list of header lines. */
function messagesOf(headers: readonly (readonly string[])[]): PackedMessages {
  const bytes = new Uint8Array(10_000);
  const bounds = new Int32Array(headers.length * MARKS);
  let at = 0;
  headers.forEach((lines, i) => {
    const block = lines.length === 0 ? "" : `NATS/1.0\r\n${lines.map((line) => `${line}\r\n`).join("")}\r\n`;
    const payload = encoder.encode(`${block}data`);
    bounds[i * MARKS] = at;
    at = writeHeadersAndData(bytes, at, payload, 0, block.length, payload.length);
    assert.ok(at - bounds[i * MARKS]! <= payload.length + HEADERS_OVERHEAD);
    bounds.fill(at, i * MARKS + 1, (i + 1) * MARKS);
  });
  return { count: headers.length, bytes, bounds };
}

function publish(driver: MachineDriver, ...headers: (readonly string[])[]): Outcome {
  const messages = messagesOf(headers);
  const operation: Publish = { kind: "publish", channel: "foo", time: driver.wall, messages, conditional: true };
  driver.machine.stage(operation, driver.channel().last);
  return driver.machine.apply(operation, 1, driver.now);
}

function streaming(): MachineDriver {
  const driver = new MachineDriver();
  driver.stream({ duplicate_window: 1_000_000_000 });
  return driver;
}

/** Returns why messages were not stored, by their index in the batch. */
function unstored(outcome: Outcome): unknown[] {
  assert.ok(outcome.kind === "published");
  return outcome.unstored!.map(({ index, why }) => [index, "duplicateOf" in why ? why.duplicateOf : why.description]);
}

Deno.test("a message id is deduplicated within the duplicate window, also within one batch", () => {
  const driver = streaming();
  assert.deepEqual(unstored(publish(driver, ["Nats-Msg-Id: a"], ["Nats-Msg-Id: b"], ["Nats-Msg-Id: a"])), [[2, 1]]);
  assert.deepEqual(unstored(publish(driver, [], ["Nats-Msg-Id: b"], ["Nats-Msg-Id: c"])), [[1, 2]]);
  assert.equal(driver.channel().last, 4);
  driver.now += 1_100;
  assert.deepEqual(unstored(publish(driver, ["Nats-Msg-Id: a"])), []);
});

Deno.test("each message's expectations are checked against the stream as the preceding messages left it", () => {
  const driver = streaming();
  const last = (sequence: number) => [`Nats-Expected-Last-Sequence: ${sequence}`];
  assert.deepEqual(unstored(publish(driver, last(0), last(1), last(1), last(2))), [[2, "wrong last sequence: 2"]]);
  const ids = [["Nats-Msg-Id: x"], ["Nats-Expected-Last-Msg-Id: y"], ["Nats-Expected-Last-Msg-Id: x"]];
  assert.deepEqual(unstored(publish(driver, ...ids)), [[1, "wrong last msg ID: x"]]);
  driver.publish(1);
  assert.deepEqual(unstored(publish(driver, ["Nats-Expected-Last-Msg-Id: x"])), [[0, "wrong last msg ID: "]]);
  const stream = (name: string) => [`Nats-Expected-Stream: ${name}`];
  assert.deepEqual(unstored(publish(driver, stream("foo"), stream("bar"))), [[1, "expected stream does not match"]]);
});

Deno.test("a publish that the store did not take is staged again as if for the first time", () => {
  const driver = streaming();
  const messages = messagesOf([["Nats-Msg-Id: a"]]);
  const operation: Publish = { kind: "publish", channel: "foo", time: driver.wall, messages, conditional: true };
  assert.equal(driver.machine.stage(operation, 0).count, 1);
  driver.machine.unstage(operation);
  assert.equal(driver.machine.stage(operation, 0).count, 1);
});

Deno.test("message ids survive a snapshot", () => {
  const driver = streaming();
  publish(driver, ["Nats-Msg-Id: a"], ["Nats-Msg-Id: b"]);
  const snapshot = driver.machine.snapshot();
  driver.replaceMachine().restore(snapshot);
  assert.deepEqual(unstored(publish(driver, ["Nats-Msg-Id: b"], ["Nats-Expected-Last-Msg-Id: b"])), [[0, 2]]);
  assert.deepEqual(driver.machine.state.streams.get("foo"), driver.channel());
});

Deno.test("a stream on one literal subject has no last sequence for any other subject", () => {
  const driver = new MachineDriver();
  driver.stream();
  driver.channel().stream!.version = Feature.exactLastSequence;
  publish(driver, []);
  const expecting = (subject: string, sequence: number) => [
    `Nats-Expected-Last-Subject-Sequence-Subject: ${subject}`,
    `Nats-Expected-Last-Subject-Sequence: ${sequence}`,
  ];
  publish(driver, expecting("bar", 1));
  assert.equal(driver.channel().last, 1);
  publish(driver, expecting("bar", 0), expecting("*", 2));
  assert.equal(driver.channel().last, 3);
});
