/**
 * Checks a copy's position at an origin that withholds its stream info. Short-lived consumers show the origin's last
 * sequence, its first message and the one at the position, and need no permission beyond that of the copy.
 *
 * Invariant: the position counts as verified only if continuing after it skips no message.
 */
import { MILLISECOND } from "../../../protocol/jetstream/mod.ts";
import type { Millis, Nanos, Sequence } from "../../../protocol/units.ts";
import { type CopiedTime, microsFromNanos } from "../../../streaming/mod.ts";
import { type ConsumerRequest, createRequest, type DeliveryInfo } from "./mirror_protocol.ts";
import type { Verdict } from "./origin_check.ts";
import { isOtherMessage, isSameMessage } from "./origin_history.ts";

const LIFETIME: Millis = 2_000;

/** Where a surveying consumer starts. */
export type SurveyStart = Sequence | "end";

/** What one consumer has shown. */
export interface Sighting {
  /** The sequence before its start. */
  readonly before: Sequence;
  /** Absent if no message matches from there on. */
  readonly next?: Pick<DeliveryInfo, "sequence" | "time">;
}

export interface Survey {
  readonly last: Sequence;
  /** The first matching message. */
  readonly first: Sighting["next"];
  /** When the origin stored the message at the position; `undefined` if it has none there that matches. */
  readonly held: Nanos | undefined;
}

export type TemporaryRequest = Omit<ConsumerRequest, "sourcing" | "position" | "wasRestarted">;

export function surveyRequest(start: SurveyStart, request: TemporaryRequest): object {
  return temporaryRequest(request, {
    ...start === "end" ? { deliver_policy: "new" } : { deliver_policy: "by_start_sequence", opt_start_seq: start },
    inactive_threshold: Math.max(LIFETIME, 2 * Math.ceil(request.roundTrip)) * MILLISECOND,
  });
}

/** Nobody subscribes to this consumer, so an interest stream retains its messages until the consumer expires. */
export function holdRequest(request: TemporaryRequest): object {
  return temporaryRequest(request, { deliver_policy: "all" });
}

/** The consumer is not direct, because a direct one would take messages from a work queue. */
function temporaryRequest(request: TemporaryRequest, settings: object): object {
  const { stream_name, config } = createRequest({ ...request, sourcing: false, position: 0, wasRestarted: true });
  const { direct: _direct, opt_start_time: _time, ...common } = config;
  return { stream_name, config: { ...common, headers_only: true, mem_storage: true, ...settings } };
}

/**
 * `sight` resolves with `undefined` if the origin refuses the consumer or does not deliver.
 *
 * No consumer here starts beyond the end, because nats-server can then purge an interest stream.
 */
export async function surveyOrigin(
  position: Sequence,
  copied: CopiedTime,
  sight: (start: SurveyStart) => Promise<Sighting | undefined>,
): Promise<Verdict> {
  const last = (await sight("end"))?.before;
  if (last === undefined) return "unverified";
  const none: Sighting = { before: last };
  const [all, rest] = await Promise.all([sight(1), last < position ? none : sight(position)]);
  if (all === undefined || rest === undefined) return "unverified";
  const held = rest.next?.sequence === position ? rest.next.time : undefined;
  return verdictOf({ last, first: all.next, held }, position, copied);
}

export function verdictOf({ last, first, held }: Survey, position: Sequence, copied: CopiedTime): Verdict {
  const hasEarlier = first !== undefined && first.sequence <= position;
  if (last >= position && (!hasEarlier || isSameMessage(held, copied))) return "verified";
  const isTimed = copied.time > 0 && copied.kind !== "lower bound";
  if (hasEarlier && isTimed && microsFromNanos(first.time) > copied.time) return "new stream";
  return last < position || isOtherMessage(held, copied) ? "reused" : "unverified";
}
