/** Files removed after a clean shutdown: their contents are reported as lost, and everything else works. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import {
  clientOf,
  limitsWith,
  putMany,
  SECOND,
  sequencesOf,
  start,
  startWhole,
  subscriptionOf,
} from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { OpenFileStoreOptions } from "../file_store.ts";

const SLICED = { sliceMaxMessages: 10 };

/** Messages 1 to 40 in slices of ten, a client and a durable, after a clean shutdown. */
async function filled(options: Partial<OpenFileStoreOptions> = SLICED): Promise<Place> {
  const place = new Place();
  const { store, foo } = await place.withChannel(options);
  await store.addClient(clientOf("me"));
  putMany(foo.messages, "foo", 1, 40);
  foo.subscriptions.create(subscriptionOf(1, { durableName: "d", isDurable: true }));
  await store.close();
  return place;
}

function remove(place: Place, slice: number, ends = ["dat", "idx"]): void {
  for (const end of ends) place.files.remove(`/data/foo/msgs.${slice}.${end}`);
}

async function lossesOf(place: Place, options: Partial<OpenFileStoreOptions> = SLICED): Promise<string[]> {
  const store = place.open(options);
  const { losses } = await start(store);
  await store.close();
  return losses!.map(({ problem }) => problem);
}

const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i);

for (const ends of [["dat"], ["dat", "idx"]]) {
  for (const slice of [1, 2, 4]) {
    Deno.test(`slice ${slice} of 4 has lost its ${ends.join(" and ")}: its messages are named, and numbers go on`, async () => {
      const place = await filled();
      const before = ["dat", "idx"].map((end) => readFile(place.files, `/data/foo/msgs.${slice}.${end}`));
      remove(place, slice, ends);
      const last = slice * 10;
      const named = [
        `channel "foo": messages ${
          last - 9
        } to ${last} are missing: there is no file "/data/foo/msgs.${slice}.dat" any more. ` +
        "Put it back while the server is stopped, or start once with -file_truncate_bad_eof to go on without",
      ];
      assert.deepEqual(await lossesOf(place), named);
      const { store, foo } = await place.again(SLICED);
      putMany(foo.messages, "foo", 41, 45);
      assert.deepEqual(await sequencesOf(foo.messages), range(1, 45).filter((each) => each < last - 9 || each > last));
      await store.close();
      assert.deepEqual(await lossesOf(place), named, "as long as it is so");
      // Once the files are restored, nothing is missing.
      ["dat", "idx"].forEach((end, i) => writeFile(place.files, `/data/foo/msgs.${slice}.${end}`, before[i]!));
      assert.deepEqual(await lossesOf(place), []);
      const again = await place.again(SLICED);
      assert.deepEqual(await sequencesOf(again.foo.messages), range(1, 45));
      await again.store.close();
    });
  }
}

Deno.test("a loss that was accepted once is not reported again, even after a kill", async () => {
  const place = await filled();
  remove(place, 2, ["dat"]);
  assert.equal((await lossesOf(place)).length, 1);
  assert.deepEqual(await lossesOf(place, { ...SLICED, truncateUnexpectedEof: true }), []);
  const { foo } = await place.again(SLICED);
  putMany(foo.messages, "foo", 41, 41);
  await foo.messages.flush();
  assert.deepEqual(await lossesOf(new Place(place.files.afterKill())), []);
});

Deno.test("a data file that ends at a message's end, and has no index any more, lacks the rest", async () => {
  const place = await filled();
  const whole = readFile(place.files, "/data/foo/msgs.4.dat");
  const index = new DataView(readFile(place.files, "/data/foo/msgs.4.idx").buffer);
  // Where the eighth message begins.
  writeFile(place.files, "/data/foo/msgs.4.dat", whole.slice(0, index.getUint32(4 + 7 * 32 + 8, true)));
  remove(place, 4, ["idx"]);
  assert.match((await lossesOf(place)).join(), /messages 38 to 40 are missing: file ".*msgs\.4\.dat" ends too early/);
  const { foo } = await place.again(SLICED);
  assert.equal(foo.messages.last, 40);
});

Deno.test("messages that limits would have evicted are not reported as missing", async () => {
  const place = await filled();
  remove(place, 1);
  remove(place, 2);
  for (
    const limits of [
      limitsWith({ maxMessages: 20 }),
      limitsWith({ maxBytes: 1000 }),
      limitsWith({ maxAge: 10n * SECOND }),
    ]
  ) {
    const store = new Place(place.files.afterKill()).open({ ...SLICED, limits });
    assert.deepEqual((await start(store)).losses, []);
  }
  assert.equal((await lossesOf(place)).length, 2);
});

Deno.test("missing shared files and missing channels are reported", async () => {
  const place = await filled({});
  place.files.remove("/data/clients.dat");
  assert.match((await lossesOf(place)).join(), /^there is no file "\/data\/clients\.dat" any more: clients that/);
  place.files.remove("/data/foo/subs.dat");
  const subscriptions =
    /^channel "foo": there is no file "\/data\/foo\/subs\.dat" any more: 1 subscription cannot go on/;
  assert.match((await lossesOf(place)).join(), subscriptions);
  assert.deepEqual(await lossesOf(place), [], "there are none any more");
  place.files.removeTree("/data/foo");
  const channel =
    /^channel "foo" is missing, with messages 1 to 40 and 0 subscriptions: there is no folder "\/data\/foo"/;
  assert.match((await lossesOf(place)).join(), channel);
});

Deno.test("the inventory is ignored if another server has used the store since", async () => {
  const place = await filled();
  const marked = readFile(place.files, "/data/.inventory");
  const { store } = await place.again(SLICED);
  await store.addClient(clientOf("other"));
  await store.deleteChannel("foo");
  await store.close();
  // Other servers do not know the inventory and leave it unchanged.
  writeFile(place.files, "/data/.inventory", marked);
  const again = place.open(SLICED);
  await startWhole(again);
  await again.close();
});

Deno.test("without an inventory, an index that has lost its data file names the messages, if they still count", async () => {
  const lossesWith = async (limits: Parameters<typeof limitsWith>[0], rotAt?: number) => {
    const place = await filled();
    place.files.remove("/data/.inventory");
    for (const slice of [1, 2]) remove(place, slice, ["dat"]);
    if (rotAt !== undefined) place.files.rot("/data/foo/msgs.1.idx", rotAt);
    const open = place.watchOpen();
    const { losses } = await start(place.open({ ...SLICED, limits: limitsWith(limits) }));
    assert.deepEqual(open(), []);
    return losses!.map(({ problem }) =>
      /messages (\d+ to \d+) are missing: .*msgs\.(\d)/.exec(problem)!.slice(1).join()
    );
  };
  const both = ["1 to 10,1", "11 to 20,2"];
  assert.deepEqual(await lossesWith({}), both);
  for (const at of [0, 4]) assert.deepEqual(await lossesWith({}, at), both.slice(1));
  assert.deepEqual(await lossesWith({}, 4 + 32 * 3), ["1 to 3,1", both[1]]);
  const { foo: { messages } } = await (await filled()).again();
  messages.evictBefore(11);
  assert.deepEqual(await lossesWith({ maxBytes: messages.bytes }), both.slice(1));
  assert.deepEqual(await lossesWith({ maxBytes: messages.bytes + 1 }), both);
  const age = 100_000_000n * SECOND - 10n * SECOND;
  assert.deepEqual([await lossesWith({ maxAge: age - 1n }), await lossesWith({ maxAge: age })], [both.slice(1), both]);
});

Deno.test("a corrupt inventory is ignored", async () => {
  const place = await filled();
  place.files.rot("/data/.inventory", 20);
  remove(place, 4);
  assert.deepEqual(await lossesOf(place), []);
});

Deno.test("a corrupt file of metadata fails a single server's start, and a cluster node starts without it", async () => {
  for (const at of [0, 13]) {
    const place = new Place();
    const { store, foo } = await place.withChannel();
    for (const key of "ab") foo.notes!.set(key, "1");
    await store.close();
    place.files.rot("/data/foo/.notes", at);
    const node = new Place(place.files.afterKill()).open({ replicated: true });
    assert.equal((await start(node)).channels.get("foo")!.notes!.size, 0);
    if (at > 0) assert.match((await lossesOf(place)).join(), /a stream or a consumer may be gone/);
    else {await assert.rejects(async () => await place.open().recover(), {
        message: /^unable to recover metadata for \[foo\]: unsupp/,
      });}
  }
});
