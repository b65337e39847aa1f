/** Remembers the STAN requests that any leader executed recently, so that a new leader does not replay them. */
import type { Operation } from "../../protocol/operations.ts";
import type { Millis } from "../../protocol/units.ts";

/** A request is remembered for one to two times this long, which is longer than it is buffered. */
const SPAN: Millis = 5_000;
/** The limit per span. Beyond it everything is forgotten; see {@link RecentRequests.since}. */
const REMEMBERED_MAX = 50_000;

export class RecentRequests {
  /** The executions per key in the current span. */
  #counts = new Map<string, number>();
  #before = new Map<string, number>();
  #begun: Millis = -Infinity;
  /** Executions before this time are unknown. */
  since: Millis = -Infinity;

  /** Records an operation that took effect. */
  record(operation: Operation, now: Millis): void {
    const key = operationKey(operation);
    if (key === undefined) return;
    if (now - this.#begun >= SPAN) {
      this.#before = now - this.#begun < 2 * SPAN ? this.#counts : new Map();
      this.#counts = new Map();
      this.#begun = now;
    }
    if (this.#counts.size >= REMEMBERED_MAX) return this.forget(now);
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
  }

  /** Forgets all executions so far. */
  forget(now: Millis): void {
    this.#counts.clear();
    this.#before.clear();
    this.since = now;
  }

  /** Whether a request with this key was executed. */
  has(key: string): boolean {
    return (this.#counts.get(key) ?? 0) > 0 || (this.#before.get(key) ?? 0) > 0;
  }

  /** As {@link has}, but consumes one execution. */
  take(key: string): boolean {
    for (const counts of [this.#before, this.#counts]) {
      const count = counts.get(key) ?? 0;
      if (count === 0) continue;
      counts.set(key, count - 1);
      return true;
    }
    return false;
  }
}

/** Returns the key of the request that caused an operation, or `undefined` if no such request is buffered. */
function operationKey(operation: Operation): string | undefined {
  switch (operation.kind) {
    case "connect":
      return connectKey(operation.clientId, operation.heartbeatInbox);
    case "disconnect":
      return closeKey(operation.clientId);
    case "subscribe":
      return subscribeKey(operation.clientId, operation.channel, operation.inbox);
    case "unsubscribe":
      return unsubscribeKey(operation.clientId, operation.channel, operation.inbox);
    default:
      return undefined;
  }
}

export function connectKey(clientId: string, heartbeatInbox: string): string {
  return `connect ${clientId} ${heartbeatInbox}`;
}

export function closeKey(clientId: string): string {
  return `close ${clientId}`;
}

export function subscribeKey(clientId: string, channel: string, inbox: string): string {
  return `subscribe ${clientId} ${channel} ${inbox}`;
}

export function unsubscribeKey(clientId: string, channel: string, inbox: string): string {
  return `unsubscribe ${clientId} ${channel} ${inbox}`;
}
