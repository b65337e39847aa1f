/** Creating, first writing to and removing many channels at once must be durable and must not block the event loop. */
import assert from "node:assert/strict";
import type { Files, OpenFile } from "../../ports/files.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { limitsWith, put, sequencesOf, start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

const NAMES = Array.from({ length: 200 }, (_, i) => `c${i}`);

/** Only what was synced survives. */
const nothingUnsynced = () => 0;

/** A disk that records blocking fsyncs, and on which every call takes 0.1 ms. */
class SlowFiles extends MemoryFiles {
  blocked = 0;
  calls = 0;

  override open(...args: Parameters<Files["open"]>): OpenFile {
    this.calls++;
    const file = super.open(...args);
    const syncNow = file.syncNow.bind(file);
    file.syncNow = () => {
      this.blocked++;
      syncNow();
    };
    return file;
  }

  override syncDirectory(path: string): void {
    this.blocked++;
    super.syncDirectory(path);
  }

  override rename(from: string, to: string): void {
    this.calls++;
    super.rename(from, to);
  }
}

/** Makes the channels and stores a message in each, all at once. */
async function makeAll(place: Place, store: ReturnType<Place["open"]>): Promise<void> {
  await Promise.all(NAMES.map(async (name) => {
    const { messages } = await store.createChannel(name);
    put(messages, name, 1, "x");
    await messages.flush();
  }));
  assert.ok(place.files.exists(`/data/${NAMES[0]}`));
}

Deno.test("many new channels are fsynced concurrently, without blocking", async () => {
  const files = new SlowFiles();
  const place = new Place(files);
  const store = place.open({ limits: limitsWith({}) });
  await start(store);
  let syncing = 0;
  let most = 0;
  files.onSync = (done) => {
    most = Math.max(most, ++syncing);
    setTimeout(() => {
      syncing--;
      done();
    });
  };
  const before = files.blocked;
  await makeAll(place, store);
  assert.equal(files.blocked, before, "syncs that blocked");
  assert.ok(most > 20 && most < 200, `${most} syncs at once`);
  const left = await start(new Place(files.afterCrash(nothingUnsynced)).open());
  assert.deepEqual([...left.channels.keys()].sort(), [...NAMES].sort());
  for (const { store: { messages } } of left.channels.values()) assert.deepEqual(await sequencesOf(messages), [1]);
  await Promise.all(NAMES.map((name) => store.deleteChannel(name)));
  assert.equal(files.blocked, before, "syncs that blocked");
  assert.deepEqual((await start(new Place(files.afterCrash(nothingUnsynced)).open())).channels.size, 0);
  await store.close();
});

Deno.test("where nothing is synced, making many files lets other work go on every few milliseconds", async () => {
  const files = new SlowFiles();
  const place = new Place(files);
  const store = place.open({ limits: limitsWith({}), sync: false });
  await start(store);
  place.clock.now = () => files.calls / 10;
  const turns: number[] = [files.calls];
  place.clock.soon = (run) => {
    queueMicrotask(() => {
      turns.push(files.calls);
      run();
    });
  };
  await makeAll(place, store);
  turns.push(files.calls);
  const longest = Math.max(...turns.slice(1).map((calls, i) => calls - turns[i]!));
  assert.ok(files.calls > 1000 && longest < 100, `${longest} of ${files.calls} calls in a row`);
  await store.close();
});

Deno.test("new channels that the Raft log covers are not fsynced before settle()", async () => {
  const options = { flushLag: 50, replicated: true };
  const place = new Place();
  const store = place.open(options);
  await start(store);
  const calls = await place.callsOf(() => store.createChannel("foo"));
  assert.deepEqual(calls.filter((call) => call.startsWith("sync")), []);
  const onlyNames = place.files.afterCrash((change) => change.kind === "entries" ? 1 : 0);
  const { channels, damages } = await start(new Place(onlyNames).open(options));
  assert.deepEqual([[...channels.keys()], damages], [["foo"], []], "its subs.dat is blank, as is to be expected");
  await store.settle!();
  const settled = await start(new Place(place.files.afterCrash(nothingUnsynced)).open(options));
  assert.deepEqual([...settled.channels.keys()], ["foo"]);
  await store.close();
});

for (const [free, atOnce] of [[2 ** 40, 0], [2 ** 20, 1]]) {
  Deno.test(`with ${free} bytes free, an eviction removes ${atOnce} of two large slices immediately`, async () => {
    const place = new Place(Object.assign(new MemoryFiles(), { space: () => ({ free, size: 2 ** 41 }) }));
    const { store, foo } = await place.withChannel({ sliceMaxMessages: 1 });
    for (const sequence of [1, 2, 3]) put(foo.messages, "foo", sequence, new Uint8Array(sequence < 3 ? 2 ** 23 : 1));
    await foo.messages.flush();
    const left = () => place.names("foo").filter((name) => name.startsWith("msgs.")).length / 2;
    foo.messages.evictBefore(3, true);
    assert.equal(left(), 3 - atOnce!);
    await store.maintain(place.clock.now());
    assert.equal(left(), 1);
    await store.close();
  });
}

Deno.test("an eviction of most of a slice counts the same as evictions of one message each", async () => {
  const counts = [];
  for (const step of [1, 2_990]) {
    const { store, foo: { messages } } = await new Place().withChannel();
    for (let sequence = 1; sequence <= 3_000; sequence++) put(messages, "foo", sequence, "x".repeat(sequence % 7));
    await messages.flush();
    for (let first = 1 + step; first <= 2_991; first += step) messages.evictBefore(first);
    messages.evictBefore(2_995);
    counts.push([messages.first, messages.count, messages.bytes]);
    await store.close();
  }
  assert.deepEqual(counts[1], [2_995, 6, counts[0]![2]]);
});

Deno.test("the files of many evicted slices are removed incrementally", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel({ sliceMaxMessages: 1 });
  for (let sequence = 1; sequence <= 100; sequence++) put(foo.messages, "foo", sequence);
  await foo.messages.flush();
  const left = () => place.names("foo").filter((name) => name.startsWith("msgs.")).length / 2;
  foo.messages.evictBefore(100, true);
  assert.equal(left(), 84);
  await store.maintain(place.clock.now());
  assert.equal(left(), 1);
  await store.close();
  const { foo: again } = await place.again();
  assert.deepEqual([again.messages.first, again.messages.last], [100, 100]);
});

Deno.test("a channel that could not be made leaves no trace, and can be made later", async () => {
  const place = new Place();
  const store = place.open();
  await start(store);
  for (const kind of ["directory", "write", "rename"] as const) {
    place.files.onCall = (call) => call.kind === kind ? { code: "full" } : undefined;
    await assert.rejects(async () => await store.createChannel("foo"), { code: "full" });
    place.files.onCall = undefined;
    assert.equal(place.files.exists("/data/foo"), false, kind);
  }
  await store.createChannel("foo");
  await store.close();
});
