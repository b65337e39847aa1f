/** When the files of clients, subscriptions and metadata are compacted, and what they hold afterwards. */
import assert from "node:assert/strict";
import { clientOf, start, subscriptionOf } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { OpenFileStoreOptions } from "../file_store.ts";
import { RecordScanner } from "../format/mod.ts";
import { ClientsLog } from "./clients_log.ts";
import { FileMetadataLog } from "./metadata_log.ts";
import { SubscriptionReplay } from "./subscription_records.ts";
import { FileSubscriptionsLog } from "./subscriptions_log.ts";

function fixture(options: Partial<OpenFileStoreOptions> = {}) {
  const place = new Place();
  const lines = place.recordLog();
  const context = place.context({ compactMinSize: 0, compactInterval: 1, ...options });
  const [clients, subscriptions] = [new ClientsLog(context), new FileSubscriptionsLog("foo", "/data/foo", context)];
  for (const { handle } of [clients, subscriptions]) context.openFiles.create(handle.path, true);
  const compacts = async (log: { compactIfDue(now: number): unknown; flush?(): unknown }, now: number) => {
    await log.flush?.();
    return (await place.callsOf(() => log.compactIfDue(now))).some((call) => call.startsWith("rename"));
  };
  return { place, lines, context, clients, subscriptions, compacts };
}

Deno.test("clients.dat is compacted from its threshold and size on, once in an interval, and only after a removal", async () => {
  const { clients, compacts, place, lines } = fixture();
  for (const id of "abc") clients.add(clientOf(id));
  const steps = [["a", 0, false], ["b", 0, true], ["c", 999, false], ["", 1_000, true], ["", 2_000, false]] as const;
  for (const [removed, now, expected] of steps) {
    if (removed !== "") clients.remove(removed);
    assert.equal(await compacts(clients, now), expected, `${removed} ${now}`);
  }
  for (const id of "abc") clients.add(clientOf(id));
  clients.remove("a");
  assert.equal(await compacts(clients, 3_000), false);
  clients.remove("b");
  place.fail(/^rename/);
  for (const now of [4_000, 5_000]) clients.compactIfDue(now);
  assert.deepEqual([lines.map((line) => line.slice(0, 21)), place.names()], [["ERR Unable to compact"], [
    "clients.dat",
  ]]);
  for (const [compactMinSize, expected] of [[11, true], [12, false]] as const) {
    const small = fixture({ compactMinSize });
    small.clients.remove("a");
    assert.equal(await small.compacts(small.clients, 0), expected);
  }
});

Deno.test("clients are fsynced by settle, survive a compaction in order, and leave no partial record", async () => {
  const place = new Place();
  const { store } = await place.withChannel({ compactMinSize: 0 });
  for (const id of "abc") store.addClient(clientOf(id));
  const size = place.sizeOf("clients.dat");
  place.files.onCall = ({ kind }) => kind === "write" ? { code: "full", written: 5 } : undefined;
  assert.throws(() => store.deleteClient("c"), { code: "full" });
  assert.equal(place.sizeOf("clients.dat"), size);
  assert.deepEqual(await place.callsOf(() => store.settle!()), ["sync clients.dat"]);
  for (const id of "ab") store.deleteClient(id);
  const next = new Place(place.files.afterKill());
  const recovered = (await next.again({ compactMinSize: 0 })).store;
  assert.ok((await next.callsOf(() => recovered.settle!())).includes("sync clients.dat"));
  recovered.addClient(clientOf("d"));
  recovered.addClient(clientOf("e"));
  recovered.deleteClient("e");
  assert.deepEqual((await next.callsOf(() => recovered.maintain(0))).at(-1), "sync /data");
  recovered.addClient(clientOf("f"));
  assert.deepEqual((await start(new Place(next.files.afterKill()).open())).clients.map(({ id }) => id), [..."cdf"]);
});

Deno.test("the live and the replayed counts of subs.dat agree on when half of it is dead", async () => {
  type Act = (log: FileSubscriptionsLog) => void;
  const pending = (count: number): Act => (log) => {
    for (let i = 1; i <= count; i++) log.addPending(1, i);
  };
  const [update, ack]: [Act, Act] = [(log) => log.update(subscriptionOf(1)), (log) => log.acknowledge(1, 1)];
  const other: Act = (log) => log.update(subscriptionOf(2));
  const unknown: Act = (log) => (log.addPending(9, 1), log.acknowledge(9, 1), log.delete(9));
  const remove: Act = (log) => (log.addPending(2, 1), log.addPending(2, 2), log.delete(2));
  const cases: [Act[], number, number][] = [
    [[pending(1), ack, unknown], 2, 1],
    [[pending(2), ack, unknown], 3, 1],
    [[pending(2), ack, update], 4, 2],
    [[pending(3), ack, update], 5, 2],
    [[pending(2), other, remove], 6, 3],
    [[pending(3), other, remove], 7, 3],
  ];
  for (const [acts, records, dead] of cases) {
    const { subscriptions: log, compacts, context } = fixture();
    log.create(subscriptionOf(1));
    for (const act of acts) act(log);
    await log.flush();
    const [replay, scanner] = [new SubscriptionReplay(), new RecordScanner(log.handle.file, true, context.checksum)];
    while (scanner.next() === "record") {
      replay.apply(scanner.type, scanner.bytes, scanner.start, scanner.start + scanner.size);
    }
    assert.deepEqual([replay.records, replay.deleted, log.count, log.awaitsCompaction], [records, dead, 1, true]);
    assert.equal(await compacts(log, 0), 2 * dead >= records);
    assert.equal(log.awaitsCompaction, 2 * dead < records);
  }
});

Deno.test("after a compaction only the live records of subs.dat count, and the next waits for the interval", async () => {
  const { subscriptions: log, compacts } = fixture();
  log.create(subscriptionOf(1));
  for (let i = 1; i <= 7; i++) log.addPending(1, i);
  const steps = [[[1, 2, 3, 4], 0, true], [[5], 1_000, false], [[6], 999, false], [[], 1_000, true]] as const;
  for (const [acked, now, expected] of steps) {
    for (const sequence of acked) log.acknowledge(1, sequence);
    assert.equal(await compacts(log, now), expected, `${acked} ${now}`);
  }
});

Deno.test("on a full disk subs.dat is compacted above 16 KiB if its live part fits, and not again after a failure", async () => {
  const { place, subscriptions: log, compacts, context, lines } = fixture({ compactMinSize: 2 ** 20 });
  const grow = (count: number) => {
    for (let i = 0; i < count; i++) log.update(subscriptionOf(1, { inbox: "x".repeat(1_000) }));
  };
  context.isLowOnSpace = true;
  context.reserve = { ...context.reserve, available: 0 };
  grow(20);
  assert.equal(await compacts(log, 0), false);
  context.reserve = { ...context.reserve, available: 2_000 };
  assert.equal(await compacts(log, 0), true);
  grow(10);
  assert.equal(await compacts(log, 1), false);
  grow(10);
  await log.flush();
  place.fail(/^rename/);
  await log.compactIfDue(2);
  assert.deepEqual([lines.length, await compacts(log, 3), await compacts(log, 1_002)], [1, false, true]);
  grow(20);
  assert.equal(await compacts(log, 1_003), true);
});

Deno.test("metadata is written only if it changes, and compacted above 64 KiB if three quarters are dead", async () => {
  const { place, context, compacts, lines } = fixture();
  const log = new FileMetadataLog("/data/foo", context);
  log.set("a", "1");
  place.fail(/^sync/, "denied");
  await assert.rejects(async () => await log.flush());
  assert.deepEqual(place.names("foo"), ["subs.dat"]);
  assert.deepEqual((await place.callsOf(() => log.flush())).slice(-3), [
    "sync foo/.notes.new",
    "rename foo/.notes.new",
    "sync foo",
  ]);
  log.set("a", "1");
  log.delete("b");
  assert.deepEqual([log.dirty, context.writer.dirty.subscriptions], [false, 0]);
  log.set("a", "2");
  assert.deepEqual([context.writer.dirty.subscriptions, [...context.used]], [1, ["/data/foo"]]);
  assert.deepEqual(await place.callsOf(() => log.flush()), ["write foo/.notes", "sync foo/.notes"]);
  const outcomes = [];
  for (let i = 0; i < 4; i++) {
    log.set("a", `${i}`.repeat(25_000));
    outcomes.push(await compacts(log, 0));
  }
  assert.deepEqual(outcomes, [false, false, false, true]);
  log.adopt(new Map([["b", "x".repeat(25_000)]]), 70_000);
  assert.equal(await compacts(log, 0), false);
  log.delete("b");
  await log.flush();
  place.fail(/^rename/);
  log.compactIfDue();
  assert.deepEqual([lines.length, await compacts(log, 0), place.sizeOf("foo/.notes")], [1, true, 4]);
  log.set("c", "1");
  log.release();
  assert.deepEqual([log.unsynced, context.writer.dirty.subscriptions], [false, 0]);
});

Deno.test("each kind of record alone makes the next flush durable", async () => {
  const { place, subscriptions: log } = fixture();
  place.files.settle();
  const changes = [
    () => log.create(subscriptionOf(1)),
    () => log.update(subscriptionOf(1)),
    () => log.addPending(1, 1),
    () => log.acknowledge(1, 1),
    () => log.delete(1),
  ];
  for (const change of changes) {
    const before = place.files.durableBytes(log.handle.path).length;
    change();
    await log.flush();
    assert.ok(place.files.durableBytes(log.handle.path).length > before, String(change));
  }
});

Deno.test("records that arrive during a flush are written once, by the next one", async () => {
  const { place, context } = fixture();
  const metadata = new FileMetadataLog("/data/foo", context);
  const syncs = place.holdSyncs();
  metadata.set("a", "1");
  const flushed = metadata.flush();
  await place.clock.settle();
  metadata.set("b", "22");
  while (await syncs.release() > 0);
  await flushed;
  assert.ok(metadata.dirty);
  await metadata.flush();
  const [scanner, sizes] = [new RecordScanner(metadata.handle.file, true, context.checksum), [] as number[]];
  while (scanner.next() === "record") sizes.push(scanner.size);
  assert.deepEqual([sizes, metadata.end, metadata.dirty], [[6, 7], 33, false]);
});

Deno.test("a record beyond the format's 16 MiB is refused, and changes nothing", () => {
  const { clients, subscriptions, context } = fixture();
  const [metadata, text] = [new FileMetadataLog("/data/foo", context), "\u20ac".repeat(2 ** 24 / 3)];
  assert.throws(() => clients.add(clientOf("me", { connId: new Uint8Array(2 ** 24) })), { code: "refused" });
  assert.throws(() => subscriptions.create(subscriptionOf(1, { inbox: text })), { code: "refused" });
  assert.throws(() => metadata.set("a", text), { code: "refused" });
  assert.deepEqual([clients.count, subscriptions.count, subscriptions.dirty, metadata.dirty], [0, 0, false, false]);
});

Deno.test("a compaction writes in parts, and leaves a corrupt file as it is", async () => {
  const { place, subscriptions: log, lines } = fixture();
  for (const id of [1, 2, 3]) log.create(subscriptionOf(id, { inbox: "x".repeat(40_000) }));
  await log.flush();
  const writes = (await place.callsOf(() => log.compact())).filter((call) => call.startsWith("write"));
  assert.equal(writes.length, 3);
  const { end } = log;
  place.files.rot(log.handle.path, 100);
  await log.compact();
  assert.deepEqual([log.end, lines.length], [end, 1]);
  assert.match(lines[0]!, /Unable to compact .*: crc at offset 4 of/);
});

Deno.test("a replay skips unknown fields of a delivery", () => {
  const replay = new SubscriptionReplay();
  replay.apply(1, Uint8Array.of(8, 1), 0, 2);
  replay.apply(5, Uint8Array.of(8, 1, 16, 7, 24, 16), 0, 6);
  assert.deepEqual(replay.recovered()[0]!.pending, [7]);
});

Deno.test("a compaction whose directory could not be fsynced is completed by the next flush, once", async () => {
  const { place, subscriptions: log } = fixture();
  place.fail(/sync \/data\/foo$/, "too-many-open");
  await log.compact();
  for (const expected of [true, false]) {
    log.create(subscriptionOf(1));
    assert.equal((await place.callsOf(() => log.flush())).includes("sync foo"), expected);
  }
});
