/** What a store leaves open or on disk when it is created, fails to delete, is inspected and is closed. */
import assert from "node:assert/strict";
import { writeFile } from "../../../tests/support/store/store_fixtures.ts";
import {
  clientOf,
  identity,
  limitsWith,
  lookup,
  putMany,
  start,
  subscriptionOf,
} from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { whatStays } from "./channel_folder.ts";
import { IEEE } from "./format/mod.ts";
import { hasWriteAheadLog, inspectNode, inspectServer, listChannels } from "./inspect.ts";

async function used(place: Place, options = {}) {
  const { store, foo } = await place.withChannel(options);
  putMany(foo.messages, "foo", 1, 3);
  foo.subscriptions.create(subscriptionOf(1));
  foo.notes!.set("a", "1");
  store.addClient(clientOf("me"));
  await store.settle!();
  foo.messages.evictBefore(2, true);
  foo.messages.evictBefore(3, true);
  foo.notes!.set("a", "2");
  await foo.notes!.flush();
  foo.subscriptions.delete(1);
  await foo.subscriptions.flush();
  putMany(foo.messages, "foo", 4, 4);
  await foo.messages.flush();
  return { store, foo };
}

Deno.test("no file stays open after a deletion, a recovery or a close, also a failed one", async () => {
  for (const options of [{}, { walSegmentSize: 65_536 }, { replicated: true }]) {
    const place = new Place();
    const open = place.watchOpen();
    const first = await used(place, options);
    await first.store.deleteChannel("foo");
    assert.deepEqual(open().filter((path) => path.startsWith("foo")), []);
    await first.store.close();
    await (await used(place, options)).store.close();
    const { store, foo } = await place.again(options);
    assert.deepEqual(open(), []);
    await lookup(foo.messages, 3);
    store.addClient(clientOf("other"));
    place.fail(/^sync/);
    await assert.rejects(async () => await store.settle!());
    await assert.rejects(async () => await store.close(), { code: "io" });
    place.fail();
    assert.deepEqual([open(), place.names().includes(".open.lck"), place.open().tryLock!()], [[], true, true]);
  }
});

Deno.test("the root and the mark of an open store are durable before anything is stored", async () => {
  for (
    const [options, isDurable] of [[{}, true], [{ sync: false, replicated: true }, true], [
      { sync: false },
      false,
    ]] as const
  ) {
    const place = new Place();
    await start(place.open(options));
    assert.equal(place.files.afterCrash(() => 0).exists("/data/.open.lck"), isDurable);
  }
});

Deno.test("a record that may wait leaves the reserve alone, and one that may not uses it", async () => {
  const place = new Place();
  const store = place.open({ reserveBytes: 2 ** 20 });
  Object.assign(place.files, { capacity: 2 ** 22, reportsSpace: true });
  await start(store);
  store.reserve!.restore();
  const recorded = async () => (await start(new Place(place.files.afterKill()).open())).info?.time;
  await store.init({ ...identity, time: "1" }, true);
  place.files.capacity = place.files.used;
  await assert.rejects(async () => await store.init({ ...identity, time: "2" }, true), { code: "full" });
  assert.equal(await recorded(), "1");
  await store.init({ ...identity, time: "3" });
  assert.equal(await recorded(), "3");
  place.fail(/^open/, "too-many-open");
  await assert.rejects(async () => await store.init(identity), /raise the limit of open files/);
});

Deno.test("a folder that could not be removed is removed on request, or when its name is used again", async () => {
  for (const isReused of [false, true]) {
    const place = new Place();
    const lines = place.recordLog();
    const { store } = await used(place);
    place.fail(/^(remove|rename)/, "denied");
    await store.deleteChannel("foo");
    assert.match(lines.join(), /^ERR Folder "\/data\/foo" of the deleted .* cannot be removed yet/);
    assert.throws(() => store.persistDeletion!("foo"), { code: "full" });
    place.fail();
    if (isReused) await store.createChannel("foo");
    else store.persistDeletion!("foo");
    assert.equal(place.files.afterCrash(() => 0).exists("/data/foo"), isReused);
    assert.deepEqual(await place.callsOf(() => store.persistDeletion!("foo")), []);
    if (isReused) assert.deepEqual(place.names("foo"), ["subs.dat"]);
  }
});

Deno.test("a deletion is durable, waits for flushes, and frees the channel's place", async () => {
  const place = new Place();
  const { store, foo } = await used(place, { limits: limitsWith({}, 1), flushLag: 50 });
  await assert.rejects(async () => await store.createChannel("bar"), /too many channels/);
  const syncs = place.holdSyncs();
  putMany(foo.messages, "foo", 5, 5);
  const all = Promise.all([store.settle!(), place.clock.settle().then(() => store.deleteChannel("foo"))]);
  while (await syncs.release() > 0);
  await all;
  assert.ok(!place.files.afterCrash(() => 0).exists("/data/foo"));
  await store.createChannel("bar");
  const named = (...left: string[]) => whatStays({ name: "a", directory: "d" }, left).replace(/.*: /, "");
  assert.deepEqual([named(..."abc"), named(..."abcd")], ['"a", "b", "c"', '"a", "b", "c" and 1 more']);
});

Deno.test("maintenance fsyncs once in each interval, and logs a failure that can pass", async () => {
  const place = new Place();
  const lines = place.recordLog();
  const { store } = await place.withChannel({ autoSync: 100 });
  const syncs = [];
  for (const now of [1_000, 1_099, 1_100, 1_199, 1_200]) {
    store.addClient(clientOf("me"));
    syncs.push((await place.callsOf(() => store.maintain(now))).length);
  }
  assert.deepEqual(syncs, [0, 0, 1, 0, 1]);
  store.addClient(clientOf("me"));
  place.fail(/^sync/, "denied");
  await store.maintain(1_300);
  assert.match(lines.join(), /^ERR Store "\/data": /);
});

Deno.test("a store is a cluster node's by its mode, or else by a node ID and the lack of clients", async () => {
  const cases = [
    ["", "clustered", false, false],
    ["a", "clustered", true, true],
    ["a", "standalone", false, false],
    ["a", "", false, true],
    ["a", "", true, false],
  ] as const;
  for (const [nodeId, mode, hasClient, isNode] of cases) {
    const place = new Place();
    const store = place.open();
    assert.equal(inspectNode(place.files, "/data", IEEE), undefined);
    await store.init({ ...identity, nodeId, mode });
    if (hasClient) store.addClient(clientOf("me"));
    const open = place.watchOpen();
    assert.deepEqual([inspectNode(place.files, "/data", IEEE) !== undefined, open()], [isNode, []]);
    writeFile(place.files, "/data/server.dat", Uint8Array.of(2, 0, 0, 0));
    assert.deepEqual([inspectNode(place.files, "/data", IEEE), open()], [undefined, []]);
    assert.ok(!hasWriteAheadLog(place.files, "/data"));
  }
});

Deno.test("a cluster node reports each unusable file, and rebuilds it or sets it aside on request", async () => {
  const cases = [
    ["server.dat", /was rebuilt from what the cluster log knows, and the corrupt one kept/],
    ["clients.dat", /was rebuilt: a node of a cluster keeps nothing in it/],
    ["foo/subs.dat", /was rebuilt: a node of a cluster keeps nothing in it/],
    ["foo/msgs.2.dat", /^messages 1 to 2 of .* could be kept, the rest was set aside in \/data\/foo\/damaged$/],
    ["foo/msgs.1.dat", /^nothing of /],
  ] as const;
  for (const [path, report] of cases) {
    const [place, options] = [new Place(), { replicated: true, sliceMaxMessages: 2 }];
    const first = await place.withChannel(options);
    putMany(first.foo.messages, "foo", 1, 6);
    await first.store.close();
    place.files.rot(`/data/${path}`, 0);
    const store = place.open(options);
    const { damages: [damage, ...more] = [] } = await start(store);
    assert.deepEqual([/unsupported file version/.test(damage!.text), more], [true, []]);
    assert.match(damage!.setAside(), report);
    if (path.includes("msgs")) {
      assert.ok(place.files.afterCrash(() => 0).exists(`/data/${path.replace("/", "/damaged/")}`));
    }
    for (let i = 0; i < 2; i++) await store.init(identity);
    await store.close();
    assert.equal(place.names().includes("server.dat.damaged"), path === "server.dat");
    assert.deepEqual((await start(place.open(options))).damages, []);
  }
});

Deno.test("an inspection lists the channels, and reports what it cannot open", async () => {
  const place = new Place();
  const { store } = await place.withChannel();
  await store.close();
  const problems: string[] = [];
  const onCorruption = ({ file }: { file: string }) => void problems.push(file);
  const inspection = { files: place.files, directory: "/data", onCorruption };
  place.fail(/server.dat/, "denied");
  assert.deepEqual([listChannels(inspection), inspectServer(inspection)], [["foo"], undefined]);
  assert.deepEqual(problems, ["/data/server.dat"]);
});
