/** Taking over a Go server's state together with the messages in this node's store. */
import assert from "node:assert/strict";
import { type ChannelStore, MessagesUnreadable, type MessageVisitor } from "../../../ports/store.ts";
import { UNLIMITED } from "../../../protocol/limits.ts";
import { decodeSnapshot } from "../../../streaming/mod.ts";
import { inheritedSnapshot } from "./inherited_snapshot.ts";

/** Ten messages of 60 bytes; `corrupt` cannot be read. */
function storeWith(corrupt: number): ReadonlyMap<string, ChannelStore> {
  const messages = {
    ...{ first: 1, last: 10, count: 10, bytes: 1_000, lastTimestamp: 1n },
    read(from: number, to: number, _maxBytes: number, visit: MessageVisitor) {
      for (let sequence = from; sequence <= to; sequence++) {
        if (sequence === corrupt) throw new MessagesUnreadable(corrupt, corrupt, "damaged");
        if (!visit(sequence, new Uint8Array(60), 0, 60)) return sequence;
      }
      return to + 1;
    },
  };
  return new Map([["foo", { name: "foo", messages } as unknown as ChannelStore]]);
}

Deno.test("a channel begins within its limits, and a corrupt message does not prevent the takeover", () => {
  const limits = { maxChannels: 0, channels: [{ pattern: ">", ...UNLIMITED, maxBytes: 500 }] };
  const channel = {
    name: "foo",
    id: 1,
    since: 1,
    last: 10,
    lastTimestamp: 1n,
    first: 1,
    highestSubscriptionId: 0,
    subscriptions: [],
  };
  const firstWith = (corrupt: number) => {
    const state = { clients: [], channels: [channel] };
    return decodeSnapshot(inheritedSnapshot(state, storeWith(corrupt), limits)).channels[0]!.first;
  };
  assert.equal(firstWith(0), 6);
  assert.equal(firstWith(3), 2);
});
