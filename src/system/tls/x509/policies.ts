/** Certificate policies (RFC 5280, section 6.1). Any policy is acceptable, so only an authority can demand one. */
import type { Certificate } from "./certificate.ts";

const ANY = "2.5.29.32.0";

/** `path` begins with the peer's certificate. The policies of its last one, the trusted authority, do not count. */
export function hasValidPolicies(path: readonly Certificate[]): boolean {
  const below = path.slice(0, -1).reverse();
  // How many more certificates may lack a policy, name any policy, and map policies.
  let unnamed = path.length, anyPolicy = path.length, mapping = path.length;
  let expected: ReadonlySet<string> = new Set([ANY]);
  for (const certificate of below) {
    const { policies = [], policyMappings = [] } = certificate;
    const isLast = certificate === path[0];
    const isCounted = isLast || certificate.issuer !== certificate.subject;
    const valid = new Set(policies.filter((policy) => policy !== ANY && (expected.has(policy) || expected.has(ANY))));
    if (policies.includes(ANY) && (anyPolicy > 0 || !isCounted)) expected.forEach((policy) => valid.add(policy));
    if (isLast) return valid.size > 0 || unnamed > 1 && certificate.requireExplicitPolicy !== 0;
    if (policies.length > 0 && policyMappings.flat().includes(ANY)) return false;
    const mapped = policyMappings.filter(([from]) => mapping > 0 && (valid.has(from) || valid.has(ANY)));
    for (const [from] of policyMappings) valid.delete(from);
    expected = new Set([...valid, ...mapped.map(([, to]) => to)]);
    const step = isCounted ? 1 : 0;
    unnamed = Math.min(unnamed - step, certificate.requireExplicitPolicy ?? Infinity);
    anyPolicy = Math.min(anyPolicy - step, certificate.inhibitAnyPolicy ?? Infinity);
    mapping = Math.min(mapping - step, certificate.inhibitPolicyMapping ?? Infinity);
  }
  return true;
}
