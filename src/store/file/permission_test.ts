/** A permission error on a directory or file affects only that channel. */
import assert from "node:assert/strict";
import { StoreFailed } from "../../ports/store.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import {
  clientOf,
  limitsWith,
  put,
  putMany,
  sequencesOf,
  subscriptionOf,
} from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

/** The error that a publisher gets, as with a full disk. */
function isRefusal(error: unknown): boolean {
  return error instanceof StoreFailed && error.code === "full";
}

/** Two channels in which every message starts a new slice. */
async function twoChannels(place: Place) {
  const log = place.log = new RecordingLog();
  const { store, foo } = await place.withChannel({ sliceMaxMessages: 1, limits: limitsWith({ maxMessages: 2 }) });
  const bar = await store.createChannel("bar");
  for (const { name, messages } of [foo, bar]) {
    putMany(messages, name, 1, 1);
    await messages.flush();
  }
  return { store, foo, bar, log };
}

Deno.test("a folder without write permission refuses its channel's messages, until it has it again", async () => {
  const place = new Place();
  const { store, foo, bar } = await twoChannels(place);
  place.files.sealed.add("/data/foo");
  for (let attempt = 0; attempt < 2; attempt++) {
    put(foo.messages, "foo", 2, "refused");
    await assert.rejects(async () => await foo.messages.flush(), isRefusal);
    assert.deepEqual([foo.messages.last, await sequencesOf(foo.messages)], [1, [1]]);
    putMany(bar.messages, "bar", 2 + attempt, 2 + attempt);
    await bar.messages.flush();
  }
  await store.maintain(place.clock.now());
  place.files.sealed.clear();
  putMany(foo.messages, "foo", 2, 2);
  await foo.messages.flush();
  await store.close();
  const { foo: again } = await place.again();
  assert.deepEqual(await sequencesOf(again.messages), [1, 2]);
});

Deno.test("old slices that cannot be removed do not block appends, and are removed later", async () => {
  const place = new Place();
  const { store, foo, log } = await twoChannels(place);
  place.files.onCall = ({ kind, path }) =>
    kind === "remove" && /msgs\.\d\./.test(path) ? { code: "denied" } : undefined;
  for (let sequence = 2; sequence <= 5; sequence++) {
    put(foo.messages, "foo", sequence, "x");
    await foo.messages.flush();
  }
  assert.deepEqual(await sequencesOf(foo.messages), [4, 5]);
  assert.equal(log.lines.filter((line) => line.includes("old files stay as they are")).length, 1);
  place.files.onCall = undefined;
  put(foo.messages, "foo", 6, "x");
  await foo.messages.flush();
  assert.deepEqual(place.names("foo").filter((name) => name.endsWith(".dat")), [
    "msgs.5.dat",
    "msgs.6.dat",
    "subs.dat",
  ]);
  await store.close();
});

Deno.test("a folder that is removed under the running server concerns its own channel, which can be deleted", async () => {
  const place = new Place();
  const { store, foo, bar } = await twoChannels(place);
  place.files.removeTree("/data/foo");
  put(foo.messages, "foo", 2, "x");
  await assert.rejects(async () => await foo.messages.flush(), isRefusal);
  foo.subscriptions.create(subscriptionOf(1));
  await assert.rejects(async () => await foo.subscriptions.flush(), isRefusal);
  putMany(bar.messages, "bar", 2, 2);
  await bar.messages.flush();
  await store.deleteChannel("foo");
  const fresh = await store.createChannel("foo");
  putMany(fresh.messages, "foo", 1, 1);
  await fresh.messages.flush();
  await store.close();
});

Deno.test("what is written to a file that was removed under the running server is not taken for stored", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 2);
  await foo.messages.flush();
  putMany(foo.messages, "foo", 3, 3);
  await foo.messages.flush();
  place.files.removeTree("/data/foo");
  await place.clock.advance(1000);
  await store.maintain(place.clock.now());
  putMany(foo.messages, "foo", 4, 4);
  await assert.rejects(async () => await foo.messages.flush(), /no such file.* was removed while the server runs/);
  await assert.rejects(async () => await store.close(), isRefusal);
});

Deno.test("a read-only disk refuses all writes until it is writable again", async () => {
  const place = new Place();
  const { store, foo } = await twoChannels(place);
  const changes = new Set(["write", "truncate", "rename", "remove", "directory"]);
  place.files.onCall = ({ kind }) => changes.has(kind) ? { code: "denied" } : undefined;
  put(foo.messages, "foo", 2, "x");
  await assert.rejects(async () => await foo.messages.flush(), isRefusal);
  foo.subscriptions.create(subscriptionOf(1));
  await assert.rejects(async () => await foo.subscriptions.flush(), isRefusal);
  await assert.rejects(async () => await store.addClient(clientOf("a")), isRefusal);
  await assert.rejects(async () => await store.createChannel("new"), isRefusal);
  await store.maintain(place.clock.now());
  await store.deleteChannel("bar");
  place.files.onCall = undefined;
  await store.createChannel("bar");
  putMany(foo.messages, "foo", 2, 2);
  await foo.messages.flush();
  foo.subscriptions.create(subscriptionOf(2));
  await foo.subscriptions.flush();
  await store.close();
  const { foo: again } = await place.again();
  assert.deepEqual(await sequencesOf(again.messages), [1, 2]);
});

Deno.test("directory problems that exist at startup are reported at startup", async () => {
  const place = new Place();
  const { store } = await twoChannels(place);
  await store.close();
  place.files.sealed.add("/data/foo");
  await assert.rejects(async () => await place.open().recover(), {
    code: "io",
    message: /^folder "\/data\/foo" of a channel cannot be written to: let the user of this server do so/,
  });
});
