/** Purging a stream. */
import {
  ApiErrors,
  FIRST_SEQUENCE_MAX,
  invalidJson,
  isSubject,
  streamNotPurged,
} from "../../../protocol/jetstream/mod.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import { isRefusal } from "../../../protocol/operations/outcomes.ts";
import { matches } from "../../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { isIndexed, type Machine, type StreamChannel } from "../../../streaming/mod.ts";
import { commit, type CommitDependencies } from "../../publish/mod.ts";
import { type ApiReply, type ApiRequest, fieldsOf } from "./api.ts";
import { errorOf } from "../errors.ts";
import { localMirrors } from "../mirror/mirrors.ts";
import { allSupport, Feature } from "../../../protocol/features.ts";

/** Without `Feature.originTimes`, a mirror stores a placeholder for every sequence that its origin skips. */
const MIRRORED_SKIP_MAX = 1_000_000;

export interface PurgeDependencies extends CommitDependencies {
  readonly machine: Pick<Machine, "state">;
  /** Brings an offline stream back, without its messages, and returns their count. Rejects with StoreFailed. */
  purgeOffline?(channel: string): Promise<number>;
}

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
  // Without its misspelled filter, the request would purge every message.
  const unknown = request.isLenient ? undefined : fields.unknown;
  if (unknown !== undefined) {
    return invalidJson(new SyntaxError(`unknown field "${unknown}": a purge has "filter", "seq" and "keep"`));
  }
  if ((asked.before > 0 && asked.keep > 0) || !isSubject(asked.filter)) return ApiErrors.badRequest;
  let purged = 0;
  if (channel.stream.isOffline === true) {
    if (asked.filter !== ">" || asked.before > 0 || asked.keep > 0) {
      return streamNotPurged("the stream is offline, so only all of its messages can be purged");
    }
    purged = await deps.purgeOffline?.(name) ?? 0;
  }
  if (!contents.knowsSequences) {
    return streamNotPurged("the stream's messages could not be read when the server started");
  }
  let operation: Operation = { kind: "purge", channel: name, incarnation, ...asked };
  if (advances(deps, channel, asked)) operation = { ...operation, advances: true };
  else if (!isIndexed(channel)) {
    if (!matches(asked.filter, name)) return { success: true, purged: 0 };
    const { first, count } = purgedPrefix(channel, asked);
    operation = { kind: "expire", channel: name, incarnation, first, byOperator: true };
    purged = count;
  }
  const [outcome] = await commit(deps, [operation, ...markOfUnused(deps, channel, asked)]);
  if (isRefusal(outcome!)) return errorOf(outcome, () => ApiErrors.streamNotFound);
  return { success: true, purged: purged + (outcome!.kind === "purged" ? outcome!.count : 0) };
}

/**
 * Whether the purge moves the stream's sequence forward. Where that is not safe, it only removes the messages: a mirror
 * keeps the sequences of its origin, and programs pass the largest integer to mean "everything".
 */
function advances(deps: PurgeDependencies, { last, stream }: StreamChannel, { filter, before }: PurgeRequest): boolean {
  if (filter !== ">" || before <= last + 1 || before > FIRST_SEQUENCE_MAX) return false;
  if (stream.config.mirror !== undefined || !allSupport(deps.journal, Feature.advancingPurges)) return false;
  if (allSupport(deps.journal, Feature.originTimes)) return true;
  return before - last - 1 <= MIRRORED_SKIP_MAX || !localMirrors(deps.machine.state).has(stream.config.name);
}

/** Returns the operation that records a full purge of a stream that never had a message, if this is one. */
function markOfUnused(
  deps: CommitDependencies,
  { name, incarnation, last }: StreamChannel,
  asked: PurgeRequest,
): Operation[] {
  const isFull = asked.filter === ">" && asked.before === 0 && asked.keep === 0;
  if (last > 0 || !isFull || !allSupport(deps.journal, Feature.advancingPurges)) return [];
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
