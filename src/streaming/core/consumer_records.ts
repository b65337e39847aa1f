/** The metadata records in which a standalone server stores a consumer, beside the subscription record of its group. */
import type { Sequence } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import type { Channel, Consumer, QueueGroup, Subscription } from "./state.ts";

/** The key of the record that holds the name and configuration of a group's consumer. */
export function consumerKey({ name }: Pick<QueueGroup, "name">): string {
  return `consumer/${name}`;
}

/** The key of the record that holds a consumer sequence and the group's cursor at that delivery. */
export function deliveredKey({ name }: Pick<QueueGroup, "name">): string {
  return `delivered/${name}`;
}

/** The key of the record that holds the redelivery count of one message. */
export function redeliveriesKey({ group, id }: Pick<Subscription, "group" | "id">, sequence: Sequence): string {
  return group === undefined ? `repeated/${id}/${sequence}` : `redelivered/${group.name}/${sequence}`;
}

const UNDELIVERABLE = "undeliverable/";

/** The key of the record which says that a message has reached `max_deliver`. */
export function undeliverableKey({ name }: Pick<QueueGroup, "name">, sequence: Sequence): string {
  return `${UNDELIVERABLE}${name}/${sequence}`;
}

/** Adds a message to the consumer's undeliverable ones, or removes it. Returns whether that is a change. */
export function setUndeliverable(context: Context, consumer: Consumer, sequence: Sequence, isSet: boolean): boolean {
  const { dispatch: { undeliverable }, sub, group } = consumer;
  if (undeliverable.has(sequence) === isSet) return false;
  if (isSet) undeliverable.add(sequence);
  else undeliverable.delete(sequence);
  const key = undeliverableKey(group, sequence);
  context.emit({ kind: "metadata", channel: sub.channel.name, key, text: isSet ? "1" : undefined });
  if (context.leading) context.emit({ kind: "undeliverable", subscription: sub, sequence, isSet });
  return true;
}

export function recoverUndeliverable({ groups }: Channel, metadata: ReadonlyMap<string, string>): void {
  for (const key of metadata.keys()) {
    if (!key.startsWith(UNDELIVERABLE)) continue;
    const cut = key.lastIndexOf("/");
    groups.get(key.slice(UNDELIVERABLE.length, cut))?.consumer?.dispatch.undeliverable.add(Number(key.slice(cut + 1)));
  }
}

export function storeConsumer(context: Context, consumer: Consumer): void {
  const { name, config, created, sub, group, lastOnlyUpTo } = consumer;
  const more = lastOnlyUpTo === 0 ? {} : { lastOnlyUpTo };
  const text = JSON.stringify({ name, config, created: String(created), ...more });
  context.emit({ kind: "metadata", channel: sub.channel.name, key: consumerKey(group), text });
  context.emit({ kind: "consumer changed", consumer });
  storeDelivered(context, consumer);
}

export function storeDelivered(context: Context, consumer: Consumer): void {
  const { delivered, sub, group } = consumer;
  consumer.storedDelivered = { number: delivered, at: group.lastSent };
  const text = `${delivered} ${group.lastSent}`;
  context.emit({ kind: "metadata", channel: sub.channel.name, key: deliveredKey(group), text });
}

/**
 * Recovery adds the distance that the cursor has moved to the stored consumer sequence. This function stores the
 * sequence again if that sum would be wrong: after a redelivery, or when the cursor passed messages that the receivers
 * did not get. With ordering by key, recovery may set the cursor back, so every delivery is stored.
 */
export function keepDelivered(context: Context, consumer: Consumer): void {
  const { delivered, group, config, storedDelivered: stored } = consumer;
  const isDerivable = stored !== undefined && stored.number + group.lastSent - stored.at === delivered &&
    (config.order_by === undefined || stored.number === delivered);
  if (!isDerivable) storeDelivered(context, consumer);
}

/** Deletes the redelivery counts, which a later consumer of the same name must not inherit. */
export function forgetCounts(context: Context, consumer: Consumer): void {
  const counts = [...consumer.group.redeliveries.keys()].flatMap((sequence) => [sequence, 0]);
  if (counts.length > 0) context.emit({ kind: "repeated", subscription: consumer.sub, counts });
  for (const sequence of consumer.dispatch.undeliverable) setUndeliverable(context, consumer, sequence, false);
}
