import assert from "node:assert/strict";
import fc from "fast-check";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { BulkReply, type BulkRequest, decodeRequest, encodeRequest, readReply } from "./bulk_format.ts";

const text = fc.string({ maxLength: 40 });
const number = fc.maxSafeNat();

const request: fc.Arbitrary<BulkRequest> = fc.oneof(
  fc.tuple(number, number, number, number)
    .map(([index, term, offset, max]): BulkRequest => ({ what: "snapshot", index, term, offset, max })),
  fc.tuple(text, number, number).map(([channel, incarnation, asOf]): BulkRequest => ({
    ...{ what: "holding", channel, incarnation, asOf },
  })),
  fc.tuple(text, number, number, number, number).map((
    [channel, incarnation, from, to, max],
  ): BulkRequest => ({ what: "messages", channel, incarnation, from, to, max })),
);

Deno.test("a bulk request survives encoding and decoding", () => {
  fc.assert(
    fc.property(text, text, request, (clusterId, identity, asked) => {
      assert.deepEqual(decodeRequest(encodeRequest(clusterId, identity, asked)), {
        clusterId,
        identity,
        request: asked,
      });
    }),
    { seed: 1 },
  );
});

Deno.test("a corrupt request is rejected, because it could name another channel", () => {
  fc.assert(
    fc.property(text, text, request, fc.nat(), fc.integer({ min: 1, max: 255 }), (id, identity, asked, at, change) => {
      const bytes = encodeRequest(id, identity, asked);
      bytes[at % bytes.length]! ^= change;
      assert.throws(() => decodeRequest(bytes), Malformed);
    }),
    { seed: 1 },
  );
});

Deno.test("random bytes are no request, and a corrupt reply is rejected", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (noise) => {
      try {
        decodeRequest(noise);
      } catch (error) {
        assert.ok(error instanceof Malformed, String(error));
      }
    }),
    { seed: 1 },
  );
  fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 100 }),
      fc.nat(),
      fc.integer({ min: 1, max: 255 }),
      (body, where, change) => {
        const response = new BulkReply("ok");
        response.writer.bytes(body);
        const bytes = response.take();
        assert.equal(readReply(bytes).status, "ok");
        bytes[where % bytes.length]! ^= change;
        assert.throws(() => readReply(bytes), Malformed);
      },
    ),
    { seed: 1 },
  );
});
