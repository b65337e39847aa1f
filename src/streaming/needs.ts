/**
 * Streams whose messages stay only until their consumers have done with them: work queues, where one has to, and those that
 * keep what consumers are interested in, where all that want a message have to. Who has done with what is known to the leader;
 * it has removals agreed upon.
 */
import type { SettleMessages } from "../protocol/operations.ts";
import type { Outcome } from "../protocol/outcomes.ts";
import { refused } from "../protocol/outcomes.ts";
import { Text } from "../protocol/errors.ts";
import type { ByteRun } from "../protocol/bytes.ts";
import { sequencesIn } from "../protocol/sequence_runs.ts";
import type { Sequence } from "../protocol/units.ts";
import type { Context } from "./context.ts";
import { trim } from "./gathering.ts";
import { consumersMatching, selectionOf } from "./selection.ts";
import type { Channel, Consumer, Stream } from "./state.ts";
import type { Subject } from "./subject.ts";

/** Whether messages go when nobody needs them any more. */
export function keepsNeeded({ stream }: Channel): boolean {
  return stream?.index !== undefined && stream.config.retention !== "limits";
}

/** Whether any consumer will want messages of this subject. */
export function isOfInterest(channel: Channel, subject: ByteRun): boolean {
  if (channel.stream!.config.retention !== "interest") return true;
  return consumersMatching(channel, subject).some(({ config }) => config.direct !== true);
}

/** Those of these messages that may go; without `candidates` of all. */
export function unneeded(channel: Channel, candidates?: Iterable<Sequence>): Sequence[] {
  const { index } = channel.stream!;
  const gone: Sequence[] = [];
  if (candidates === undefined) {
    index!.visit(0, (sequence, subject) => {
      if (!isNeeded(channel, sequence, subject)) gone.push(sequence);
      return true;
    });
    return gone;
  }
  for (const sequence of candidates) {
    const subject = index!.subjectAt(sequence);
    if (subject !== undefined && !isNeeded(channel, sequence, subject)) gone.push(sequence);
  }
  return gone.sort((a, b) => a - b);
}

function isNeeded(channel: Channel, sequence: Sequence, subject: Subject): boolean {
  const { stream } = channel;
  if (stream!.spared.has(sequence)) return true;
  const takers = consumersMatching(channel, subject.bytes).filter((each) =>
    each.config.direct !== true && selectionOf(each)!.takes(sequence, subject)
  );
  if (stream!.config.retention === "workqueue") {
    // A consumer has not processed the messages before its start.
    return !takers.some((each) => sequence >= (each.config.opt_start_seq ?? 0) && isDoneBy(each, sequence));
  }
  return !takers.every((each) => isDoneBy(each, sequence));
}

function isDoneBy({ group, outlet }: Consumer, sequence: Sequence): boolean {
  return sequence <= group.lastSent && !outlet.pending.has(sequence);
}

/** Removes what nobody needs, and marks what stays though nobody gets it any more. */
export function settleMessages(context: Context, operation: SettleMessages): Outcome {
  const channel = context.state.channels.get(operation.channel);
  const { index, spared } = channel?.stream ?? {};
  if (index === undefined || channel!.incarnation !== operation.incarnation) return refused(Text.unknownChannel);
  for (const sequence of sequencesIn(operation.removed)) {
    index.remove(sequence);
    index.ending.delete(sequence);
    spared!.delete(sequence);
  }
  for (const sequence of sequencesIn(operation.spared)) spared!.add(sequence);
  trim(context, channel!);
  for (const sequence of spared!) if (sequence < channel!.expiredBefore) spared!.delete(sequence);
  if (operation.spared.length > 0) noteSpared(context, channel!);
  return { kind: "done" };
}

/** Under which key a channel's store keeps what is spared. */
const SPARED_KEY = "spared";

function noteSpared(context: Context, { name, stream }: Channel): void {
  context.emit({ kind: "note", channel: name, key: SPARED_KEY, text: [...stream!.spared].join(" ") });
}

/** Under which key a channel's store keeps what is gone. */
const GONE_KEY = "gone";

/**
 * A consumer is new: it must not get what others had done with before, which the store may have yet. What is settled later is
 * told by the consumers' positions.
 */
export function noteGone(context: Context, channel: Channel): void {
  const { name, last, stream } = channel;
  const runs: Sequence[] = [];
  let next = Math.max(1, channel.expiredBefore);
  const passTo = (sequence: Sequence) => {
    if (next < sequence) runs.push(next, sequence - 1);
    next = sequence + 1;
    return true;
  };
  stream!.index!.visit(next, passTo);
  passTo(last + 1);
  stream!.gone = runs;
  context.emit({ kind: "note", channel: name, key: GONE_KEY, text: runs.join(" ") });
}

/** Takes in what notes tell. */
export function restoreNeeds(stream: Stream, notes: ReadonlyMap<string, string>): void {
  const numbersAt = (key: string) => (notes.get(key) ?? "").split(" ").filter((text) => text !== "").map(Number);
  for (const sequence of numbersAt(SPARED_KEY)) stream.spared.add(sequence);
  stream.gone = numbersAt(GONE_KEY);
}
