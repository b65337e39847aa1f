import assert from "node:assert/strict";
import { ByteReader, ByteWriter } from "../wire/mod.ts";
import { fetchFromPeers } from "./peer_fetch.ts";

function numbers(...values: number[]): ByteReader {
  const writer = new ByteWriter();
  for (const value of values) writer.number(value);
  return new ByteReader(writer.take());
}

Deno.test("a message is lost if the other node has passed it, but not if that node cannot read it at the moment", async () => {
  const kindIfPeerStopsAt = async (next: number) => {
    const ask = (_id: string, { what }: { what: string }) =>
      Promise.resolve(what === "holding" ? numbers(1, 9) : numbers(next));
    const wanted = { channel: "foo", incarnation: 1, from: 5, to: 5 };
    return (await fetchFromPeers({ others: ["b"], ask }, wanted, () => true)).kind;
  };
  assert.deepEqual([await kindIfPeerStopsAt(6), await kindIfPeerStopsAt(5)], ["lost", "unknown"]);
});
