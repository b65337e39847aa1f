/** Corruption under a running store: corrupt messages are reported individually, and indexes are repaired. */
import assert from "node:assert/strict";
import { MessagesUnreadable } from "../../../ports/store.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import {
  fieldsOf,
  messagesOf,
  putMany,
  SECOND,
  sequencesOf,
  START,
  textOf,
} from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { MessageLog } from "../../../ports/store.ts";

const DATA = "/data/foo/msgs.1.dat";
const INDEX = "/data/foo/msgs.1.idx";
const COUNT = 50;

/** A freshly recovered store with messages 1 to 50, none of them in memory. */
async function started(): Promise<{ place: Place; log: RecordingLog; messages: MessageLog }> {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  putMany(foo.messages, "foo", 1, COUNT);
  await store.close();
  const log = new RecordingLog();
  place.log = log;
  return { place, log, messages: (await place.again()).foo.messages };
}

function flip(place: Place, path: string, at: number, bit = 1): void {
  const bytes = readFile(place.files, path);
  writeFile(place.files, path, bytes.with(at, bytes[at]! ^ bit));
}

/** The messages that can be read, and those reported as unreadable. */
async function readAll(messages: MessageLog): Promise<{ given: number[]; unreadable: number[] }> {
  const given: number[] = [];
  const unreadable: number[] = [];
  for (let next = messages.first; next <= messages.last;) {
    try {
      next = await messages.read(next, messages.last, 1e6, (sequence) => given.push(sequence) > 0);
    } catch (error) {
      assert.ok(error instanceof MessagesUnreadable, `${error}`);
      assert.match(error.message, /\(file "\/data\/foo\/msgs\.1\.dat", offset \d+\)$/);
      for (; next <= error.to; next++) unreadable.push(next);
    }
  }
  return { given, unreadable };
}

Deno.test("consecutive corrupt messages are reported as one range", async () => {
  const { place, messages } = await started();
  const text = new TextDecoder("latin1").decode(readFile(place.files, DATA));
  for (const sequence of [7, 8, 9, 20]) flip(place, DATA, text.indexOf(`message ${sequence}`));
  await assert.rejects(async () => await messages.read(7, 50, 1e6, () => true), { from: 7, to: 9 });
  const { given, unreadable } = await readAll(messages);
  assert.deepEqual(unreadable, [7, 8, 9, 20]);
  assert.equal(given.length, COUNT - 4);
});

Deno.test("a corrupt message is repaired in place, and the repair is logged", async () => {
  const { place, log, messages } = await started();
  const sound = readFile(place.files, DATA);
  flip(place, DATA, new TextDecoder("latin1").decode(sound).indexOf("message 7"));
  const time = START + 7n * SECOND;
  const fields = fieldsOf("foo", "message 7");
  assert.equal(messages.mend!(7, time, fields, 0, fields.length - 1), false, "another length");
  assert.equal(messages.mend!(51, time, fields, 0, fields.length), false, "no such message");
  assert.ok(messages.mend!(7, time, fields, 0, fields.length));
  assert.deepEqual(readFile(place.files, DATA), sound);
  assert.equal(log.count(/WRN File ".*msgs\.1\.dat" was corrupt at offset \d+: message 7 is stored again/), 1);
});

Deno.test("index entries corrupted under a running store are rebuilt without loss", async () => {
  const random = new SeededRandom(5);
  for (let round = 0; round < 40; round++) {
    const { place, log, messages } = await started();
    const before = readFile(place.files, INDEX);
    for (let i = random.between(1, 4); i > 0; i--) {
      flip(place, INDEX, 4 + random.below(32 * COUNT), 1 << random.below(8));
    }
    const corrupt = readFile(place.files, INDEX);
    assert.deepEqual(
      (await messagesOf(messages)).map(textOf),
      Array.from({ length: COUNT }, (_, i) => `message ${i + 1}`),
    );
    assert.deepEqual(readFile(place.files, INDEX), before);
    if (corrupt.some((byte, i) => byte !== before[i])) {
      assert.match(
        log.lines.join("\n"),
        /WRN File ".*msgs\.1\.idx" was corrupt at offset \d+: its entry of message \d+ is rebuilt/,
      );
    }
  }
});

Deno.test("an index that lost all its entries while the store runs is rebuilt", async () => {
  const { place, messages } = await started();
  const before = readFile(place.files, INDEX);
  writeFile(place.files, INDEX, before.slice(0, 4));
  assert.deepEqual(await sequencesOf(messages), Array.from({ length: COUNT }, (_, i) => i + 1));
  assert.deepEqual(readFile(place.files, INDEX), before);
});

Deno.test("a message corrupted together with its own or neighbouring entries affects no other", async () => {
  const random = new SeededRandom(6);
  for (let round = 0; round < 60; round++) {
    const { place, messages } = await started();
    const text = new TextDecoder("latin1").decode(readFile(place.files, DATA));
    const sequence = random.between(1, COUNT);
    const payload = text.indexOf(`message ${sequence}`);
    // Somewhere in its header or its payload.
    flip(place, DATA, payload - random.below(15), 1 << random.below(8));
    for (const entry of [sequence, sequence + random.between(-2, 2)]) {
      flip(place, INDEX, 4 + 32 * Math.min(COUNT - 1, Math.max(0, entry - 1)) + random.below(32));
    }
    const { given, unreadable } = await readAll(messages);
    // A corrupt size field loses nothing.
    assert.ok(unreadable.length === 0 || (unreadable.length === 1 && unreadable[0] === sequence), `round ${round}`);
    assert.equal(given.length, COUNT - unreadable.length);
  }
});
