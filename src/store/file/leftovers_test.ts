/** What a failed write or a crash leaves behind: parts of refused messages, an unrecorded purge, temporary files. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { putMany, sequencesOf, start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { versionBytes } from "./format/mod.ts";
import { type MemoryFiles, randomSurvival } from "../../../tests/support/virtual/memory_files.ts";

async function afterPowerLoss(place: Place): Promise<number[]> {
  return await sequencesOf((await new Place(place.files.afterCrash(() => 0)).again()).foo.messages);
}

Deno.test("a flush that hits a full disk in its third slice stores none of its messages", async () => {
  const place = new Place();
  const { foo: { messages } } = await place.withChannel({ sliceMaxMessages: 3 });
  putMany(messages, "foo", 1, 2);
  await messages.flush();
  putMany(messages, "foo", 3, 8);
  place.files.onCall = ({ kind, path }) => kind === "write" && path.includes("msgs.3") ? { code: "full" } : undefined;
  await assert.rejects(async () => await messages.flush(), { code: "full" });
  place.files.onCall = undefined;
  assert.deepEqual([await sequencesOf(messages), await afterPowerLoss(place)], [[1, 2], [1, 2]]);
  putMany(messages, "foo", 3, 4);
  await messages.flush();
  assert.deepEqual(await afterPowerLoss(place), [1, 2, 3, 4]);
});

async function purgedOnFullDisk() {
  const place = new Place();
  const log = place.log = new RecordingLog();
  const { store, foo: { messages } } = await place.withChannel();
  putMany(messages, "foo", 1, 5);
  await messages.flush();
  place.files.onCall = ({ kind, path }) => kind === "write" && path.includes(".first") ? { code: "full" } : undefined;
  messages.evictBefore(4, true);
  await store.maintain(0);
  assert.equal(log.lines.filter((line) => line.includes("the messages before 4 were removed")).length, 1);
  return { place, store, messages };
}

Deno.test("a purge that cannot be recorded is logged once, and recorded as soon as the disk allows", async () => {
  const { place, store } = await purgedOnFullDisk();
  place.files.onCall = undefined;
  await store.maintain(1000);
  assert.deepEqual(await afterPowerLoss(place), [4, 5]);
});

Deno.test("the store reports whether a purge is recorded", async () => {
  const { place, messages } = await purgedOnFullDisk();
  assert.throws(() => messages.persistEvictions!(), { code: "full" });
  place.files.onCall = undefined;
  messages.persistEvictions!();
  assert.deepEqual(await afterPowerLoss(place), [4, 5]);
});

Deno.test("a purge that is still unrecorded makes the shutdown fail", async () => {
  const { store } = await purgedOnFullDisk();
  await assert.rejects(async () => await store.close(), /\.first/);
});

Deno.test("recovery removes the temporary files of compactions, and no other files", async () => {
  const place = new Place();
  const { foo: { messages } } = await place.withChannel();
  putMany(messages, "foo", 1, 2);
  await messages.flush();
  const next = new Place(place.files.afterKill());
  const write = (name: string, bytes: Uint8Array) =>
    next.files.open(`/data/${name}`, { mode: "new" }).writeAt(bytes, 0);
  const temporary = ["subs4711", "notes12", "clients.dat9", "foo/msgs.1.dat.new", "foo/msgs.7.idx.new"];
  const foreign = ["notes2024", "foo/letter.new"];
  for (const name of temporary) write(name, versionBytes());
  for (const name of foreign) write(name, new TextEncoder().encode("Dear diary"));
  assert.deepEqual(await sequencesOf((await next.again()).foo.messages), [1, 2]);
  assert.deepEqual([...temporary, ...foreign].filter((name) => next.files.exists(`/data/${name}`)), foreign);
});

Deno.test("a power loss during a deletion leaves the whole channel or nothing of it", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel({ sliceMaxMessages: 2 });
  putMany(foo.messages, "foo", 1, 5);
  foo.notes!.set("stream", "configuration");
  await Promise.all([foo.messages.flush(), foo.notes!.flush()]);
  const images: MemoryFiles[] = [];
  place.files.onCall = () => {
    for (let i = 0; i < 8; i++) images.push(place.files.afterCrash(randomSurvival(place.random)));
    return undefined;
  };
  await store.deleteChannel("foo");
  place.files.onCall = undefined;
  const outcomes = new Set();
  for (const image of images) {
    const found = (await start(new Place(image).open())).channels.get("foo");
    outcomes.add(
      found === undefined ? "nothing" : `${await sequencesOf(found.store.messages)} ${[...found.notes!.keys()]}`,
    );
  }
  assert.deepEqual([...outcomes].sort(), ["1,2,3,4,5 stream", "nothing"]);
});

Deno.test("a channel that another server has used since an interrupted deletion stays", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 2);
  await store.close();
  place.files.open("/data/foo/.deleted", { mode: "create" }).close();
  assert.deepEqual(await sequencesOf((await place.again()).foo.messages), [1, 2]);
  assert.ok(!place.names("foo").includes(".deleted"));
});
