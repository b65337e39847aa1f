/** Stores wills and publishes each at most once. */
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, recordSizeOf, type WillRecord } from "./records.ts";
import { storageOf } from "./router.ts";
import type { Will } from "./session.ts";
import { SessionLog } from "./session_log.ts";
import type { Recipient } from "./subscriptions.ts";
import type { Holders, Verdict } from "./tally.ts";

/** The will's lifetime begins when it is published, so the record keeps it apart from the message, which ages. */
export type StoredWill = WillRecord & { readonly lifetime?: number | undefined };

export function storeWill({ log }: AccountParts, fields: WillRecord, message: MqttMessage): Will {
  const stored: StoredWill = { ...fields, lifetime: message.lifetime };
  return { ...fields, message, sequence: log.append(Kind.will, encodeRecord(stored, message)) };
}

/** Publishes a will that its session no longer has. */
export function publishWill(parts: AccountParts, will: Will): void {
  if (!parts.captures.isCaptured(will.message.subject)) return route(parts, will, true);
  const { clientId, token, delay, sequence: replaces, message } = will;
  const attempt = parts.captures.attempt(`${token}.will`, message.subject);
  const due = storeWill(parts, { clientId, token, delay, replaces, attempt }, message);
  parts.log.discard(replaces);
  offer(parts, due);
}

/** Continues with a will that an earlier broker has offered to a stream. Rejects with StoreFailed. */
export async function resumeWill(parts: AccountParts, will: Will): Promise<void> {
  offer(parts, will, will.attempt && await parts.captures.holdersOf(will.message, will.attempt));
}

/** MQTT subscribers get the will even if the stream refuses it, because nobody could publish it again. */
function offer(parts: AccountParts, will: Will, holders?: Holders): void {
  const done = (verdict: Verdict): void => {
    if (verdict.kind !== "stored") {
      const { text } = verdict;
      parts.counters.uncaptured++;
      parts.problems.error(() => `MQTT: a stream misses the will on ${JSON.stringify(will.message.subject)}: ${text}`);
    }
    route(parts, will, false);
  };
  parts.captures.offer({ message: will.message, attempt: will.attempt, holders, isWill: true }, done);
}

/** What the limits do not admit is left out: first the queues, whose connected clients get QoS 0, then the retained copy. */
function route(parts: AccountParts, will: Will, isNewToNats: boolean): void {
  const { log, router, retained, subscriptions, counters } = parts;
  const { message, sequence, clientId } = will;
  const recipients = subscriptions.recipientsOf(message, clientId);
  const notRetained = router.refusalToRetain(message) ?? refusalToStore(parts, will, []);
  const notQueued = recipients.some(({ qos }) => qos > 0) ? refusalToStore(parts, will, recipients) : undefined;
  if (notRetained !== undefined) report(parts, message, `is not retained: ${notRetained}`);
  else if (message.retain) retained.set(message);
  if (notQueued !== undefined) report(parts, message, `is sent with QoS 0: ${notQueued}`);
  const admitted = notQueued === undefined ? recipients : recipients.map((each): Recipient => ({ ...each, qos: 0 }));
  log.discard(router.route(message, admitted, SessionLog.tombstone(sequence)));
  log.discard(sequence);
  counters.wills++;
  if (isNewToNats) log.after(() => router.publishToNats(message));
}

/** Nobody can publish a will again, so it may use the reserve, and the space of the records that it replaces. */
function refusalToStore(
  { log, retained }: AccountParts,
  { message }: Will,
  recipients: readonly Recipient[],
): string | undefined {
  const replaced = message.retain ? retained.sizeOf(message.subject) : 0;
  const growth = storageOf(message, recipients) - replaced;
  // On a full disk the commit fails, and the will remains stored.
  if (growth <= 0 || !log.isWritable) return undefined;
  return log.refusalToGrow(growth - recordSizeOf(message) - log.reserveBytes);
}

function report({ counters, problems }: AccountParts, { subject }: MqttMessage, what: string): void {
  counters.refused++;
  problems.error(() => `MQTT: the will on ${JSON.stringify(subject)} ${what}`);
}
