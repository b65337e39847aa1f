import assert from "node:assert/strict";
import {
  alternativeNames,
  authorityFlag,
  dnsName,
  element,
  extension,
  type Fields,
  identifier,
  made,
  publicKeyNamed,
  sequence,
} from "../../../../tests/support/made_certificates.ts";
import type { Certificate } from "./certificate.ts";
import { Tag } from "./der.ts";
import { findPath, type PathRequest } from "./paths.ts";

const authority = (name: string, fields: Fields = {}, ...more: Uint8Array[]) =>
  made(name, { extensions: [authorityFlag(), ...more], ...fields });
const root = authority("root");
const middle = authority("middle", { issuer: "root" });
const own = made("own", { issuer: "middle", extensions: [alternativeNames(dnsName("a.test"))] });

function found(changes: Partial<PathRequest>) {
  return findPath({ own, presented: [middle], trusted: [root], role: "client", now: 0, ...changes });
}

function codeOf(changes: Partial<PathRequest>): string {
  const result = found(changes);
  return "code" in result ? result.code : "valid";
}

Deno.test("the shortest valid path is found, past a forged or unfit issuer of the same name", () => {
  const others = [authority("middle", { issuer: "root", signer: "other" }), made("middle", { issuer: "root" })];
  assert.deepEqual(found({ presented: [...others, root, middle] }), [own, middle, root]);
  assert.deepEqual(found({ trusted: [root, middle] }), [own, middle]);
  assert.deepEqual(found({ trusted: [own] }), [own]);
  assert.deepEqual(found({ presented: others.slice(0, 1), trusted: [root, made("own")] }), {
    code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
    reason: `no trusted authority has signed the client's certificate "CN=own"`,
  });
});

Deno.test("only an authority issues certificates, within its limits", () => {
  const constraint = (tag: number) => extension(30, sequence(element(tag, sequence(dnsName("a.test")))));
  const purpose = (dotted: string) => extension(37, sequence(identifier(dotted)));
  const cases: [Uint8Array[], string][] = [
    [[], "INVALID_CA"],
    [[extension(19, sequence())], "INVALID_CA"],
    [[authorityFlag(), extension(15, element(Tag.bits, [0, 0x80]))], "INVALID_CA"],
    [[authorityFlag(1), extension(15, element(Tag.bits, [0, 4]))], "valid"],
    [[authorityFlag(), constraint(0xa0)], "valid"],
    [[authorityFlag(), constraint(0xa1)], "CERT_REJECTED"],
    [[authorityFlag(), extension(99, sequence(), true)], "CERT_REJECTED"],
    [[authorityFlag(), purpose("1.3.6.1.5.5.7.3.1")], "INVALID_PURPOSE"],
    [[authorityFlag(), purpose("1.3.6.1.5.5.7.3.2")], "valid"],
    [[authorityFlag(), purpose("2.5.29.37.0")], "valid"],
  ];
  for (const [extensions, code] of cases) {
    assert.equal(codeOf({ presented: [made("middle", { issuer: "root", extensions })] }), code);
    assert.equal(codeOf({ trusted: [made("root", { extensions })] }), code);
  }
  assert.deepEqual(found({ trusted: [made("root", { extensions: [authorityFlag(0)] })] }), {
    code: "PATH_LENGTH_EXCEEDED",
    reason: `the authority "CN=root" of the client's certificate "CN=own" allows only 0 intermediate authorities`,
  });
  const demanding = authority("middle", { issuer: "root" }, extension(36, sequence(element(0x80, [0]))));
  assert.deepEqual(found({ presented: [demanding] }), {
    code: "CERT_REJECTED",
    reason: `the client's certificate "CN=own" lacks a policy that its authority demands`,
  });
});

Deno.test("an authority of version 1 counts only if it is trusted", () => {
  const old = [made("middle", { issuer: "root", version: 1 })];
  assert.equal(codeOf({ trusted: old }), "valid");
  assert.equal(codeOf({ presented: old }), "UNABLE_TO_VERIFY_LEAF_SIGNATURE");
});

Deno.test("a certificate is valid from its first to its last instant, and needs an accepted algorithm", () => {
  const validity = ["700101000001Z", "700101000002Z"].map((text) => element(Tag.utcTime, text));
  const brief = made("own", { issuer: "root", validity });
  assert.deepEqual([999, 1_000, 2_000, 2_001].map((now) => codeOf({ own: brief, now })), [
    "CERT_NOT_YET_VALID",
    "valid",
    "valid",
    "CERT_HAS_EXPIRED",
  ]);
  const signedWith = (algorithm: Uint8Array) => codeOf({ own: made("own", { issuer: "root", algorithm }) });
  assert.equal(signedWith(sequence(identifier("1.2.840.113549.1.1.5"))), "CERT_SIGNATURE_FAILURE");
  assert.equal(signedWith(sequence()), "CERT_SIGNATURE_FAILURE");
  assert.equal(signedWith(sequence(identifier("1.2.840.10045.4.3.2"))), "UNABLE_TO_VERIFY_LEAF_SIGNATURE");
});

Deno.test("a search tries 100 issuers, and first the one whose key identifier is named", () => {
  const namesake = authority("root", { publicKey: publicKeyNamed("other") }, extension(14, element(Tag.octets, "x")));
  const after = (count: number, last: Certificate) => [...new Array<Certificate>(count).fill(namesake), last];
  const named = authority("root", {}, extension(14, element(Tag.octets, "id")));
  const naming = made("own", { issuer: "root", extensions: [extension(35, sequence(element(0x80, "id")))] });
  assert.deepEqual(
    [after(99, root), after(100, root), after(100, named)].map((trusted) => codeOf({ own: naming, trusted })),
    ["valid", "UNABLE_TO_VERIFY_LEAF_SIGNATURE", "valid"],
  );
});

Deno.test("a path repeats no entity, but may repeat a name with another key", () => {
  const renewed = authority("root", { publicKey: publicKeyNamed("new") });
  const issued = made("own", { issuer: "root", signer: "new" });
  assert.deepEqual(found({ own: issued, presented: [renewed] }), [issued, renewed, root]);
  assert.equal(codeOf({ own: made("root") }), "UNABLE_TO_VERIFY_LEAF_SIGNATURE");
  const loops = new Array<Certificate>(5).fill(authority("middle"));
  const chain = [["middle", "upper"], ["upper", "top"], ["top", "root"]] as const;
  assert.equal(
    codeOf({ presented: [...loops, ...chain.map(([name, issuer]) => authority(name, { issuer }))] }),
    "valid",
  );
});
