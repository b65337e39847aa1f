import assert from "node:assert/strict";
import {
  alternativeNames,
  authorityFlag,
  commonName,
  dnsName,
  element,
  extension,
  type Fields,
  identifier,
  made,
  sequence,
} from "../../../../tests/support/made_certificates.ts";
import { Tag } from "./der.ts";
import { isValidFor } from "./names.ts";

const withExtensions = (...extensions: Uint8Array[]) => made("a", { extensions });
const DIRECTORY_NAME = element(0xa4, sequence());

Deno.test("a malformed certificate is refused with its cause", () => {
  const extensions = (...extensions: Uint8Array[]) => ({ extensions });
  const cases: [Fields, RegExp][] = [
    [{ version: 4 }, /no version 4/],
    [{ serial: element(Tag.octets, [1]) }, /wrong type/],
    [{ outerAlgorithm: sequence(identifier("1.2.3")) }, /two signature algorithms/],
    [{ unusedBits: 1 }, /whole bytes/],
    [{ subject: commonName() }, /has no value/],
    [{ validity: [element(Tag.utcTime, "701301000000Z")] }, /date is invalid/],
    [{ validity: [element(Tag.utcTime, "700101000000")] }, /date is invalid/],
    [extensions(authorityFlag(), authorityFlag()), /2.5.29.19 is repeated/],
    [extensions(extension(30, sequence())), /constraints are empty/],
    [extensions(alternativeNames(element(0x82, [0x80]))), /not ASCII/],
    [extensions(alternativeNames(element(0x87, new Uint8Array(8)))), /wrong length/],
  ];
  for (const [fields, cause] of cases) assert.throws(() => made("a", fields), cause);
});

Deno.test("a two-digit year lies between 1950 and 2049, and a time may have a zone", () => {
  const dates = (...texts: string[]) => {
    const { validFrom, validUntil } = made("a", { validity: texts.map((text) => element(Tag.utcTime, text)) });
    return [validFrom, validUntil];
  };
  assert.deepEqual(dates("500101000000Z", "4901010200+0200"), [Date.UTC(1950), Date.UTC(2049)]);
});

Deno.test("an attribute is decoded by its string type", () => {
  const valueOf = (tag: number, bytes: number[]) =>
    made("a", { subject: commonName(element(tag, bytes)) }).subjectParts[0]?.[0]?.value;
  assert.deepEqual(
    [valueOf(Tag.text, [0xc3, 0xa9]), valueOf(Tag.teletex, [0xe9]), valueOf(Tag.bmp, [0, 0xe9])],
    ["é", "é", "é"],
  );
  assert.equal(valueOf(Tag.universal, [0, 0, 0, 0x41]), "#00000041");
});

Deno.test("the extensions that decide on a path are read, and only in version 3", () => {
  const extensions = [
    authorityFlag(2),
    extension(14, element(Tag.octets, "own")),
    extension(35, sequence(element(0x80, "other"))),
    extension(32, sequence(sequence(identifier("1.1")))),
    extension(33, sequence(sequence(identifier("1.1"), identifier("1.2")))),
    extension(36, sequence(element(0x80, [3]), element(0x81, [4]))),
    extension(37, sequence(identifier("1.3"))),
    extension(54, element(Tag.integer, [5])),
  ];
  const read = made("a", { extensions });
  assert.deepEqual(read, {
    ...read,
    isAuthority: true,
    maxPathLength: 2,
    keyId: "own",
    issuerKeyId: "other",
    policies: ["1.1"],
    policyMappings: [["1.1", "1.2"]],
    requireExplicitPolicy: 3,
    inhibitPolicyMapping: 4,
    purposes: ["1.3"],
    inhibitAnyPolicy: 5,
  });
  assert.equal(made("a", { extensions, version: 2 }).isAuthority, undefined);
  const signs = (bits: number[]) => withExtensions(extension(15, element(Tag.bits, [0, ...bits]))).signsCertificates;
  assert.deepEqual([[4], [0x80], [0, 0x80], [0, 0x7f]].map(signs), [true, false, false, undefined]);
});

Deno.test("an extension that is not wholly understood may not be critical", () => {
  const permitting = (...names: Uint8Array[]) => sequence(element(0xa0, ...names.map((name) => sequence(name))));
  const cases = [
    [99, sequence(), "2.5.29.99"],
    [17, sequence(DIRECTORY_NAME), "2.5.29.17"],
    [17, sequence(DIRECTORY_NAME, dnsName("a")), undefined],
    [30, permitting(DIRECTORY_NAME, dnsName("a")), "2.5.29.30"],
    [30, permitting(dnsName("a"), element(0x87, new Uint8Array(8)), element(0x87, new Uint8Array(32))), undefined],
  ] as const;
  for (const [number, value, unhandled] of cases) {
    assert.equal(withExtensions(extension(number, value, true)).unhandled, unhandled);
    assert.equal(withExtensions(extension(number, value)).unhandled, undefined);
  }
});

Deno.test("a host matches an alternative name in any spelling, and a wildcard is one whole label", () => {
  const addresses = [[10, 0, 0, 1], [0xfe, 0x80, ...new Uint8Array(13), 1]].map((bytes) => element(0x87, bytes));
  const own = made("cn", {
    extensions: [alternativeNames(...["A.test", "*.b.test", "*", ""].map(dnsName), ...addresses)],
  });
  for (const host of ["a.TEST", "a.test.", "x.b.test", "10.0.0.1", "::ffff:10.0.0.1", "[FE80:0::1]", "fe80::1%eth0"]) {
    assert.ok(isValidFor(own, host), host);
  }
  for (const host of ["", "cn", "b.test", "x.y.b.test", "x y.b.test", "10.0.0.2", "fe80::2"]) {
    assert.ok(!isValidFor(own, host), host);
  }
});
