/**
 * What a standalone server stores about a consumer's pending messages beyond their sequences: the consumer sequence and
 * the ack deadline of each, and the ack floor. With it a restart neither redelivers early nor moves the ack floor.
 *
 * The record is written when the consumer has become idle, and at shutdown. After a crash, a message that was delivered
 * since then waits for a whole ack wait.
 */
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../protocol/units.ts";
import type { PinnedAckFloor } from "./consumer_position.ts";
import type { Context } from "./context.ts";
import type { Consumer, QueueGroup } from "./state.ts";

export interface AckState {
  readonly floor?: PinnedAckFloor;
  /** Wall time. A start whose clock is behind it counts no downtime. Absent before release 1.7.0. */
  readonly writtenAt?: Millis;
  /** `dueAt` is wall time. The redelivery count tells whether the message was delivered again since. */
  readonly pending: readonly (readonly [sequence: Sequence, number: number, redeliveries: number, dueAt: Millis])[];
}

/** The most pending messages that one record describes. */
const PENDING_MAX = 10_000;

export function ackStateKey({ name }: Pick<QueueGroup, "name">): string {
  return `acks/${name}`;
}

/** Stores the record if it is out of date, and if the consumer was idle since the previous call or `isFinal` is set. */
export function checkpointAckState(context: Context, consumer: Consumer, time: ClockReading, isFinal: boolean): void {
  const { dispatch, sub, group, numbers, ackFloor } = consumer;
  const mustStore = dispatch.ackState === "idle" || (isFinal && dispatch.ackState === "changed");
  if (dispatch.ackState === "changed") dispatch.ackState = "idle";
  if (!mustStore || consumer.storedAckState !== undefined) return;
  dispatch.ackState = "stored";
  const offset = millisFromNanos(time.wall) - time.now;
  const pending = sub.pending.entries().take(PENDING_MAX).map(([sequence, deadline]) =>
    [
      sequence,
      numbers.get(sequence) ?? 0,
      group.redeliveries.get(sequence) ?? 0,
      Math.round(deadline + offset),
    ] as const
  );
  const writtenAt = sub.pending.size === 0 ? {} : { writtenAt: Math.floor(millisFromNanos(time.wall)) };
  storeAckState(context, consumer, { ...(ackFloor && { floor: ackFloor }), ...writtenAt, pending: [...pending] });
}

export function storeAckState(context: Context, { sub, group }: Consumer, state: AckState): void {
  context.emit({ kind: "metadata", channel: sub.channel.name, key: ackStateKey(group), text: JSON.stringify(state) });
}

/** The monotonic and the wall clock at one instant. */
export interface ClockReading {
  readonly now: Millis;
  readonly wall: Nanos;
}

/** The deadlines that the stored record still gives for the pending messages, in monotonic time. */
export function storedDeadlines(
  { storedAckState, group }: Consumer,
  { now, wall }: ClockReading,
): Map<Sequence, Millis> {
  const deadlines = new Map<Sequence, Millis>();
  const time = Math.max(millisFromNanos(wall), storedAckState?.writtenAt ?? 0);
  for (const [sequence, , redeliveries, dueAt] of storedAckState?.pending ?? []) {
    if (redeliveries !== (group.redeliveries.get(sequence) ?? 0)) continue;
    deadlines.set(sequence, now + dueAt - time);
  }
  return deadlines;
}

/** Replaces the estimated consumer sequences of the pending messages with the stored ones. */
export function applyStoredNumbers(consumer: Consumer): void {
  const { storedAckState, sub, numbers } = consumer;
  if (storedAckState === undefined) return;
  consumer.ackFloor = storedAckState.floor;
  for (const [sequence, number] of storedAckState.pending) {
    if (number > 0 && sub.pending.has(sequence)) numbers.set(sequence, number);
  }
}
