/** SUBSCRIBE and UNSUBSCRIBE, and the messages that a session gets or gives up because of them. */
import { StoreFailed } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import {
  type MqttMessage,
  parseFilter,
  Reason,
  type SubscriptionRequest,
  type TopicFilter,
} from "../../protocol/mqtt/mod.ts";
import { refusalOfMemory } from "./account_memory.ts";
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, RECORD_BYTES, type SubscriptionRecord } from "./records.ts";
import type { Peer, Session, Subscription } from "./session.ts";
import { SessionLog } from "./session_log.ts";
import { memoryOf, recipientOf } from "./subscriptions.ts";

/** Retained messages are read in chunks of this size. A subscription is committed together with its last chunk. */
const CHUNK_BYTES = 256 * 1024;
/** What a retained message counts for besides its bytes. */
const MESSAGE_BYTES = 512;
/** The `request` of a subscription that has not got all its retained messages. */
const UNFINISHED = "";

interface SubscribeRequest {
  readonly number: number;
  readonly subscriptions: readonly SubscriptionRequest[];
  readonly limit: number;
}

/** Yields after each filter and each chunk of retained messages, so that other tasks run. */
export async function* subscribe(
  parts: AccountParts,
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
        finish = yield* add(parts, peer, { ...options, ...filter, request, session, sequence: 0 });
        if (finish === undefined) return;
      } catch (error) {
        if (!(error instanceof StoreFailed)) throw error;
        const begun = session.subscriptions.get(options.filter);
        if (begun?.request === UNFINISHED) remove(parts, begun);
        reasons[place] = Reason.unspecified;
        text ??= `a retained message cannot be read now: ${error.message}`;
      }
    }
    // Callbacks run in order after the whole batch, so the reply precedes the last deliveries and follows the record.
    if (finish !== undefined) log.reserve();
    if (reasons.length === subscriptions.length) log.afterQuorum(() => peer.reply(number, reasons, text));
    finish?.();
    yield;
  }
  if (subscriptions.length === 0) log.afterQuorum(() => peer.reply(number, reasons));
}

/** A subscription that replaces another takes no further space. Clients repeat theirs when they connect. */
function refusalToSubscribe(
  parts: AccountParts,
  { subscriptions }: Session,
  wanted: SubscriptionRequest & TopicFilter,
  limit: number,
): string | undefined {
  const { log } = parts;
  if (subscriptions.has(wanted.filter)) return log.hasHeadroom ? undefined : log.refusalToGrow(0);
  if (subscriptions.size >= limit) {
    return `the session has ${limit} subscriptions: unsubscribe, or raise max_subscriptions`;
  }
  return refusalOfMemory(parts, memoryOf(wanted)) ?? log.refusalToGrow(2 * RECORD_BYTES + wanted.filter.length);
}

/**
 * Sends all chunks of retained messages but the last. Returns what sends that and stores the subscription, or `undefined`
 * if the connection has ended meanwhile. Throws StoreFailed.
 */
async function* add(
  parts: AccountParts,
  peer: Peer,
  subscription: Subscription,
): AsyncGenerator<void, (() => void) | undefined> {
  const { log, retained, router } = parts;
  const { session, filter, group, retainHandling, request } = subscription;
  const present = session.subscriptions.get(filter);
  const isRepeated = present?.request === request;
  const isNew = present === undefined || isRepeated || present.request === UNFINISHED;
  const wantsRetained = group === "" && (retainHandling === 0 || (retainHandling === 1 && isNew));
  if (wantsRetained && retained.hasUncommitted) await log.settled();
  const chunk: MqttMessage[] = [];
  const send = () => {
    for (const message of chunk.splice(0)) {
      const recipient = { ...recipientOf(subscription, message), retain: true };
      if (recipient.qos > 0 && isRepeated) continue;
      const isAdmitted = recipient.qos === 0 ||
        router.refusalOf({ ...message, retain: false }, [recipient]) === undefined;
      router.route(message, [isAdmitted ? recipient : { ...recipient, qos: 0 }]);
    }
  };
  let bytes = 0;
  for (const sequence of wantsRetained ? retained.matching(subscription.pattern) : []) {
    if (bytes >= CHUNK_BYTES) {
      // From now on the subscription gets the messages that replace those which it has yet to get.
      if (!isRepeated && session.subscriptions.get(filter) === present) {
        store(parts, { ...subscription, request: UNFINISHED });
      }
      send();
      bytes = 0;
      yield;
      if (peer.isGone || peer.session !== session) return undefined;
    }
    const message = await retained.read(sequence);
    bytes += MESSAGE_BYTES;
    if (message === undefined) continue;
    chunk.push(message);
    bytes += message.subject.length + message.properties.length + message.payload.length;
  }
  return () => {
    send();
    store(parts, subscription);
  };
}

function store({ log, subscriptions }: AccountParts, subscription: Subscription): void {
  const { session, filter, qos, noLocal, retainAsPublished, retainHandling, identifier, request, denied } =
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
  };
  const sequence = log.append(`${Kind.subscription}.${session.id}`, encodeRecord(record));
  const replaced = subscriptions.add({ ...subscription, sequence });
  if (replaced !== undefined) log.discard(replaced.sequence);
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
    if (parts.log.isWritable) store(parts, { ...present, denied });
    else parts.subscriptions.add({ ...present, denied });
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
    remove(parts, subscription);
    return Reason.success;
  });
  parts.log.afterQuorum(() => peer.reply(number, reasons));
}

function remove({ log, subscriptions }: AccountParts, subscription: Subscription): void {
  subscriptions.remove(subscription);
  log.remove(subscription.sequence);
}

/**
 * Moves the messages that an ending session has for shared subscriptions to other members. A QoS 2 message that may have
 * been sent stays, because its client may have processed it.
 */
export async function handOver({ log, router, subscriptions, clock }: AccountParts, { queue }: Session): Promise<void> {
  await log.settled();
  const pauses = new Pauses(clock);
  for (const sequence of log.sequencesOf(queue.entrySubject)) {
    const queued = log.isRemoving(sequence) ? undefined : await queue.read(sequence);
    if (queued === undefined || queued.message.lifetime === 0) continue;
    const filter = parseFilter(queued.entry.shared);
    const mayMove = filter !== undefined && (queued.entry.qos === 1 || sequence > queue.sent);
    const successor = mayMove ? subscriptions.successorIn(filter, queued.message) : undefined;
    if (successor !== undefined) {
      log.discard(router.route(queued.message, [successor], SessionLog.tombstone(sequence)));
      log.discard(sequence);
      if (queued.entry.qos === 2) log.discard(sequence + 1);
      await log.whenReady();
    }
    if (pauses.isDue) await pauses.pause();
  }
}
