/** What a session does with each delivery and status of its consumer. `README.md` has the diagram of its states. */
import type { Sequence } from "../../../protocol/units.ts";
import type { Micros } from "../../../streaming/mod.ts";
import type { DeliveryInfo, OriginConsumer, Status } from "./mirror_protocol.ts";
import type { Verdict } from "./origin_check.ts";
import { isSameMessage } from "./origin_history.ts";

const HEARTBEAT_OR_FLOW_CONTROL = 100;

export type Phase =
  /** Every accepted delivery is a copy, or is being stored. Only this phase acknowledges. */
  | "copying"
  /** Deliveries up to the position have arrived, and nothing shows yet that they are the copied messages. */
  | "repeating"
  /** The repeats, or a gap, are being looked up. What arrives meanwhile waits. */
  | "checking"
  | "closed";

export interface SessionState {
  readonly consumer: Pick<OriginConsumer, "isDurable" | "mayReorder" | "start" | "sequence">;
  /** The copy's position when the session began. */
  readonly position: Sequence;
  /** The origin has shown that its messages up to the position are the copied ones. */
  readonly isVerified: boolean;
  phase: Phase;
  /** The last delivery that was accepted. Its `sequence` never decreases. */
  last: Pick<DeliveryInfo, "sequence" | "number" | "pending">;
  /** The subject of the last flow control request. */
  flowSubject: string | undefined;
}

export type DeliveryDecision =
  | "store"
  /** It is a copy, or precedes the consumer's start. */
  | "skip"
  /** It joins the repeats. */
  | "repeat"
  /** It waits until the repeats, or the gap before it, are checked. */
  | "check repeats"
  | "check gap"
  /** An earlier delivery was lost in transit, or the origin has a new leader. */
  | "lost"
  /** An origin that has not reached the start sequence delivers from its end. */
  | "origin ends early"
  | "reconnect";

/** `copiedTime`: the origin time of a recent copy of this sequence; 0 if there is none. */
export function decideDelivery(
  state: Readonly<SessionState>,
  { sequence, number, pending, time }: Omit<DeliveryInfo, "stream" | "consumer">,
  copiedTime: Micros,
): DeliveryDecision {
  const { consumer, position, last } = state;
  if (number !== last.number + 1) return "lost";
  const isRedelivery = sequence <= last.sequence;
  // The origin may have been restored during this session. The next one looks for evidence.
  if (isRedelivery && consumer.isDurable && !isSameMessage(time, { time: copiedTime })) return "reconnect";
  if (sequence <= position) {
    if (sequence < consumer.start) return "origin ends early";
    return state.isVerified || isRedelivery ? "skip" : "repeat";
  }
  if (state.phase === "repeating") return "check repeats";
  if (isRedelivery || sequence < consumer.start) return "skip";
  if (!consumer.mayReorder || sequence <= nextSequence(state)) return "store";
  // Such an origin reorders once flow control has stalled it, and a new consumer starts with an open window.
  if (state.flowSubject !== undefined) return "reconnect";
  // Before that it skips only messages that it cannot send, which makes the pending count drop by more than one.
  return pending === last.pending - 1 ? "store" : "check gap";
}

/** The sequence of the next new message, unless the origin has a gap there. */
export function nextSequence({ last, position, consumer }: Readonly<SessionState>): Sequence {
  return Math.max(last.sequence, position || consumer.sequence) + 1;
}

/** `idle`: the origin has nothing to deliver, and is not stalled. */
export type StatusDecision = "ignore" | "idle" | "reply" | "acknowledge" | "check repeats" | "lost" | "reconnect";

export function decideStatus(
  { phase, consumer, last }: Readonly<SessionState>,
  { code, lastNumber, lastSequence, flowSubject }: Status,
): StatusDecision {
  if (code === 0) return "ignore";
  if (code !== HEARTBEAT_OR_FLOW_CONTROL) return "reconnect";
  if ((lastNumber ?? last.number) !== last.number) return "lost";
  // The consumer of a restored origin can have the same number by chance, and an ack would move it too far.
  if (consumer.isDurable && (lastSequence ?? Infinity) < last.sequence) return "reconnect";
  if (flowSubject !== undefined) {
    return consumer.isDurable && last.sequence > 0 && phase === "copying" ? "acknowledge" : "reply";
  }
  if (lastNumber === undefined) return "ignore";
  return phase === "repeating" ? "check repeats" : "idle";
}

/**
 * `isComplete`: the origin has no further message up to the position. Otherwise it waits for acks, and a source would repeat
 * any number of messages.
 */
export function decideRepeats(
  verdict: Verdict,
  isComplete: boolean,
  isMirror: boolean,
): "continue" | "restored" | "stop" {
  if (verdict === "verified") return "continue";
  return verdict === "reused" || (isComplete && !isMirror) ? "restored" : "stop";
}
