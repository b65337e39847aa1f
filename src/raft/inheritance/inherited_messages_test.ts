import assert from "node:assert/strict";
import { inheritedMessages } from "./inherited_messages.ts";

const ENTRY = {
  ...{ from: "a", state: new Uint8Array(0) },
  channels: [{ name: "foo", id: 1, since: 9 }, { name: "old", id: 0, since: 5 }, { name: "new", id: 0, since: 6 }],
  messages: [
    { channel: "bar", first: 1, lengths: [1], bytes: Uint8Array.of(9) },
    { channel: "foo", first: 5, lengths: [1, 2], bytes: Uint8Array.of(1, 2, 3) },
  ],
};

Deno.test("inherited messages come from the imported log, the entry and other nodes, each once and in order", async () => {
  const fetched = async (isOwn: boolean, channel: string, from: number, to: number) => {
    const got: string[] = [];
    const readMessages = (_: string, __: number, ___: number, take: (...message: unknown[]) => void) => {
      for (const sequence of [1, 2, 4]) take(sequence, Uint8Array.of(0), 0, 1);
    };
    const others = { fetch: (_: string, __: number, from: number, to: number) => got.push(`${from}-${to}`) };
    await inheritedMessages(ENTRY, { readMessages } as never, isOwn, others as never).fetch(channel, 0, from, to, {
      take: (sequence, bytes, start, end) => void got.push(`${sequence}:${bytes.subarray(start, end)}`),
      expired() {},
    });
    return got.join(" ");
  };
  assert.equal(await fetched(true, "foo", 1, 7), "1:0 2:0 3-4 5:1 6:2,3 7-7");
  assert.equal(await fetched(false, "foo", 1, 1), "1-1");
  assert.equal(await fetched(false, "foo", 5, 6), "5:1 6:2,3");
  assert.equal(await fetched(false, "old", 1, 3), "1-3");
});

Deno.test("a Go store's channel is kept if it has the imported id, or else if its log has reached the creation", async () => {
  const agrees = (channel: string, id: number) => {
    const predecessor = { storedId: () => id, last: { index: 5 } };
    return inheritedMessages(ENTRY, predecessor as never, false, {} as never).agrees(channel, 0, 1, 1);
  };
  assert.deepEqual(await Promise.all([1, 2, 0].map((id) => agrees("foo", id))), [true, false, false]);
  assert.deepEqual([await agrees("old", 3), await agrees("new", 0)], [true, false]);
  const others = { agrees: () => Promise.resolve(true) };
  assert.equal(await inheritedMessages(ENTRY, undefined, false, others as never).agrees("new", 0, 1, 1), true);
});
