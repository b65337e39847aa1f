/** Encryption of what only streams store: subjects, metadata records and summaries. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { readFile } from "../../../tests/support/store/store_fixtures.ts";
import { lookup, messagesOf, put, start, textOf } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import { encrypted } from "./encrypted_store.ts";
import { MessageCipher } from "./message_cipher.ts";
import { AES, masterKey } from "./sealer.ts";

const random = new SeededRandom(5);
const bytesOf = (text: string) => new TextEncoder().encode(text);
const open = (place: Place, key = "key") => encrypted(place.open(), { key: bytesOf(key), cipher: "AES", random });

async function reopen(place: Place) {
  const store = open(place);
  const { store: foo, notes: metadata } = (await start(store)).channels.get("foo")!;
  return { store, foo, notes: Object.fromEntries(metadata!) };
}

function filesWith(place: Place, text: string): string[] {
  const contentOf = (name: string) => new TextDecoder("latin1").decode(readFile(place.files, `/data/foo/${name}`));
  return place.names("foo").filter((name) => contentOf(name).includes(text));
}

Deno.test("subjects, metadata records and summaries come back, and no file shows them", async () => {
  const place = new Place();
  const store = open(place);
  await start(store);
  const { messages, notes: metadata } = await store.createChannel("foo");
  const subjects = ["secret.1", `secret.${"x".repeat(5000)}`, "\u0001secret", "foo"];
  subjects.forEach((subject, i) => put(messages, subject, i + 1, i === 1 ? "" : "data"));
  metadata!.set("stream", '{"subjects":["secret.>"]}');
  metadata!.set("floor/secret.ü:1", "7:x");
  metadata!.set("floor/secret.gone", "8");
  metadata!.delete("floor/secret.gone");
  messages.summary!.write([bytesOf("secret.1"), new Uint8Array(0)]);
  await store.close();
  assert.deepEqual(filesWith(place, "secret"), []);

  const again = await reopen(place);
  assert.deepEqual((await messagesOf(again.foo.messages)).map(({ subject }) => subject), subjects);
  assert.deepEqual(again.notes, { stream: '{"subjects":["secret.>"]}', "floor/secret.ü:1": "7:x" });
  assert.deepEqual([...again.foo.messages.summary!.read()], [bytesOf("secret.1"), new Uint8Array(0)]);
  await again.foo.messages.erase(1);
  const erased = await lookup(again.foo.messages, 1);
  assert.deepEqual([erased?.subject, erased?.data.length], ["secret.1", 0]);
  await again.store.close();
});

Deno.test("a wrong key is refused although only a subject, or only a metadata record, is encrypted", async () => {
  for (const part of ["subject", "record"]) {
    const place = new Place();
    const store = open(place);
    await start(store);
    const { messages, notes: metadata } = await store.createChannel("foo");
    if (part === "subject") put(messages, "a.b", 1, "");
    else metadata!.set("a", "b");
    await store.close();
    const wrong = open(place, "other");
    await assert.rejects(async () => await wrong.recover(), /the encryption key is not the one/, part);
    await wrong.close();
  }
});

Deno.test("a store with readable subjects, records and summary opens, is migrated, and can be repaired", async () => {
  const place = new Place();
  const { store, foo } = await place.withChannel();
  const fields = MsgProto.encode({ subject: "old.key", data: bytesOf("value") });
  const cipher = new MessageCipher("foo", { current: masterKey(bytesOf("key")) }, AES, random, 1);
  const length = cipher.seal(fields, 0, fields.length, true)!;
  foo.messages.append(1, 5n, cipher.scratch, 0, length);
  foo.notes!.set("kept", "1");
  foo.notes!.set("dropped", "2");
  foo.notes!.set("stream", "{}");
  foo.messages.summary!.write([bytesOf("old.key")]);
  await store.close();

  const first = await reopen(place);
  assert.deepEqual(first.notes, { kept: "1", dropped: "2", stream: "{}" });
  assert.deepEqual([...first.foo.messages.summary!.read()], []);
  assert.equal(first.foo.messages.mend!(1, 5n, fields, 0, fields.length), true);
  put(first.foo.messages, "new.key", 2, "later");
  first.foo.notes!.delete("dropped");
  await first.store.close();
  assert.deepEqual([filesWith(place, "old.key"), filesWith(place, "new.key")], [["msgs.1.dat"], []]);

  const second = await reopen(place);
  assert.deepEqual(second.notes, { kept: "1", stream: "{}" });
  const found = await messagesOf(second.foo.messages);
  assert.deepEqual(found.map((each) => `${each.subject} ${textOf(each)}`), ["old.key value", "new.key later"]);
  await second.store.close();
});
