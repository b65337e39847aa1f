/**
 * The metadata records in which a standalone server stores committed acks and exhausted messages. Sets are stored as
 * `recorded_set.ts` describes.
 *
 *     acked/<group>                the consumer's `upTo`
 *     unacked/<group>/<span>       its unacknowledged messages up to there
 *     exhausted/<group>/<span>     its exhausted messages
 *     retained/<span>              the stream's exhausted messages
 *
 * Invariant: every prefix of the records claims no ack that was not made. `acked/` is therefore written last, and is
 * deleted first.
 */
import { assert } from "../../protocol/assert.ts";
import {
  type Channel,
  CommittedAcks,
  type Consumer,
  consumerKey,
  type Context,
  type RecordedSet,
  removesAcked,
  startOf,
  type Stream,
} from "../core/mod.ts";

const ACKED = "acked/", UNACKED = "unacked/", EXHAUSTED = "exhausted/", RETAINED = "retained/";
/** Releases up to 1.4.0 list all exhausted messages of a stream in this one record. */
const RETAINED_LIST = "spared";

type Metadata = ReadonlyMap<string, string>;

/** Returns whether it has emitted a record. */
function storeSet(context: Context, { name: channel }: Channel, prefix: string, set: RecordedSet): boolean {
  if (context.settings.clustered !== false) set.discardChanges();
  const records = set.takeRecords(prefix);
  for (const [key, text] of records) context.emit({ kind: "metadata", channel, key, text });
  return records.length > 0;
}

function storeSets(context: Context, { sub: { channel }, group }: Consumer, acks: CommittedAcks): void {
  storeSet(context, channel, `${UNACKED}${group.name}/`, acks.unacknowledged);
  storeSet(context, channel, `${EXHAUSTED}${group.name}/`, acks.exhausted);
}

/** Stores what has changed of the consumer's committed acks. */
export function storeAcks(context: Context, consumer: Consumer): void {
  const { committedAcks: acks, sub, group } = consumer;
  if (acks === undefined) return;
  assert(Number.isSafeInteger(acks.upTo) && acks.upTo >= 0, "committed acks end at a sequence");
  storeSets(context, consumer, acks);
  context.emit({ kind: "metadata", channel: sub.channel.name, key: ACKED + group.name, text: String(acks.upTo) });
}

export function forgetAcks(context: Context, consumer: Consumer): void {
  const { committedAcks: acks, sub, group } = consumer;
  if (acks === undefined) return;
  consumer.committedAcks = undefined;
  context.emit({ kind: "metadata", channel: sub.channel.name, key: ACKED + group.name, text: undefined });
  acks.unacknowledged.clear();
  acks.exhausted.clear();
  storeSets(context, consumer, acks);
}

/** Stores what has changed of the stream's exhausted messages. */
export function storeExhausted(context: Context, channel: Channel): void {
  if (channel.stream === undefined || !storeSet(context, channel, RETAINED, channel.stream.exhausted)) return;
  context.emit({ kind: "metadata", channel: channel.name, key: RETAINED_LIST, text: undefined });
}

/** Stores all records of a stream that has none yet. */
export function storeAllAcks(context: Context, channel: Channel): void {
  channel.stream?.exhausted.markAllChanged();
  storeExhausted(context, channel);
  for (const consumer of channel.consumers.values()) {
    consumer.committedAcks?.unacknowledged.markAllChanged();
    consumer.committedAcks?.exhausted.markAllChanged();
    storeAcks(context, consumer);
  }
}

export function restoreExhausted({ last }: Channel, { exhausted }: Stream, metadata: Metadata): void {
  for (const [key, text] of metadata) {
    if (key.startsWith(RETAINED)) exhausted.restore(Number(key.slice(RETAINED.length)), text, last);
  }
  for (const word of metadata.get(RETAINED_LIST)?.split(" ") ?? []) if (word !== "") exhausted.add(Number(word));
}

/** Returns the group names of the consumers that have committed acks, with the sequence that those end at. */
export function consumersWithAcks(channel: Channel, metadata: Metadata): Map<string, number> {
  const found = new Map<string, number>();
  for (const [key, text] of removesAcked(channel) ? metadata : []) {
    const name = key.slice(ACKED.length);
    if (key.startsWith(ACKED) && metadata.has(consumerKey({ name }))) found.set(name, Number(text));
  }
  return found;
}

/** Restores the committed acks of the channel's consumers. */
export function restoreAcks(channel: Channel, metadata: Metadata): void {
  const withAcks = consumersWithAcks(channel, metadata);
  for (const [name, upTo] of withAcks) {
    assert(Number.isSafeInteger(upTo) && upTo >= 0, "stored acks end at a sequence");
    const consumer = channel.groups.get(name)?.consumer;
    if (consumer === undefined) continue;
    // Without fsync, acks can outlive messages whose sequences are about to be used again.
    consumer.committedAcks = new CommittedAcks(Math.min(upTo, Math.max(channel.last, startOf(consumer.config) - 1)));
  }
  for (const [key, text] of withAcks.size > 0 ? metadata : []) {
    const prefix = [UNACKED, EXHAUSTED].find((each) => key.startsWith(each));
    if (prefix === undefined) continue;
    const cut = key.lastIndexOf("/");
    const acks = channel.groups.get(key.slice(prefix.length, cut))?.consumer?.committedAcks;
    const set = prefix === UNACKED ? acks?.unacknowledged : acks?.exhausted;
    set?.restore(Number(key.slice(cut + 1)), text, channel.last);
  }
}
