import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { CheckpointLog, readCheckpoints } from "./checkpoints.ts";

const CHANNEL = "$JS.s";

/** A stream with `count` messages, and the metadata records that it writes. */
function indexed(count: number) {
  const driver = new MachineDriver({ clustered: false });
  driver.stream({ name: "s", subjects: ["a.*"] }, CHANNEL);
  const channel = driver.channel(CHANNEL);
  const index = channel.stream!.index!;
  while (channel.last < count) index.add(++channel.last, "a.x", 40);
  const remove = (sequences: readonly number[]) => {
    const removed = sequences.flatMap((sequence) => [sequence, sequence]);
    driver.commit({
      kind: "remove messages",
      channel: CHANNEL,
      incarnation: channel.incarnation,
      removed,
      exhausted: [],
    });
  };
  return { index, remove, notes: driver.channels.get(CHANNEL)!.notes };
}

function liveIn(metadata: ReadonlyMap<string, string>): number[] {
  const log = new CheckpointLog();
  const { removed } = readCheckpoints(log, metadata);
  const live: number[] = [];
  for (let each = log.latest!.first; each <= log.latest!.last; each++) if (!removed.has(each)) live.push(each);
  return live;
}

Deno.test("checkpoints stay proportional to the index, however many removals there were", () => {
  const { index, remove, notes: metadata } = indexed(60_000);
  const random = new SeededRandom(1);
  for (let round = 1; round <= 1_500; round++) {
    remove([random.between(1, 60_000), 52_000 + round]);
    if (round % 300 === 0) assert.deepEqual(liveIn(metadata), index.sequences());
  }
  assert.ok(metadata.size < 700, `${metadata.size} records`);
});

Deno.test("a checkpoint of several records counts only with its last one", () => {
  const { index, remove, notes: metadata } = indexed(110_000);
  remove([5]);
  const before = index.sequences();
  remove(Array.from({ length: 54_000 }, (_, i) => 10 + 2 * i));
  assert.deepEqual(liveIn(metadata), index.sequences());
  const torn = new Map([...metadata].slice(0, -1));
  assert.deepEqual(liveIn(torn), before);
  assert.equal(readCheckpoints(new CheckpointLog(), torn).isTorn, true);
});
