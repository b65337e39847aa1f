/** Changes a session's subscriptions in memory and in the stream. */
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, type SubscriptionRecord } from "./records.ts";
import type { Subscription } from "./session.ts";

export function storeSubscription({ log, subscriptions }: AccountParts, subscription: Subscription): void {
  const { session, filter, qos, noLocal, retainAsPublished, retainHandling, identifier, request, denied, owed } =
    subscription;
  const record: SubscriptionRecord = {
    filter,
    qos,
    noLocal,
    retainAsPublished,
    retainHandling,
    identifier,
    request,
    denied,
    owed,
  };
  const sequence = log.append(`${Kind.subscription}.${session.id}`, encodeRecord(record));
  const replaced = subscriptions.add({ ...subscription, sequence });
  if (replaced !== undefined) log.discard(replaced.sequence);
}

/** For a change that the session's next connection repeats if it is lost. A full disk leaves the record as it is. */
export function updateSubscription(parts: AccountParts, subscription: Subscription): void {
  if (parts.log.isWritable) storeSubscription(parts, subscription);
  else parts.subscriptions.add(subscription);
}

export function removeSubscription({ log, subscriptions }: AccountParts, subscription: Subscription): void {
  subscriptions.remove(subscription);
  log.remove(subscription.sequence);
}
