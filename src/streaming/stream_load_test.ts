import assert from "node:assert/strict";
import { CHANNEL, ofKind, StreamDriver } from "../../tests/support/machine/stream_driver.ts";
import { loadingName, LoadRecordWriter } from "../protocol/operations/load_operations.ts";
import { streamsCapturing } from "./core/mod.ts";
import { standaloneRecords } from "./standalone_records.ts";
import { messageIds, streamState } from "./stream_state.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const withId = (id: string) => ({ subject: "a.a", lines: [`Nats-Msg-Id: ${id}`] });

/** A stream whose consumer has acknowledged, exhausted, redelivered, queued and undelivered messages. */
function busy(retention: string, settings = {}) {
  const driver = new StreamDriver({ retention }, settings);
  const consumer = driver.named("c", { max_deliver: 2 });
  driver.add("a.a", "a.a", "a.a", "a.a", "a.a", withId("last"));
  driver.pull(consumer, 5);
  for (const sequence of [2, 3]) driver.machine.postpone(consumer, sequence, 0, 0);
  driver.pull(consumer, 2);
  for (const sequence of [2, 4]) driver.machine.postpone(consumer, sequence, 0, 0);
  driver.ack(consumer.sub, 1);
  driver.change({ kind: "commit acks", subscriptionId: consumer.sub.id, acknowledged: [1, 1], exhausted: [2, 2] });
  driver.change({ kind: "identify origin", origin: "O", created: 7 });
  driver.advance(1_000);
  return driver;
}

/** Loads the stream of `from` into a machine that has none. */
function loaded(from: StreamDriver, finishing = {}) {
  const state = streamState(from.own, from.now, from.wall), { config } = from.own.stream;
  const driver = new StreamDriver({}, { clustered: false });
  driver.change({ kind: "delete channel", last: 0 });
  driver.commit({ kind: "create channel", channel: CHANNEL }, 50);
  const loading = JSON.stringify({ ...config, name: loadingName("s"), subjects: [], sealed: true });
  const details = JSON.stringify(state);
  const begin = {
    kind: "begin load",
    channel: CHANNEL,
    config: loading,
    created: BigInt(state.created),
    indexed: true,
    details,
  } as const;
  assert.deepEqual([49, 50, 50].map((index) => driver.commit(begin, index).kind), ["refused", "done", "refused"]);
  const writer = new LoadRecordWriter(0);
  for (let sequence = 1; sequence <= from.own.last; sequence++) {
    writer.add(0, from.own.lastTimestamp, bytes(from.left.includes(sequence) ? "a.a" : ""), bytes(""), bytes("data"));
    driver.channels.get(CHANNEL)!.times.push(1n);
  }
  const ids = JSON.stringify(messageIds(from.own.stream, 0, 9, 999));
  const append = { kind: "load messages", after: 0, idsSince: 0n, records: writer.take(), ids } as const;
  assert.deepEqual([driver.change(append).kind, driver.change(append).kind], ["done", "refused"]);
  const [origins, consumers] = [state.origins, state.consumers].map((each) => JSON.stringify(each));
  const finish = { kind: "finish load", config: JSON.stringify(config), origins, consumers, details } as const;
  driver.now = from.now;
  const effects = driver.effectsOf(() => assert.equal(driver.change({ ...finish, ...finishing }).kind, "done"));
  assert.equal(driver.change(finish).kind, "refused");
  return { driver, state, effects };
}

for (const retention of ["limits", "interest", "workqueue"]) {
  Deno.test(`${retention}: a loaded stream has the state that was described, and goes on as the original does`, () => {
    const original = busy(retention);
    const { driver, state, effects } = loaded(original);
    assert.deepEqual(streamState(driver.own, driver.now, driver.wall), state);
    assert.deepEqual([driver.own.stream.ids.find("last"), driver.records.get("origin/O/created")], [6, "7"]);
    assert.deepEqual(ofKind(effects, "sent")[0]?.sequences, [3, 4, 5]);
    const keys = ["redelivered/c:c/3", "undeliverable/c:c/2", "delivered/c:c"];
    assert.deepEqual(keys.map((key) => driver.records.get(key)), ["1", "1", "7 5"]);
    assert.deepEqual(driver.logs.slice(-3).filter((line) => /load/.test(line)).length, 2);
    assert.deepEqual([...driver.machine.state.streams.keys()], ["s"]);
    for (const each of [original, driver]) {
      assert.deepEqual(each.pull(each.own.consumers.get("c")!, 9), ["4#1", 6]);
      each.advance(29_000);
      assert.deepEqual(each.received(), ["5#1"]);
    }
  });

  Deno.test(`${retention}: a cluster's stream converts to the records that a standalone server would have`, () => {
    const [clustered, standalone] = [busy(retention), busy(retention, { clustered: false })];
    // The others depend on when they were written.
    const own = (records: ReadonlyMap<string, string>) =>
      new Map([...records].filter(([key]) => !/^(removed\/|acks\/|stream$)/.test(key)));
    const records = standaloneRecords(clustered.machine.state, clustered.own);
    assert.deepEqual(own(records), own(standalone.records));
    assert.match(records.get("removed/0") ?? "", /^6 [12] /);
  });
}

Deno.test("the ids of a range come in ascending order, in parts of about the given size", () => {
  const driver = new StreamDriver();
  driver.add(...[..."abcd"].map(withId));
  const { stream } = driver.own;
  const idsOf = (after: number, last: number, bytesMax: number) =>
    messageIds(stream, after, last, bytesMax).map(([id]) => id).join("");
  assert.deepEqual([idsOf(1, 3, 999), idsOf(0, 9, 66), idsOf(0, 9, 67)], ["bc", "ab", "abc"]);
  stream.ids.add({ id: "a", sequence: 5, time: 0 });
  assert.deepEqual([idsOf(0, 9, 999), idsOf(0, 9, 66)], ["bcda", "b"]);
});

Deno.test("a loaded stream is found by its subject, also if release 1.4.0 has loaded it", () => {
  for (const finishing of [{}, { details: "" }]) {
    const { driver } = loaded(busy("limits"), finishing);
    assert.deepEqual(streamsCapturing(driver.machine.state, "a.a").map(({ name }) => name), [CHANNEL]);
  }
});
