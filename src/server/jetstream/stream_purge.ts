/** Purging a stream. */
import { Pauses } from "../../ports/clock.ts";
import { ApiErrors, FIRST_SEQUENCE_MAX, isSubject, streamNotPurged } from "../../protocol/jetstream/mod.ts";
import { EXTENDED_STREAMS_VERSION, type Operation } from "../../protocol/operations.ts";
import { isRefusal } from "../../protocol/outcomes.ts";
import { byteFilter } from "../../protocol/subject_filter.ts";
import { matches } from "../../protocol/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import { isIndexed, type Machine } from "../../streaming/mod.ts";
import { commit, type CommitDependencies } from "../requests/mod.ts";
import { type ApiReply, type ApiRequest, fieldsOf } from "./api.ts";
import { type DurabilityDependencies, whyNotDurable } from "./durability.ts";
import { errorOf } from "./errors.ts";
import { localMirrors } from "./mirrors.ts";
import { ATOMIC_MAX, removeInSteps, STEP_SIZE } from "./stepwise_removal.ts";
import type { StreamChannel } from "./stream_info.ts";

/** Consumers with different filters do not share pending messages, and smaller steps would take too many commits. */
const STEP_SIZE_MIN = 200;
/** A mirror stores a placeholder for every sequence that its origin skips. */
const MIRRORED_SKIP_MAX = 1_000_000;

type PurgeDependencies = CommitDependencies & DurabilityDependencies & { readonly machine: Pick<Machine, "state"> };

interface PurgeRequest {
  readonly filter: string;
  /** Only messages below this sequence are purged; 0: no such bound. */
  readonly before: Sequence;
  /** The newest this many matching messages stay. */
  readonly keep: number;
}

export async function purge(
  deps: PurgeDependencies,
  channel: StreamChannel,
  request: ApiRequest,
): Promise<ApiReply> {
  const { name, incarnation, stream: { contents, config } } = channel;
  if (config.sealed) return ApiErrors.streamSealed;
  if (config.deny_purge) return streamNotPurged("stream purge not permitted");
  const fields = fieldsOf(request);
  const asked = {
    filter: fields.text("filter") || ">",
    before: fields.sequence("seq") ?? 0,
    keep: fields.sequence("keep") ?? 0,
  };
  if ((asked.before > 0 && asked.keep > 0) || !isSubject(asked.filter)) return ApiErrors.badRequest;
  if (!contents.knowsSequences) {
    return streamNotPurged("the stream's messages could not be read when the server started");
  }
  let operation: Operation = { kind: "purge", channel: name, incarnation, ...asked };
  let purged = 0;
  if (advances(deps, channel, asked)) operation = { ...operation, advances: true };
  else if (!isIndexed(channel)) {
    if (!matches(asked.filter, name)) return { success: true, purged: 0 };
    const { first, count } = purgedPrefix(channel, asked);
    operation = { kind: "expire", channel: name, incarnation, first, byOperator: true };
    purged = count;
    await expireInSteps(deps, channel, first);
  } else {
    const { count, rest } = await purgeInSteps(deps, channel, asked);
    operation = { ...operation, ...rest };
    purged = count;
  }
  const [outcome] = await commit(deps, [operation, ...markOfUnused(deps, channel, asked)]);
  if (isRefusal(outcome!)) return errorOf(outcome, () => ApiErrors.streamNotFound);
  const reason = await whyNotDurable(deps, name);
  if (reason !== undefined) return streamNotPurged(reason);
  return { success: true, purged: purged + (outcome!.kind === "purged" ? outcome!.count : 0) };
}

/**
 * Whether the purge moves the stream's sequence forward. Where that is not safe, it only removes the messages: a mirror
 * keeps the sequences of its origin, and programs pass the largest integer to mean "everything".
 */
function advances(deps: PurgeDependencies, { last, stream }: StreamChannel, { filter, before }: PurgeRequest): boolean {
  if (filter !== ">" || before <= last + 1 || before > FIRST_SEQUENCE_MAX) return false;
  if (stream.config.mirror !== undefined || !canAdvance(deps)) return false;
  return before - last - 1 <= MIRRORED_SKIP_MAX || !localMirrors(deps.machine.state).has(stream.config.name);
}

function canAdvance({ journal }: CommitDependencies): boolean {
  return (journal.operationsVersion ?? Infinity) >= EXTENDED_STREAMS_VERSION;
}

/** Returns the operation that records a full purge of a stream that never had a message, if this is one. */
function markOfUnused(
  deps: CommitDependencies,
  { name, incarnation, last }: StreamChannel,
  asked: PurgeRequest,
): Operation[] {
  const isFull = asked.filter === ">" && asked.before === 0 && asked.keep === 0;
  if (last > 0 || !isFull || !canAdvance(deps)) return [];
  return [{ kind: "purge", channel: name, incarnation, ...asked, before: 1, advances: true }];
}

/** Returns the first message that a purge leaves in a channel-backed stream, and how many messages precede it. */
function purgedPrefix({ last, stream: { contents, deletions } }: StreamChannel, { before, keep }: PurgeRequest) {
  const oldest = contents.first || last + 1;
  const countFrom = (sequence: Sequence) => last - sequence + 1 - deletions.countFrom(sequence);
  let first = Math.max(oldest, before > 0 ? Math.min(before, last + 1) : last + 1 - keep);
  while (first > oldest && countFrom(first) < keep) first = Math.max(oldest, first - (keep - countFrom(first)));
  return { first, count: contents.size - countFrom(first) };
}

/** Whether a single operation would stall the server. Removing everything is fast at any size. */
function isLarge({ last, stream: { contents } }: StreamChannel, { filter, before, keep }: PurgeRequest): boolean {
  if (contents.size <= ATOMIC_MAX || (filter === ">" && keep === 0 && (before === 0 || before > last))) {
    return false;
  }
  let matching = 0;
  for (const { count } of contents.subjects(filter)) if ((matching += count) > ATOMIC_MAX) return true;
  return false;
}

/** Returns the same purge with `before` in place of `keep`. Messages that are published meanwhile stay too. */
async function withoutKeep(
  deps: PurgeDependencies,
  channel: StreamChannel,
  asked: PurgeRequest,
): Promise<PurgeRequest> {
  const { filter, keep } = asked;
  if (keep === 0) return asked;
  const isWanted = byteFilter(filter);
  const newest: Sequence[] = [];
  let count = 0;
  await removeInSteps(deps, channel, {
    removes(sequence, subject) {
      if (isWanted(subject.bytes)) newest[count++ % keep] = sequence;
      return false;
    },
  });
  return { filter, keep: 0, before: count <= keep ? 1 : newest[count % keep]! };
}

/**
 * Removes messages of an indexed stream in steps where one operation would stall the server. Returns their number, and
 * the purge that removes the rest and moves the consumers.
 */
async function purgeInSteps(deps: PurgeDependencies, channel: StreamChannel, asked: PurgeRequest) {
  if (!isLarge(channel, asked)) return { count: 0, rest: asked };
  const rest = await withoutKeep(deps, channel, asked);
  const isWanted = byteFilter(rest.filter);
  const count = await removeInSteps(deps, channel, {
    before: rest.before || Infinity,
    removes: (_, subject) => isWanted(subject.bytes),
  });
  return { count, rest };
}

/** Removes the pending messages below `first` from a channel-backed stream in steps, if there are many. */
async function expireInSteps(deps: PurgeDependencies, channel: StreamChannel, first: Sequence): Promise<void> {
  const { name, incarnation, stream: { contents } } = channel;
  const { before = 0, stepSize = 0 } = manyPending(channel) ?? {};
  const pauses = new Pauses(deps.clock);
  for (let next = contents.first + stepSize; next < Math.min(first, before); next += stepSize) {
    const [outcome] = await commit(deps, [{
      kind: "expire",
      channel: name,
      incarnation,
      first: next,
      byOperator: true,
    }]);
    if (isRefusal(outcome!)) return;
    await pauses.pause();
  }
}

/**
 * A removal releases each pending delivery of its messages. If consumers have more than one operation may release,
 * returns the sequence that they all precede, and how many messages one step may remove.
 */
function manyPending({ consumers }: StreamChannel): { before: Sequence; stepSize: number } | undefined {
  const holders = [...consumers.values()].filter(({ sub }) => sub.pending.size > 0);
  if (holders.reduce((sum, { sub }) => sum + sub.pending.size, 0) <= ATOMIC_MAX) return undefined;
  const before = holders.reduce((last, { group }) => Math.max(last, group.lastSent), 0) + 1;
  return { before, stepSize: Math.max(STEP_SIZE_MIN, Math.ceil(STEP_SIZE / holders.length)) };
}
