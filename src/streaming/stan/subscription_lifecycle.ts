/** The subscription lifecycle: create, resume, replace, close and remove. */
import { Text } from "../../protocol/errors.ts";
import type { Start, Subscribe, Unsubscribe } from "../../protocol/operations/operations.ts";
import { type Outcome, type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { startIdling, stopIdling } from "../streams/mod.ts";
import {
  ackWait,
  armAtMost,
  beginning,
  bringOnline,
  type Channel,
  type Client,
  type Context,
  durableKey,
  type State,
  type Subscription,
  subscriptionLine,
  takeOffline,
  takeOver,
} from "../core/mod.ts";
import { addSubscription, join, leave, storeRecord, takesPlaceholder } from "../delivery/mod.ts";
import { clientOfShared, groupOf } from "./shared_durables.ts";

/** Attaches a subscription. Nothing is sent to it before the client has its reply ({@link Machine.started}). */
export function subscribe(context: Context, operation: Subscribe, now: Millis): Outcome {
  const { state } = context;
  const client = state.clients.get(operation.clientId);
  if (client === undefined) return refused(Text.unknownClientId);
  const channel = state.channels.get(operation.channel);
  if (channel === undefined) return refused(Text.channelBeingDeleted);
  const refusal = refusalToAttach(channel, operation);
  if (refusal !== undefined) return refusal;
  stopIdling(context, channel);
  const subscription = attach(context, channel, operation, client, now);
  context.debug(() => attachedLine(subscription, operation));
  if (context.leading) {
    context.emit({ kind: "listen", subscription });
    if (subscription.pending.size > 0) armAtMost(context, subscription, now + ackWait(subscription));
  }
  return { kind: "subscribed", subscriptionId: subscription.id, ackInbox: subscription.ackInbox };
}

type Attaching = Pick<Subscribe, "clientId" | "queueGroup" | "durableName" | "replaceDurable">;

/** Returns whether the request resumes a durable, names one that is in use, or adds a subscription. */
export function attachmentOf(channel: Channel, request: Attaching): "resumes" | "replaces" | "adds" {
  const group = groupOf(channel, request);
  if (group !== undefined) {
    if (takesPlaceholder(channel, group)) return "resumes";
    if (clientOfShared(channel, group) !== undefined) return "replaces";
  } else if (request.durableName !== "") {
    const durable = channel.durables.get(durableKey(request.clientId, channel.name, request.durableName));
    if (durable !== undefined) return durable.offline ? "resumes" : "replaces";
  }
  return "adds";
}

/** Why the channel cannot take this subscription: the durable is in use, or there are too many. */
export function refusalToAttach(channel: Channel, request: Attaching): Refusal | undefined {
  const attachment = attachmentOf(channel, request);
  if (attachment === "resumes") return undefined;
  if (attachment === "replaces") return request.replaceDurable ? undefined : refused(Text.duplicateDurable);
  const { maxSubscriptions } = channel.limits;
  const isFull = maxSubscriptions > 0 && channel.subscriptions.size >= maxSubscriptions;
  return isFull ? refused(Text.tooManySubscriptions) : undefined;
}

function attachedLine(subscription: Subscription, operation: Subscribe): string {
  const { group, resumed, lastSent } = subscription;
  if (resumed) return subscriptionLine("Resumed", subscription);
  if (group !== undefined && group.members.length > 1) return subscriptionLine("Added member to", subscription);
  return subscriptionLine("Started new", subscription, beginning(operation, lastSent + 1));
}

function attach(context: Context, channel: Channel, operation: Subscribe, client: Client, now: Millis): Subscription {
  const startAfter = positionBefore(operation.start, channel.last);
  const group = groupOf(channel, operation);
  if (group !== undefined) {
    const replaced = clientOfShared(channel, group);
    if (replaced !== undefined) end(context, replaced, false, now);
    return join(context, channel, group, operation, client, startAfter);
  }
  const key = operation.durableName === "" ? "" : durableKey(operation.clientId, channel.name, operation.durableName);
  const durable = channel.durables.get(key);
  if (durable !== undefined) return resume(context, durable, operation, client, now);
  const subscription = addSubscription(channel, undefined, operation, startAfter);
  if (key !== "") channel.durables.set(key, subscription);
  bringOnline(subscription, client);
  storeRecord(context, subscription, "create");
  return subscription;
}

/** Resumes a durable. If it is still online, the new subscription replaces the old one. */
function resume(
  context: Context,
  durable: Subscription,
  operation: Subscribe,
  client: Client,
  now: Millis,
): Subscription {
  if (!durable.offline) end(context, durable, false, now);
  takeOver(durable, operation, client);
  durable.onHold = context.leading && durable.pending.size > 0;
  storeRecord(context, durable, "update");
  return durable;
}

/** Returns the initial `lastSent` for `start`. It never depends on the channel's first sequence. */
export function positionBefore(start: Start, last: Sequence): Sequence {
  if (start.kind === "new") return last;
  if (start.kind === "last") return Math.max(last - 1, 0);
  return Math.max(0, Math.min(start.sequence - 1, last));
}

/** Finds a subscription by ack inbox, or by message inbox for a client that never received the ack inbox. */
export function findSubscription(channel: Channel, inbox: string, clientId: string): Subscription | undefined {
  const byAckInbox = channel.byAckInbox.get(inbox);
  if (byAckInbox !== undefined) return byAckInbox;
  let found: Subscription | undefined;
  for (const subscription of channel.byAckInbox.values()) {
    if (subscription.inbox !== inbox) continue;
    if (subscription.clientId === clientId) return subscription;
    found ??= subscription;
  }
  return found;
}

/** Returns the subscription, or the reason why this client cannot end it. */
export function refusalToEnd(
  state: State,
  request: Pick<Unsubscribe, "clientId" | "channel" | "inbox">,
): Refusal | Subscription {
  const channel = state.channels.get(request.channel);
  if (channel === undefined) return refused(Text.unknownChannel);
  const subscription = findSubscription(channel, request.inbox, request.clientId);
  if (subscription === undefined) return refused(Text.invalidSubscription);
  const isOwner = state.clients.has(request.clientId) && subscription.clientId === request.clientId;
  return isOwner ? subscription : refused(Text.unknownClientId);
}

export function unsubscribe(context: Context, operation: Unsubscribe, now: Millis): Outcome {
  const subscription = refusalToEnd(context.state, operation);
  if ("kind" in subscription) return subscription;
  end(context, subscription, operation.remove, now);
  startIdling(context, subscription.channel, now);
  return { kind: "done" };
}

/** Undoes a subscribe that could not be stored: a resumed subscription keeps its position, a new one is removed. */
export function revoke(context: Context, subscription: Subscription, now: Millis): void {
  if (subscription.offline) return;
  end(context, subscription, !subscription.resumed, now);
  startIdling(context, subscription.channel, now);
}

/** Ends a subscription of a client that is being removed. */
export function close(context: Context, subscription: Subscription, now: Millis): void {
  end(context, subscription, false, now);
  startIdling(context, subscription.channel, now);
}

/** Ends an online subscription: `remove` forgets a durable, otherwise it goes offline. */
export function end(context: Context, subscription: Subscription, remove: boolean, now: Millis): void {
  const client = context.state.clients.get(subscription.clientId);
  const { channel } = subscription;
  if (subscription.group !== undefined) return leave(context, subscription, client, remove, now);
  takeOffline(context, subscription, client);
  const isKept = subscription.isDurable && !remove;
  context.debug(() => subscriptionLine(isKept ? "Suspended" : "Removed", subscription));
  if (isKept) {
    storeRecord(context, subscription, "update");
    return;
  }
  channel.subscriptions.delete(subscription.id);
  if (subscription.isDurable) {
    channel.durables.delete(durableKey(subscription.clientId, channel.name, subscription.durableName));
  }
  storeRecord(context, subscription, "forget");
}
