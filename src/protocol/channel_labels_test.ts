import assert from "node:assert/strict";
import { channelLabel, channelTitle } from "./channel_labels.ts";

Deno.test("an indexed stream is named as a stream, and a channel as a channel", () => {
  assert.deepEqual(["orders.new", "$JS.ORDERS", "$JS.@x", "$JS.@a%002eb.ORDERS", "$JS.long.1"].map(channelLabel), [
    'channel "orders.new"',
    'stream "ORDERS"',
    'stream "@x"',
    'stream "ORDERS" of account "a.b"',
    'stream in "$JS.long.1"',
  ]);
  assert.deepEqual([channelTitle("foo"), channelTitle("foo", "foo"), channelTitle("$JS.S", "$JS.S")], [
    'Channel "foo"',
    "Channel foo",
    'Stream "S"',
  ]);
});
