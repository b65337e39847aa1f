/** The file store with a write-ahead log: its fsyncs, its failures, and other servers that use the directory after a crash. */
import assert from "node:assert/strict";
import { type ChannelStore, type Store, StoreFailed } from "../../ports/store.ts";
import type { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import {
  messagesOf,
  put,
  putMany,
  sequencesOf,
  startWhole,
  subscriptionOf,
  textOf,
} from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

const WAL = { walSegmentSize: 1024 * 1024 };
const LOG = "/data/.wal.0";

function failedWith(code: StoreFailed["code"]): (error: unknown) => boolean {
  return (error) => error instanceof StoreFailed && error.code === code;
}

async function append({ name, messages }: ChannelStore, ...texts: string[]): Promise<void> {
  for (const text of texts) put(messages, name, messages.last + 1, text);
  await messages.flush();
}

/** A store whose channel `foo` has the message "a" in its files, and "b" and "c" in two commits of the log. */
async function logged(): Promise<{ place: Place; store: Store; foo: ChannelStore }> {
  const place = new Place();
  const { store, foo } = await place.withChannel(WAL);
  for (const text of ["a", "b", "c"]) await append(foo, text);
  return { place, store, foo };
}

function afterPowerLoss(place: Place): Place {
  return new Place(place.files.afterCrash(() => 0));
}

async function textsIn(place: Place, channel = "foo"): Promise<(string | undefined)[]> {
  const store = place.open(WAL);
  const { messages } = (await startWhole(store)).channels.get(channel)!.store;
  const texts = (await messagesOf(messages)).map(textOf);
  await store.close();
  return texts;
}

function bytesOf(files: MemoryFiles, path: string): Uint8Array {
  const file = files.open(path, { mode: "read" });
  const bytes = new Uint8Array(file.size());
  file.readAt(bytes, 0);
  return bytes;
}

/** Runs a server that does not know the log, as the Go server and earlier releases do not. */
async function useWithoutLog(place: Place, use: (store: Store, foo: ChannelStore) => unknown): Promise<void> {
  place.files.rename(LOG, "/elsewhere");
  const { store, foo } = await place.again();
  await use(store, foo);
  await store.close();
  place.files.rename("/elsewhere", LOG);
}

/** Runs maintenance at these times, and lets each checkpoint finish. */
async function maintain(store: Store, ...times: number[]): Promise<void> {
  for (const now of times) {
    await store.maintain(now);
    await new Promise((resolve) => setTimeout(resolve));
  }
}

Deno.test("a commit to 99 channels makes one fsync, and survives a power loss", async () => {
  const { place, store } = await logged();
  const channels = await Promise.all(Array.from({ length: 99 }, (_, i) => store.createChannel(`c${i}`)));
  await Promise.all(channels.map((channel) => append(channel, "first")));
  for (const { name, messages } of channels) put(messages, name, 2, name);
  const calls = await place.callsOf(() => Promise.all(channels.map(({ messages }) => messages.flush())));
  assert.deepEqual(calls.filter((call) => call.startsWith("sync")), ["sync .wal.0"]);
  assert.equal(calls.at(-1), "sync .wal.0");
  assert.deepEqual(await textsIn(afterPowerLoss(place), "c98"), ["first", "c98"]);
});

Deno.test("a commit to one channel is synchronous, and a large one bypasses the log", async () => {
  const { place, foo } = await logged();
  put(foo.messages, "foo", 4, "d");
  assert.deepEqual(await place.callsOf(() => assert.equal(foo.messages.flush(), undefined)), [
    "write foo/msgs.1.dat",
    "write foo/msgs.1.idx",
    "write .wal.0",
    "sync .wal.0",
  ]);
  const large = "x".repeat(200_000);
  assert.deepEqual((await place.callsOf(() => append(foo, large))).filter((call) => call.includes(".wal")), []);
  await append(foo, "e");
  assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c", "d", large, "e"]);
});

Deno.test("subscriptions and metadata records share the log", async () => {
  const { place, foo: { subscriptions, notes: metadata } } = await logged();
  const record = (id: number) => {
    subscriptions.create(subscriptionOf(id));
    metadata!.set(`key ${id}`, "text");
    return Promise.all([subscriptions.flush(), metadata!.flush()]);
  };
  await record(1);
  assert.deepEqual((await place.callsOf(() => record(2))).filter((call) => call.startsWith("sync")), ["sync .wal.0"]);
  const foo = (await startWhole(afterPowerLoss(place).open())).channels.get("foo")!;
  assert.deepEqual(foo.subscriptions.map(({ state }) => state.id), [1, 2]);
  assert.deepEqual([...foo.notes!.keys()], ["key 1", "key 2"]);
});

Deno.test("the store files are complete without the log after a kill, a checkpoint or a clean stop", async () => {
  const { place, store } = await logged();
  const killed = place.files.afterKill();
  await maintain(store, 0, 10_000);
  const checkpointed = place.files.afterCrash(() => 0);
  await store.close();
  assert.deepEqual(place.names().filter((name) => name.includes("wal")), []);
  for (const files of [killed, checkpointed, place.files.afterCrash(() => 0)]) {
    files.remove(LOG);
    assert.deepEqual(await textsIn(new Place(files)), ["a", "b", "c"]);
  }
});

Deno.test("a store without a log replays the one that a crash left, and removes it", async () => {
  for (const options of [{}, { sync: false }, { replicated: true }]) {
    const next = afterPowerLoss((await logged()).place);
    assert.deepEqual(await sequencesOf((await next.again(options)).foo.messages), [1, 2, 3]);
    assert.equal(next.files.exists(LOG), false);
    assert.deepEqual(await textsIn(afterPowerLoss(next)), ["a", "b", "c"]);
  }
});

Deno.test("the log stays within its size, and commits go on while a checkpoint waits for the disk", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel({ walSegmentSize: 20_000 });
  await append(foo, "first");
  const waiting: (() => void)[] = [];
  place.files.onSync = (done) => waiting.push(done);
  for (let i = 0; i < 200; i++) await append(foo, "x".repeat(1000));
  assert.ok(waiting.length > 0, "a checkpoint is in flight");
  for (const { path, size } of place.files.tree("/data")) assert.ok(!path.includes(".wal") || size < 50_000, path);
  assert.equal((await textsIn(afterPowerLoss(place))).length, 201);
  place.files.onSync = (done) => done();
  waiting.forEach((done) => done());
  await store.close();
});

Deno.test("an erased message does not come back, and leaves the log within three maintenance runs", async () => {
  const { place, store, foo } = await logged();
  await append(foo, "a secret");
  await maintain(store, 0, 10_000);
  await append(foo, "another secret");
  await foo.messages.erase(4);
  await foo.messages.erase(5);
  assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c", "", ""]);
  await maintain(store, 11_000, 12_000, 13_000);
  for (const { path } of place.files.tree("/data")) {
    assert.ok(!new TextDecoder().decode(bytesOf(place.files, path)).includes("secret"), path);
  }
});

for (const [kind, code] of [["write", "full"], ["write", "other"], ["sync", "other"]] as const) {
  Deno.test(`a log whose ${kind} fails (${code}) is off for a minute, and the commit is durable`, async () => {
    const { place, store, foo } = await logged();
    place.files.onCall = (call) => call.kind === kind && call.path === LOG ? { code } : undefined;
    await append(foo, "d");
    await append(foo, "e");
    assert.equal(place.files.exists(LOG), false);
    assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c", "d", "e"]);
    await maintain(store, 60_000);
    assert.equal((await place.callsOf(() => append(foo, "f"))).at(-1), "sync .wal.0");
    assert.equal((await textsIn(afterPowerLoss(place))).at(-1), "f");
  });
}

Deno.test("the store goes on without a log that was removed while it ran", async () => {
  const { place, store, foo } = await logged();
  place.files.remove(LOG);
  await maintain(store, 0);
  await append(foo, "d");
  assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c", "d"]);
});

for (const during of ["a checkpoint", "a large flush", "a clean stop"]) {
  Deno.test(`a failed fsync of a logged file in ${during} stops the store and keeps the log`, async () => {
    const { place, store, foo } = await logged();
    let failures = 0;
    place.files.onCall = ({ kind, path }) =>
      kind === "sync" && path.endsWith("msgs.1.dat") && failures++ === 0 ? { code: "other" } : undefined;
    if (during === "a checkpoint") await maintain(store, 0, 10_000, 20_000);
    if (during === "a large flush") await assert.rejects(append(foo, "x".repeat(200_000)), failedWith("io"));
    if (during !== "a clean stop") await assert.rejects(append(foo, "d"), failedWith("io"));
    await assert.rejects(async () => await store.close(), failedWith("io"));
    assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c"]);
  });
}

Deno.test("a checkpoint that cannot open a file is repeated", async () => {
  const { place, store, foo } = await logged();
  place.files.onCall = ({ kind }) => kind === "open" ? { code: "too-many-open" } : undefined;
  await maintain(store, 0, 10_000);
  place.files.onCall = undefined;
  await append(foo, "d");
  assert.deepEqual(await textsIn(afterPowerLoss(place)), ["a", "b", "c", "d"]);
  assert.ok((await place.callsOf(() => maintain(store, 11_000))).includes("sync foo/msgs.1.dat"));
});

Deno.test("a replay keeps what another server appended after a kill", async () => {
  const next = new Place((await logged()).place.files.afterKill());
  await useWithoutLog(next, (_store, foo) => append(foo, "d"));
  assert.deepEqual(await textsIn(next), ["a", "b", "c", "d"]);
});

Deno.test("a replay leaves alone a channel that another server has created again", async () => {
  const next = new Place((await logged()).place.files.afterKill());
  await useWithoutLog(next, async (store) => {
    await store.deleteChannel("foo");
    await append(await store.createChannel("foo"), "z");
  });
  assert.deepEqual(await textsIn(next), ["z"]);
});

Deno.test("a replay does not overwrite what another server stored after a power loss", async () => {
  const next = afterPowerLoss((await logged()).place);
  await useWithoutLog(next, (_store, foo) => append(foo, "another second message"));
  const log = next.log = new RecordingLog();
  assert.deepEqual(await textsIn(next), ["a", "another second message"]);
  assert.match(log.lines.join("\n"), /msgs\.1\.dat" has changed since the write-ahead log was written/);
});

Deno.test("a flipped bit anywhere in the log costs nothing after a kill", async () => {
  const { place, foo } = await logged();
  await foo.messages.forgetAfter(1);
  await append(foo, "x");
  await append(foo, "y");
  const used = bytesOf(place.files, LOG).findLastIndex((byte) => byte !== 0);
  for (let at = 0; at <= used; at += 7) {
    const files = place.files.afterKill();
    files.rot(LOG, at);
    assert.deepEqual(await textsIn(new Place(files)), ["a", "x", "y"], `offset ${at}`);
  }
});

Deno.test("an unacknowledged message whose first page is missing is dropped without an alarm", async () => {
  const { place, foo } = await logged();
  const start = bytesOf(place.files, "/data/foo/msgs.1.dat").length;
  let crashed!: MemoryFiles;
  place.files.onCall = ({ kind, path }) =>
    void (kind === "write" && path === LOG && (crashed = place.files.afterKill()));
  putMany(foo.messages, "foo", 4, 5);
  await foo.messages.flush();
  crashed.open("/data/foo/msgs.1.dat", { mode: "existing" }).writeAt(new Uint8Array(12), start);
  assert.deepEqual(await textsIn(new Place(crashed)), ["a", "b", "c"]);
});
