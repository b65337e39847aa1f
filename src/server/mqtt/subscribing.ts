/** SUBSCRIBE and UNSUBSCRIBE, and the messages that a session gets or gives up because of them. */
import { StoreFailed } from "../../ports/store.ts";
import { parseFilter, Reason, type SubscriptionRequest, type TopicFilter } from "../../protocol/mqtt/mod.ts";
import { chargedSubscriptionOf, refusalOfMemory } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import { RECORD_BYTES } from "./records.ts";
import { RetainedFeed } from "./retained_feed.ts";
import type { Peer, Session, Subscription } from "./session.ts";
import type { Statistics } from "./statistics.ts";
import { removeSubscription, storeSubscription, updateSubscription } from "./subscription_records.ts";
import { memoryOf } from "./subscriptions.ts";

/** The `request` of a subscription to which release 1.5.0 has not sent all retained messages. */
const UNFINISHED = "";

interface SubscribeRequest {
  readonly number: number;
  readonly subscriptions: readonly SubscriptionRequest[];
  readonly limit: number;
}

/**
 * Yields after each filter and each chunk of retained messages, so that other tasks run. It ends when the connection
 * takes no more of those at once.
 */
export async function* subscribe(
  parts: AccountParts,
  statistics: Statistics,
  peer: Peer,
  session: Session,
  { number, subscriptions, limit }: SubscribeRequest,
): AsyncIterable<void> {
  const { log } = parts;
  const reasons: number[] = [];
  let text: string | undefined;
  for (const options of subscriptions) {
    if (peer.session !== session) return;
    const filter = parseFilter(options.filter);
    const refusal = filter && refusalToSubscribe(parts, session, { ...options, ...filter }, limit);
    const place = reasons.length;
    let finish: (() => void) | undefined;
    text ??= refusal;
    reasons[place] = filter === undefined ? Reason.invalidFilter : refusal ? Reason.quotaExceeded : options.qos;
    if (filter !== undefined && refusal === undefined) {
      const request = `${peer.token}.${number}.${place + 1}`;
      try {
        finish = await add(parts, statistics, peer, { ...options, ...filter, request, session, sequence: 0 });
      } catch (error) {
        if (!(error instanceof StoreFailed)) throw error;
        reasons[place] = Reason.unspecified;
        text ??= `a retained message cannot be read now: ${error.message}`;
      }
    }
    // Callbacks run in order after the whole batch, so the reply precedes the deliveries and follows the record.
    if (finish !== undefined) log.reserve();
    if (reasons.length === subscriptions.length) log.afterQuorum(() => peer.reply(number, reasons, text));
    finish?.();
    yield;
  }
  if (subscriptions.length === 0) log.afterQuorum(() => peer.reply(number, reasons));
  while (await peer.feed?.step()) yield;
}

/** A subscription that replaces another takes no further space. Clients repeat theirs when they connect. */
function refusalToSubscribe(
  parts: AccountParts,
  session: Session,
  wanted: SubscriptionRequest & TopicFilter,
  limit: number,
): string | undefined {
  const { log } = parts, { subscriptions, record } = session;
  if (subscriptions.has(wanted.filter)) return log.hasHeadroom ? undefined : log.refusalToGrow(0);
  if (subscriptions.size >= limit) {
    return `the session has ${limit} subscriptions: unsubscribe, or raise max_subscriptions`;
  }
  // These records end with the connection, and a client must see the retained messages to clear them.
  const reserve = record.expiry === 0 && log.isWritable ? Math.floor(log.reserveBytes / 2) : 0;
  const size = 2 * RECORD_BYTES + wanted.filter.length;
  const bytes = memoryOf(wanted);
  return refusalOfMemory(parts, bytes, bytes - chargedSubscriptionOf(session)) ?? log.refusalToGrow(size - reserve);
}

/** Returns what stores the subscription and sends its first retained messages. Rejects with StoreFailed. */
async function add(
  parts: AccountParts,
  statistics: Statistics,
  peer: Peer,
  subscription: Subscription,
): Promise<() => void> {
  const { log, retained } = parts;
  const { session, filter, group, retainHandling, request } = subscription;
  const present = session.subscriptions.get(filter);
  const isRepeated = present?.request === request;
  const isNew = present === undefined || isRepeated || present.request === UNFINISHED;
  const wantsRetained = group === "" && (retainHandling === 0 || (retainHandling === 1 && isNew));
  if (!wantsRetained) return () => storeSubscription(parts, { ...subscription, owed: present?.owed });
  // The first copy of the request has queued some, but those with QoS 0 may have been lost with its reply.
  const first = isRepeated ? present.owed ?? { unqueued: log.next, end: log.next } : { unqueued: 0, end: log.next };
  const finish = retained.count === 0
    ? () => storeSubscription(parts, subscription)
    : await RetainedFeed.of(parts, peer, session).begin(subscription, { ...first, unconfirmed: 0 });
  return () => {
    finish();
    statistics.sendTo(peer, subscription);
  };
}

/** A connection repeats this whenever it resumes the session, so a full disk may leave the record as it is. */
export function restrict(
  parts: AccountParts,
  session: Session,
  groups: readonly Pick<SubscriptionRequest, "filter" | "denied">[],
): void {
  for (const { filter, denied } of groups) {
    const present = session.subscriptions.get(filter);
    if (present === undefined || JSON.stringify(present.denied) === JSON.stringify(denied)) continue;
    updateSubscription(parts, { ...present, denied });
  }
}

/** The messages that are queued for the subscription are still delivered. */
export function unsubscribe(
  parts: AccountParts,
  peer: Peer,
  session: Session,
  { number, filters }: { readonly number: number; readonly filters: readonly string[] },
): void {
  const reasons = filters.map((filter) => {
    const subscription = session.subscriptions.get(filter);
    if (subscription === undefined) return Reason.noSubscription;
    removeSubscription(parts, subscription);
    return Reason.success;
  });
  parts.log.afterQuorum(() => peer.reply(number, reasons));
}
