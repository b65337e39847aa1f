/** Reads `o.dat`, a consumer's position and its unacknowledged messages. */
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { BinaryFields, CorruptFile } from "./fields.ts";

export interface SequencePair {
  readonly consumer: Sequence;
  readonly stream: Sequence;
}

export interface ConsumerState {
  readonly delivered: SequencePair;
  readonly ackFloor: SequencePair;
  /** Ascending. `consumerSequence` is that of the first delivery, `timestamp` that of the last, to the second. */
  readonly pending: readonly { sequence: Sequence; consumerSequence: Sequence; timestamp: Nanos }[];
  /** Ascending. `count` is the number of deliveries after the first. A message that is not pending used up `max_deliver`. */
  readonly redelivered: readonly { sequence: Sequence; count: number }[];
}

const MAGIC = 0x16;
const VERSION = 2;
const SECOND = 1_000_000_000n;

/** Takes the plain content. Throws CorruptFile. */
export function readConsumerState(content: Uint8Array): ConsumerState {
  const fields = new BinaryFields(content);
  if (fields.version(MAGIC, VERSION) !== VERSION) throw new CorruptFile("its format is older than nats-server 2.2");
  const ackFloor = { consumer: fields.unsigned(), stream: fields.unsigned() };
  const delivered = { consumer: fields.unsigned(), stream: fields.unsigned() };
  const above = (floor: Sequence): Sequence => {
    const sequence = floor + fields.difference();
    if (!Number.isSafeInteger(sequence) || sequence < 0) throw new CorruptFile("a sequence is out of range");
    return sequence;
  };
  const pending: ConsumerState["pending"][number][] = [];
  const count = fields.unsigned();
  const baseTime = count > 0 ? fields.signed() : 0n;
  for (let i = 0; i < count; i++) {
    const sequence = above(ackFloor.stream);
    // A consumer sequence that was never set is 0, which wraps around below the floor.
    const consumerSequence = above(ackFloor.consumer);
    pending.push({ sequence, consumerSequence, timestamp: (baseTime - fields.signed()) * SECOND });
  }
  const redelivered: ConsumerState["redelivered"][number][] = [];
  for (let left = fields.unsigned(); left > 0; left--) {
    const entry = { sequence: above(ackFloor.stream), count: fields.unsigned() };
    if (entry.sequence !== ackFloor.stream && entry.count > 0) redelivered.push(entry);
  }
  const ascending = (a: { sequence: Sequence }, b: { sequence: Sequence }) => a.sequence - b.sequence;
  return { delivered, ackFloor, pending: pending.sort(ascending), redelivered: redelivered.sort(ascending) };
}
