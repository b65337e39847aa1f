/** Limits the estimated memory of an account's sessions, subscriptions and wills. A recovery refuses nothing. */
import type { AccountParts } from "./account_parts.ts";
import type { Session } from "./session.ts";

const RECEIPT_BYTES = 256;

/** Returns why the account cannot hold `bytes` more. */
export function refusalOfMemory({ host, subscriptions, held }: AccountParts, bytes: number): string | undefined {
  const limit = host.accountMemory;
  if (bytes <= 0 || held.sessionBytes + subscriptions.bytes + bytes <= limit) return undefined;
  return `the account's sessions, subscriptions and wills have reached ${Math.round(limit / 2 ** 20)} MB of memory: ` +
    "remove some, or give the server more memory";
}

/** Receipts have a limit of their own. Every session may have one, so that others cannot stop its QoS 2 messages. */
export function refusalOfReceipt({ host, held }: AccountParts, { receipts }: Session): string | undefined {
  if (receipts.size === 0 || held.receipts * RECEIPT_BYTES < host.accountMemory) return undefined;
  return `${held.receipts} QoS 2 messages of the account wait for PUBREL: ` +
    "remove the sessions that send none, or give the server more memory";
}
