/** The memory of an account's broker. Its holders are the account's sessions, its retained messages, and each queue. */
import type { AccountParts } from "./account_parts.ts";
import type { Session } from "./session.ts";
import type { StateMemory } from "../../protocol/memory_budget.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import { memoryOfSubject, ROW_BYTES } from "../../streaming/mod.ts";
import type { MemoryAdmission } from "../memory/mod.ts";
import type { Queue } from "./queue.ts";
import { STREAM_NAME } from "./records.ts";
import type { Retained } from "./retained.ts";
import type { SessionLog } from "./session_log.ts";

const RECEIPT_BYTES = 256;
/** An account's limit counts the most that a session or a subscription takes. The budget counts what they usually take. */
export const USUAL_SHARE = 2 / 3;
/** A queued message has an entry, and with QoS 2 a completion. */
const ENTRY_BYTES = 2 * ROW_BYTES;
/** A session is charged a usual subscription and this many entries from its creation on. */
const FIRST_SUBSCRIPTION_BYTES = 3_000, ENTRIES_MIN = 16;

/** The minimums of a new session, which are admitted with it. */
export function minimumsOfSession(memory: MemoryAdmission): number {
  return FIRST_SUBSCRIPTION_BYTES + minimumOfQueue(memory);
}

/** Returns what a session is charged already for its next subscription. */
export function chargedSubscriptionOf({ subscriptions }: Session): number {
  return subscriptions.size === 0 ? FIRST_SUBSCRIPTION_BYTES : 0;
}

/** Returns why the account or the server cannot hold `bytes` more. `charged` is what they add to the account's charge. */
export function refusalOfMemory(parts: AccountParts, bytes: number, charged: number): string | undefined {
  const { host: { accountMemory: limit }, subscriptions, held, memory } = parts;
  if (bytes <= 0) return undefined;
  if (held.sessionBytes + subscriptions.bytes + bytes <= limit) {
    const describe = () => "the account's MQTT sessions";
    return memory.refusalOf({ key: held, minimum: 0, measure: () => memoryOfAccount(parts), describe }, charged);
  }
  return `the account's sessions, subscriptions and wills have reached ${Math.round(limit / 2 ** 20)} MB of memory: ` +
    "remove some, or give the server more memory";
}

/** Returns the part of its limit that the account uses. */
export function usedShareOf({ host, subscriptions, held }: AccountParts): number {
  return (held.sessionBytes + subscriptions.bytes) / host.accountMemory;
}

/** Returns what the account's broker takes beyond its stream's index. */
function memoryOfAccount({ subscriptions, held, order, expiry }: AccountParts): number {
  return USUAL_SHARE * (held.sessionBytes + subscriptions.bytes) + RECEIPT_BYTES * held.receipts + order.waitingBytes +
    expiry.memory;
}

/** Adds the account's memory to `sums`, and returns what its sessions have not used of their minimums. */
export function countAccount(parts: AccountParts, sessions: Iterable<Session>, sums: StateMemory): number {
  const { memory, machine, log } = parts;
  const uncommitted = log.next - 1 - (machine.state.streams.get(STREAM_NAME)?.last ?? Infinity);
  sums.sessions += memoryOfAccount(parts);
  sums.indexes += memory.copies * ROW_BYTES * Math.max(0, uncommitted);
  let unused = 0;
  for (const session of sessions) {
    unused += USUAL_SHARE * chargedSubscriptionOf(session);
    unused += Math.max(0, minimumOfQueue(memory) - memoryOfQueue(memory, session.queue));
  }
  return unused;
}

function minimumOfQueue({ copies }: MemoryAdmission): number {
  return copies * ENTRY_BYTES * ENTRIES_MIN;
}

function memoryOfQueue({ copies, holdsMessages }: MemoryAdmission, { count, bytes }: Queue): number {
  return copies * ENTRY_BYTES * count + (holdsMessages ? bytes : 0);
}

/** Admits the message's entries in this many queues, unless the limit is near. {@link admitsEntry} must then decide for each. */
export function admitsEntriesAtOnce(memory: MemoryAdmission, { payload }: MqttMessage, count: number): boolean {
  return memory.admitsAtOnce(ENTRY_BYTES * count + (memory.holdsMessages ? payload.length : 0));
}

export function admitsEntry(memory: MemoryAdmission, queue: Queue, { payload }: MqttMessage): boolean {
  const measure = () => memoryOfQueue(memory, queue);
  const holder = { minimum: minimumOfQueue(memory), measure, describe: () => "a session's queue" };
  return memory.admits(holder, memory.copies * ENTRY_BYTES + (memory.holdsMessages ? payload.length : 0));
}

/** Returns why the server has no memory for a new retained topic. Nearly all subjects of the stream are retained topics. */
export function refusalOfTopic(
  memory: MemoryAdmission,
  { index }: SessionLog,
  retained: Retained,
  { subject, payload }: MqttMessage,
): string | undefined {
  const { copies, holdsMessages } = memory;
  const measure = () => copies * (index.table.memory + ROW_BYTES * retained.count) + (holdsMessages ? index.bytes : 0);
  const holder = { key: retained, minimum: 0, measure, describe: () => "the account's retained messages" };
  const bytes = copies * (ROW_BYTES + memoryOfSubject(subject.length)) + (holdsMessages ? payload.length : 0);
  return memory.refusalOf(holder, bytes);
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
  return traffic.sent === sent ? undefined : memory.output.pause;
}
