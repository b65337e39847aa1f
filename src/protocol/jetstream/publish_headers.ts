/** What publishers ask of a stream by a message's headers. */
import { type ApiError, ApiErrors, rollupFailed, wrongLastMessageId, wrongLastSequence } from "./api_error.ts";
import { SOURCE_HEADER } from "./sources.ts";
import { readTtl } from "./message_ttl.ts";
import type { Offset, Sequence } from "../units.ts";

/** Conditions under which a message may be stored; absent ones ask for nothing. */
export interface PublishConditions {
  /** Names the message: one of the same id is a repetition. */
  readonly id?: string;
  readonly expectedStream?: string;
  readonly expectedLast?: Sequence;
  readonly expectedLastOfSubject?: Sequence;
  /** Whose last message `expectedLastOfSubject` means, as a pattern; absent: the message's own subject. */
  readonly expectedSubject?: string;
  readonly expectedLastId?: string;
  /** The message takes the place of all before it, or of those of its subject: `all` or `sub`. */
  readonly rollup?: string;
  /** How long the message is to stay. */
  readonly ttl?: string;
  /** It is a copy: the origin's key, and its sequence there. Nothing else is asked for then. */
  readonly source?: string;
  /** The message is one of several that are to be stored together or not at all. */
  readonly batch?: string;
}

const NAMES = new Map<string, keyof PublishConditions>([
  ["Nats-Msg-Id", "id"],
  ["Nats-Expected-Stream", "expectedStream"],
  ["Nats-Expected-Last-Sequence", "expectedLast"],
  ["Nats-Expected-Last-Subject-Sequence", "expectedLastOfSubject"],
  ["Nats-Expected-Last-Subject-Sequence-Subject", "expectedSubject"],
  ["Nats-Expected-Last-Msg-Id", "expectedLastId"],
  ["Nats-Rollup", "rollup"],
  ["Nats-TTL", "ttl"],
  [SOURCE_HEADER, "source"],
  ["Nats-Batch-Id", "batch"],
]);
const SEQUENCES: ReadonlySet<keyof PublishConditions> = new Set(["expectedLast", "expectedLastOfSubject"]);

const decoder = new TextDecoder();

/** Reads a header block; `undefined` where it sets no condition. */
export function readPublishConditions(bytes: Uint8Array, start: Offset, end: Offset): PublishConditions | undefined {
  if (end === start) return undefined;
  const conditions: Partial<Record<keyof PublishConditions, string | number>> = {};
  let any = false;
  for (const line of decoder.decode(bytes.subarray(start, end)).split("\r\n")) {
    const mark = line.indexOf(":");
    const condition = mark < 0 ? undefined : NAMES.get(line.slice(0, mark));
    if (condition === undefined) continue;
    const value = line.slice(mark + 1).trim();
    if (value === "") continue;
    if (SEQUENCES.has(condition)) {
      if (!/^\d+$/.test(value)) continue;
      conditions[condition] = Number(value);
    } else conditions[condition] = value;
    any = true;
  }
  return any ? conditions as PublishConditions : undefined;
}

/** What a message meets in its stream. */
export interface StreamEnd {
  readonly stream: string;
  readonly last: Sequence;
  /** The last one of the message's subject that is left; 0: there is none. */
  readonly lastOfSubject: () => Sequence;
  readonly lastId: string;
  readonly allowsRollup: boolean;
  readonly allowsTtl: boolean;
}

/** Why the message cannot be stored there; `undefined`: it can. */
export function refusalToStore(conditions: PublishConditions, end: StreamEnd): ApiError | undefined {
  const { expectedStream = end.stream, expectedLast = end.last, expectedLastOfSubject } = conditions;
  if (conditions.batch !== undefined) return ApiErrors.atomicPublishDisabled;
  if (expectedStream !== end.stream) return ApiErrors.streamNotMatch;
  if (expectedLast !== end.last) return wrongLastSequence(end.last);
  if (expectedLastOfSubject !== undefined) {
    const last = end.lastOfSubject();
    if (expectedLastOfSubject !== last) return wrongLastSequence(last);
  }
  const { expectedLastId = end.lastId, rollup, ttl } = conditions;
  if (expectedLastId !== end.lastId) return wrongLastMessageId(end.lastId);
  if (ttl !== undefined && !end.allowsTtl) return ApiErrors.ttlDisabled;
  if (ttl !== undefined && readTtl(ttl) === undefined) return ApiErrors.ttlInvalid;
  if (rollup === undefined) return undefined;
  if (!end.allowsRollup) return rollupFailed("rollup not permitted");
  return rollup === "all" || rollup === "sub" ? undefined : rollupFailed(`rollup value invalid: "${rollup}"`);
}
