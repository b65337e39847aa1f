/** How a message names its batch: an atomic batch in headers, a fast batch in the reply subject. */
import type { Millis, Offset } from "../../units.ts";
import type { ApiError } from "../api_error.ts";
import { PublishErrors } from "./publish_errors.ts";

/** In bytes. */
const ID_MAX = 64;
/** A batch without a message for this long is abandoned. */
export const BATCH_TIMEOUT: Millis = 10_000;
export const ATOMIC_MESSAGES_MAX = 1_000;
/** The value of `Nats-Batch-Commit` in a message that ends a batch and is not stored. */
export const END_OF_BATCH = "eob";
/** A batch's messages are stored without this header. */
export const LEVEL_HEADER = "Nats-Required-Api-Level:";

const FLOW_DEFAULT = 10;
const FLOW_MAX = 65_535;
const OPERATIONS = ["start", "append", "commit", "end", "ping"] as const;
const FAST_SUFFIX = new TextEncoder().encode(".$FI");

export function isBatchId(id: string): boolean {
  return id.length <= ID_MAX / 4 || new TextEncoder().encode(id).length <= ID_MAX;
}

/** Returns `undefined` unless the text is a decimal number. Numbers that are too large to be exact compare equal. */
export function readBatchSequence(text = ""): number | undefined {
  return /^\d{1,20}$/.test(text) ? Math.min(Number(text), Number.MAX_SAFE_INTEGER - 1) : undefined;
}

/** The reply subject of a fast batch's message: `<prefix>.<id>.<flow>.<ok or fail>.<sequence>.<operation>.$FI`. */
export interface FastBatchStep {
  readonly id: string;
  /** The most messages that the client wants between two acks. */
  readonly flow: number;
  /** The batch continues after a lost or refused message. */
  readonly allowsGaps: boolean;
  readonly sequence: number;
  /** `commit` ends the batch with its message, `end` without. Neither `end` nor `ping` is stored. */
  readonly operation: typeof OPERATIONS[number];
}

/** Whether the reply subject `bytes[start, end)` belongs to a fast batch. */
export function isFastBatchReply(bytes: Uint8Array, start: Offset, end: Offset): boolean {
  const at = end - FAST_SUFFIX.length;
  return at > start && bytes[at + 1] === FAST_SUFFIX[1] && FAST_SUFFIX.every((byte, i) => bytes[at + i] === byte);
}

/** Returns the end of a fast batch's reply subject, from the dot before its id. A service import must preserve it. */
export function fastBatchTokens(reply: string): string | undefined {
  return reply.endsWith(".$FI") ? `.${reply.split(".").slice(-6).join(".")}` : undefined;
}

export function readFastBatchStep(reply: string): FastBatchStep | ApiError {
  const tokens = reply.split(".");
  const [id = "", flow, gaps, number, code] = tokens.slice(-6);
  const sequence = readBatchSequence(number) ?? 0;
  const operation = OPERATIONS[readBatchSequence(code) ?? -1];
  const isMisplaced = sequence === 1 ? operation === "append" || operation === "end" : operation === "start";
  if (tokens.length < 7 || operation === undefined || sequence === 0 || isMisplaced) {
    return PublishErrors.fastSubjectInvalid;
  }
  if (gaps !== "ok" && gaps !== "fail") return PublishErrors.fastSubjectInvalid;
  if (!isBatchId(id)) return PublishErrors.fastIdInvalid;
  const wanted = Math.min(readBatchSequence(flow) || FLOW_DEFAULT, FLOW_MAX);
  return { id, flow: wanted, allowsGaps: gaps === "ok", sequence, operation };
}

/**
 * The leader proposes this header block in place of a fast batch's message that it refuses, so that the refusal takes
 * the message's place in the batch.
 */
export function refusalHeaders({ code, err_code, description }: ApiError): string {
  return `NATS/1.0\r\nNats-Batch-Refusal: ${code} ${err_code} ${description.replace(/[\r\n]/g, " ")}\r\n\r\n`;
}

/** Parses the value of the header in {@link refusalHeaders}. */
export function readRefusal(value: string | undefined): ApiError | undefined {
  const match = value === undefined ? null : /^(\d{3}) (\d{1,5}) (.*)/.exec(value);
  return match === null ? undefined : { code: Number(match[1]), err_code: Number(match[2]), description: match[3]! };
}
