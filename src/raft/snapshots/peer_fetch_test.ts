import assert from "node:assert/strict";
import { ByteReader, ByteWriter } from "../wire/mod.ts";
import { fetchFromPeers } from "./peer_fetch.ts";

function numbers(...values: number[]): ByteReader {
  const writer = new ByteWriter();
  for (const value of values) writer.number(value);
  return new ByteReader(writer.take());
}

for (
  const [reply, piece, kind] of [
    ["has passed it", () => numbers(6), "lost"],
    ["reports it corrupt", () => "corrupt" as const, "lost"],
    ["cannot read it at the moment", () => numbers(5), "unknown"],
    ["says what it holds, but does not reply with the message", () => undefined, "unknown"],
  ] as const
) {
  Deno.test(`a message is ${kind} if the other node ${reply}`, async () => {
    const ask = (_id: string, { what }: { what: string }) =>
      Promise.resolve(what === "holding" ? numbers(1, 9) : piece());
    const wanted = { channel: "foo", incarnation: 1, from: 5, to: 5 };
    assert.equal((await fetchFromPeers({ others: ["b"], ask }, wanted, () => true)).kind, kind);
  });
}

/** Asks for the messages 5 to 7. Each node has a range and a chunk. The visitor takes `room` messages. */
async function fetch(nodes: [holding: number[] | "gone" | undefined, piece: number[] | "corrupt"][], room = 9) {
  const ask = (id: string, { what }: { what: string }) => {
    const reply = nodes[Number(id)]![what === "holding" ? 0 : 1];
    return Promise.resolve(Array.isArray(reply) ? numbers(...reply) : reply);
  };
  const [wanted, taken] = [{ channel: "foo", incarnation: 1, from: 5, to: 7 }, [] as number[]];
  const others = Object.keys(nodes);
  const result = await fetchFromPeers({ others, ask }, wanted, (sequence) => taken.push(sequence) < room);
  return [...Object.values(result), ...taken].join();
}

Deno.test("the consecutive messages of the first node that has them are delivered until the visitor stops", async () => {
  const piece = [9, 5, 0, 6, 0, 8, 0];
  assert.equal(await fetch([[undefined, []], [[1, 5], piece]]), "found,7,5,6");
  assert.equal(await fetch([[[1, 9], piece]], 1), "found,6,5");
});

Deno.test("a loss ends at the first message that any node has, and is uncertain while a node lags or is silent", async () => {
  assert.deepEqual([await fetch([]), await fetch([["gone", []]])], ["lost,8", "lost,8"]);
  assert.equal(await fetch([["gone", []], [[1, 9], [8, 7, 0]]]), "lost,7");
  assert.deepEqual([await fetch([[[1, 9], "corrupt"]]), await fetch([[[7, 9], "corrupt"]])], ["lost,6", "lost,7"]);
  assert.deepEqual([await fetch([[[1, 4], [8]]]), await fetch([["gone", []], [undefined, []]])], [
    "unknown",
    "unknown",
  ]);
});
