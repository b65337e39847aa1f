import assert from "node:assert/strict";
import type { Inbound } from "../../ports/message_bus.ts";
import { PubAck, PubMsg } from "../../protocol/messages/client_messages.ts";
import { OutageTimeouts } from "./outage_timeouts.ts";

function publish(guid: string): Inbound {
  const buffer = Uint8Array.of(65, ...PubMsg.encode({ guid, subject: "a" }));
  return { buffer, replyStart: 0, replyEnd: 1, payloadStart: 1, payloadEnd: buffer.length } as Inbound;
}

/** The publishes arrive as the leader fails. Returns each guid that times out, with the second. */
function timeoutsOf(outageSeconds: number, guids = ["a"]): string[] {
  const ended: string[] = [];
  let second = 0;
  const bus = { publish: (_: Uint8Array, ack: Uint8Array) => ended.push(`${PubAck.decode(ack).guid} ${second}`) > 0 };
  const timeouts = new OutageTimeouts(bus, () => guids.map((guid) => ({ message: publish(guid), at: 0 })));
  for (; second < 30; second++) timeouts.maintain(second >= outageSeconds, 1_000 * second);
  assert.equal(timeouts.isRecording, false);
  return ended;
}

Deno.test("a publish times out once, after a long outage, its window for a replay, and the leader's repeated acks", () => {
  assert.deepEqual([2, 3, 20, 29].map((seconds) => timeoutsOf(seconds)), [[], ["a 7"], ["a 21"], []]);
});

Deno.test("only the newest publishes with short names are remembered", () => {
  const ended = timeoutsOf(10, Array.from({ length: 5_000 }, (_, i) => `${i}`));
  assert.deepEqual([ended.length, ended.at(-1), timeoutsOf(10, ["x".repeat(300)])], [4_096, "4999 11", []]);
});
