/** Searches the subscriptions of all channels, and counts them by condition. */
import { ownerOf, type Subscription } from "../../streaming/mod.ts";
import { type ConditionName, conditionNameOf, undeliveredTo } from "../../streaming/inspection.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import type { Monitored } from "./pages.ts";

/** An empty field matches every subscription. */
export interface SubscriptionFilter {
  readonly channel: string;
  readonly client: string;
  readonly state: string;
  /** A substring of the name of the channel, stream, client, durable, group or consumer. */
  readonly search: string;
  /** The name of a consumer. */
  readonly consumer?: string;
  /** `stan` or `jetstream`. */
  readonly protocol?: string;
}

export interface FoundSubscription {
  readonly subscription: Subscription;
  readonly state: ConditionName;
  /** Undelivered plus unacknowledged messages. */
  readonly lag: number;
}

/** The matches, sorted by channel, and their number in each condition. */
export interface FoundSubscriptions {
  readonly found: readonly FoundSubscription[];
  /** These counts ignore the `state` filter. */
  readonly states: Readonly<Partial<Record<ConditionName, number>>>;
}

export function findSubscriptions(server: Monitored, filter: SubscriptionFilter): FoundSubscriptions {
  const { channels } = server.streaming;
  const names = filter.channel === "" ? [...channels.keys()].sort(byBytes) : [filter.channel];
  const search = filter.search.toLowerCase();
  const found: FoundSubscription[] = [];
  const states: Partial<Record<ConditionName, number>> = {};
  for (const name of names) {
    const first = server.stores.get(name)?.messages.first ?? 0;
    for (const subscription of channels.get(name)?.subscriptions.values() ?? []) {
      if (filter.protocol === (subscription.consumer === undefined ? "jetstream" : "stan")) continue;
      if (filter.consumer && subscription.consumer?.name !== filter.consumer) continue;
      if (filter.client !== "" && ownerOf(subscription) !== filter.client) continue;
      if (search !== "" && !searchText(subscription).includes(search)) continue;
      const state = conditionNameOf(subscription, first, server.leader);
      states[state] = (states[state] ?? 0) + 1;
      if (filter.state !== "" && filter.state !== state) continue;
      found.push({ subscription, state, lag: undeliveredTo(subscription, first) + subscription.pending.size });
    }
  }
  return { found, states };
}

function searchText(subscription: Subscription): string {
  const { channel, durableName, group, consumer } = subscription;
  const names = [
    channel.name,
    channel.stream?.config.name,
    ownerOf(subscription),
    durableName,
    group?.name,
    consumer?.name,
  ];
  return names.join("\n").toLowerCase();
}
