/** Channel metadata records: durability, behaviour on a full disk, and compaction. */
import assert from "node:assert/strict";
import type { MetadataLog } from "../../ports/store.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

/** The records of `foo` that the next startup recovers. */
async function found(place: Place): Promise<Record<string, string>> {
  const store = place.open();
  const { notes: metadata } = (await start(store)).channels.get("foo")!;
  await store.close();
  return Object.fromEntries(metadata!);
}

Deno.test("metadata records survive a restart, the last one of a key wins, and a channel without any has no file", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  await foo.notes!.flush();
  assert.deepEqual(place.names("foo"), ["subs.dat"]);
  for (const [key, text] of [["a", "1"], ["b", "2"], ["a", "3"], ["c", "4"]]) foo.notes!.set(key!, text!);
  foo.notes!.delete("c");
  await store.close();
  assert.deepEqual(await found(place), { a: "3", b: "2" });
});

Deno.test("flushed metadata records survive a power loss, their file included", async () => {
  const place = new Place();
  const { foo } = await place.withChannel();
  foo.notes!.set("stream", "{}");
  await foo.messages.flush();
  await foo.notes!.flush();
  foo.notes!.set("later", "lost");
  const after = new Place(place.files.afterCrash(() => 0));
  assert.deepEqual(await found(after), { stream: "{}" });
});

Deno.test("metadata records are deleted with their channel", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  foo.notes!.set("stream", "{}");
  await foo.notes!.flush();
  await store.deleteChannel("foo");
  await store.createChannel("foo");
  await store.close();
  assert.deepEqual(await found(place), {});
});

function rewriteOften(metadata: MetadataLog, times: number): Promise<void> {
  for (let i = 0; i < times; i++) metadata.set("delivered", `${i} ${"x".repeat(50)}`);
  return Promise.resolve(metadata.flush());
}

Deno.test(".notes stays small under constant updates", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  const size = () => {
    const file = place.files.open("/data/foo/.notes", { mode: "read" });
    try {
      return file.size();
    } finally {
      file.close();
    }
  };
  await rewriteOften(foo.notes!, 5_000);
  assert.ok(size() > 300_000);
  await store.maintain(place.clock.now());
  assert.ok(size() < 200);
  await rewriteOften(foo.notes!, 3);
  await store.close();
  assert.deepEqual(await found(place), { delivered: `2 ${"x".repeat(50)}` });
});

Deno.test("records rolled back on a full disk are written once space is freed", async () => {
  const place = new Place(new MemoryFiles());
  const { store, foo } = await place.withChannel();
  foo.notes!.set("a", "1");
  await foo.notes!.flush();
  place.files.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
  foo.notes!.set("a", "2");
  await assert.rejects(async () => await foo.notes!.flush(), { code: "full" });
  place.files.onCall = undefined;
  await store.maintain(place.clock.now());
  await store.close();
  assert.deepEqual(await found(place), { a: "2" });
});
