/** Filters out messages from another cluster with the same name, and from founders with a different peer list. */
import type { Message } from "./messages.ts";
import { isFromLeader } from "./messages.ts";
import type { NodeState } from "./node_state.ts";

/**
 * Whether the message belongs to this node's cluster. A mismatch is reported once. The sender's identity is committed
 * if the message carries no founders.
 */
export function isOfSameCluster({ identity, founders, outbox }: NodeState, message: Message): boolean {
  const { from: peer, identity: theirs } = message;
  if (identity !== "") {
    if (theirs === identity) return true;
    if (theirs !== "" && message.founders === "") {
      outbox.noticeOnce(`identity ${peer} ${theirs}`, { kind: "other identity", peer, theirs, ours: identity });
      return false;
    }
    return !isFromLeader(message);
  }
  if (message.founders !== "" && founders !== "" && message.founders !== founders) {
    const notice = { kind: "other founders", peer, theirs: message.founders, ours: founders } as const;
    outbox.noticeOnce(`founders ${peer} ${message.founders}`, notice);
    return false;
  }
  return true;
}
