/** Bit rot in flushed data is not mistaken for a torn write: it is reported, and nothing else is lost. */
import assert from "node:assert/strict";
import { StoreFailed } from "../../../ports/store.ts";
import { MemoryFiles } from "../../../../tests/support/virtual/memory_files.ts";
import { contents, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { clientOf, lookup, putMany, start, subscriptionOf } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";

/** The files of a store that was killed after everything was flushed. */
async function killed(): Promise<Map<string, Uint8Array>> {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  for (let i = 0; i < 8; i++) await store.addClient(clientOf(`client-${i}`));
  for (let id = 1; id <= 4; id++) {
    foo.subscriptions.create(subscriptionOf(id, { durableName: `durable-${id}`, isDurable: true }));
    for (let sequence = 1; sequence <= 6; sequence++) foo.subscriptions.addPending(id, sequence);
  }
  putMany(foo.messages, "foo", 1, 12);
  await foo.messages.flush();
  await foo.subscriptions.flush();
  const files = contents(place.files.afterKill(), "/data");
  await store.close();
  assert.ok(files.has(".open.lck"));
  return files;
}

function placeOf(files: Map<string, Uint8Array>): Place {
  const disk = new MemoryFiles();
  disk.makeDirectory("/data/foo");
  for (const [path, bytes] of files) writeFile(disk, `/data/${path}`, bytes);
  return new Place(disk);
}

/** Where the records of a file begin. */
function recordStarts(bytes: Uint8Array, sizeMask: number): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const starts: number[] = [];
  for (let at = 4; at + 8 <= bytes.length;) {
    const word = view.getUint32(at, true);
    if (word === 0 || word === 0xffffffff) break;
    starts.push(at);
    at += 8 + ((word & sizeMask) >>> 0);
  }
  return starts;
}

for (const path of ["clients.dat", "foo/subs.dat"]) {
  Deno.test(`a bit flip anywhere in ${path} loses at most one record, which is reported`, async () => {
    const files = await killed();
    const bytes = files.get(path)!;
    const starts = recordStarts(bytes, 0xffffff);
    for (let at = 4; at < starts.at(-1)!; at++) {
      // The checksum does not cover the type.
      if (starts.includes(at - 3)) continue;
      // Each byte once, and each bit at every place of a record.
      const bit = [1, 0x10, 0x80][at % 3]!;
      const flipped = bytes[at]! ^ bit;
      // A last byte that becomes zero is indistinguishable from an incomplete write.
      if (starts.includes(at + 1) && flipped === 0) continue;
      const place = placeOf(new Map(files).set(path, bytes.with(at, flipped)));
      const store = place.open();
      const { clients, channels, losses = [] } = (await store.recover())!;
      const { subscriptions } = channels.get("foo")!;
      const pending = subscriptions.reduce((sum, each) => sum + each.pending.length, 0);
      const where =
        `${at} ${bit}: ${clients.length} clients, ${subscriptions.length} subscriptions, ${pending} pending`;
      const lost = (8 - clients.length) + (4 - subscriptions.length);
      // Losing a subscription also loses its pending messages.
      assert.ok(lost <= 1 && pending >= (subscriptions.length < 4 ? 18 : 23), where);
      assert.equal(losses.length, lost + (24 - pending) > 0 ? 1 : 0, where);
      await store.close();
      // The file is valid again.
      assert.deepEqual((await start(new Place(place.files.afterKill()).open())).losses, []);
    }
  });
}

Deno.test("a bit that flips anywhere in an index loses nothing after a crash", async () => {
  const files = await killed();
  const bytes = files.get("foo/msgs.1.idx")!;
  for (let at = 4; at < 4 + 12 * 32; at++) {
    const place = placeOf(new Map(files).set("foo/msgs.1.idx", bytes.with(at, bytes[at]! ^ 0x04)));
    const store = place.open();
    const { messages } = (await start(store)).channels.get("foo")!.store;
    assert.deepEqual([messages.first, messages.last, messages.count], [1, 12, 12], `${at}`);
    await store.close();
  }
});

Deno.test("a bit flip anywhere in a data file loses at most one message, which is reported", async () => {
  const files = await killed();
  const bytes = files.get("foo/msgs.1.dat")!;
  const end = recordStarts(bytes, 0xffffffff).at(-1)!;
  for (let at = 4; at < end; at++) {
    const place = placeOf(new Map(files).set("foo/msgs.1.dat", bytes.with(at, bytes[at]! ^ 0x20)));
    const store = place.open();
    const { messages } = (await start(store)).channels.get("foo")!.store;
    let failed = 0;
    for (let sequence = 1; sequence <= 12; sequence++) {
      const found = await lookup(messages, sequence).catch((error) => {
        assert.ok(error instanceof StoreFailed && error.code === "corrupt");
        failed++;
      });
      if (found !== undefined) assert.equal(found.sequence, sequence);
    }
    // The index also has the message's size.
    const isSize = recordStarts(bytes, 0xffffffff).some((start) => at >= start && at < start + 4);
    assert.deepEqual([messages.count, failed], [12, isSize ? 0 : 1], `${at}`);
    await store.close();
  }
});
