import fc from "fast-check";
import assert from "node:assert/strict";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import { PublishKeys } from "./publish_keys.ts";

/** One message surrounded by unrelated bytes, with a reply subject of one byte. */
function message(client: Uint8Array, guid: Uint8Array): PackedMessages {
  const bytes = new Uint8Array([9, ...guid, 1, ...client, 9]);
  const reply = 1 + guid.length;
  return { count: 1, bytes, bounds: Int32Array.of(0, 1, reply, reply + 1, reply + 1 + client.length) };
}

Deno.test("PublishKeys behaves like a set of client and guid strings", () => {
  const part = (minLength: number) => fc.uint8Array({ minLength, maxLength: 3, max: 3 });
  fc.assert(
    fc.property(fc.array(fc.tuple(part(1), part(1), fc.boolean()), { maxLength: 300 }), (steps) => {
      const keys = new PublishKeys();
      const model = new Set<string>();
      for (const [client, guid, adds] of steps) {
        const text = `${client.join()} ${guid.join()}`;
        assert.equal(keys.has(client, 0, client.length, guid, 0, guid.length), model.has(text));
        if (!adds) continue;
        keys.add(message(client, guid));
        model.add(text);
      }
    }),
    { seed: 1 },
  );
});

Deno.test("publishes without a client have no key", () => {
  const keys = new PublishKeys();
  const none = new Uint8Array(0);
  keys.add(message(none, none));
  assert.equal(keys.size, 0);
});

Deno.test("PublishKeys grows, and copies keys out of larger buffers", () => {
  const keys = new PublishKeys();
  const bytes = new Uint8Array(16).fill(7);
  const view = new DataView(bytes.buffer);
  for (let i = 0; i < 20_000; i++) {
    view.setUint32(8, i);
    keys.add(message(bytes.subarray(0, 4), bytes.subarray(8, 12)));
  }
  assert.equal(keys.size, 20_000);
  for (const i of [0, 1, 9_999, 19_999]) {
    view.setUint32(8, i);
    assert.ok(keys.has(bytes, 0, 4, bytes, 8, 12));
    assert.ok(!keys.has(bytes, 0, 3, bytes, 8, 12));
  }
  view.setUint32(8, 20_000);
  assert.ok(!keys.has(bytes, 0, 4, bytes, 8, 12));
});

Deno.test("PublishKeys holds each key once, and stays fast when many keys share a guid or a client", () => {
  const keys = new PublishKeys();
  const numbered = new Uint8Array(4);
  const view = new DataView(numbered.buffer);
  const same = Uint8Array.of(1);
  for (let i = 0; i < 20_000; i++) {
    view.setUint32(0, i);
    keys.add(message(same, same));
    keys.add(message(numbered, same));
    keys.add(message(same, numbered));
  }
  assert.equal(keys.size, 40_001);
});
