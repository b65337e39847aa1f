/** What the recovery of one slice keeps, reports and writes, for each state of its two files. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { limitsWith, put, putMany } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { OpenFileStoreOptions } from "../file_store.ts";
import { encodeRecord } from "../format/mod.ts";
import { recoverChannel } from "./recovery.ts";

const [DATA, INDEX] = ["/data/foo/msgs.1.dat", "/data/foo/msgs.1.idx"];
/** The size of each of the five records. */
const RECORD = 36;
const recordAt = (sequence: number) => 4 + (sequence - 1) * RECORD;
const entryAt = (sequence: number) => 4 + (sequence - 1) * 32;

type Edit = [path: string, at: number, bytes?: ArrayLike<number>];

/** An edit without bytes truncates. */
async function recovered(
  edits: Edit[],
  { unclean = false, ...options }: { unclean?: boolean } & Partial<OpenFileStoreOptions> = {},
) {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, 5);
  await store.close();
  const index = readFile(place.files, INDEX);
  for (const [path, at, bytes] of edits) {
    const file = place.files.open(path, { mode: "existing" });
    if (bytes === undefined) file.truncate(at);
    else file.writeAt(Uint8Array.from(bytes), at);
  }
  place.files.settle();
  const [lines, open] = [place.recordLog(), place.watchOpen()];
  const context = Object.assign(place.context(options), { unclean });
  const { messages, losses } = recoverChannel("foo", "/data/foo", () => limitsWith({}).global, context);
  assert.deepEqual(open(), []);
  const kept = place.files.durableBytes(INDEX);
  const isExact = kept.length === entryAt(messages.last + 1) && kept.every((byte, at) => byte === index[at]);
  const indexSize = place.sizeOf("foo/msgs.1.idx");
  return { messages, lines, isExact, indexSize, lost: losses.map(({ messages }) => messages?.from) };
}

Deno.test("after a crash, a partly written end of the index is completed from the messages", async () => {
  for (const edit of [[INDEX, entryAt(4) + 9], [INDEX, entryAt(5), [9]]] as Edit[]) {
    const { messages, lines, isExact } = await recovered([edit], { unclean: true });
    assert.deepEqual([messages.last, lines, isExact, messages.unsynced], [5, [], true, true]);
  }
  const ends = await recovered([[INDEX, entryAt(4) + 9], [DATA, recordAt(4)]], { unclean: true });
  assert.deepEqual([ends.messages.last, ends.lines, ends.isExact], [3, [], true]);
});

Deno.test("any other bad index is rebuilt, with its cause in the log", async () => {
  const other = (...payload: number[]) => encodeRecord(0, Uint8Array.from(payload), new Place().context().checksum);
  const padded = (...head: number[]) => other(...head, 0x32, 24, ...new Uint8Array(24));
  const cases: [Edit, boolean, RegExp, number][] = [
    [[INDEX, entryAt(4) + 9], false, /idx": unexpected EOF/, 5],
    [[INDEX, 9], true, /idx": unexpected EOF/, 5],
    [[INDEX, entryAt(5), [9]], false, /idx": corrupted data/, 5],
    [[INDEX, entryAt(4), [9]], true, /idx": corrupted data/, 5],
    [[INDEX, 0, [9]], false, /^WRN Index .* is unusable/, 5],
    [[DATA, recordAt(5)], false, /^ERR Verification .* last record: EOF/, 4],
    [[DATA, recordAt(5) + 8], false, /^ERR Verification .* last record: EOF/, 4],
    [[DATA, recordAt(5), new Uint8Array(RECORD)], false, /last record: unexpected EOF/, 4],
    [[DATA, recordAt(5), padded(8, 9)], false, /last message sequence expected to be 5, got 9/, 9],
    [[DATA, recordAt(5), padded(1, 9)], false, /unable to decode last record/, 5],
    [
      [DATA, recordAt(5), [...other(8, 5), ...new Uint8Array(26)]],
      false,
      /last record size expected to be 28, got 2/,
      5,
    ],
  ];
  for (const [edit, unclean, cause, last] of cases) {
    const { messages, lines, isExact } = await recovered([edit], { unclean });
    assert.match(lines[0] ?? "", cause);
    assert.equal(messages.last, last, String(cause));
    if (edit[0] === INDEX || last === 4) assert.ok(isExact, String(cause));
  }
});

Deno.test("a corrupt last message is reported and keeps its sequence, unless only its size is wrong", async () => {
  for (const [at, lost] of [[20, [5]], [0, []]] as const) {
    const result = await recovered([[DATA, recordAt(5) + at, [1]]]);
    assert.deepEqual([result.messages.last, result.lost, result.lines], [5, lost, []]);
  }
});

Deno.test("entries whose messages never reached the disk are dropped, but not those of corrupt ones", async () => {
  const edits: Edit[] = [[DATA, recordAt(4), new Uint8Array(8)], [DATA, recordAt(5) - 1, [0]], [DATA, recordAt(5) - 1]];
  for (const edit of edits) {
    const { messages, lines, isExact } = await recovered([[DATA, recordAt(2) + 20, [1]], edit], { unclean: true });
    assert.deepEqual([messages.last, isExact], [3, true]);
    assert.match(lines.join(), /^WRN .* lacks the last 2 messages/);
  }
});

Deno.test("without an index, corrupt records get the sequences that their neighbours imply", async () => {
  const spoil = (...sequences: number[]) => sequences.map((each): Edit => [DATA, recordAt(each) + 20, [1]]);
  for (const lost of [[1, 2], [2, 4], [3, 4, 5]]) {
    const result = await recovered([[INDEX, 4], ...spoil(...lost)]);
    assert.deepEqual([result.messages.count, result.lost], [5, lost]);
  }
  const merged = await recovered([[INDEX, 4], [DATA, recordAt(2), [99]], ...spoil(2, 3)]);
  assert.deepEqual([merged.messages.count, merged.lost], [3, []]);
  assert.match(merged.lines.at(-1)!, /^ERR Messages whose sequences are unknown cannot be read/);
  await assert.rejects(recovered([[INDEX, 4], ...spoil(1, 2, 3, 4, 5)]), /corrupted data.*offset 4/);
});

Deno.test("a torn record is shown in the log, with the remedy unless it is cut", async () => {
  const shown = async (length: number, truncateUnexpectedEof: boolean) => {
    const place = new Place();
    const lines = place.recordLog();
    const context = place.context({ truncateUnexpectedEof });
    const record = encodeRecord(
      2,
      Uint8Array.from({ length: 2_000 }, (_, i) => [0x1f, 0x20, 0x7e, 0x7f][i] ?? 65),
      context.checksum,
    );
    writeFile(
      place.files,
      "/data/foo/subs.dat",
      Uint8Array.of(1, 0, 0, 0, ...record.fill(9, 4, 8).subarray(0, length)),
    );
    const recover = () => recoverChannel("foo", "/data/foo", () => limitsWith({}).global, context);
    if (truncateUnexpectedEof) recover();
    else assert.throws(recover, /unexpected EOF .* Start once with -file_truncate_bad_eof/);
    return lines.map((line) => line.slice(4));
  };
  const [torn, header] = ['Unexpected EOF for file "/data/foo/subs.dat"', ["Record header:", " Bytes:"]];
  assert.deepEqual(await shown(3, false), [
    torn,
    'Make a copy of the whole store "/data", then start once with -file_truncate_bad_eof:',
    "it cuts this file off at offset 4, and what follows is lost. This is the record there:",
    ...header,
    "d0 07 00",
    "record header expected to be 8 bytes, only read 3",
  ]);
  assert.deepEqual(await shown(28, true), [
    ...[torn, ...header, "d0 07 00 02 09 09 09 09", " Type: 2", " Size: 2000", " CRC : 0x09090909", "Record payload:"],
    `1f 20 7e 7f${" 41".repeat(16)} - . ~.${"A".repeat(16)}`,
    'File "/data/foo/subs.dat" has been truncated to offset: 4',
    "Recovery resumes...",
  ]);
  assert.deepEqual((await shown(1_289, false)).slice(-2), [
    "... 1 more bytes",
    "record payload expected to be 2000 bytes, only read 1281",
  ]);
  assert.match((await shown(1_288, false)).at(-2)!, /^41 /);
});

Deno.test("an index whose sequences do not ascend is rebuilt", async () => {
  const entry = new Uint8Array(8).with(0, 2);
  const { messages, lines, isExact } = await recovered([[INDEX, entryAt(3), entry]], { crc: false });
  assert.deepEqual([messages.count, isExact], [5, true]);
  assert.match(lines[0]!, /: sequence 2 follows 2\./);
});

Deno.test("after a crash, only the last 8 MiB of a slice are checked for messages that were not synced", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  for (let sequence = 1; sequence <= 5; sequence++) put(foo.messages, "foo", sequence, new Uint8Array(3e6).fill(1));
  await store.close();
  const index = new DataView(readFile(place.files, INDEX).buffer);
  const lastWithout = (sequence: number) => {
    const context = Object.assign(new Place(place.files.afterKill()).context(), { unclean: true });
    context.ports.files.open(DATA, { mode: "existing" }).writeAt(
      new Uint8Array(8),
      index.getUint32(entryAt(sequence) + 8, true),
    );
    return recoverChannel("foo", "/data/foo", () => limitsWith({}).global, context).messages.last;
  };
  assert.deepEqual([lastWithout(3), lastWithout(4)], [5, 3]);
});

Deno.test("after a kill, the preallocated end of an index is used further, and is cut off by the next stop", async () => {
  const before = new Place();
  const { foo: first } = await before.withChannel();
  putMany(first.messages, "foo", 1, 5);
  await first.messages.flush();
  const place = new Place(before.files.afterKill());
  const size = place.sizeOf("foo/msgs.1.idx") ?? 0;
  assert.ok(size > entryAt(7));
  const { store, foo } = await place.again();
  assert.equal(place.sizeOf("foo/msgs.1.idx"), size);
  const calls = await place.callsOf(() => (putMany(foo.messages, "foo", 6, 6), foo.messages.flush()));
  assert.deepEqual(calls.filter((call) => /^(write|truncate) .*idx$/.test(call)), ["write foo/msgs.1.idx"]);
  await store.close();
  assert.equal(place.sizeOf("foo/msgs.1.idx"), entryAt(7));
});

Deno.test("after a crash, zeros at the end of an index are cut off if anything follows them", async () => {
  const { messages } = await recovered([[INDEX, entryAt(6), new Uint8Array(64)]], { unclean: true });
  assert.equal(messages.last, 5);
  for (const stray of [entryAt(7), entryAt(9) - 1]) {
    const edits: Edit[] = [[INDEX, entryAt(6), new Uint8Array(96)], [INDEX, stray, [9]]];
    assert.equal((await recovered(edits, { unclean: true })).indexSize, entryAt(6));
  }
});
