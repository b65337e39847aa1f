/** Limits the estimated memory of an account's sessions, subscriptions and wills. A recovery refuses nothing. */
import type { AccountParts } from "./account_parts.ts";

/** Returns why the account cannot hold `bytes` more. */
export function refusalOfMemory({ host, subscriptions, held }: AccountParts, bytes: number): string | undefined {
  const limit = host.accountMemory;
  if (bytes <= 0 || held.sessionBytes + subscriptions.bytes + bytes <= limit) return undefined;
  return `the account's sessions, subscriptions and wills have reached ${Math.round(limit / 2 ** 20)} MB of memory: ` +
    "remove some, or give the server more memory";
}
