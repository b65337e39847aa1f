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
