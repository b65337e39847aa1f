/** SUBSCRIBE and UNSUBSCRIBE, and the messages that a session gets or gives up because of them. */
import { Pauses } from "../../ports/time_slices.ts";
import { type MqttMessage, parseFilter, Reason, type SubscriptionRequest } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, type SubscriptionRecord } from "./records.ts";
import type { Peer, Session, Subscription } from "./session.ts";
import { SessionLog } from "./session_log.ts";
import { recipientOf } from "./subscriptions.ts";

/** Retained messages are read in chunks of this size. A subscription is committed together with its last chunk. */
const CHUNK_BYTES = 512 * 1024;

interface SubscribeRequest {
  readonly number: number;
  readonly subscriptions: readonly SubscriptionRequest[];
  readonly limit: number;
}

export async function subscribe(
  parts: AccountParts,
  peer: Peer,
  session: Session,
  { number, subscriptions, limit }: SubscribeRequest,
): Promise<void> {
  const reasons: number[] = [];
  const accepted: Subscription[] = [];
  const added = new Set<string>();
  let text: string | undefined;
  for (const options of subscriptions) {
    const filter = parseFilter(options.filter);
    const isNew = !session.subscriptions.has(options.filter) && !added.has(options.filter);
    const refusal = isNew && session.subscriptions.size + added.size >= limit
      ? `the session has ${limit} subscriptions: unsubscribe, or raise max_subscriptions`
      : parts.log.refusalToGrow(options.filter.length);
    text ??= refusal;
    reasons.push(filter === undefined ? Reason.invalidFilter : refusal ? Reason.quotaExceeded : options.qos);
    if (filter === undefined || refusal !== undefined) continue;
    if (isNew) added.add(options.filter);
    const request = `${peer.token}.${number}.${reasons.length}`;
    accepted.push({ ...options, ...filter, request, session, sequence: 0 });
  }
  // A client expects SUBACK before the retained messages, but it must follow the commit of the last subscription.
  const last = accepted.at(-1);
  const reply = () => parts.log.afterQuorum(() => peer.reply(number, reasons, text));
  for (const subscription of accepted) await add(parts, subscription, subscription === last ? reply : undefined);
  if (last === undefined) reply();
}

async function add(parts: AccountParts, subscription: Subscription, reply: (() => void) | undefined): Promise<void> {
  const { log, retained, router } = parts;
  const { session, filter, group, retainHandling, request } = subscription;
  const present = session.subscriptions.get(filter);
  const isRepeated = present?.request === request;
  const wantsRetained = group === "" && (retainHandling === 0 || (retainHandling === 1 && (!present || isRepeated)));
  if (wantsRetained && retained.hasUncommitted) await log.settled();
  const send = (messages: readonly MqttMessage[]) => {
    for (const message of messages) {
      const recipient = { ...recipientOf(subscription, message), retain: true };
      if (recipient.qos === 0 || (!isRepeated && log.isWritable)) router.route(message, [recipient]);
    }
  };
  const rest = await readRetained(parts, wantsRetained ? retained.matching(subscription.pattern) : [], send);
  // Callbacks run in order after the whole batch, so the reply precedes the deliveries and follows the record.
  log.reserve();
  reply?.();
  send(rest);
  store(parts, subscription);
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

/** Passes all chunks but the last to `send`, and returns the last. */
async function readRetained(
  { log, retained, clock }: AccountParts,
  sequences: readonly Sequence[],
  send: (messages: readonly MqttMessage[]) => void,
): Promise<MqttMessage[]> {
  const pauses = new Pauses(clock);
  let chunk: MqttMessage[] = [];
  let bytes = 0;
  for (const sequence of sequences) {
    if (bytes >= CHUNK_BYTES) {
      send(chunk);
      [chunk, bytes] = [[], 0];
      await log.settled();
    }
    const message = (await log.read(sequence))?.message;
    if (message === undefined || message.payload.length === 0 || message.lifetime === 0) retained.discard(sequence);
    else {
      chunk.push(message);
      bytes += message.subject.length + message.properties.length + message.payload.length;
    }
    if (pauses.isDue) await pauses.pause();
  }
  return chunk;
}

/** The messages that are queued for the subscription are still delivered. */
export function unsubscribe(
  { log, subscriptions }: AccountParts,
  peer: Peer,
  session: Session,
  { number, filters }: { readonly number: number; readonly filters: readonly string[] },
): void {
  const reasons = filters.map((filter) => {
    const subscription = session.subscriptions.get(filter);
    if (subscription === undefined) return Reason.noSubscription;
    subscriptions.remove(subscription);
    log.remove(subscription.sequence);
    return Reason.success;
  });
  log.afterQuorum(() => peer.reply(number, reasons));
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
