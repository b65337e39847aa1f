import assert from "node:assert/strict";
import { directoryUser } from "../../../../tests/support/certificates.ts";
import { systemNetwork } from "../../../system/mod.ts";
import { bestName } from "./distinguished_names.ts";

Deno.test("a certificate maps to its whole subject in order, then in any order, then to its common attributes", () => {
  const [certificate] = systemNetwork().certificates(directoryUser);
  assert.ok(certificate?.shortSubject !== undefined);
  const whole = "CN=Jörg\\, Doe,CN=jdoe,2.5.4.12=Dr,O=users,OU=dev,DC=example,DC=org";
  assert.equal(certificate.subject, whole);
  const reordered = "DC=org, DC=example, OU=dev+O=users, 2.5.4.12=Dr, CN=jdoe, CN=Jörg\\, Doe";
  const names = ["CN=jdoe", whole.replace("DC=org", "DC=com"), certificate.shortSubject, reordered, whole];
  for (const expected of [whole, reordered, certificate.shortSubject, undefined]) {
    assert.equal(bestName(names, certificate), expected);
    names.pop();
  }
});
