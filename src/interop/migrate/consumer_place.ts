/** Maps a durable's position to a consumer's. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { ConsumerPlan } from "./plan.ts";

/** A durable's last delivered sequence and its unacknowledged sequences, ascending. */
export interface Place {
  readonly lastSent: Sequence;
  readonly pending: readonly Sequence[];
}

const NANOS_PER_MILLI = 1_000_000;
/** The description of a finished consumer. Creating one takes several steps. */
const READY = "Durable of NATS Streaming";
const UNREADY = "Durable of NATS Streaming, on its way: do not use it yet";
/** The ack wait while already acknowledged messages are acknowledged again. */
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

/** Returns the consumer's start sequence: everything earlier is acknowledged. `first`: the stream's first sequence. */
export function startOf({ lastSent, pending }: Place, first: Sequence): Sequence {
  return pending.find((sequence) => sequence >= first) ?? lastSent + 1;
}

export function settingsMeanwhile(maxAckPending: number): Settings {
  const limits = { ack_wait: WAIT_MEANWHILE * NANOS_PER_MILLI, max_ack_pending: maxAckPending };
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
