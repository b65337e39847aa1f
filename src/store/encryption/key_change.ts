/**
 * A change of the key. Messages are not rewritten: they open with the previous key until they are removed. Without that
 * key they would count as corrupt and be skipped, so each channel records which earlier key it needs, and how long:
 *
 *     metadata record "earlier key/<fingerprint>": the last sequence that the key may have sealed
 *
 * The record is durable before the new key seals a message of the channel.
 */
import type { Buffer } from "node:buffer";
import { type MetadataLog, StoreFailed } from "../../ports/store.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";
import type { EncryptedLog } from "./encrypted_log.ts";
import { derivedKey, type MasterKeys } from "./sealer.ts";

const PREFIX = "earlier key/";

export interface KeyedChannel {
  readonly name: string;
  readonly messages: EncryptedLog;
  readonly log: MetadataLog | undefined;
  /** The decrypted metadata records. */
  readonly records: ReadonlyMap<string, string>;
}

/** Throws StoreFailed `corrupt` if the channel has messages under a key that is not configured. */
export function requireEarlierKeys({ name, messages, records }: KeyedChannel, { current, previous }: MasterKeys): void {
  for (const [key, last] of records) {
    if (!key.startsWith(PREFIX) || messages.count === 0 || Number(last) < messages.first) continue;
    if (key === recordOf(current) || (previous !== undefined && key === recordOf(previous))) continue;
    throw new StoreFailed(
      "corrupt",
      `${channelLabel(name)} has messages up to sequence ${last} under an earlier encryption key: set that key as ` +
        '"prev_key" in the jetstream block until they are removed',
    );
  }
}

/** Durably records that the channel needs the previous key, if that has sealed its newest encrypted message. */
export async function recordPreviousKey(channel: KeyedChannel, previous: Buffer): Promise<void> {
  const { messages, log, records } = channel;
  const [key, last] = [recordOf(previous), String(messages.last)];
  if (log === undefined || records.get(key) === last || !await messages.endsWithPreviousKey()) return;
  log.set(key, last);
  await log.flush();
}

/** Returns the records that belong to the store's user. */
export function withoutKeyRecords(records: ReadonlyMap<string, string>): Map<string, string> {
  return new Map([...records].filter(([key]) => !key.startsWith(PREFIX)));
}

function recordOf(master: Buffer): string {
  return PREFIX + derivedKey(master, " fingerprint").toString("base64url", 0, 16);
}
