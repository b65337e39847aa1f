/** Limits the estimated memory of an account's sessions, subscriptions and wills. */
import type { AccountParts } from "./account_parts.ts";
import type { Session } from "./session.ts";
import type { StateClass } from "../../protocol/memory_budget.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import { memoryOfSubject, ROW_BYTES } from "../../streaming/mod.ts";

const RECEIPT_BYTES = 256;
/** An account's limit counts the most that a session or a subscription takes. The budget counts what they usually take. */
export const USUAL_SHARE = 2 / 3;
/** A queued message has an entry, and with QoS 2 a completion. */
const ENTRY_BYTES = 2 * ROW_BYTES;

/** What ends with its connection counts as a reader's. */
export function classOfSession(expiry: number): StateClass {
  return expiry > 0 ? "addition" : "reader";
}

/** Returns why the account or the server cannot hold `bytes` more. */
export function refusalOfMemory(
  { host, subscriptions, held, memory }: AccountParts,
  bytes: number,
  kind: StateClass,
): string | undefined {
  const limit = host.accountMemory;
  if (bytes <= 0) return undefined;
  if (held.sessionBytes + subscriptions.bytes + bytes <= limit) {
    return memory?.refusalOf(kind, bytes);
  }
  return `the account's sessions, subscriptions and wills have reached ${Math.round(limit / 2 ** 20)} MB of memory: ` +
    "remove some, or give the server more memory";
}

/** Returns the part of its limit that the account uses. */
export function usedShareOf({ host, subscriptions, held }: AccountParts): number {
  return (held.sessionBytes + subscriptions.bytes) / host.accountMemory;
}

/** Returns what the account's broker takes beyond its stream's index. */
export function memoryOfAccount({ subscriptions, held, order, expiry }: AccountParts): number {
  return USUAL_SHARE * (held.sessionBytes + subscriptions.bytes) + RECEIPT_BYTES * held.receipts + order.waitingBytes +
    expiry.memory;
}

/** Returns why the server has no memory for the records of a message. Replacing a retained message takes none. */
export function refusalOfRecords(
  memory: AccountParts["memory"],
  { subject, payload }: MqttMessage,
  entries: number,
  isNewSubject: () => boolean,
): string | undefined {
  if (memory === undefined) return undefined;
  const queued = entries === 0 ? 0 : ENTRY_BYTES * (entries + 1) + (memory.holdsMessages ? payload.length : 0);
  const retained = ROW_BYTES + memoryOfSubject(subject.length) + (memory.holdsMessages ? payload.length : 0);
  if (memory.admitsAtOnce(queued + retained)) return undefined;
  return isNewSubject()
    ? memory.refusalToIndex("addition", queued + retained)
    : memory.refusalToIndex("message", queued);
}

/** Receipts have a limit of their own. Every session may have one, so that others cannot stop its QoS 2 messages. */
export function refusalOfReceipt({ host, held }: AccountParts, { receipts }: Session): string | undefined {
  if (receipts.size === 0 || held.receipts * RECEIPT_BYTES < host.accountMemory) return undefined;
  return `${held.receipts} QoS 2 messages of the account wait for PUBREL: ` +
    "remove the sessions that send none, or give the server more memory";
}

/** A step that has delivered messages waits for their readers as a NATS publisher does. `sent` is the count before the step. */
export function waitForReaders(
  { traffic, memory }: Pick<AccountParts, "traffic" | "memory">,
  sent: number,
): Promise<void> | undefined {
  return traffic.sent === sent ? undefined : memory?.budget.waitForReaders();
}
