import assert from "node:assert/strict";
import { writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { FileHandle } from "./open_files.ts";

function fixture(fileDescriptorsLimit = 0) {
  const place = new Place();
  const [open, { openFiles }] = [place.watchOpen(), place.context({ fileDescriptorsLimit })];
  const handles = [..."abc"].map((
    name,
  ) => (openFiles.create(`/data/${name}`, false), openFiles.handle(`/data/${name}`)));
  const maintain = (now: number) => (Array.from(openFiles.maintain(now)), open().join(""));
  return { place, open, openFiles, maintain, handles: handles as [FileHandle, FileHandle, FileHandle] };
}

Deno.test("a file is closed a second after its last use, unless it is written continuously", () => {
  const { maintain, handles: [a, b, c] } = fixture();
  maintain(5_000);
  for (const each of [a, b, c]) void each.file;
  c.closeWhenIdle = false;
  assert.equal(maintain(6_000), "abc");
  void b.file;
  assert.deepEqual([6_999, 7_000, 7_998, 7_999, 9_000].map(maintain), ["abc", "bc", "bc", "c", "c"]);
  void c.file;
  c.closeWhenIdle = true;
  assert.deepEqual([10_000, 10_999, 11_000].map(maintain), ["c", "c", ""]);
  a.closeWhenIdle = false;
  void a.file;
  for (const now of [12_000, 13_000]) maintain(now);
  a.closeWhenIdle = true;
  assert.equal(maintain(14_000), "");
});

Deno.test("at the limit the least recently used file is closed, after its fsync and not during one", async () => {
  const { place, open, handles: [a, b, c] } = fixture(2);
  for (const each of [a, b, a]) void each.file;
  b.unsynced = true;
  assert.deepEqual([await place.callsOf(() => c.file), open()], [["sync b"], ["a", "c"]]);
  const syncs = place.holdSyncs();
  const synced = a.sync();
  for (const each of [c, b]) void each.file;
  assert.deepEqual([open(), a.isDurable], [["a", "b"], false]);
  await syncs.release();
  await synced;
  void c.file;
  assert.deepEqual([open(), a.isDurable, b.isDurable, c.isDurable], [["b", "c"], true, true, false]);
});

Deno.test("a process without descriptors closes 16 files and tries once more", () => {
  const { place, open, openFiles, handles: [a] } = fixture();
  place.fail(/^open .*a$/, "too-many-open");
  assert.throws(() => a.file, { code: "too-many-open" });
  for (let i = 0; i < 20; i++) void openFiles.handle("/data/b").file;
  assert.throws(() => a.file, { code: "too-many-open" });
  assert.equal(open().length, 4);
  let failures = 1;
  place.files.onCall = () => failures-- > 0 ? { code: "too-many-open" } : undefined;
  void a.file;
  assert.deepEqual([open(), openFiles.count], [["a"], 1]);
});

Deno.test("a failed fsync, creation or version check leaves no open or temporary file", async () => {
  const { place, open, openFiles, handles: [a, b] } = fixture();
  place.fail(/^sync/);
  a.unsynced = true;
  assert.throws(() => a.syncNow());
  await assert.rejects(b.sync());
  assert.throws(() => openFiles.create("/data/d", true));
  assert.deepEqual([a.unsynced, b.unsynced], [true, true]);
  place.fail(/^write/);
  assert.throws(() => a.begin());
  place.fail();
  writeFile(place.files, "/data/b", Uint8Array.of(2, 0, 0, 0));
  assert.throws(() => b.file, /unsupported file version: 2/);
  openFiles.probe("/data");
  assert.deepEqual([open(), place.names(), a.file.size()], [[], ["a", "b", "c"], 4]);
});

Deno.test("a replacement is written under another name, and is not durable before its fsync", () => {
  const { place, open, handles: [a] } = fixture();
  a.syncNow();
  a.begin();
  a.file.writeAt(new Uint8Array(1), 4);
  a.begin();
  assert.deepEqual([open(), a.isDurable, place.sizeOf("a")], [["a.new"], false, 4]);
  for (let i = 0; i < 2; i++) a.finish();
  assert.deepEqual([open(), a.file.size()], [[], 5]);
  a.discard();
  assert.deepEqual([open(), place.sizeOf("a")], [[], 5]);
});

Deno.test("a removed file is noticed at the next maintenance, or at its first use after one", () => {
  const { place, maintain, handles: [a, b] } = fixture();
  for (const each of [a, b]) void each.file;
  place.files.remove("/data/a");
  assert.equal(maintain(0), "b");
  place.files.remove("/data/b");
  assert.throws(() => b.file, { code: "not-found" });
});
