/** The store's background work: when it yields, what it skips, and how it reports failures. */
import assert from "node:assert/strict";
import {
  clientOf,
  identity,
  limitsWith,
  putMany,
  start,
  subscriptionOf,
} from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";

/** Makes each matching disk call take 10 ms. Returns the most that ran without a yield. */
async function longestTurn(place: Place, slow: RegExp, work: () => unknown): Promise<number> {
  const { clock, files } = place;
  const [now, soon] = [clock.now.bind(clock), clock.soon.bind(clock)];
  let [calls, inTurn, longest] = [0, 0, 0];
  clock.now = () => now() + 10 * calls;
  clock.soon = (run) => soon(() => (inTurn = 0, run()));
  files.onCall = ({ kind, path }) => {
    if (slow.test(`${kind} ${path}`)) [calls, longest] = [calls + 1, Math.max(longest, ++inTurn)];
    return undefined;
  };
  await work();
  files.onCall = undefined;
  assert.ok(calls >= 3, `${calls} slow calls`);
  return longest;
}

async function withChannels(options = {}) {
  const place = new Place();
  const { store, foo } = await place.withChannel(options);
  const channels = [foo, await store.createChannel("bar"), await store.createChannel("baz")];
  return { place, store, foo, channels };
}

Deno.test("maintenance yields between slow channels, slow files and slow removals", async () => {
  const lagging = await withChannels({ compactMinSize: 0 });
  for (const { notes } of lagging.channels) {
    for (const text of ["x".repeat(70_000), "y"]) notes!.set("a", text);
    await notes!.flush();
  }
  assert.equal(await longestTurn(lagging.place, /rename .*notes/, () => lagging.store.maintain(0)), 1);

  const idle = await withChannels({ sync: false });
  for (const { subscriptions } of idle.channels) {
    subscriptions.create(subscriptionOf(1));
    await subscriptions.flush();
  }
  await idle.store.maintain(0);
  assert.equal(await longestTurn(idle.place, /sync .*subs/, () => idle.store.maintain(1_000)), 1);

  const { place, store, foo } = await withChannels({ sliceMaxMessages: 1 });
  putMany(foo.messages, "foo", 1, 65);
  await foo.messages.flush();
  foo.messages.evictBefore(65);
  assert.equal(await longestTurn(place, /remove .*dat$/, () => store.maintain(0)), 16);
  assert.deepEqual(place.names("foo").filter((name) => name.endsWith(".dat")), ["msgs.65.dat", "subs.dat"]);
});

Deno.test("a recovery yields between slow channels, reports its progress, and yields in a replay", async () => {
  const { place, channels } = await withChannels({ walSegmentSize: 2 ** 20 });
  for (const id of [1, 2]) {
    for (const { subscriptions } of channels) {
      subscriptions.create(subscriptionOf(id));
      await subscriptions.flush();
    }
  }
  const [replayed, read] = [new Place(place.files.afterKill()), new Place(place.files.afterKill())];
  assert.equal(await longestTurn(replayed, /write .*subs/, () => replayed.open().recover()), 1);
  await start(read.open());
  const slow = new Place(read.files.afterKill());
  const [lines, now] = [slow.recordLog(), slow.clock.now.bind(slow.clock)];
  let opens = 0;
  slow.files.isWritable = () => ++opens > 0;
  slow.clock.now = () => now() + 1_500 * opens;
  await slow.open().recover();
  assert.deepEqual(lines.map((line) => line.replace(/.*Recovering channels: /, "")), ["2 of 3"]);
});

Deno.test("maintenance leaves a full disk to the next append, and rejects after an I/O error", async () => {
  for (const code of ["full", "other"] as const) {
    const place = new Place();
    const lines = place.recordLog();
    const { store, foo } = await place.withChannel({ flushLag: 100, replicated: true, autoSync: 0 });
    putMany(foo.messages, "foo", 1, 1);
    await foo.messages.flush();
    await place.clock.advance(100);
    place.fail(/write .*msgs/, code);
    await store.maintain(100);
    await place.clock.settle();
    if (code === "other") await assert.rejects(async () => await store.maintain(200), { code: "io" });
    else {
      await store.maintain(200);
      assert.deepEqual(lines, []);
      await assert.rejects(async () => await foo.messages.flush(), { code: "full" });
    }
  }
});

Deno.test("a failed fsync of an idle file, or of a settled channel, is a failure of the store", async () => {
  for (const act of ["maintain", "settle"]) {
    const { place, store, foo } = await withChannels({ sync: false });
    foo.subscriptions.create(subscriptionOf(1));
    await foo.subscriptions.flush();
    store.addClient(clientOf("me"));
    await store.maintain(0);
    place.fail(/sync .*foo.subs/);
    await assert.rejects(async () => await (act === "settle" ? store.settle!() : store.maintain(1_000)), {
      name: "StoreFailed",
      code: "io",
    });
  }
});

Deno.test("a channel on a full disk does not keep the others and the clients from being settled", async () => {
  const place = new Place();
  const { store } = await place.withChannel({ sync: false });
  for (const name of "abcdef") (await store.createChannel(name)).subscriptions.create(subscriptionOf(1));
  store.addClient(clientOf("me"));
  place.fail(/write .*\/[a-e]\/subs/, "full");
  await assert.rejects(async () => await store.settle!(), { code: "full" });
  for (const name of ["f/subs.dat", "clients.dat"]) {
    assert.ok(place.files.durableBytes(`/data/${name}`).length > 4, name);
  }
});

Deno.test("maintenance skips a channel that is being deleted, and does nothing after a close", async () => {
  const { place, store, foo } = await withChannels();
  for (const text of ["x".repeat(70_000), "y"]) foo.notes!.set("a", text);
  await foo.notes!.flush();
  const calls = await place.callsOf(() => Promise.all([store.deleteChannel("foo"), store.maintain(0)]));
  assert.deepEqual(calls.filter((call) => /^(write|rename) .*notes/.test(call)), []);
  const closed = store.close();
  assert.equal(store.maintain(1), closed);
  await closed;
});

Deno.test("the owner's text is durable, and a disk's failures are those of the store", async () => {
  const place = new Place();
  const store = place.open();
  assert.equal(store.readOwner!(), "");
  store.writeOwner!("a");
  assert.deepEqual([store.readOwner!(), ...place.files.durableBytes("/data/.ft_owner")], ["a", 97]);
  place.fail(/ft_owner/, "full");
  assert.throws(() => store.writeOwner!("b"), { name: "StoreFailed", code: "full" });
  place.fail(/ft_owner/);
  assert.throws(() => store.readOwner!(), { name: "StoreFailed", code: "io" });
  place.fail(/truncate.lck/);
  assert.throws(() => place.open({ truncateUnexpectedEof: true }), { name: "StoreFailed", code: "io" });
});

Deno.test("a channel that could not be created takes no place, and its name is free", async () => {
  for (const sync of [true, false]) {
    const place = new Place();
    const store = place.open({ sync, limits: limitsWith({}, 1) });
    await store.init(identity);
    place.fail(/write .*foo.subs/, "full");
    await assert.rejects(async () => await store.createChannel("foo"), { code: "full" });
    place.fail();
    assert.ok(!place.files.exists("/data/foo"));
    await store.createChannel("foo");
  }
});

Deno.test("a cluster node does not create a channel over messages that it has not recovered", async () => {
  const place = new Place();
  const { store: first, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 1);
  await first.close();
  const store = place.open({ replicated: true });
  await assert.rejects(async () => await store.createChannel("foo"), { code: "refused", message: /holds messages/ });
  assert.ok(place.files.exists("/data/foo/msgs.1.dat"));
});
