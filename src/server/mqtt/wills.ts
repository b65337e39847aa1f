/** Stores wills and publishes each at most once. The storage limits do not apply to a will that was accepted. */
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, type WillRecord } from "./records.ts";
import type { Will } from "./session.ts";
import { SessionLog } from "./session_log.ts";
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

function route(parts: AccountParts, { message, sequence, clientId }: Will, isNewToNats: boolean): void {
  const { log, router, retained, subscriptions, counters, host } = parts;
  if (message.retain && (retained.count < host.limits.maxRetained || retained.has(message.subject))) {
    retained.set(message);
  } else if (message.retain && message.payload.length > 0) {
    counters.refused++;
    parts.problems.error(() =>
      `MQTT: the will on ${JSON.stringify(message.subject)} is not retained: raise max_retained_messages`
    );
  }
  log.discard(router.route(message, subscriptions.recipientsOf(message, clientId), SessionLog.tombstone(sequence)));
  log.discard(sequence);
  counters.wills++;
  if (isNewToNats) log.after(() => router.publishToNats(message));
}
