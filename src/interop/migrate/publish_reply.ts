/** Classifies JetStream's reply to a publish with an expected sequence. */
import type { Sequence } from "../../protocol/units.ts";

export type Verdict =
  /** The message is stored under this sequence. */
  | { readonly kind: "stored"; readonly sequence: Sequence }
  /** Neither this message nor a later one is stored. Resume from the stream's last sequence. */
  | { readonly kind: "again"; readonly reason: string }
  /** A retry cannot succeed. */
  | { readonly kind: "impossible"; readonly reason: string };

/** The error codes of permanent refusals. */
const IMPOSSIBLE = new Set([
  10054, // larger than the stream takes
  10060, // another stream was expected
  10047, // more storage is reserved than there is
  10109, // the stream is sealed
]);

const WRONG_LAST = 10071;

/** `status`: the status of a reply without a body; 503 means no responders. */
export function verdictOn(body: Uint8Array, status: number): Verdict {
  if (status === 503) return { kind: "again", reason: "the stream's NATS server is unavailable, or needs a restart" };
  let response: { seq?: unknown; error?: { err_code?: number; description?: string } };
  try {
    response = JSON.parse(new TextDecoder().decode(body));
  } catch {
    return { kind: "again", reason: "the reply cannot be parsed" };
  }
  const { seq, error } = response;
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
