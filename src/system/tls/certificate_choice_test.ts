import assert from "node:assert/strict";
import fc from "fast-check";
import { requestedName } from "./certificate_choice.ts";

Deno.test("any bytes yield a host name or none", () => {
  const mostlyZero = fc.array(fc.oneof(fc.constant(0), fc.nat(3), fc.nat(255)), { minLength: 40, maxLength: 120 });
  const property = fc.property(mostlyZero, (bytes) => assert.match(requestedName(Uint8Array.from(bytes)), /^[\w.-]*$/));
  fc.assert(property, { seed: 1 });
});

Deno.test("the case of a requested name does not matter", () => {
  const name = new TextEncoder().encode("B.Test");
  // Empty lists of sessions, suites and compressions precede the extension.
  const hello = Uint8Array.of(...new Uint8Array(43 + 6), 0, 0, 0, 11, 0, 9, 0, 0, name.length, ...name);
  assert.equal(requestedName(hello), "b.test");
});
