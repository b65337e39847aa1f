/**
 * Keeps an atomic removal of many messages from causing an election. It blocks every node, so the leader has the
 * followers begin when it does, and each node then allows the others as much time again as it has needed itself.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Millis } from "../../protocol/units.ts";

/** The operations that can remove any number of messages in one step. */
const REMOVING: ReadonlySet<Operation["kind"]> = new Set([
  "purge",
  "set stream",
  "delete channel",
  "set consumer",
  "restart consumer",
  "delete consumer",
]);
/** Removing fewer messages takes far less than any timeout. */
const MANY_MESSAGES = 50_000;
/** A shorter block is far from any timeout. */
const LONG: Millis = 100;
/** A longer block is probably a pause of the process, which says nothing about the others. */
const ALLOWANCE_MAX: Millis = 10_000;

export interface LongEntryEvents {
  /** An entry that may take long is about to be applied. */
  beforeLongEntry(): void;
  /** Such an entry has blocked this node for `took`. */
  afterLongEntry(took: Millis): void;
}

export function mayTakeLong(operations: readonly Operation[], replica: { readonly messageCount: number }): boolean {
  return operations.some(({ kind }) => REMOVING.has(kind)) && replica.messageCount >= MANY_MESSAGES;
}

/** Calls `apply`, and times its synchronous part. */
export function applyLongEntry<T>(clock: Clock, events: Partial<LongEntryEvents>, apply: () => T): T {
  events.beforeLongEntry?.();
  const begun = clock.now();
  const result = apply();
  const took = clock.now() - begun;
  if (took >= LONG) events.afterLongEntry?.(Math.min(took, ALLOWANCE_MAX));
  return result;
}
