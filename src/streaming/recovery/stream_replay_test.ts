import assert from "node:assert/strict";
import { CHANNEL, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { asStream, Machine, recoverState } from "../mod.ts";
import { standaloneRecords } from "../standalone_records.ts";

const SETTINGS = { heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1, clustered: false };
const SUBJECT = { bytes: new TextEncoder().encode("a.x"), start: 0, end: 3 };

/** Recovers a stream whose store has the messages up to `last`, and gives them to its replay. */
function replayOf(notes: ReadonlyMap<string, string>, last: number, goneAt: (number | undefined)[] = []) {
  const stored = { name: CHANNEL, last, lastTimestamp: 1n, subscriptions: [], highestSubscriptionId: 0, notes };
  const machine = new Machine(SETTINGS, recoverState([], [stored]).state);
  const { stream } = asStream(machine.state.channels.get(CHANNEL));
  const replay = machine.replay(CHANNEL, 1)!;
  for (let each = 1; each <= last; each++) {
    replay.take(each, { subject: SUBJECT, size: 10, goneAt: goneAt[each - 1] }, each);
  }
  return { machine, stream, replay };
}

Deno.test("a replay expires the messages that have become too old, counts them, and lets the store evict them", () => {
  const { machine, stream, replay } = replayOf(new StreamDriver({}, { clustered: false }).records, 5);
  replay.end(3);
  assert.deepEqual([stream.index!.sequences(), machine.evictions.max_age, machine.state.usage.file], [
    [3, 4, 5],
    2,
    30,
  ]);
  const effects = machine.takeEffects();
  assert.deepEqual(effects.flatMap((each) => each.kind === "trim" ? [each.first] : []), [3]);
  assert.deepEqual([stream.checkpoints.latest, machine.replay(CHANNEL)], [{ last: 5, first: 3, bytes: 30 }, undefined]);
});

Deno.test("an abandoned replay keeps nothing, and a later one brings the stream back", () => {
  const { machine, stream, replay } = replayOf(new StreamDriver({}, { clustered: false }).records, 2);
  machine.restoreMessageId(CHANNEL, { id: "x", sequence: 1, time: 1 });
  replay.abandon(0);
  machine.setOffline(asStream(machine.state.channels.get(CHANNEL)), true);
  const { index, ids, isOffline } = stream;
  assert.deepEqual([index!.size, index!.removals, ids.find("x", -Infinity), isOffline], [
    0,
    undefined,
    undefined,
    true,
  ]);
  machine.replay(CHANNEL)!.end();
  assert.deepEqual([stream.isOffline, index!.isComplete], [false, true]);
});

Deno.test("without checkpoints, a message whose TTL had ended pushes out no live one", () => {
  const record = new StreamDriver({ max_msgs: 2, allow_msg_ttl: true }).records.get(STREAM_KEY)!;
  for (const [goneAt, left] of [[3, [1, 3]], [4, [2, 3]]] as const) {
    const { stream, replay } = replayOf(new Map([[STREAM_KEY, record]]), 3, [undefined, goneAt]);
    replay.end();
    assert.deepEqual([replay.isLegacy, stream.index!.sequences(), stream.index!.ending.size], [true, left, goneAt - 3]);
  }
});

Deno.test("the records of a cluster's stream give a standalone server its removals, positions and acks", () => {
  const driver = new StreamDriver({ retention: "interest" }, { clustered: true });
  const consumer = driver.named("c");
  driver.add("a.x", "a.x", "a.x", "a.x");
  driver.change({ kind: "commit acks", subscriptionId: consumer.sub.id, acknowledged: [2, 2], exhausted: [1, 1] });
  driver.own.stream.origins.set("o", 7);
  const { machine, stream, replay } = replayOf(standaloneRecords(driver.machine.state, driver.own), 4);
  replay.end();
  const { upTo, unacknowledged, exhausted } = machine.state.channels.get(CHANNEL)!.consumers.get("c")!.committedAcks!;
  assert.deepEqual([stream.index!.sequences(), [...stream.exhausted], stream.origins.get("o")], [[1, 3, 4], [1], 7]);
  assert.deepEqual([upTo, [...unacknowledged], [...exhausted]], [2, [1], [1]]);
});

Deno.test("a replay writes a checkpoint only if it has removed a message, or has taken many", () => {
  for (
    const [config, last, records] of [[{}, 3, 0], [{ max_msgs: 2 }, 3, 1], [{ max_msgs_per_subject: 1 }, 2, 1], [
      {},
      16_384,
      1,
    ]] as const
  ) {
    const { machine, replay } = replayOf(new StreamDriver(config, { clustered: false }).records, last);
    replay.end();
    assert.equal(
      machine.takeEffects().filter(({ kind }) => kind === "metadata").length,
      records,
      JSON.stringify(config),
    );
  }
});
