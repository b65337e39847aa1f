import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { readFile, writeFile } from "../../../tests/support/store/store_fixtures.ts";
import { start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { type MessageLog, MessagesUnreadable, type Store } from "../../ports/store.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import { compressFields, decompressMessage } from "../../protocol/messages/compressed_message.ts";
import { withContent } from "../../protocol/messages/message_headers.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { encrypted } from "../../store/mod.ts";
import { CompressedLog, recoveredWithCompression, withCompression } from "./compressed_log.ts";
import { splitStored } from "./stored_message.ts";

const CHANNEL = "$JS.S";
const DATA_FILE = `/data/${CHANNEL}/msgs.1.dat`;
const encoder = new TextEncoder();

function fieldsOf(data: Uint8Array | string, headers = ""): Uint8Array {
  const bytes = typeof data === "string" ? encoder.encode(data) : data;
  return withContent(MsgProto.encode({ subject: "s" }), encoder.encode(headers), bytes);
}

/** Runs of random bytes and of repeated earlier ones. */
function randomData(random: SeededRandom): Uint8Array {
  const data = new Uint8Array(random.pick([0, 100, 124, 128, 500, 65_530, 65_536, 140_000]) + random.below(8));
  for (let at = 0, length = 0; at < data.length; at += length) {
    length = random.between(1, 300);
    if (random.chance(0.4)) random.fill(data.subarray(at, at + length));
    else data.copyWithin(at, Math.max(0, at - random.between(1, 5_000)), at);
  }
  return data;
}

async function logOf(store: Store): Promise<CompressedLog> {
  await start(store);
  const log = withCompression(await store.createChannel(CHANNEL)).messages as CompressedLog;
  log.compresses = true;
  return log;
}

async function reopened(store: Store): Promise<MessageLog> {
  return recoveredWithCompression(await start(store))!.channels.get(CHANNEL)!.store.messages;
}

function append(log: MessageLog, fields: Uint8Array): void {
  log.append(log.last + 1, 7n, fields, 0, fields.length);
}

async function readAll(log: MessageLog): Promise<Uint8Array[]> {
  const all: Uint8Array[] = [];
  for (let next = log.first; next <= log.last;) {
    next = await log.read(next, log.last, 100_000, (_sequence, buffer, start, end) => {
      const { timestamp, fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
      assert.equal(timestamp, 7n);
      return all.push(buffer.slice(fieldsStart, fieldsEnd)) > 0;
    });
  }
  return all;
}

for (const isEncrypted of [false, true]) {
  Deno.test(`${isEncrypted ? "encrypted " : ""}messages are read back unchanged, whatever the setting was`, async () => {
    const random = new SeededRandom(1);
    const place = new Place();
    const open = () =>
      isEncrypted ? encrypted(place.open(), { key: encoder.encode("key"), cipher: "AES", random }) : place.open();
    const store = open();
    const log = await logOf(store);
    const messages = Array.from(
      { length: rounds(30, 300) },
      () => fieldsOf(randomData(random), random.pick(["", "h"])),
    );
    // A payload that is a compressed record, and a record that has the mark already.
    const compressed = compressFields(fieldsOf("a".repeat(500)), 0, 506)!;
    messages.push(fieldsOf(compressed), compressed, compressed);
    messages.forEach((fields, i) => {
      log.compresses = i % 4 > 0;
      append(log, fields);
    });
    assert.ok(log.bytes < 0.9 * messages.reduce((sum, { length }) => sum + length, 0));
    await store.close();
    const again = open();
    assert.deepEqual(await readAll(await reopened(again)), messages);
    await again.close();
  });
}

Deno.test("the byte limit of a read counts original bytes", async () => {
  const store = new Place().open();
  const log = await logOf(store);
  for (let i = 0; i < 9; i++) append(log, fieldsOf("a".repeat(10_000)));
  const visitsAndNext = async (maxBytes: number) => {
    let visits = 0;
    const next = await log.read(1, 9, maxBytes, () => ++visits > 0);
    return [visits, next];
  };
  assert.deepEqual([await visitsAndNext(1), await visitsAndNext(35_000)], [[1, 2], [3, 4]]);
  await store.close();
});

Deno.test("a corrupt record of either form is repaired in place, and a compressed one is erased", async () => {
  const place = new Place();
  const store = place.open();
  const log = await logOf(store);
  const random = new SeededRandom(2);
  const words = () => Array.from({ length: 400 }, () => random.pick(["one", "two", "three", "four"])).join();
  const messages = ["first", "second", "third"].map((name) => fieldsOf(`${name}${words()}`));
  messages.forEach((fields, i) => {
    log.compresses = i !== 1;
    append(log, fields);
  });
  await store.close();
  const bytes = readFile(place.files, DATA_FILE).slice();
  for (const name of ["first", "second"]) bytes[new TextDecoder("latin1").decode(bytes).indexOf(name)]! ^= 2;
  writeFile(place.files, DATA_FILE, bytes);

  const again = place.open();
  const repaired = await reopened(again);
  await assert.rejects(() => readAll(repaired), MessagesUnreadable);
  for (const i of [0, 1]) assert.ok(repaired.mend!(i + 1, 7n, messages[i]!, 0, messages[i]!.length));
  assert.deepEqual(await readAll(repaired), messages);
  await repaired.erase(3);
  assert.deepEqual((await readAll(repaired))[2], fieldsOf(""));
  await again.close();
});

Deno.test("a record that does not decompress is unreadable, and its neighbours are not", async () => {
  const store = new Place().open();
  await start(store);
  const channel = await store.createChannel(CHANNEL);
  const fields = fieldsOf("a".repeat(500));
  const broken = compressFields(fields, 0, fields.length)!.fill(0xff, -4);
  for (const each of [fields, broken, fields]) append(channel.messages, each);
  const { messages: log } = withCompression(channel);
  assert.deepEqual([await log.read(1, 3, 1e6, () => true), await log.read(3, 3, 1e6, () => true)], [2, 4]);
  await assert.rejects(async () => await log.read(2, 3, 1e6, () => true), { from: 2, to: 2 });
  await store.close();
});

Deno.test("decompressing corrupt bytes throws nothing but Malformed", () => {
  const random = new SeededRandom(3);
  const fields = fieldsOf("abcdefgh".repeat(40));
  const compressed = compressFields(fields, 0, fields.length)!;
  let refused = 0;
  for (let round = 0; round < rounds(500, 20_000); round++) {
    const corrupt = compressed.slice(0, compressed.length - random.below(3));
    corrupt[random.between(7, corrupt.length - 1)] = random.below(256);
    try {
      decompressMessage(corrupt, 0, corrupt.length);
    } catch (error) {
      assert.ok(error instanceof Malformed, String(error));
      refused++;
    }
  }
  assert.ok(refused > 100);
});

Deno.test("a plugin's log with only the earlier form of compaction is still compacted", async () => {
  const calls: unknown[] = [];
  const plugin: Partial<MessageLog> = {
    bytes: 5_000,
    squeeze: (isLive, keepPlaces) => void calls.push([isLive(1), isLive(2), keepPlaces]),
  };
  const log = new CompressedLog(CHANNEL, plugin as MessageLog);
  assert.equal(log.footprint, 5_000);
  assert.equal(await log.compact!({ isLive: (sequence) => sequence === 2, pause: () => Promise.resolve() }), true);
  assert.deepEqual(calls, [[false, true, true]]);
  assert.equal(new CompressedLog(CHANNEL, { bytes: 5_000 } as MessageLog).footprint, undefined);
});
