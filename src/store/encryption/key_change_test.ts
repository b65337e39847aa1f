/** A change of the key in place: what opens, what is refused, and what a crash in between leaves. */
import assert from "node:assert/strict";
import { type MemoryFiles, randomSurvival } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { messagesOf, put, start, textOf } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import type { ChannelStore } from "../../ports/store.ts";
import { encrypted } from "./encrypted_store.ts";
import { logSeal } from "./log_seal.ts";

const random = new SeededRandom(5);
const bytesOf = (text: string) => new TextEncoder().encode(text);
const RECORDS = { stream: "{}", a: "1", b: "2" };
const STILL_NEEDED = /"(stream|channel)" has messages up to sequence \d+ under an earlier encryption key/;

function optionsOf(keys: string) {
  const [key = "", previous = ""] = keys.split(" ");
  return { key: bytesOf(key), previousKey: bytesOf(previous), cipher: "AES", random };
}

/** Opens the store with `keys`, which are the key and the previous one, and returns what it then holds. */
async function use(place: Place, keys: string, change: (channel: ChannelStore) => unknown = () => {}) {
  const store = encrypted(place.open(), optionsOf(keys));
  try {
    const held = [];
    for (const { store: channel, notes = [] } of (await start(store)).channels.values()) {
      await change(channel);
      const texts = (await messagesOf(channel.messages)).map(textOf).filter((text) => text !== "");
      held.push([channel.name, String(texts), Object.fromEntries(notes)]);
    }
    return held.sort();
  } finally {
    await store.close();
  }
}

const holding = (texts: string) => [["channel", texts, {}], ["stream", texts, RECORDS]];
const adding = (text: string) => ({ name, messages }: ChannelStore) => put(messages, name, messages.last + 1, text);

/** The channel ends with messages that have nothing to encrypt. */
async function oldStore(): Promise<Place> {
  const place = new Place();
  const store = encrypted(place.open(), optionsOf("old"));
  await start(store);
  const [channel, stream] = [await store.createChannel("channel"), await store.createChannel("stream")];
  for (const text of ["1", "", "", "", ""]) adding(text)(channel);
  put(stream.messages, "a.subject", 1, "1");
  for (const [key, text] of Object.entries(RECORDS)) stream.notes!.set(key, text);
  await store.close();
  return place;
}

Deno.test("the previous key is required until its messages are removed", async () => {
  const place = await oldStore();
  assert.deepEqual(await use(place, "new old", adding("2")), holding("1,2"));
  for (const keys of ["new", "new wrong", "newer new"]) await assert.rejects(use(place, keys), STILL_NEEDED, keys);
  await assert.rejects(use(place, "old"), /key is not the one/);
  await use(place, "new old", ({ name, messages }) => name === "stream" && messages.evictBefore(2, true));
  await assert.rejects(use(place, "new"), /"channel" has messages up to sequence 5/);
  await use(place, "new old", ({ messages }) => messages.evictBefore(messages.last, true));
  assert.deepEqual(await use(place, "new"), holding("2"));
  assert.deepEqual(await use(place, "newer new", adding("3")), holding("2,3"));
});

Deno.test("a wrong previous key changes nothing, and a change can be reversed", async () => {
  const place = await oldStore();
  await assert.rejects(use(place, "new wrong"), /key is not the one/);
  assert.deepEqual(await use(place, "old wrong"), holding("1"));
  assert.deepEqual(await use(place, "old old"), holding("1"));
  await use(place, "new old", adding("2"));
  assert.deepEqual(await use(place, "old new", adding("3")), holding("1,2,3"));
  await assert.rejects(use(place, "old"), STILL_NEEDED);
});

Deno.test("after a kill or a power loss at any point, both keys open everything and one key skips nothing", async () => {
  const place = await oldStore();
  const disks: MemoryFiles[] = [];
  const { files } = place;
  files.onCall = () => void disks.push(files.afterKill(), files.afterCrash(randomSurvival(random)));
  await use(place, "new old", adding("2"));
  assert.ok(disks.length > 20, `only ${disks.length} crashes`);
  for (const disk of disks) {
    await assert.rejects(use(new Place(disk.afterKill()), "new"), /encryption key/);
    const held = await use(new Place(disk), "new old");
    assert.deepEqual(held.map((each) => each.with(1, String(each[1]).replace(",2", ""))), holding("1"));
    await assert.rejects(use(new Place(disk), "new"), STILL_NEEDED);
  }
});

Deno.test("the log's seal opens with either key, also in place, and seals with the new one", () => {
  const [before, during, after] = [logSeal(optionsOf("old")), logSeal(optionsOf("new old")), logSeal(optionsOf("new"))];
  const plain = bytesOf("some entries");
  for (const writer of [before, before, during, before]) {
    assert.deepEqual(new Uint8Array(during.open(writer.seal(plain))), plain);
    const steps = during.openInSteps!(writer.seal(plain), 5);
    let step = steps.next();
    while (!step.done) step = steps.next();
    assert.deepEqual(step.value, plain);
  }
  assert.deepEqual(new Uint8Array(after.open(during.seal(plain))), plain);
  assert.throws(() => during.open(logSeal(optionsOf("other")).seal(plain)), /authentication failed/);
});
