/** The directories of channels whose names a file system cannot hold. */
import assert from "node:assert/strict";
import { assertNames, namesSurvive, STORED_NAMES, storeNames } from "../../../tests/conformance/channel_names.ts";
import { FILE_SYSTEMS, ForeignFiles } from "../../../tests/support/virtual/foreign_file_systems.ts";
import { MemoryFiles, randomSurvival } from "../../../tests/support/virtual/memory_files.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { contents, writeFile } from "../../../tests/support/store/store_fixtures.ts";
import { start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import type { OpenFileStoreOptions } from "./file_store.ts";
import { escapedFolder } from "./folder_names.ts";

const LONG = "|".repeat(255);

function foldersOf({ files }: Place): string[] {
  return files.list("/data").filter(({ isDirectory }) => isDirectory).map(({ name }) => name);
}

async function placeWith(
  files: MemoryFiles,
  names: readonly string[],
  options: Partial<OpenFileStoreOptions> = {},
): Promise<Place> {
  const place = new Place(files);
  const store = place.open(options);
  await start(store);
  await storeNames(store, names);
  await store.close();
  return place;
}

function copy(from: MemoryFiles, to: MemoryFiles, folder = "/data"): Place {
  for (const [name, bytes] of contents(from, folder)) {
    const path = `${folder}/${name}`;
    to.makeDirectory(path.slice(0, path.lastIndexOf("/")));
    writeFile(to, path, bytes);
  }
  return new Place(to);
}

for (const [name, rules] of Object.entries(FILE_SYSTEMS)) {
  Deno.test(`${name}: every name is stored, recovered and deleted`, async () => {
    const place = new Place(new ForeignFiles(rules));
    await namesSurvive(() => place.open(), () => foldersOf(place));
  });
}

Deno.test("names that one entry stands for get two directories, also when they are created at once", async () => {
  const place = new Place(new ForeignFiles(FILE_SYSTEMS.APFS));
  const store = place.open();
  await start(store);
  const names = ["caf\u00e9", "cafe\u0301"];
  await Promise.all(names.map((name) => storeNames(store, [name])));
  await store.close();
  await assertNames(place.open(), names);
});

Deno.test("a directory has its channel's name wherever the Go server could have given it that", async () => {
  const escaped = ["server.dat.new", "\ufeffplant"];
  const linux = await placeWith(new MemoryFiles(), STORED_NAMES);
  const expected = STORED_NAMES.map((name) => escaped.includes(name) ? escapedFolder(name) : name);
  assert.deepEqual(foldersOf(linux), expected.sort());
  const portable = ["$JS.ORDERS", "100%", "caf\u00e9", "console", "x".repeat(255)];
  assert.deepEqual(foldersOf(await placeWith(new ForeignFiles(FILE_SYSTEMS.NTFS), portable)), portable);
});

Deno.test("a store that was written on Windows opens on Linux", async () => {
  const windows = await placeWith(new ForeignFiles(FILE_SYSTEMS.NTFS), STORED_NAMES);
  await assertNames(copy(windows.files, new MemoryFiles()).open(), STORED_NAMES);
});

Deno.test("a cluster node stores every name that its leader has admitted", async () => {
  const place = await placeWith(new MemoryFiles(), [], { replicated: true });
  writeFile(place.files, "/data/notes.txt", new Uint8Array(1));
  const store = place.open({ replicated: true });
  await start(store);
  const names = ["a\0b", "notes.txt", "server.dat", "x".repeat(1000)];
  for (const name of names) {
    assert.match(store.obstacleTo?.(name) ?? "", /cannot be stored/);
    await store.createChannel(name);
  }
  await store.close();
  assert.deepEqual([...(await start(place.open({ replicated: true }))).channels.keys()].sort(), names);
});

Deno.test("a power loss never leaves a hashed directory without its channel's name", async () => {
  const name = `\ufeff${"X".repeat(200)}`;
  const place = await placeWith(new MemoryFiles(), []);
  const store = place.open();
  await start(store);
  const random = new SeededRandom(64);
  const crashes: { files: MemoryFiles; isStored: boolean }[] = [];
  let isStored = false;
  const crash = () => void crashes.push({ files: place.files.afterCrash(randomSurvival(random)), isStored });
  place.files.onCall = () => void [crash(), crash(), crash()];
  await storeNames(store, [name]);
  isStored = true;
  for (let i = 0; i < 10; i++) crash();
  isStored = false;
  await store.deleteChannel(name);
  for (const { files, isStored } of crashes) {
    if (isStored) await assertNames(new Place(files).open(), [name]);
    else for (const found of (await start(new Place(files).open())).channels.keys()) assert.equal(found, name);
  }
});

Deno.test("a hashed directory without a valid name file prevents startup, until that is written", async () => {
  const place = await placeWith(new ForeignFiles(FILE_SYSTEMS.NTFS), [LONG]);
  const path = `/data/${escapedFolder(LONG)}/.name`;
  for (const text of [undefined, "", "7", '"another"']) {
    if (text === undefined) place.files.remove(path);
    else writeFile(place.files, path, new TextEncoder().encode(text));
    const store = place.open();
    await assert.rejects(async () => await store.recover(), { code: "corrupt", message: /\.name", which names the/ });
    await store.close();
  }
  writeFile(place.files, path, new TextEncoder().encode(JSON.stringify(LONG)));
  await assertNames(place.open(), [LONG]);
});

Deno.test("a channel with two directories prevents startup", async () => {
  const windows = await placeWith(new ForeignFiles(FILE_SYSTEMS.NTFS), ["user|1"]);
  const linux = await placeWith(new MemoryFiles(), ["user|1"]);
  const both = copy(windows.files, linux.files, "/data/escaped..user%7c1");
  await assert.rejects(async () => await both.open().recover(), {
    code: "refused",
    message: /^channel "user\|1" has two folders, "\/data\/escaped..user%7c1" and "\/data\/user\|1": move/,
  });
});

Deno.test("a missing escaped directory is reported by its path, and is not replaced when it returns", async () => {
  const place = await placeWith(new ForeignFiles(FILE_SYSTEMS.NTFS), ["user|1"]);
  place.files.rename("/data/escaped..user%7c1", "/away");
  const store = place.open();
  const [loss] = (await store.recover())?.losses ?? [];
  assert.match(loss?.problem ?? "", /^channel "user\|1" is missing.*no folder "\/data\/escaped..user%7c1"/);
  place.files.rename("/away", "/data/escaped..user%7c1");
  await assert.rejects(async () => await store.createChannel("user|1"), /its folder holds messages/);
});

Deno.test("the nested directories of earlier releases on Windows are found, but no copy of a channel", async () => {
  const names = ["plant", "plant\\line1", "plant\\line1\\robot", "hall\\a\\b", `deep\\${"X".repeat(200)}`];
  // On this disk the directories keep their channels' names, which Windows then reads as paths.
  const place = copy((await placeWith(new MemoryFiles(), names)).files, new ForeignFiles(FILE_SYSTEMS.NTFS));
  place.files.makeDirectory("/data/backup/plant");
  for (const [name, bytes] of contents(place.files, "/data/plant")) {
    if (!name.includes("/")) writeFile(place.files, `/data/backup/plant/${name}`, bytes);
  }
  const log = place.log = new RecordingLog();
  for (let starts = 0; starts < 2; starts++) {
    const store = place.open();
    await assertNames(store, names);
    await store.close();
  }
  assert.equal(log.lines.filter((line) => line.includes("was moved from")).length, 4);
  assert.ok(place.files.exists("/data/backup/plant/msgs.1.dat"));
});
