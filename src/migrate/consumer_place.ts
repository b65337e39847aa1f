/** Where a durable stands, as JetStream keeps it. */
import type { Millis, Sequence } from "../protocol/units.ts";
import type { ConsumerPlan } from "./plan.ts";

/** What a durable was sent, and what of that it has not acknowledged, ascending. */
export interface Place {
  readonly lastSent: Sequence;
  readonly pending: readonly Sequence[];
}

const NANOS_PER_MILLI = 1_000_000;
/** A consumer that has everything it needs says so, as it takes several steps to make it. */
const READY = "Durable of NATS Streaming";
const UNREADY = "Durable of NATS Streaming, on its way: do not use it yet";
/** While messages are acknowledged one by one that were before. */
const WAIT_MEANWHILE: Millis = 3_600_000;

export interface Settings {
  readonly description: string;
  readonly ack_wait: number;
  readonly max_ack_pending: number;
  readonly headers_only: boolean;
}

export function isReady(description: string | undefined): boolean {
  return description === READY;
}

/** Where a consumer has to begin: what is older is done with. `first`: the stream's first message. */
export function startOf({ lastSent, pending }: Place, first: Sequence): Sequence {
  return pending.find((sequence) => sequence >= first) ?? lastSent + 1;
}

export function settingsMeanwhile(room: number): Settings {
  const limits = { ack_wait: WAIT_MEANWHILE * NANOS_PER_MILLI, max_ack_pending: room };
  return { description: UNREADY, ...limits, headers_only: true };
}

export function finalSettings({ ackWait, maxPending }: ConsumerPlan): Settings {
  return {
    description: READY,
    ack_wait: ackWait * NANOS_PER_MILLI,
    max_ack_pending: maxPending,
    headers_only: false,
  };
}
