/** The payloads with which JetStream clients reply to a delivery. */
import { parseGoJson } from "../../../protocol/json/go_json.ts";
import { MILLISECOND } from "../../../protocol/jetstream/mod.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Millis } from "../../../protocol/units.ts";

export type Ack =
  | { readonly kind: "ack" }
  /** Redeliver the message after `delay`. */
  | { readonly kind: "nak"; readonly delay: Millis }
  /** Restart the ack wait. */
  | { readonly kind: "progress" }
  /** Never redeliver the message. */
  | { readonly kind: "term"; readonly reason: string }
  /** An ack followed by a pull request. */
  | { readonly kind: "next"; readonly request: string };

const ACK = { kind: "ack" } as const;
const UNITS = new Map<string, Millis>([
  ["ns", 1e-6],
  ["us", 1e-3],
  ["µs", 1e-3],
  ["ms", 1],
  ["s", 1_000],
  ["m", 60_000],
  ["h", 3_600_000],
]);
/** The longest duration that Go can express, in milliseconds, and a length that any such duration fits in. */
const DELAY_MAX: Millis = 2 ** 63 / MILLISECOND;
const DURATION_LENGTH_MAX = 64;

/** Returns `undefined` for an unknown payload. */
export function readAck(text: string): Ack | undefined {
  if (text === "" || text === "+ACK" || text === "+OK") return ACK;
  if (text.startsWith("-NAK")) return { kind: "nak", delay: Math.min(delayIn(text.slice(4).trim()), DELAY_MAX) };
  if (text === "+WPI") return { kind: "progress" };
  if (text.startsWith("+TERM")) return { kind: "term", reason: text.slice(5).trim() };
  return text.startsWith("+NXT") ? { kind: "next", request: text.slice(4).trim() } : undefined;
}

/** Reads `{"delay": <nanoseconds>}` or a duration such as `1m30s`. Returns 0 for anything else. */
function delayIn(text: string): Millis {
  if (!text.startsWith("{")) {
    if (text.length > DURATION_LENGTH_MAX || text.startsWith("-")) return 0;
    const parts = [...text.matchAll(/(\d+(?:\.\d+)?)([a-zµ]+)/g)];
    return parts.reduce((sum, [, number, unit = ""]) => sum + Number(number) * (UNITS.get(unit) ?? 0), 0);
  }
  try {
    return Math.max(0, new Fields(parseGoJson(text)).number("delay") / MILLISECOND);
  } catch (error) {
    if (error instanceof SyntaxError) return 0;
    throw error;
  }
}
