/** Resolves a subscription's start position. */
import { StartPosition, type SubscriptionRequest } from "../../protocol/messages/client_messages.ts";
import type { Start } from "../../protocol/operations/operations.ts";
import { goTime } from "../../protocol/measures.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

type Wanted = Pick<SubscriptionRequest, "startPosition" | "startSequence" | "startTimeDelta">;

/** The time whose sequence must be looked up before this request can be admitted; `undefined` for most. */
export function startTime(request: Wanted, wall: Nanos): Nanos | undefined {
  if (request.startPosition !== StartPosition.timeDelta || request.startTimeDelta <= 0n) return undefined;
  return wall - request.startTimeDelta;
}

/** Describes the requested start position for a debug line. The caller appends the resolved sequence. */
export function askedStart(request: Wanted, wall: Nanos): string {
  switch (request.startPosition) {
    case StartPosition.lastReceived:
      return "last message, ";
    case StartPosition.first:
      return "from beginning, ";
    case StartPosition.sequence:
      return `from sequence, asked_seq=${request.startSequence} actual_`;
    case StartPosition.timeDelta:
      return `from time time='${goTime(startTime(request, wall) ?? wall)}' `;
    default:
      return "new-only, ";
  }
}

/**
 * Returns a start that every replica resolves to the same sequence. `first`: the store's first sequence, which is 0 if
 * nothing was ever stored and above the last if everything was removed. `atTime`: the sequence found for {@link
 * startTime}.
 */
export function startOf(request: Wanted, first: Sequence, atTime: Sequence): Start {
  switch (request.startPosition) {
    case StartPosition.lastReceived:
      return { kind: "last" };
    case StartPosition.first:
      return from(first);
    case StartPosition.sequence:
      return from(Math.max(request.startSequence, first));
    case StartPosition.timeDelta:
      if (request.startTimeDelta <= 0n) return { kind: "new" };
      return from(Math.max(atTime, first));
    default:
      return { kind: "new" };
  }
}

function from(sequence: Sequence): Start {
  return { kind: "sequence", sequence: Math.max(1, sequence) };
}
