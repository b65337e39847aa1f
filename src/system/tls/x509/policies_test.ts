import assert from "node:assert/strict";
import type { Certificate } from "./certificate.ts";
import { hasValidPolicies } from "./policies.ts";

const ANY = "2.5.29.32.0";
const strict = { requireExplicitPolicy: 0 };
const selfIssued = { issuer: "same", subject: "same" };
const of = (...policies: string[]) => ({ policies });
const mapping = { ...of("a"), policyMappings: [["a", "b"]] } as const;

/** Each path begins below the trusted authority, and ends with the peer's certificate. */
const CASES: readonly [rule: string, isValid: boolean, ...path: Partial<Certificate>[]][] = [
  ["no policy is needed unless one is demanded", true, of("a"), {}],
  ["a demanded policy is missing", false, { ...strict, ...of("a") }, {}],
  ["the peer demands one itself", false, strict],
  ["the same policy throughout", true, { ...strict, ...of("a") }, of("a")],
  ["another policy than the issuer's", false, { ...strict, ...of("a") }, of("b")],
  ["the issuer allows any", true, { ...strict, ...of(ANY) }, of("b")],
  ["the peer takes any", true, { ...strict, ...of("a") }, of(ANY)],
  ["the demand begins below the path", true, { requireExplicitPolicy: 2 }, {}],
  ["the demand begins at the peer", false, { requireExplicitPolicy: 2 }, {}, {}],
  ["a self-issued authority is not counted", true, { requireExplicitPolicy: 2 }, selfIssued, {}],
  ["any policy is inhibited", false, { ...strict, ...of("a"), inhibitAnyPolicy: 0 }, of(ANY)],
  ["also for a self-issued peer", false, { ...strict, ...of("a"), inhibitAnyPolicy: 0 }, { ...selfIssued, ...of(ANY) }],
  ["not for a self-issued authority", true, { ...strict, ...of("a"), inhibitAnyPolicy: 0 }, {
    ...selfIssued,
    ...of(ANY),
  }, of("a")],
  ["any policy is inhibited later", true, { ...strict, ...of("a"), inhibitAnyPolicy: 1 }, of(ANY)],
  ["that inhibition is reached", false, { ...strict, ...of("a"), inhibitAnyPolicy: 1 }, of("a"), of(ANY)],
  ["a mapped policy", true, { ...strict, ...mapping }, of("b")],
  ["a mapping replaces its policy", false, { ...strict, ...mapping }, of("a")],
  ["mapping is inhibited", false, { ...strict, ...of("a"), inhibitPolicyMapping: 0 }, mapping, of("b")],
  ["mapping is inhibited later", true, { ...strict, ...of("a"), inhibitPolicyMapping: 1 }, mapping, of("b")],
  ["any policy cannot be mapped", false, { ...of("a"), policyMappings: [["a", ANY]] }, {}],
  ["mappings without policies do not count", true, { policyMappings: [["a", ANY]] }, {}],
];

Deno.test("policies are valid as in RFC 5280, whatever the trusted authority states", () => {
  for (const [rule, isValid, ...below] of CASES) {
    const path = [strict, ...below].map((each, i) => ({ issuer: `${i}`, subject: `${i + 1}`, ...each } as Certificate));
    assert.equal(hasValidPolicies(path.reverse()), isValid, rule);
  }
});
