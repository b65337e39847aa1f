import assert from "node:assert/strict";
import { CHANNEL, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { BATCH_TIMEOUT, PublishErrors } from "../../protocol/jetstream/core.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { Publish } from "../../protocol/operations/operations.ts";

const OPERATIONS = ["start", "append", "commit", "end", "ping"];
const REFUSED = "Nats-Expected-Last-Sequence: 99";
const encoder = new TextEncoder();

/** Returns a function that sends one step, and describes its notices and the batch's end. */
function batching({ flow = 2, gaps = "fail", id = "b" } = {}, driver = new StreamDriver({ allow_batched: true })) {
  const send = (operation: string, sequence: number, line = "", time = 0) => {
    const reply = `in.${id}.${flow}.${gaps}.${sequence}.${OPERATIONS.indexOf(operation)}.$FI`;
    const bytes = encoder.encode(reply + (line && `NATS/1.0\r\n${line}\r\n\r\n`));
    const packer = new MessagePacker();
    packer.addPlain(encoder.encode("a.x"), bytes, 0, reply.length, reply.length, bytes.length, bytes.length);
    const [messages, at] = [packer.packed(), driver.wall + BigInt(time) * 1_000_000n];
    const publish: Publish = { kind: "publish", channel: CHANNEL, time: at, messages, conditional: true };
    driver.machine.stage(publish, driver.own.last);
    const outcome = driver.commit(publish);
    assert.ok(outcome.kind === "published");
    const [details, why] = [outcome.details?.[0], outcome.unstored?.[0]?.why];
    if (details === undefined) return why;
    const notices = (details.notices ?? []) as Record<string, unknown>[];
    const texts = notices.map(({ type = "abort", last_seq: expected, seq, msgs }) =>
      [type, expected, seq, msgs].filter((each) => each !== undefined).join(" ")
    );
    const { batch } = details;
    return [...texts, ...batch ? [`${batch.isDuplicate ? "duplicate" : "end"} ${batch.count}`] : []].join(", ");
  };
  return { driver, send, open: () => driver.own.stream.fastBatches.size };
}

Deno.test("a batch is acknowledged by whole windows and at a ping, and ends with or without a last message", () => {
  for (const [operation, count] of [["commit", 4], ["end", 3]] as const) {
    const { driver, send, open } = batching();
    assert.deepEqual([send("start", 1), send("append", 2), send("append", 3)], ["ack 0 2", "ack 2 2", ""]);
    assert.deepEqual([send("ping", 3), send("ping", 1)], ["ack 2 2", "ack 2 2"]);
    assert.deepEqual([send(operation, 4), driver.own.last, open()], [`end ${count}`, count, 0]);
  }
});

Deno.test("a gap ends a batch unless it allows gaps, and a repeated sequence always does", () => {
  for (const [operation, sequence] of [["append", 6], ["ping", 5]] as const) {
    const [strict, lenient] = [batching(), batching({ gaps: "ok" })];
    for (const { send } of [strict, lenient]) send("start", 1);
    assert.deepEqual([strict.send(operation, sequence), strict.driver.own.last], ["gap 2 6, end 1", 1]);
    assert.equal(lenient.send(operation, sequence), `gap 2 6, ack ${operation === "ping" ? 4 : 6} 2`);
    assert.equal(lenient.send("append", sequence), `end ${sequence}`);
  }
});

Deno.test("a refused message ends a batch unless it allows gaps, and a refused first one aborts it", () => {
  const [strict, lenient] = [batching({ flow: 9 }), batching({ flow: 9, gaps: "ok" })];
  assert.deepEqual([strict.send("start", 1, REFUSED), strict.open()], ["ack 0 9, abort 0", 0]);
  assert.deepEqual([strict.send("start", 1), strict.send("append", 2, REFUSED)], ["ack 0 9", "err 2, end 1"]);
  assert.deepEqual([lenient.send("start", 1, REFUSED), lenient.send("append", 2)], ["ack 0 9, err 1", ""]);
  assert.deepEqual([lenient.send("commit", 3, REFUSED), lenient.open()], ["err 3, end 2", 0]);
});

Deno.test("only a strict batch of one message is a duplicate as a whole", () => {
  const ID = "Nats-Msg-Id: x";
  const { driver, send } = batching();
  assert.deepEqual([send("commit", 1, ID), send("commit", 1, ID)], ["end 1", "duplicate 1"]);
  assert.equal(batching({ gaps: "ok" }, driver).send("commit", 1, ID), "end 1");
  assert.deepEqual([send("start", 1, ID), send("commit", 2, ID), driver.own.last], ["ack 0 2", "ack 2 2, end 2", 1]);
});

Deno.test("the windows of a stream's batches double or halve towards equal shares of 500 messages", () => {
  const first = batching({ flow: 600 });
  assert.equal(first.send("start", 1), "ack 0 500");
  const second = batching({ flow: 3, id: "c" }, first.driver);
  assert.deepEqual([second.send("start", 1), second.send("append", 2)], ["ack 0 1, ack 1 2", ""]);
  assert.equal(second.send("append", 3), "ack 3 3");
  batching({ id: "d" }, first.driver).send("start", 1);
  const acks = Array.from({ length: 749 }, (_, i) => first.send("append", i + 2)).filter((text) => text !== "");
  assert.deepEqual(acks, ["ack 500 250", "ack 750 166"]);
});

Deno.test("a stream has at most 1,000 live batches, and none unless it allows them", () => {
  const { driver, send, open } = batching();
  send("start", 1);
  assert.equal(send("ping", 1, "", BATCH_TIMEOUT), "ack 0 2");
  assert.deepEqual(send("append", 2, "", 2 * BATCH_TIMEOUT + 1), PublishErrors.fastIdUnknown);
  const { fastBatches } = driver.own.stream;
  for (let i = 0; i < 998; i++) fastBatches.set(`${i}`, fastBatches.get("b")!);
  const start = (id: string, time = 0) => batching({ id }, driver).send("start", 1, "", time);
  assert.deepEqual([start("c"), start("d")], ["ack 0 1, ack 1 1", PublishErrors.fastTooMany]);
  assert.deepEqual([start("d", 3 * BATCH_TIMEOUT), open()], ["ack 0 2", 1]);
  driver.configure({});
  assert.deepEqual([send("start", 1), open()], [PublishErrors.fastDisabled, 0]);
});
