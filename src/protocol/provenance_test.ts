import assert from "node:assert/strict";
import fc from "fast-check";
import { byteTextOf } from "./bytes/byte_text.ts";
import { BROKER_STREAM } from "./mqtt_names.ts";
import { isInbox, isInboxAt, replyFrom, SubjectSummary } from "./provenance.ts";
import { matches } from "./subjects/subjects.ts";

Deno.test("a summary covers every subject, and fits into a protocol line", () => {
  const token = fc.oneof(fc.constantFrom("a", "b"), fc.nat(500).map(String), fc.constant("x".repeat(400)));
  const subject = fc.array(token, { minLength: 1, maxLength: 7 }).map((tokens) => byteTextOf(tokens.join(".")));
  fc.assert(
    fc.property(fc.array(subject, { maxLength: 300, size: "max" }), (subjects) => {
      const summary = new SubjectSummary("S");
      for (const each of subjects) summary.add(each);
      const { sources } = summary.reply;
      assert.ok(sources.join(" ").length <= 1_024);
      assert.deepEqual(subjects.filter((each) => !sources.some((source) => matches(source, each))), []);
    }),
    { seed: 1 },
  );
});

Deno.test("a summary of many keys keeps their bucket, and the broker's stream may hold any subject", () => {
  const summary = new SubjectSummary("KV_prices");
  for (let i = 0; i < 1_000; i++) summary.add(byteTextOf(`$KV.prices.${i}`));
  assert.deepEqual(summary.reply.sources, ["$KV.prices.>"]);
  assert.deepEqual(replyFrom(BROKER_STREAM, byteTextOf("b")).sources, [">"]);
});

Deno.test("an inbox is told by its first token, in text and in bytes", () => {
  const inboxes = ["_INBOX.a", "_INBOX_shop.a", "_STAN.acks.a", "$JS.M.a"];
  for (const subject of [...inboxes, "_INBOX", "a._INBOX.b", "_R_.a", "$JS.API.a"]) {
    const verdicts = [isInbox(subject), isInboxAt(new TextEncoder().encode(` ${subject}.`), 1, subject.length + 1)];
    assert.deepEqual(verdicts, Array(2).fill(inboxes.includes(subject)), subject);
  }
});
