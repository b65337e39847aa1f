/** Stores wills and publishes each at most once. The storage limits do not apply to a will that was accepted. */
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { AccountParts } from "./account_parts.ts";
import { encodeRecord, Kind, type WillRecord } from "./records.ts";
import type { Will } from "./session.ts";
import { SessionLog } from "./session_log.ts";

/** The will's lifetime begins when it is published, so the record keeps it apart from the message, which ages. */
export type StoredWill = WillRecord & { readonly lifetime?: number | undefined };

export function storeWill({ log }: AccountParts, fields: WillRecord, message: MqttMessage): Will {
  const stored: StoredWill = { ...fields, lifetime: message.lifetime };
  return { ...fields, message, sequence: log.append(Kind.will, encodeRecord(stored, message)) };
}

/** Publishes a will that its session no longer has. */
export function publishWill(parts: AccountParts, will: Will): void {
  const stream = parts.captures.streamOf(will.message.subject);
  if (stream === undefined) return route(parts, will, true);
  const { clientId, token, delay, sequence: replaces, message } = will;
  const due = storeWill(
    parts,
    { clientId, token, delay, replaces, attempt: { id: `${token}.will`, after: stream.last } },
    message,
  );
  parts.log.discard(replaces);
  offer(parts, due);
}

/** Continues with a will that an earlier broker has offered to a stream. Rejects with StoreFailed. */
export async function resumeWill(parts: AccountParts, will: Will): Promise<void> {
  const isStored = will.attempt !== undefined && await parts.captures.hasStored(will.message, will.attempt);
  if (isStored) route(parts, will, false);
  else offer(parts, will);
}

/** MQTT subscribers get the will even if the stream refuses it, because nobody could publish it again. */
function offer(parts: AccountParts, will: Will): void {
  parts.captures.offer(will.message, will.attempt, (verdict) => {
    if (verdict.kind !== "stored") {
      const cause = verdict.kind === "refused" ? verdict.text : "it has not replied in time";
      parts.problems.error(() => `MQTT: a stream misses the will on ${JSON.stringify(will.message.subject)}: ${cause}`);
    }
    route(parts, will, false);
  });
}

function route(parts: AccountParts, { message, sequence, clientId }: Will, isNewToNats: boolean): void {
  const { log, router, retained, subscriptions, counters, host } = parts;
  if (message.retain && (retained.count < host.limits.maxRetained || retained.has(message.subject))) {
    retained.set(message);
  }
  log.discard(router.route(message, subscriptions.recipientsOf(message, clientId), SessionLog.tombstone(sequence)));
  log.discard(sequence);
  counters.wills++;
  if (isNewToNats) log.after(() => router.publishToNats(message));
}
