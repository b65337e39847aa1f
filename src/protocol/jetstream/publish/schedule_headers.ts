/** The headers that define and cancel a message schedule, and those of the messages that a schedule produces. */
import { Buffer } from "node:buffer";
import type { Offset } from "../../units.ts";

/** The first value of each header. An empty value is kept. */
export interface ScheduleHeaders {
  readonly pattern?: string;
  readonly timeZone?: string;
  readonly target?: string;
  readonly source?: string;
  /** The TTL and the rollup of the produced messages. */
  readonly ttl?: string;
  readonly rollup?: string;
  /** The subject of the schedule that produced the message, or that the message cancels. Subjects need not be UTF-8. */
  readonly scheduler?: Uint8Array;
  /** That schedule's next due time, or {@link PURGE}. */
  readonly next?: string;
}

/** The value of `Nats-Schedule-Next` that removes the schedule. */
export const PURGE = "purge";

const NAMES = new Map<string, Exclude<keyof ScheduleHeaders, "scheduler">>([
  ["", "pattern"],
  ["-Time-Zone", "timeZone"],
  ["-Target", "target"],
  ["-Source", "source"],
  ["-TTL", "ttl"],
  ["-Rollup", "rollup"],
  ["-Next", "next"],
]);
const PREFIX = "Nats-Schedule";
const NOT_ASCII = /[\x80-\xff]/;
/** A produced message is stored unconditionally, and has only the TTL and rollup that its schedule asks for. */
const NOT_INHERITED = /^Nats-(?:Schedule|Expected-|Batch-|(?:Msg-Id|TTL|Rollup):)/;

/** Returns `undefined` if the header block has none of these headers. */
export function readScheduleHeaders(
  bytes: Uint8Array,
  start: Offset = 0,
  end: Offset = bytes.length,
): ScheduleHeaders | undefined {
  if (start === end) return undefined;
  const text = textOf(bytes, start, end);
  if (!text.includes(PREFIX)) return undefined;
  const headers: { -readonly [Name in keyof ScheduleHeaders]: ScheduleHeaders[Name] } = {};
  for (const line of text.split("\r\n").slice(1)) {
    const colon = line.startsWith(PREFIX) ? line.indexOf(":") : -1;
    if (colon < 0) continue;
    const suffix = line.slice(PREFIX.length, colon);
    const value = withoutPadding(line, colon + 1);
    const name = NAMES.get(suffix);
    if (name !== undefined) headers[name] ??= NOT_ASCII.test(value) ? Buffer.from(value, "latin1").toString() : value;
    else if (suffix === "r") headers.scheduler ??= Buffer.from(value, "latin1");
  }
  return headers;
}

/**
 * Returns the header block of a message that a schedule produces. `inherited` is the block of the schedule or of the
 * sampled message, and `scheduler` the schedule's subject.
 */
export function producedHeaders(
  inherited: Uint8Array,
  scheduler: Uint8Array,
  { ttl, rollup }: ScheduleHeaders,
  next: string,
): Uint8Array {
  const kept = textOf(inherited).split("\r\n").slice(1).filter((line) => line !== "" && !NOT_INHERITED.test(line));
  const lines = ["NATS/1.0", ...kept, `Nats-Scheduler: ${textOf(scheduler)}`, `Nats-Schedule-Next: ${next}`];
  if (ttl) lines.push(`Nats-TTL: ${ttl.toLowerCase()}`);
  if (rollup) lines.push(`Nats-Rollup: ${rollup}`);
  return Buffer.from(`${lines.join("\r\n")}\r\n\r\n`, "latin1");
}

/** One character per byte, so that headers in any encoding are preserved. */
function textOf(bytes: Uint8Array, start: Offset = 0, end: Offset = bytes.length): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
}

/** `trim` would also remove the byte 0xa0, with which a UTF-8 subject can end. */
function withoutPadding(line: string, start: number): string {
  let end = line.length;
  while (line[start] === " " || line[start] === "\t") start++;
  while (end > start && (line[end - 1] === " " || line[end - 1] === "\t")) end--;
  return line.slice(start, end);
}
