/** Lets an in-process subscriber keep a request from its counterparts on other servers. See `MessageBus.claim`. */
import type { Account, Delivery } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";

/** `pattern` is the subject of the claiming subscription. */
export function claim(
  message: Message,
  pattern: string,
  account: Account,
  delivery: Delivery,
): (() => void) | undefined {
  if (message.claim !== "open") return undefined;
  const { remotes, groups } = account.cache.find(message.buffer, message.subjectStart, message.subjectEnd);
  const isShared = groups.length > 0 ||
    remotes.some(({ subject, route }) => subject !== pattern || route.relation !== "member");
  if (isShared) return undefined;
  message.claim = "taken";
  const kept = detached(message);
  return () => {
    const interested = account.cache.find(kept.buffer, kept.subjectStart, kept.subjectEnd);
    delivery.fromClient(account.name, { ...interested, locals: [], groups: [] }, kept);
  };
}

/** Copies the message out of its publisher's read buffer. */
function detached(message: Message): Message {
  const copy = readdressed(message, message.buffer.subarray(message.subjectStart, message.subjectEnd));
  copy.payload = message.payload.slice(message.payloadStart, message.payloadEnd);
  [copy.payloadStart, copy.payloadEnd] = [0, copy.payload.length];
  return copy;
}
