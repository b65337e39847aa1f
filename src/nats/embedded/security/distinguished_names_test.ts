import assert from "node:assert/strict";
import { directoryUser } from "../../../../tests/support/certificates.ts";
import { attributeText } from "../../../protocol/accounts/name_attributes.ts";
import { systemNetwork } from "../../../system/mod.ts";
import { CertificateUsers } from "./distinguished_names.ts";

Deno.test("a certificate maps to its whole subject in order, then in any order, then to its common attributes", () => {
  const [certificate] = systemNetwork().certificates(directoryUser);
  assert.ok(certificate?.shortSubject !== undefined);
  const whole = "CN=Jörg\\, Doe,CN=jdoe,2.5.4.12=Dr,O=users,OU=dev,DC=example,DC=org";
  assert.equal(certificate.subject, whole);
  const reordered = "DC=org, DC=example, OU=dev+O=users, 2.5.4.12=Dr, CN=jdoe, CN=Jörg\\, Doe";
  const names = ["CN=jdoe", whole.replace("DC=org", "DC=com"), certificate.shortSubject, reordered, whole];
  for (const expected of [whole, reordered, certificate.shortSubject, undefined]) {
    assert.equal(new CertificateUsers(names).nameOf(certificate), expected);
    names.pop();
  }
});

/** `/C=ES/CN=a`, as OpenSSL writes a subject. */
function certificateOf(text: string, uris: string[] = []) {
  const subjectParts = text.split("/").slice(1).map((part) =>
    part.split("+").map((each) => ({ type: each.split("=")[0]!, value: each.split("=")[1]! }))
  );
  const subject = subjectParts.flat().map(attributeText).reverse().join(",");
  return { subject, subjectParts, uris, dnsNames: [], emails: [], keyDigest: "" };
}

const cases: readonly [subject: string, names: string[], expected: string | undefined][] = [
  ["/OU=b/CN=a", ["CN=b,OU=b", "CN=a", "CN=a,OU=b,O=c", "", "me"], undefined],
  ["/OU=b/CN=a", ["ou=b, cn=a"], "ou=b, cn=a"],
  ["/CN=a,b", ["CN=a\\2Cb"], "CN=a\\2Cb"],
  ["/CN=Jörg", ["CN=J\\c3\\b6rg"], "CN=J\\c3\\b6rg"],
  ["/CN=50%", ["CN=50\\", "CN=50\\zz", "CN=50\\25"], "CN=50\\25"],
  ["/O=x/CN=a/emailAddress=a@b", ["O=x,CN=a", "CN=a,O=x"], "CN=a,O=x"],
  ["/O=x/CN=a/emailAddress=a@b", ["CN=a,O=x", "emailAddress=a@b,CN=a,O=x"], "emailAddress=a@b,CN=a,O=x"],
  ["/DC=org/DC=x/UID=7/CN=a", ["CN=a", "CN=a,DC=org,DC=x"], "CN=a,DC=org,DC=x"],
  ["/OU=1/OU=2/CN=a/CN=b/UID=7", ["CN=a,OU=1+OU=2", "CN=b,OU=1+OU=2"], "CN=b,OU=1+OU=2"],
  ["/UID=7", [""], undefined],
];

Deno.test("a subject maps to the name with the most attributes, in the forms of nats-server", () => {
  for (const [subject, names, expected] of cases) {
    assert.equal(new CertificateUsers(names).nameOf(certificateOf(subject)), expected, subject);
  }
});

Deno.test("an alternative name precedes the subject, and the scheme of a URI has no case", () => {
  const users = new CertificateUsers(["CN=a", "spiffe://x/A"]);
  assert.equal(users.nameOf(certificateOf("/CN=a", ["SPIFFE://x/A"])), "spiffe://x/A");
  assert.equal(users.nameOf(certificateOf("/CN=a", ["spiffe://x/a"])), "CN=a");
});
