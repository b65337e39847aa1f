import assert from "node:assert/strict";
import { type MemoryFiles, randomSurvival } from "../../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { messagesOf, put, sequencesOf, textOf } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { MessageLog } from "../../../ports/store.ts";

const pause = () => Promise.resolve();
const textAt = (sequence: number) => `${sequence} ${"x".repeat(100)}`;

async function filled(count: number, options: Parameters<Place["withChannel"]>[0]) {
  const place = new Place();
  const { store, foo: { messages } } = await place.withChannel(options);
  for (let i = 1; i <= count; i++) put(messages, "foo", i, textAt(i));
  await messages.flush();
  return { place, store, messages };
}

async function assertKeeps(messages: MessageLog, live: readonly number[]): Promise<void> {
  const found = await messagesOf(messages);
  for (const message of found) {
    const isErased = !live.includes(message.sequence) && message.data.length === 0;
    if (!isErased) assert.equal(textOf(message), textAt(message.sequence));
  }
  const sequences = new Set(found.map(({ sequence }) => sequence));
  assert.deepEqual(live.filter((sequence) => !sequences.has(sequence)), []);
  assert.equal(messages.count, found.length);
}

for (const replicated of [false, true]) {
  Deno.test(`a crash at any moment of a compaction loses no live message, replicated: ${replicated}`, async () => {
    const options = { sliceMaxMessages: 10, sync: true, replicated };
    const { place, store, messages } = await filled(50, options);
    const live = [13, 14, 23, 43];
    const random = new SeededRandom(5);
    const crashes: MemoryFiles[] = [];
    messages.evictBefore(13);
    place.files.onCall = ({ kind }) => {
      if (kind !== "open") crashes.push(place.files.afterKill(), place.files.afterCrash(randomSurvival(random)));
      return undefined;
    };
    assert.equal(await messages.compact!({ isLive: (sequence) => live.includes(sequence), pause }), true);
    place.files.onCall = undefined;
    assert.deepEqual(await sequencesOf(messages), [...live, 50]);
    assert.deepEqual(place.names("foo").filter((name) => name.startsWith("msgs")), ["msgs.5.dat", "msgs.5.idx"]);
    await store.close();
    assert.ok(crashes.length > 20, `${crashes.length} crashes`);
    for (const files of [place.files, ...crashes]) {
      const store = new Place(files).open(options);
      const { channels, damages = [], losses = [] } = (await store.recover())!;
      assert.deepEqual([damages, losses], [[], []]);
      const { messages } = channels.get("foo")!.store;
      await assertKeeps(messages, live);
      assert.equal(messages.last, 50);
      await store.close();
    }
  });
}

Deno.test("a log without messages keeps no payload, and its last sequence and time survive a restart", async () => {
  const { place, store, messages } = await filled(3, {});
  const { lastTimestamp } = messages;
  messages.evictBefore(4);
  await messages.compact!({ isLive: () => true, pause });
  assert.ok(messages.footprint! < 100, `${messages.footprint} bytes`);
  await store.close();
  const again = (await place.open({}).recover())!.channels.get("foo")!.store.messages;
  assert.deepEqual([again.count, again.last, again.lastTimestamp], [0, 3, lastTimestamp]);
});

Deno.test("a compacted log finds single messages, evicts and takes appends", async () => {
  const { store, messages } = await filled(3_000, {});
  const isLive = (sequence: number) => sequence % 3 === 0;
  await messages.compact!({ isLive, pause });
  for (const sequence of [3, 4, 384, 385, 1_500, 2_999, 3_000]) {
    const found: number[] = [];
    await messages.read(sequence, sequence + 2, 1, (each) => found.push(each) > 0);
    assert.deepEqual(found, [Math.ceil(sequence / 3) * 3]);
  }
  messages.evictBefore(1_000);
  put(messages, "foo", 3_001, textAt(3_001));
  assert.deepEqual([messages.first, messages.count, messages.wasCompacted!(1_003)], [1_002, 668, true]);
  await messages.flush();
  assert.equal(await messages.skipRemoved!(9_000_000), true);
  put(messages, "foo", 9_000_000, textAt(9_000_000));
  await assertKeeps(messages, [1_002, 3_001, 9_000_000]);
  assert.equal(messages.count, 669);
  await store.close();
});

Deno.test("appends, evictions and erasures during a compaction hold afterwards", async () => {
  const { store, messages } = await filled(40, { sliceMaxMessages: 10 });
  let pauses = 0;
  await messages.compact!({
    isLive: (sequence) => sequence % 2 === 0 || sequence > 40,
    async pause() {
      put(messages, "foo", messages.last + 1, textAt(messages.last + 1));
      await messages.flush();
      // Four slices are measured, and then copied.
      if (++pauses !== 7) return;
      messages.evictBefore(5);
      await messages.erase(12);
    },
  });
  const found = await messagesOf(messages);
  assert.deepEqual(found.slice(0, 4).map((each) => [each.sequence, each.data.length > 0]), [[6, true], [8, true], [
    10,
    true,
  ], [12, false]]);
  assert.deepEqual([messages.first, messages.last, messages.count], [6, 48, 26]);
  await store.close();
});

for (const isCompacted of [false, true]) {
  Deno.test(`an eviction holds although the index cannot be opened, compacted: ${isCompacted}`, async () => {
    const options = { sliceMaxMessages: 3_000 };
    const before = await filled(6_010, options);
    if (isCompacted) await before.messages.compact!({ isLive: (sequence) => sequence % 3 === 0, pause });
    await before.store.close();
    const store = before.place.open(options);
    const { messages } = (await store.recover())!.channels.get("foo")!.store;
    let refused = 0;
    before.place.files.onCall = ({ kind }) =>
      kind === "open" ? (refused++, { code: "too-many-open" as const }) : undefined;
    messages.evictBefore(1_500);
    before.place.files.onCall = undefined;
    assert.ok(refused > 0);
    assert.deepEqual([messages.first, (await sequencesOf(messages))[0]], [1_500, 1_500]);
    messages.evictBefore(6_011);
    assert.deepEqual([messages.count, messages.bytes, await sequencesOf(messages)], [0, 0, []]);
    await store.close();
  });
}

Deno.test("a compaction waits on a timer for an fsync of the slice that it replaces", async () => {
  const { place, store, messages } = await filled(20, { sliceMaxMessages: 10, sync: false });
  const timers: (() => void)[] = [], syncs: (() => void)[] = [];
  place.files.onSync = (done) => void syncs.push(done);
  const settled = store.settle!();
  while (syncs.length === 0) await pause();
  place.files.onSync = (done) => done();
  place.clock.wakeAt = (_, wake) => (timers.push(wake), () => {});
  let pauses = 0;
  const counted = async () => assert.ok(++pauses < 100, "it yields in a loop");
  const compacted = messages.compact!({ isLive: (sequence) => sequence === 5, pause: counted });
  for (let turn = 0; turn < 1_000; turn++) await pause();
  assert.equal(timers.length, 1);
  for (const done of syncs) done();
  await settled;
  timers.pop()!();
  assert.equal(await compacted, true);
  assert.deepEqual(await sequencesOf(messages), [1, 5, 20]);
});
