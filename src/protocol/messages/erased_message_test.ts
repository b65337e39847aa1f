import assert from "node:assert/strict";
import fc from "fast-check";
import { MsgProto } from "./client_messages.ts";
import { eraseContent } from "./erased_message.ts";

Deno.test("an erased message keeps its sequence and length, and decodes as empty", () => {
  const message = fc.record({
    sequence: fc.nat(),
    subject: fc.stringMatching(/^[a-zü東.]{1,20}$/),
    reply: fc.constantFrom("", "inbox"),
    data: fc.oneof(
      fc.uint8Array({ maxLength: 300 }),
      fc.constantFrom(125, 126, 127, 128, 16_500).map((n) => new Uint8Array(n).fill(1)),
    ),
    timestamp: fc.constantFrom(1n, 1_798_075_806_519_347_123n),
  });
  fc.assert(
    fc.property(message, (message) => {
      const bytes = MsgProto.encode(message);
      const { length } = bytes;
      eraseContent(bytes, 0, length);
      const { sequence, subject, timestamp } = message;
      const left = MsgProto.decode(bytes, 0, length);
      assert.deepEqual([left.sequence, left.subject, left.timestamp], [sequence, subject, timestamp]);
      assert.deepEqual([left.reply, left.data.length], ["", 0]);
    }),
    { seed: 1 },
  );
});
