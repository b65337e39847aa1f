/**
 * Repeats the STAN acks that an earlier leader may not have sent. They are sent in slices, because there may be a
 * million and clients wait for few of them.
 */
import type { Clock } from "../../ports/clock.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations/operations.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { doInSlices } from "../../ports/time_slices.ts";

/** Messages acknowledged in one step. */
const STEP_MESSAGES = 16;
/** The steps that run at once. Publishers are most likely to be waiting for the newest acks. */
const FIRST_STEPS = 32;

export interface AgainOptions {
  readonly clock: Clock;
  /** Resolves when the replayed publishes have their replies. The remaining acks wait for that. */
  readonly replied: Awaitable<void>;
  /** Whether this server has lost its leadership, which ends the acks. */
  readonly isOver: () => boolean;
}

/** Acknowledges all of `batches`, starting with the last, which is the newest. */
export async function repeatAcks(
  batches: readonly PackedMessages[],
  acknowledge: (messages: PackedMessages) => void,
  { clock, replied, isOver }: AgainOptions,
): Promise<void> {
  let batch = batches.length - 1;
  let left = batches[batch]?.count ?? 0;
  const step = () => {
    if (batch < 0 || isOver()) return false;
    const from = Math.max(0, left - STEP_MESSAGES);
    acknowledge(part(batches[batch]!, from, left));
    left = from;
    if (left === 0) left = batches[--batch]?.count ?? 0;
    return true;
  };
  for (let i = 0; i < FIRST_STEPS; i++) if (!step()) return;
  await replied;
  await doInSlices(step, clock);
}

function part({ bytes, bounds }: PackedMessages, from: number, to: number): PackedMessages {
  return { count: to - from, bytes, bounds: bounds.subarray(from * MARKS, to * MARKS) };
}
