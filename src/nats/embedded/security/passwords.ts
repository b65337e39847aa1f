/** Compares passwords and tokens with what is configured, plain or hashed. */
import type { Awaitable } from "../../../protocol/units.ts";
import { isHash } from "../../../protocol/accounts/password_hashes.ts";

/** Whether `given` matches the configured secret. A hash is compared asynchronously, and never matches its own text. */
export function samePassword<Result>(
  configured: string,
  given: string,
  hasher: { compare(password: string, hash: string, bytes?: Uint8Array): Promise<Result> },
  bytes?: Uint8Array,
): Awaitable<boolean | Result> {
  return isHash(configured) ? hasher.compare(given, configured, bytes) : equal(configured, given);
}

/** Compares in constant time. */
function equal(a: string, b: string): boolean {
  let difference = a.length ^ b.length;
  for (let i = 0; i < b.length; i++) difference |= b.charCodeAt(i) ^ a.charCodeAt(i % Math.max(a.length, 1));
  return difference === 0;
}
