/** Changes a session's subscriptions in memory and in the stream. */
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, type SubscriptionRecord } from "./records.ts";
import type { Session, Subscription } from "./session.ts";
import { natsPatternsOf } from "../../protocol/mqtt/mod.ts";
import { matches } from "../../protocol/subjects/subjects.ts";

/** Each further one would rewrite all. After a restart, the earlier ones are sent although they were overtaken. */
const OVERTAKEN_STORED = 256;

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
    owed: owed?.overtaken === undefined ? owed : { ...owed, overtaken: owed.overtaken.slice(-OVERTAKEN_STORED) },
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

/** The session gets a message on this subject, so the older one that is retained there must not follow it. */
export function overtake(parts: AccountParts, session: Session, subject: string): void {
  const sequence = parts.retained.sequenceOf(subject);
  for (const subscription of sequence === 0 ? [] : [...session.subscriptions.values()]) {
    const { owed, pattern } = subscription;
    if (owed === undefined || sequence < owed.unconfirmed || sequence >= owed.end) continue;
    if (owed.overtaken?.includes(sequence) || !natsPatternsOf(pattern).some((each) => matches(each, subject))) continue;
    updateSubscription(parts, { ...subscription, owed: { ...owed, overtaken: [...owed.overtaken ?? [], sequence] } });
  }
}
