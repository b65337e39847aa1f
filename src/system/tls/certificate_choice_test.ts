import assert from "node:assert/strict";
import fc from "fast-check";
import { requestedName } from "./certificate_choice.ts";

Deno.test("any bytes yield a host name or none", () => {
  const mostlyZero = fc.array(fc.oneof(fc.constant(0), fc.nat(3), fc.nat(255)), { minLength: 40, maxLength: 120 });
  const property = fc.property(mostlyZero, (bytes) => assert.match(requestedName(Uint8Array.from(bytes)), /^[\w.-]*$/));
  fc.assert(property, { seed: 1 });
});
