import assert from "node:assert/strict";
import fc from "fast-check";
import { letterHeaders, readLetter, readProvenance, requeuedHeaders } from "./letter_headers.ts";

const NONE = new Uint8Array(0);
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

Deno.test("a dead letter's headers name its origin, reason and subscriber, and keep the existing headers", () => {
  const letter = { channel: "orders", sequence: 17, deliveries: 5, clientId: "", durableName: "d", queueGroup: "g" };
  const before = new TextEncoder().encode("NATS/1.0\r\nKind: new\r\nDead-Letter-Channel: older\r\n\r\n");
  assert.equal(
    text(letterHeaders(letter, before)),
    "NATS/1.0\r\nDead-Letter-Channel: orders\r\nDead-Letter-Sequence: 17\r\nDead-Letter-Reason: max_deliver\r\n" +
      "Dead-Letter-Deliveries: 5\r\nDead-Letter-Durable: d\r\nDead-Letter-Group: g\r\nKind: new\r\n\r\n",
  );
  const back = requeuedHeaders({ channel: "dead", sequence: 3 }, letterHeaders(letter, before));
  assert.equal(text(back), "NATS/1.0\r\nRequeued-Channel: dead\r\nRequeued-Sequence: 3\r\nKind: new\r\n\r\n");
  assert.deepEqual([back, NONE, before].map(readLetter), [undefined, undefined, undefined]);
});

Deno.test("any name round-trips through the headers and cannot inject a header", () => {
  const name = fc.string({ unit: "binary", minLength: 1 });
  fc.assert(
    fc.property(name, name, name, name, fc.nat(), (channel, clientId, durableName, queueGroup, sequence) => {
      const letter = { channel, sequence, deliveries: 2, clientId, durableName, queueGroup };
      const headers = letterHeaders(letter, NONE);
      assert.deepEqual(readLetter(headers), letter);
      assert.equal(text(headers).split("\r\n").length, 10);
      assert.deepEqual(readProvenance(requeuedHeaders({ channel, sequence }, headers)), { channel, sequence });
    }),
    { numRuns: 300, seed: 5 },
  );
});
