/** Backpressure: slows publishers down while a consumer of their messages, a client or a server, lags. */
import type { Clock } from "../../../ports/clock.ts";
import type { Message } from "../messages/message.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Outbox } from "./outbox.ts";

/** How long a publisher waits for a consumer that reads nothing. */
const STUCK_TIMEOUT: Millis = 2_000;
/** Backpressure begins when a consumer's pending bytes exceed the limit divided by this. */
const BACKPRESSURE_DIVISOR = 64;
/** The lowest threshold for backpressure, unless the limit itself is smaller. */
const BACKPRESSURE_MINIMUM = 262_144;

export interface Consumer {
  readonly closed: boolean;
  readonly outbox: Outbox;
  /** The start time of the write that publishers last waited for in vain; 0 if they never did. */
  stuckWrite: number;
  /** Whether further large messages must stay in their publishers' sockets. Only a connection to a server has it. */
  readonly isCrowded?: boolean;
}

/**
 * Marks the publisher as congested if this consumer lags. The consumer with the most pending bytes counts, and stuck
 * consumers do not. `maxPending` is the limit of a client.
 */
export function slowDown(consumer: Consumer, message: Message, maxPending: number): void {
  if (consumer.outbox.pending <= backpressureThreshold(maxPending)) return;
  const origin = message.origin as { congested?: Consumer | undefined } | undefined;
  if (origin === undefined || origin === consumer || !("congested" in origin) || isStuck(consumer)) return;
  const other = origin.congested;
  if (other === undefined || other.outbox.pending < consumer.outbox.pending) origin.congested = consumer;
}

/** Whether a publisher should wait for this consumer. */
export function isFarBehind(consumer: Consumer, maxPending: number): boolean {
  return !consumer.closed && consumer.outbox.pending > backpressureThreshold(maxPending) && !isStuck(consumer);
}

/** Resolves when the consumer has caught up, has closed, or has turned out to be stuck. */
export async function caughtUp(consumer: Consumer, clock: Clock, maxPending: number): Promise<void> {
  if (consumer.closed || isStuck(consumer)) return;
  const before = consumer.outbox.writingSince;
  await new Promise<void>((resolve) => {
    const check = () => {
      if (consumer.outbox.writingSince === before) consumer.stuckWrite = before;
      resolve();
    };
    // If this process was paused, the writes that completed meanwhile must be seen first.
    const cancel = clock.wakeAt(clock.now() + STUCK_TIMEOUT, () => clock.soon(check));
    void consumer.outbox.drained(backpressureThreshold(maxPending)).then(() => {
      cancel();
      resolve();
    });
  });
}

/** As {@link caughtUp}, and waits for as long as the consumer is crowded and keeps reading. */
export async function uncrowded(consumer: Consumer, clock: Clock, maxPending: number): Promise<void> {
  while (consumer.isCrowded && isFarBehind(consumer, maxPending)) await caughtUp(consumer, clock, maxPending);
}

/** Resolves with `ready`, or after `timeout`. The default is the longest time that a publisher waits. */
export function readyInTime(ready: Promise<void>, clock: Clock, timeout: Millis = STUCK_TIMEOUT): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.wakeAt(clock.now() + timeout, resolve);
    void ready.then(() => {
      cancel();
      resolve();
    });
  });
}

/** Whether the consumer has read nothing since publishers last waited for it. */
function isStuck(consumer: Consumer): boolean {
  return consumer.stuckWrite !== 0 && consumer.stuckWrite === consumer.outbox.writingSince;
}

/** Returns the pending bytes at which backpressure begins. */
function backpressureThreshold(maxPending: number): number {
  return Math.max(maxPending / BACKPRESSURE_DIVISOR, Math.min(BACKPRESSURE_MINIMUM, maxPending / 2));
}
