/** What JetStream answers to a message that is to get a certain number. */
import type { Sequence } from "../protocol/units.ts";

export type Verdict =
  /** It has this number. */
  | { readonly kind: "stored"; readonly sequence: Sequence }
  /** It is not stored, and neither is any behind it: find out how far the stream is, and go on from there. */
  | { readonly kind: "again"; readonly reason: string }
  /** Trying again does not help. */
  | { readonly kind: "impossible"; readonly reason: string };

/** Codes of refusals that repeating does not change. */
const IMPOSSIBLE = new Set([
  10054, // larger than the stream takes
  10060, // another stream was expected
  10047, // more storage is reserved than there is
  10109, // the stream is sealed
]);

const WRONG_LAST = 10071;

/** `status`: of an answer without a body, 503 when nobody listens. */
export function verdictOn(body: Uint8Array, status: number): Verdict {
  if (status === 503) return { kind: "again", reason: "the stream's NATS server is unavailable, or needs a restart" };
  let answer: { seq?: unknown; error?: { err_code?: number; description?: string } };
  try {
    answer = JSON.parse(new TextDecoder().decode(body));
  } catch {
    return { kind: "again", reason: "the reply cannot be parsed" };
  }
  const { seq, error } = answer;
  if (error?.err_code === WRONG_LAST) {
    return { kind: "again", reason: "an earlier message was not stored; the disk may be full" };
  }
  if (error !== undefined) {
    const kind = IMPOSSIBLE.has(error.err_code ?? 0) ? "impossible" : "again";
    return { kind, reason: error.description ?? "refused without a reason" };
  }
  if (typeof seq !== "number") return { kind: "again", reason: "the reply cannot be parsed" };
  return { kind: "stored", sequence: seq };
}
