import assert from "node:assert/strict";
import { MsgWithHeaders } from "./client_messages.ts";
import { withHeaders, withoutHeaders } from "./message_headers.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("headers can be added, replaced and removed without changing other fields", () => {
  const fields = { subject: "foo", reply: "there", data: bytes("data") };
  for (const each of [fields, { ...fields, data: bytes("") }, { subject: "foo" }]) {
    const plain = MsgWithHeaders.encode(each);
    const before = MsgWithHeaders.decode(plain);
    for (const headers of ["NATS/1.0\r\nA: b\r\n\r\n", "x".repeat(300)]) {
      const with1 = withHeaders(plain, bytes(headers));
      const with2 = withHeaders(with1, bytes("other"));
      assert.deepEqual(MsgWithHeaders.decode(with1), { ...before, headers: bytes(headers) });
      assert.deepEqual(MsgWithHeaders.decode(with2), { ...before, headers: bytes("other") });
      assert.deepEqual(MsgWithHeaders.decode(withoutHeaders(with1)), before);
    }
    assert.equal(withoutHeaders(plain), plain);
  }
});
