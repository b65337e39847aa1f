/** The `.first` file: evicted messages stay evicted after a restart, whatever the new limits. */
import assert from "node:assert/strict";
import { committedLimits } from "../../limits.ts";
import { UNLIMITED } from "../../../protocol/limits.ts";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { putMany, sequencesOf } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";

const replicated = { replicated: true, limits: committedLimits };
const NOTE = "/data/foo/.first";

/** Ten messages, of which a limit left the last three. */
async function evicted(options = {}): Promise<Place> {
  const place = new Place();
  const { foo } = await place.withChannel({ ...replicated, ...options });
  foo.messages.setLimits({ ...UNLIMITED, maxMessages: 3 });
  putMany(foo.messages, "foo", 1, 10);
  await foo.messages.flush();
  return place;
}

async function recovered(place: Place, options = {}): Promise<number[]> {
  const { store, foo } = await new Place(place.files.afterKill()).again({ ...replicated, ...options });
  const sequences = await sequencesOf(foo.messages);
  assert.equal(foo.messages.count, sequences.length);
  await store.close();
  return sequences;
}

Deno.test("what was evicted stays evicted over a kill, without any limits", async () => {
  assert.deepEqual(await recovered(await evicted()), [8, 9, 10]);
  assert.deepEqual(await recovered(await evicted({ sliceMaxMessages: 2 })), [8, 9, 10]);
  assert.deepEqual(await recovered(await evicted({ flushLag: 0, sync: false })), [8, 9, 10]);
});

Deno.test("explicit evictions persist, even of all messages, and sequences continue", async () => {
  const place = new Place((await evicted()).files.afterKill());
  const { foo } = await place.again(replicated);
  foo.messages.evictBefore(11);
  const after = new Place(place.files.afterKill());
  const { messages } = (await after.again(replicated)).foo;
  assert.deepEqual([messages.first, messages.last, messages.count], [11, 10, 0]);
});

Deno.test("a limit that is set applies from the next message on, at a recovered log as at any other", async () => {
  const place = await evicted();
  const { foo } = await new Place(place.files.afterKill()).again(replicated);
  foo.messages.setLimits({ ...UNLIMITED, maxMessages: 2 });
  assert.equal(foo.messages.count, 3);
  putMany(foo.messages, "foo", 9, 11);
  assert.deepEqual(await sequencesOf(foo.messages), [10, 11]);
});

Deno.test("without a valid .first, all messages in the slices are kept", async () => {
  for (const change of [(bytes: Uint8Array) => bytes.fill(7, 8, 9), (bytes: Uint8Array) => bytes.slice(0, 9)]) {
    const place = await evicted();
    writeFile(place.files, NOTE, change(readFile(place.files, NOTE)));
    assert.equal((await recovered(place)).length, 10);
  }
  const place = await evicted();
  place.files.remove(NOTE);
  assert.equal((await recovered(place)).length, 10);
});

Deno.test("a slice is removed only after .first is durable", async () => {
  const place = new Place();
  const { foo } = await place.withChannel({ ...replicated, sliceMaxMessages: 2 });
  foo.messages.setLimits({ ...UNLIMITED, maxMessages: 3 });
  putMany(foo.messages, "foo", 1, 2);
  await foo.messages.flush();
  putMany(foo.messages, "foo", 3, 10);
  const calls = await place.callsOf(() => foo.messages.flush());
  const marked = calls.lastIndexOf("sync foo/.first");
  assert.ok(marked >= 0 && marked < calls.indexOf("remove foo/msgs.1.dat"), calls.join("\n"));
});

Deno.test("a standalone store does not write .first for evictions by limits", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 3);
  await store.close();
  assert.ok(!place.files.exists(NOTE));
});

Deno.test("an emptied log starts over", async () => {
  const place = await evicted();
  const { store, foo } = await new Place(place.files.afterKill()).again(replicated);
  await foo.messages.empty();
  putMany(foo.messages, "foo", 1, 2);
  await foo.messages.flush();
  assert.deepEqual(await sequencesOf(foo.messages), [1, 2]);
  await store.close();
});

Deno.test("a standalone store persists only explicit purges: purged messages stay removed, new ones stay", async () => {
  for (const sync of [false, true]) {
    const place = new Place();
    const { foo } = await place.withChannel({ sync });
    putMany(foo.messages, "foo", 1, 10);
    await foo.messages.flush();
    foo.messages.evictBefore(4);
    assert.equal(place.files.exists(NOTE), false);
    foo.messages.evictBefore(8, true);
    const again = new Place(place.files.afterKill());
    const { messages } = (await again.again({ sync })).foo;
    assert.deepEqual(await sequencesOf(messages), [8, 9, 10]);
    messages.evictBefore(11, true);
    assert.deepEqual([messages.first, messages.last, messages.count], [11, 10, 0]);
    putMany(messages, "foo", 11, 12);
    await messages.flush();
    const last = new Place(again.files.afterKill());
    assert.deepEqual(await sequencesOf((await last.again({ sync })).foo.messages), [11, 12]);
  }
});

Deno.test("messages that reuse purged sequences after a power loss are kept", async () => {
  const place = new Place();
  const { foo } = await place.withChannel({});
  putMany(foo.messages, "foo", 1, 5);
  await foo.messages.flush();
  const before = place.files.afterKill();
  foo.messages.evictBefore(6, true);
  // The note reached the disk, messages 4 and 5 did not.
  const torn = new Place(before);
  const { foo: shorter, store } = await torn.again({});
  await shorter.messages.forgetAfter(3);
  await store.close();
  writeFile(torn.files, NOTE, readFile(place.files, NOTE));
  const next = new Place(torn.files.afterKill());
  const { messages } = (await next.again({})).foo;
  assert.equal(messages.count, 0);
  putMany(messages, "foo", 4, 5);
  await messages.flush();
  assert.deepEqual(await sequencesOf((await new Place(next.files.afterKill()).again({})).foo.messages), [4, 5]);
});
