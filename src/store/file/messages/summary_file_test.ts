/** The summary file survives a restart, and is removed when the messages that it describes change. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "../../../../tests/support/store/store_fixtures.ts";
import { putMany } from "../../../../tests/support/store/store_messages.ts";
import { Place } from "../../../../tests/support/store/store_place.ts";
import type { MessageLog } from "../../../ports/store.ts";

const NAME = "msgs.summary.idx";
const PIECES = [[1, 2, 3], [], Array.from({ length: 1_000 }, (_, i) => i % 256)].map((each) => Uint8Array.from(each));

/** Ten messages and a summary of them. */
async function summarised(): Promise<{ place: Place; messages: MessageLog }> {
  const place = new Place();
  const { foo: { messages } } = await place.withChannel();
  putMany(messages, "foo", 1, 10);
  await messages.flush();
  messages.summary!.write(PIECES);
  return { place, messages };
}

Deno.test("a summary is there after a kill, piece by piece, and whatever is appended or evicted", async () => {
  const { place, messages } = await summarised();
  putMany(messages, "foo", 11, 12);
  messages.evictBefore(4);
  await messages.flush();
  const { foo } = await new Place(place.files.afterKill()).again();
  assert.deepEqual([...foo.messages.summary!.read()], PIECES);
  foo.messages.summary!.remove();
  assert.deepEqual([...foo.messages.summary!.read()], []);
});

Deno.test("a summary is removed when a message that it may cover is changed or its sequence reused", async () => {
  const changes: readonly ((messages: MessageLog) => unknown)[] = [
    (messages) => messages.erase(3),
    (messages) => messages.forgetAfter(5),
    (messages) => messages.empty(),
  ];
  for (const change of changes) {
    const { place, messages } = await summarised();
    assert.ok(place.names("foo").includes(NAME));
    await change(messages);
    assert.ok(!place.names("foo").includes(NAME), String(change));
  }
});

Deno.test("a corrupt summary yields only the pieces before the corruption", async () => {
  const { place } = await summarised();
  const path = `/data/foo/${NAME}`;
  const whole = readFile(place.files, path);
  const read = async (bytes: Uint8Array) => {
    const other = new Place(place.files.afterKill());
    writeFile(other.files, path, bytes);
    return [...(await other.again()).foo.messages.summary!.read()].length;
  };
  assert.equal(await read(whole), 3);
  assert.equal(await read(whole.slice(0, -1)), 2);
  assert.equal(await read(whole.with(whole.length - 1, 7)), 2);
  assert.equal(await read(whole.with(0, 7)), 0);
});

Deno.test("a failed write of a summary removes the previous one", async () => {
  const { place, messages } = await summarised();
  place.files.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
  messages.summary!.write(PIECES);
  place.files.onCall = undefined;
  assert.deepEqual(place.names("foo").filter((name) => name.includes("summary")), []);
});
