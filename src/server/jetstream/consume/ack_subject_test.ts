import assert from "node:assert/strict";
import fc from "fast-check";
import { writeDecimal } from "../../../protocol/bytes/bytes.ts";
import { ackPrefix, AckSubjectReader, AckSubjectWriter } from "./ack_subject.ts";
import { readAck } from "./ack_payload.ts";

const decoder = new TextDecoder();

const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("an ack subject identifies a delivery, and is read back", () => {
  const timestamp = 1_798_075_806_519_347_123n;
  const numbers = { deliveries: 2, sequence: 9_007_199_254_740_991, number: 4, timestamp, pending: 0 };
  const written = new AckSubjectWriter().write(ackPrefix("orders", "worker"), numbers);
  assert.equal(decoder.decode(written), `$JS.ACK.orders.worker.2.9007199254740991.4.${timestamp}.0`);
  const scoped = bytes(`$JS.ACK.shop._.orders.worker.2.9007199254740991.4.${timestamp}.0.0`);
  for (const [domain, subject] of [["", written], ["shop", written], ["shop", scoped]] as const) {
    const reader = new AckSubjectReader(domain);
    assert.ok(reader.read(subject, 0, subject.length));
    assert.equal(decoder.decode(subject.subarray(reader.namesStart, reader.namesEnd)), "orders.worker");
    assert.deepEqual([reader.deliveries, reader.sequence, reader.number], [2, 9_007_199_254_740_991, 4]);
    assert.deepEqual([reader.hasTimestamp(subject, timestamp), reader.hasTimestamp(subject, 1n)], [true, false]);
    assert.equal(reader.isScoped, subject === scoped);
  }
});

Deno.test("a subject with a missing, an extra or a malformed token is not an ack subject", () => {
  const tails = ["a", "a.b.1.x.1.1.1", "a.b.1.0.1.1.1", "1.1.1.1.1", "a.b.c.1.1.1.1.1", "a.b.1.1.1.1.1.1"];
  for (const domain of ["", "shop"]) {
    for (const tail of [...tails, `a.b.1.${"9".repeat(400)}.1.1.1`, "shop._.a.b.1.1.1.1.1.0.0"]) {
      const subject = bytes(`$JS.ACK.${tail}`);
      assert.ok(!new AckSubjectReader(domain).read(subject, 0, subject.length), tail);
    }
  }
});

Deno.test("writeDecimal() formats any non-negative integer", () => {
  fc.assert(
    fc.property(fc.maxSafeNat(), (value) => {
      const into = new Uint8Array(20);
      assert.equal(decoder.decode(into.subarray(0, writeDecimal(value, into, 0))), String(value));
    }),
    { seed: 1 },
  );
});

Deno.test("an ack payload is a keyword, for some followed by a delay, a reason or a pull request", () => {
  assert.deepEqual(["", "+ACK", "+OK"].map((text) => readAck(text)!.kind), ["ack", "ack", "ack"]);
  assert.deepEqual(readAck("-NAK"), { kind: "nak", delay: 0 });
  assert.deepEqual(readAck('-NAK {"delay": 1500000000}'), { kind: "nak", delay: 1_500 });
  assert.deepEqual(readAck("-NAK 1m30s"), { kind: "nak", delay: 90_000 });
  assert.deepEqual(readAck("-NAK {"), { kind: "nak", delay: 0 });
  assert.deepEqual(readAck("+TERM it is broken"), { kind: "term", reason: "it is broken" });
  assert.deepEqual(readAck('+NXT {"batch":5}'), { kind: "next", request: '{"batch":5}' });
  assert.equal(readAck("hello"), undefined);
});

Deno.test("an ack subject has the timestamp in decimal, whatever the previous one was", () => {
  const writer = new AckSubjectWriter();
  const second = 1_700_000_000_000_000_000n;
  for (
    const timestamp of [
      0n,
      1_000_000_000n,
      second + 5n,
      second + 999_999_999n,
      second + 1_000_000_000n,
      second - 1n,
      7n,
    ]
  ) {
    const subject = writer.write(ackPrefix("s", "c"), { deliveries: 1, sequence: 2, number: 3, timestamp, pending: 4 });
    assert.equal(new TextDecoder().decode(subject), `$JS.ACK.s.c.1.2.3.${timestamp}.4`);
  }
});
