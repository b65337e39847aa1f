/** What a message's headers ask of tracing. */
import { type ByteText, NO_BYTES, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import type { Message } from "../messages/message.ts";
import { headerLines, TRACE_DESTINATION, TRACE_DISABLED, TRACE_HOP } from "../messages/trace_headers.ts";

export interface TraceRequest {
  /** The subject for the reports, which may be invalid. `undefined` for a sampled `traceparent`: the account decides. */
  readonly destination: ByteText | undefined;
  /** Whether the message must not reach its recipients. */
  readonly isOnly: boolean;
  /** The path from the first server, such as `1.2`; empty if there is none. */
  readonly hop: ByteText;
  /** The value of `Accept-Encoding`. */
  readonly encoding: string;
  readonly headers: ReadonlyMap<string, readonly ByteText[]>;
}

/** W3C trace context whose flags have the lowest bit set. */
const SAMPLED = /^[^-]*-[^-]*-[^-]*-[\da-f][13579bdf]$/i;
/** Early releases of nats-server 2.11 name another account in this header, and want the reports there. */
const ORIGIN_ACCOUNT = "Nats-Trace-Origin-Account";
/** A report shows this many headers. Of the others, only those that decide about the trace are read. */
const HEADERS_MAX = 1_000;
const DECIDING: ReadonlySet<string> = new Set([TRACE_DESTINATION, TRACE_HOP, ORIGIN_ACCOUNT, "Nats-Trace-Only"]);

/** Returns `undefined` if the message asks for no trace. */
export function traceRequestOf(message: Message): TraceRequest | undefined {
  const headers = headersOf(message);
  const first = (name: string): ByteText => headers.get(name)?.[0] ?? NO_BYTES;
  const named = first(TRACE_DESTINATION);
  if (named === TRACE_DISABLED || (named === "" && !isSampled(headers))) return undefined;
  return {
    destination: headers.has(ORIGIN_ACCOUNT) ? NO_BYTES : named || undefined,
    isOnly: named !== "" && /^(1|true|on)$/i.test(first("Nats-Trace-Only")),
    hop: /^[\d.]+$/.test(first(TRACE_HOP)) ? first(TRACE_HOP) : NO_BYTES,
    encoding: first("Accept-Encoding"),
    headers,
  };
}

function isSampled(headers: TraceRequest["headers"]): boolean {
  return headers.entries().some(([name, values]) =>
    name.toLowerCase() === "traceparent" && values.some((value) => SAMPLED.test(value))
  );
}

function headersOf(message: Message): Map<string, ByteText[]> {
  const headers = new Map<string, ByteText[]>();
  let count = 0;
  for (const line of headerLines(message).drop(1)) {
    const colon = line.indexOf(":");
    const value = withoutBlanks(sliceBytes(line, colon + 1));
    if (colon <= 0 || value === "") continue;
    const name = line.slice(0, colon);
    if (++count > HEADERS_MAX && (!DECIDING.has(name) || headers.has(name))) continue;
    const values = headers.get(name) ?? [];
    values.push(value);
    headers.set(name, values);
  }
  return headers;
}

/** `trim` would also remove the byte 0xa0, which can end a UTF-8 character. */
function withoutBlanks(text: ByteText): ByteText {
  const isBlank = (at: number): boolean => text[at] === " " || text[at] === "\t";
  let [start, end] = [0, text.length];
  while (start < end && isBlank(start)) start++;
  while (start < end && isBlank(end - 1)) end--;
  return sliceBytes(text, start, end);
}
