/** Reads the request of `STREAM.MSG.GET` and `DIRECT.GET`, and finds the single message that it selects. */
import { sleep } from "../../../ports/clock.ts";
import { NotCommitted } from "../../../ports/journal.ts";
import { type JsonFields, parseApiTime } from "../../../protocol/jetstream/mod.ts";
import { andThen, type Awaitable, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { type StoredUse, useStored } from "./stored_copy.ts";
import { messagesOf, type StreamDependencies } from "../api/streams.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";

/** Absent numbers are 0, and absent subjects are empty. */
export interface GetRequest {
  readonly sequence: Sequence;
  readonly startTime: Nanos | undefined;
  readonly lastBySubject: string;
  readonly nextBySubject: string;
  readonly multiLast: readonly string[];
  readonly upToSequence: Sequence;
  readonly upToTime: Nanos | undefined;
  readonly batch: number;
  readonly maxBytes: number;
  readonly omitsHeaders: boolean;
}

/** How often a lookup is repeated while writes replace its result. */
const LOOKUP_ATTEMPTS = 100;

/** Throws WrongField. */
export function readGetRequest(fields: JsonFields): GetRequest {
  const timeOf = (name: string) => {
    const text = fields.time(name);
    return text === undefined ? undefined : parseApiTime(text);
  };
  return {
    sequence: fields.sequence("seq") ?? 0,
    startTime: timeOf("start_time"),
    lastBySubject: fields.text("last_by_subj") ?? "",
    nextBySubject: fields.text("next_by_subj") ?? "",
    multiLast: fields.texts("multi_last") ?? [],
    upToSequence: fields.sequence("up_to_seq") ?? 0,
    upToTime: timeOf("up_to_time"),
    batch: Math.max(0, fields.whole("batch") ?? 0),
    maxBytes: Math.max(0, fields.whole("max_bytes") ?? 0),
    omitsHeaders: fields.flag("no_hdr"),
  };
}

export function selectsNothing(request: GetRequest): boolean {
  const { sequence, startTime, lastBySubject, nextBySubject, multiLast } = request;
  return sequence === 0 && startTime === undefined && lastBySubject + nextBySubject === "" && multiLast.length === 0;
}

export function isContradictory(request: GetRequest): boolean {
  const { sequence, startTime, lastBySubject, nextBySubject, multiLast, batch } = request;
  if (lastBySubject !== "") return batch > 0 || !selectsNothing({ ...request, lastBySubject: "" });
  return (sequence > 0 && startTime !== undefined) || (nextBySubject !== "" && multiLast.length > 0) ||
    (request.upToSequence > 0 && request.upToTime !== undefined);
}

/** The first sequence that was stored at `time` or later. */
export async function sequenceAt(deps: StreamDependencies, channel: StreamChannel, time: Nanos): Promise<Sequence> {
  return Math.max(1, await messagesOf(deps, channel).sequenceAt(time));
}

/** Calls `use` at most once. */
export function findMessage<T>(
  deps: StreamDependencies,
  channel: StreamChannel,
  wanted: GetRequest,
  use: StoredUse<T>,
): Awaitable<T | undefined> {
  const { sequence, startTime, lastBySubject, nextBySubject } = wanted;
  if (startTime !== undefined) {
    return sequenceAt(deps, channel, startTime).then((from) => findFrom(deps, channel, wanted, from, use));
  }
  if (lastBySubject === "" && nextBySubject === "") return useStored(deps, channel, sequence, sequence, use);
  return findFrom(deps, channel, wanted, Math.max(1, sequence), use);
}

function findFrom<T>(
  deps: StreamDependencies,
  channel: StreamChannel,
  { lastBySubject, nextBySubject }: GetRequest,
  from: Sequence,
  use: StoredUse<T>,
): Awaitable<T | undefined> {
  const isLast = lastBySubject !== "";
  const pattern = lastBySubject || nextBySubject || ">";
  const { contents, index } = channel.stream;
  // Only a channel's store knows which of its messages are lost, and it skips them.
  if (index === undefined && !isLast) {
    const first = contents.firstOf(pattern, from);
    return first === 0 ? undefined : useStored(deps, channel, first, channel.last, use);
  }
  return readCurrent(deps, channel, () => isLast ? contents.lastOf(pattern) : contents.firstOf(pattern, from), use);
}

/**
 * With an asynchronous store, a write can replace the message between the lookup and the read, and the index can name a
 * message that the store does not have yet. "Not found" would then be wrong for a key that always had a value.
 */
export function readCurrent<T>(
  deps: StreamDependencies,
  channel: StreamChannel,
  lookUp: () => Sequence,
  use: StoredUse<T>,
  attempts: number = LOOKUP_ATTEMPTS,
): Awaitable<T | undefined> {
  if (attempts === 0) throw new NotCommitted("busy", "the subject changes faster than the store can read it");
  const sequence = lookUp();
  if (sequence === 0) return undefined;
  const isApplied = sequence <= channel.last;
  return andThen(useStored(deps, channel, sequence, sequence, use), (message) => {
    if (message !== undefined || (isApplied && lookUp() === sequence)) return message;
    const again = () => readCurrent(deps, channel, lookUp, use, attempts - 1);
    return isApplied ? again() : sleep(deps.clock, 5).then(again);
  });
}
