/** Debug log lines about subscriptions. Scripts match their text. */
import type { Start, Subscribe } from "../../protocol/operations/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Subscription } from "./state.ts";

/** The event that a line reports. For a group member it concerns either the member or the whole group. */
export type Turn =
  | "Started new"
  | "Added member to"
  | "Resumed"
  | "Suspended"
  | "Removed"
  | "Removed member from";

export function subscriptionLine(turn: Turn, subscription: Subscription, more = ""): string {
  const { clientId, channel, inbox, id, isDurable, durableName, group } = subscription;
  const kind = `${isDurable ? "durable " : ""}${group === undefined ? "" : "queue "}subscription`;
  const durable = isDurable ? `, durable=${durableName}` : "";
  const name = group === undefined ? durable : `, queue=${group.name}`;
  return `[Client:${clientId}] ${turn} ${kind}, subject=${channel.name}, inbox=${inbox}${name}, subid=${id}${more}`;
}

/** Describes where a new subscription starts, with the client's requested position if this server got the request. */
export function beginning({ asked, start }: Subscribe, first: Sequence): string {
  return `, sending ${asked ?? wordsOf(start)}seq=${first}`;
}

function wordsOf(start: Start): string {
  if (start.kind === "new") return "new-only, ";
  return start.kind === "last" ? "last message, " : `from sequence, asked_seq=${start.sequence} actual_`;
}
