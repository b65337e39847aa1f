/** The headers with which a JetStream publisher sets preconditions and options. */
import { byteTextIn } from "../../bytes/byte_text.ts";
import { type ApiError, ApiErrors, rollupFailed, wrongLastMessageId, wrongLastSequence } from "../api_error.ts";
import { SOURCE_HEADER } from "../streams/sources.ts";
import { readTtl } from "./message_ttl.ts";
import type { Offset, Sequence } from "../../units.ts";

/** The preconditions and options of a publish. An absent field imposes nothing. */
export interface PublishConditions {
  /** The deduplication id: a later message with the same id is a duplicate. */
  readonly id?: string;
  readonly expectedStream?: string;
  readonly expectedLast?: Sequence;
  readonly expectedLastOfSubject?: Sequence;
  /** The subject pattern that `expectedLastOfSubject` refers to. The default is the message's own subject. */
  readonly expectedSubject?: string;
  readonly expectedLastId?: string;
  /** `all`: the message replaces all earlier messages. `sub`: it replaces those of its subject. */
  readonly rollup?: string;
  /** The per-message TTL. */
  readonly ttl?: string;
  /** The origin's key and sequence of a sourced message. If it is set, no other condition applies. */
  readonly source?: string;
  /** The atomic batch that the message belongs to. */
  readonly batch?: string;
  readonly batchSequence?: string;
  readonly batchCommit?: string;
  /** Why the leader refuses this message of a fast batch. */
  readonly batchRefusal?: string;
  /** The API level without which the message's batch must fail. */
  readonly requiredLevel?: string;
  /** What the message adds to its counter. */
  readonly increment?: string;
  readonly counterSources?: string;
}

export const MAX_HEADER_BYTES = 65_535;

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
  ["Nats-Batch-Sequence", "batchSequence"],
  ["Nats-Batch-Commit", "batchCommit"],
  ["Nats-Batch-Refusal", "batchRefusal"],
  ["Nats-Required-Api-Level", "requiredLevel"],
  ["Nats-Incr", "increment"],
  ["Nats-Counter-Sources", "counterSources"],
]);
const SEQUENCES: ReadonlySet<keyof PublishConditions> = new Set(["expectedLast", "expectedLastOfSubject"]);
const IDS: ReadonlySet<keyof PublishConditions> = new Set(["id", "expectedLastId"]);
const NOT_ASCII = /[\u0080-\uffff]/;

const decoder = new TextDecoder();

/**
 * Parses a header block. Returns `undefined` if it sets no condition. `hasExactIds`: whether the stream has
 * `Feature.exactIds`.
 */
export function readPublishConditions(
  bytes: Uint8Array,
  start: Offset,
  end: Offset,
  hasExactIds: boolean = true,
): PublishConditions | undefined {
  if (end === start) return undefined;
  const conditions: Partial<Record<keyof PublishConditions, string | number>> = {};
  let any = false;
  let byteLines: string[] | undefined;
  let place = -1;
  for (const line of decoder.decode(bytes.subarray(start, end)).split("\r\n")) {
    place++;
    const mark = line.indexOf(":");
    const condition = mark < 0 ? undefined : NAMES.get(line.slice(0, mark));
    if (condition === undefined) continue;
    const field = line.slice(mark + 1);
    let value = field.trim();
    if (hasExactIds && IDS.has(condition) && losesBytes(field, value)) {
      byteLines ??= byteTextIn(bytes, start, end).split("\r\n");
      // One character per byte. No trimmed id begins with a space, so none equals this one.
      value = (byteLines[place] ?? "").replace(/^[^:]*: */, " ");
    }
    if (value === "") continue;
    if (SEQUENCES.has(condition)) {
      if (!/^\d+$/.test(value)) continue;
      conditions[condition] = Number(value);
    } else conditions[condition] = value;
    any = true;
  }
  return any ? conditions as PublishConditions : undefined;
}

/** Whether decoding a header's field, or trimming it to `value`, has dropped more than ASCII white space. */
function losesBytes(field: string, value: string): boolean {
  if (!NOT_ASCII.test(field)) return false;
  const first = field.length - field.trimStart().length;
  return value.includes("\ufffd") || NOT_ASCII.test(field.slice(0, first) + field.slice(first + value.length));
}

/** The state of the stream against which preconditions are checked. */
export interface StreamEnd {
  readonly stream: string;
  readonly last: Sequence;
  /** The last stored sequence of the message's subject, or 0. */
  readonly lastOfSubject: () => Sequence;
  readonly lastId: string;
  readonly allowsRollup: boolean;
  readonly allowsTtl: boolean;
}

/** Returns the reason to refuse the message, or `undefined` if it can be stored. */
export function refusalToStore(conditions: PublishConditions, end: StreamEnd): ApiError | undefined {
  if (conditions.batch !== undefined) return ApiErrors.atomicPublishDisabled;
  return refusalOfSequences(conditions, end) ?? refusalOfOptions(conditions, end);
}

/** The part of {@link refusalToStore} that checks the `Nats-Expected-*` headers. */
export function refusalOfSequences(conditions: PublishConditions, end: StreamEnd): ApiError | undefined {
  const { expectedStream = end.stream, expectedLast = end.last, expectedLastOfSubject } = conditions;
  if (expectedStream !== end.stream) return ApiErrors.streamNotMatch;
  if (expectedLast !== end.last) return wrongLastSequence(end.last);
  if (expectedLastOfSubject !== undefined) {
    const last = end.lastOfSubject();
    if (expectedLastOfSubject !== last) return wrongLastSequence(last);
  }
  const { expectedLastId = end.lastId } = conditions;
  return expectedLastId === end.lastId ? undefined : wrongLastMessageId(end.lastId);
}

/** The part of {@link refusalToStore} that checks the TTL and the rollup. */
export function refusalOfOptions({ rollup, ttl }: PublishConditions, end: StreamEnd): ApiError | undefined {
  if (ttl !== undefined && !end.allowsTtl) return ApiErrors.ttlDisabled;
  if (ttl !== undefined && readTtl(ttl) === undefined) return ApiErrors.ttlInvalid;
  if (rollup === undefined) return undefined;
  if (!end.allowsRollup) return rollupFailed("rollup not permitted");
  return rollup === "all" || rollup === "sub" ? undefined : rollupFailed(`rollup value invalid: "${rollup}"`);
}
