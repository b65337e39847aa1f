/**
 * The first phase of a publish to a stream: see `Machine.stage`. Every node checks the preconditions of each message in
 * log order, before it is stored, and has the same result.
 */
import { MILLISECOND } from "../../protocol/jetstream/core.ts";
import { messageKind, type PackedMessages, type Publish } from "../../protocol/operations/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Context, StagedPublish, StoredMessages, Stream } from "../core/mod.ts";
import { stageAtomicBatch } from "./atomic_batches.ts";
import { forgetRemovedCounters } from "./counters.ts";
import { fastBatchReplyAt, stageFastBatchStep } from "./fast_batches.ts";
import { copiedAt } from "./mirror_positions.ts";
import { scheduleFiredBy } from "./schedules.ts";
import { messageAt } from "./staged_message.ts";
import { Staging } from "./staging.ts";
import { idCutoffOf } from "./time_marks.ts";

/** Stages a publish whose first message would get the sequence after `last`, and returns the messages to store. */
export function stage(context: Context, publish: Publish, last: Sequence): StoredMessages {
  const channel = context.state.channels.get(publish.channel);
  if (channel?.stream === undefined) return publish.messages;
  const { stream } = channel;
  const { messages, time } = publish;
  if (stream.staged === 0) beginStaging(stream);
  const now = Number(time / BigInt(MILLISECOND));
  const staging = new Staging(channel, messages, last, now, idCutoffOf(context.state, channel, publish));
  const stageAll = () => {
    for (let i = 0; i < messages.count;) i += stageNext(staging, messages, i);
  };
  if (stream.index === undefined) stageAll();
  else stream.index.inBatch(stageAll);
  stream.staged++;
  const stagedPublish = staging.end();
  context.stagedPublishes.set(publish, stagedPublish);
  return stagedPublish.stored;
}

function beginStaging(stream: Stream): void {
  forgetRemovedCounters(stream);
  if (stream.index === undefined) return;
  const { first, size, bytes, subjectCount } = stream.index;
  stream.unstagedTotals = { first, size, bytes, subjectCount };
}

/** Stages message `i`, or the atomic batch that begins with it. Returns the number of messages that it has staged. */
function stageNext(staging: Staging, messages: PackedMessages, i: number): number {
  const { stream } = staging;
  if (messageKind(messages, i) === "copy" && stageCopy(staging, messages, i)) return 1;
  const message = messageAt(staging, messages, i);
  const reply = fastBatchReplyAt(stream, messages, i);
  if (reply !== undefined) stageFastBatchStep(staging, message, reply);
  else if (message.conditions.batch !== undefined && stream.config.allow_atomic === true) {
    return stageAtomicBatch(staging, messages, message);
  } else staging.skip(i, staging.take(message));
  return 1;
}

/** Stages a scheduled, mirrored, sourced or restored message. Returns false if the stream takes it as a publish. */
function stageCopy(staging: Staging, messages: PackedMessages, i: number): boolean {
  const schedule = scheduleFiredBy(messages, i);
  const copied = schedule !== undefined || staging.stream.index === undefined ? undefined : copiedAt(messages, i);
  if (schedule !== undefined) staging.skip(i, staging.fire(messageAt(staging, messages, i), schedule));
  else if (copied !== undefined) staging.skip(i, staging.copy(messageAt(staging, messages, i, true), copied));
  return schedule !== undefined || copied !== undefined;
}

/** Removes and returns the result of a staged publish. */
export function takeStaged(context: Context, publish: Publish): StagedPublish | undefined {
  const stagedPublish = context.stagedPublishes.get(publish);
  if (stagedPublish !== undefined && context.stagedPublishes.delete(publish)) stagedPublish.stream.staged--;
  return stagedPublish;
}

/** Rolls back a publish that was not stored. */
export function unstage(context: Context, publish: Publish): void {
  takeStaged(context, publish)?.undo();
}
