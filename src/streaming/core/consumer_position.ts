/** A consumer's cursor and ack floor, as clients see them. */
import type { ConsumerConfig } from "../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Consumer, QueueGroup } from "./state.ts";

/** A consumer sequence and a stream sequence up to which every delivery is acknowledged. */
export interface AckFloor {
  readonly number: number;
  readonly sequence: Sequence;
}

/**
 * An ack floor that cannot be derived from the pending messages, because it lies further below the lowest one than the
 * message directly before it. It holds until `lowestPending` is no longer the lowest pending message.
 */
export interface PinnedAckFloor extends AckFloor {
  readonly lowestPending: Sequence;
}

export type ConsumerPosition = Pick<Consumer, "config" | "delivered" | "numbers"> & {
  readonly group: Pick<QueueGroup, "lastSent" | "members" | "placeholder">;
  readonly ackFloor?: PinnedAckFloor | undefined;
  readonly wasReset?: boolean;
  readonly dispatch?: Pick<Consumer["dispatch"], "keys">;
};

/**
 * The sequence after which the consumer's next new message lies. The stored cursor never passes the end of the stream,
 * so a start sequence beyond the end applies here until the first delivery. Mirrors and sources start at the end
 * instead.
 */
export function cursorOf({ config, delivered, group, wasReset }: ConsumerPosition): Sequence {
  const waitsForStart = delivered === 0 && wasReset !== true && config.direct !== true && group.members.length < 2;
  return waitsForStart ? Math.max(group.lastSent, startOf(config) - 1) : group.lastSent;
}

/** The sequence at which the consumer was told to start, by its configuration or by its last reset; 0 if there is none. */
export function startOf({ reset_seq: reset, opt_start_seq: start = 0 }: ConsumerConfig): Sequence {
  return reset ?? start;
}

/** The number of messages that the members of the group have received and not acknowledged. */
export function countPending({ group: { members, placeholder }, dispatch }: ConsumerPosition): number {
  const unsent = dispatch?.keys?.unsent.size ?? 0;
  return members.reduce((sum, { pending }) => sum + pending.size, placeholder?.pending.size ?? 0) - unsent;
}

/** Ack policy `all`: sets the ack floor to a message that is no longer pending, unless an earlier one still is. */
export function pinAckFloor(consumer: Consumer, floor: AckFloor): void {
  const [lowestPending = 0] = consumer.sub.pending.keys();
  if (lowestPending < floor.sequence) return;
  // A new leader or a restored consumer cannot tell that an ack is a repeated one.
  if (consumer.ackFloor?.lowestPending === lowestPending && consumer.ackFloor.sequence > floor.sequence) return;
  consumer.ackFloor = { ...floor, lowestPending };
  consumer.dispatch.ackState = "changed";
}

export function ackFloorOf(consumer: ConsumerPosition): AckFloor {
  const { group: { members, placeholder }, delivered, numbers, ackFloor } = consumer;
  let lowest = Infinity;
  for (const { pending } of placeholder === undefined ? members : [...members, placeholder]) {
    for (const sequence of pending.keys()) if (sequence < lowest) lowest = sequence;
  }
  if (lowest === Infinity) return { number: delivered, sequence: cursorOf(consumer) };
  if (consumer.config.order_by !== undefined) {
    // First deliveries are not in stream order, so any pending message can have the lowest consumer sequence.
    const number = numbers.values().reduce(
      (least, each) => Math.min(least, each - 1),
      delivered - countPending(consumer),
    );
    return { number: Math.max(0, number), sequence: lowest - 1 };
  }
  if (ackFloor?.lowestPending === lowest) return ackFloor;
  const number = numbers.get(lowest) ?? Math.max(1, delivered - countPending(consumer) + 1);
  return { number: number - 1, sequence: lowest - 1 };
}
