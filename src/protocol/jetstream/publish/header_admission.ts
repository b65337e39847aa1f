/**
 * The checks of publish headers that the leader makes before it proposes a message. They cannot be part of `refusalToStore`:
 * every node runs that function on the log, so its results must stay the same in every release.
 */
import type { Sequence } from "../../units.ts";
import { type ApiError, ApiErrors, badRequest, wrongLastSequence } from "../api_error.ts";
import { isIncrement } from "./counters.ts";
import { isSubject } from "../names.ts";
import { PublishErrors } from "./publish_errors.ts";
import { SOURCE_HEADER } from "../streams/sources.ts";

export interface HeaderContext {
  readonly stream: string;
  readonly last: Sequence;
  readonly allowsCounters: boolean;
  readonly hasPayload: boolean;
  /** The last sequence of `pattern`, or of the message's own subject if there is no pattern. */
  lastOf(pattern: string | undefined): Sequence;
}

/** Returns the reason to refuse a message with this header block, if there is one. */
export function refusalOfHeaders(headers: string, context: HeaderContext): ApiError | undefined {
  const values = new Map<string, string>();
  for (const [, name, value] of headers.matchAll(/\r\n(Nats-(?:Incr|Rollup|Expected-[\w-]+)):([^\r]*)/g)) {
    if (value!.trim() !== "") values.set(name!, value!.trim());
  }
  const refusal = refusalOfIncrement(values, context);
  if (refusal !== undefined) return refusal;
  // A message for another stream is refused even if its id is a duplicate.
  if ((values.get("Nats-Expected-Stream") ?? context.stream) !== context.stream) return ApiErrors.streamNotMatch;
  return refusalOfCondition(values, context);
}

function refusalOfIncrement(values: ReadonlyMap<string, string>, context: HeaderContext): ApiError | undefined {
  const increment = values.get("Nats-Incr");
  // Staging would take a payload for a value that was stored before. Without one it refuses the message itself.
  if (increment === undefined) {
    return context.allowsCounters && context.hasPayload ? PublishErrors.incrementMissing : undefined;
  }
  if (!isIncrement(increment)) return PublishErrors.incrementInvalid;
  if (!context.allowsCounters) return ApiErrors.countersDisabled;
  if (context.hasPayload) return PublishErrors.incrementWithPayload;
  const isConditional = values.keys().some((name) => name === "Nats-Rollup" || name.startsWith("Nats-Expected-"));
  return isConditional ? PublishErrors.incrementInvalid : undefined;
}

/**
 * Finds the names of a client's own source headers. Restores and readers take a source's position from that header, so
 * the leader converts the name to lower case.
 */
export function sourceHeaderRanges(headers: string): [start: number, end: number][] {
  const found = headers.matchAll(new RegExp(`(?<=^|[\\r\\n])${SOURCE_HEADER}:`, "g"));
  return [...found].map(({ index }) => [index, index + SOURCE_HEADER.length]);
}

/**
 * Finds the keywords that have capital letters. nats-server ignores their case, but `refusalToStore` knows them only in lower
 * case, so the leader converts them.
 */
export function keywordRanges(headers: string): [start: number, end: number][] {
  const ranges: [number, number][] = [];
  for (const { 1: head, 2: word, index } of headers.matchAll(/(\r\nNats-(?:Rollup|TTL): *)([A-Za-z]+)/g)) {
    const start = index + head!.length;
    if (/^(all|sub|never)$/i.test(word!) && /[A-Z]/.test(word!)) ranges.push([start, start + word!.length]);
  }
  return ranges;
}

/** A sequence that is not a number matches no stream. */
function refusalOfCondition(values: ReadonlyMap<string, string>, context: HeaderContext): ApiError | undefined {
  const isMalformed = (name: string) => !/^\d+$/.test(values.get(name) ?? "0");
  const pattern = values.get("Nats-Expected-Last-Subject-Sequence-Subject");
  if (pattern !== undefined) {
    if (!values.has("Nats-Expected-Last-Subject-Sequence")) return ApiErrors.expectedSubjectWithoutSequence;
    if (!isSubject(pattern)) return badRequest("invalid subject in Nats-Expected-Last-Subject-Sequence-Subject");
  }
  if (isMalformed("Nats-Expected-Last-Subject-Sequence")) return wrongLastSequence(context.lastOf(pattern));
  return isMalformed("Nats-Expected-Last-Sequence") ? wrongLastSequence(context.last) : undefined;
}
