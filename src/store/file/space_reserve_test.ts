/** Whatever another program takes, the reserve has the space of the largest step that frees space. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { put, sequencesOf } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { FileFailed } from "../../ports/files.ts";
import type { MessageLog, Store } from "../../ports/store.ts";
import type { WriteClass } from "../../protocol/disk_budget.ts";

const KIB = 1024, DISK = 4096 * KIB, MARGIN = DISK / 32, RECORDS = 2 * MARGIN;
const FULL = new FileFailed("full", "/data/x", "no space left");
const pause = () => Promise.resolve();

/** Writes 900 messages of 1 KiB without regard to the disk's size, as earlier releases did, and starts on a small disk. */
async function upgraded(sliceMaxBytes: number) {
  const place = new Place();
  const earlier = await place.withChannel({ sliceMaxBytes });
  for (let i = 1; i <= 900; i++) put(earlier.foo.messages, "foo", i, "x".repeat(KIB));
  await earlier.store.close();
  Object.assign(place.files, { capacity: DISK, fileLimit: 1_000, reportsSpace: true });
  const { store, foo: { messages } } = await place.again({ reserveBytes: 8192 * KIB });
  store.reserve!.restore();
  return { place, store, messages };
}

function takeAll({ files }: Place): void {
  [files.capacity, files.fileLimit] = [DISK, Infinity];
  const file = files.open("/other", { mode: "create" });
  file.writeAt(new Uint8Array(DISK - files.used), file.size());
  file.close();
  files.fileLimit = files.fileCount;
}

const heldOn = ({ files }: Place) => files.tree("/data/.reserve")[0]?.size ?? 0;

/** Writes in the class until it is refused. Another program takes every byte that is left. Returns the bytes written. */
async function writeUntilRefused(place: Place, { reserve }: Store, messages: MessageLog, kind: WriteClass) {
  let bytes = 0;
  for (const demand = { kind, bytes: KIB + 64 }; reserve!.refusalOf!(demand) === undefined; bytes += demand.bytes) {
    reserve!.take!({ ...demand, files: 2 });
    put(messages, "foo", messages.last + 1, "x".repeat(KIB));
    await messages.flush();
  }
  takeAll(place);
  return bytes;
}

Deno.test("a full disk compacts slices of any size, after every class of write has reached its floor", async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new SeededRandom(seed);
    const { place, store, messages } = await upgraded(random.pick([20, 100, 500, 1_000]) * KIB);
    takeAll(place);
    await place.clock.advance(200);
    assert.equal(await writeUntilRefused(place, store, messages, "message"), 0);
    if (random.chance(0.5)) assert.ok(await writeUntilRefused(place, store, messages, "removal") > RECORDS / 4);
    const period = random.pick([2, 3, 50]);
    const isLive = (sequence: number) => sequence > 900 || (period === 3) === (sequence % period > 0);
    const [live, used] = [(await sequencesOf(messages)).filter(isLive), messages.footprint!];
    assert.equal(await messages.compact!({ isLive, pause }), true, `seed ${seed}`);
    assert.deepEqual((await sequencesOf(messages)).filter(isLive), live);
    assert.ok(used - messages.footprint! > 250 * KIB, `seed ${seed}`);
    await store.close();
  }
});

Deno.test("small slices are merged in groups that fit into what is left of the reserve", async () => {
  const { place, store, messages } = await upgraded(20 * KIB);
  while (heldOn(place) > 100 * KIB) takeAll(place), store.reserve!.spend(FULL);
  takeAll(place);
  place.files.fileLimit = Infinity;
  assert.equal(await messages.compact!({ isLive: (sequence) => sequence % 2 === 0, pause }), true);
  await store.close();
});

Deno.test("a failed write releases only a part of the reserve, and publishes wait until that is restored", async () => {
  const { place, store } = await upgraded(500 * KIB);
  const [reserve, whole] = [store.reserve!, heldOn(place)];
  assert.ok(whole >= 500 * KIB + RECORDS);
  takeAll(place);
  place.files.fileLimit += 10;
  assert.equal(reserve.spend(FULL), true);
  assert.equal(heldOn(place), whole - 32 * KIB);
  assert.equal(reserve.restore()?.code, "full");
  assert.equal(reserve.refusalOf!({ kind: "reader", bytes: KIB }), undefined);
  place.files.remove("/other");
  assert.equal(reserve.refusalOf!({ kind: "message", bytes: KIB }), undefined);
  assert.equal(heldOn(place), whole);
  await store.close();
});

Deno.test("the reserve follows the largest slice and the snapshot, and shrinks when writes pause", async () => {
  const { place, store, messages } = await upgraded(50 * KIB);
  const maintained = async (time: number) => {
    await place.clock.advance(time);
    await store.maintain(place.clock.now());
    store.reserve!.restore();
    return Math.round((heldOn(place) - RECORDS) / (10 * KIB)) * 10;
  };
  assert.equal(await maintained(1_000), 50);
  for (let i = 901; i <= 1_200; i++) put(messages, "foo", i, "x".repeat(KIB));
  await messages.flush();
  await place.clock.advance(200);
  store.reserve!.restore();
  assert.ok(heldOn(place) >= RECORDS + MARGIN, "it grows without maintenance");
  store.reserve!.keepFree!(100 * KIB);
  assert.equal(await maintained(1_000), 230);
  store.reserve!.keepFree!(0);
  assert.equal(await maintained(1_000), 230);
  assert.equal(await maintained(1_000), 130);
  await store.close();
});

Deno.test("the reserve does not take back the space of a step in progress", async () => {
  const { place, store } = await upgraded(500 * KIB);
  takeAll(place);
  await store.reserve!.lend!(500 * KIB, async () => {
    await place.clock.advance(1_000);
    store.reserve!.restore();
    assert.ok(place.files.space()!.free >= 500 * KIB);
  });
  await store.close();
});

Deno.test("a quota that the disk does not report releases the whole reserve, and refuses publishes", async () => {
  const { place, store } = await upgraded(100 * KIB);
  place.files.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
  assert.equal(store.reserve!.spend(FULL), true);
  assert.equal(store.reserve!.refusalOf!({ kind: "message", bytes: 1 })?.code, "full");
  assert.equal(heldOn(place), 0);
  place.files.onCall = undefined;
  await place.clock.advance(5_000);
  assert.equal(store.reserve!.refusalOf!({ kind: "message", bytes: 1 }), undefined);
  await store.close();
});
