/** Converts this server's state to the stored records that the Go server also uses. */
import type { InheritedState } from "../../ports/predecessor.ts";
import type { ChannelStore } from "../../ports/store.ts";
import type { SubscriptionState } from "../../protocol/stored_records.ts";
import { type Channel, recordOf, type State, type Subscription } from "../../streaming/mod.ts";

/** Each channel's first sequence comes from its store. */
export function recordsOf({ clients, channels }: State, stores: ReadonlyMap<string, ChannelStore>): InheritedState {
  return {
    clients: [...clients.values()].map(({ id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut }) => {
      return { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut };
    }),
    channels: [...channels.values()].map((channel) => channelRecord(channel, stores.get(channel.name))),
  };
}

function channelRecord(channel: Channel, store: ChannelStore | undefined) {
  const { name, incarnation, last, lastTimestamp, lastSubscriptionId, expiredBefore } = channel;
  return {
    name,
    id: incarnation,
    since: 0,
    first: last === 0 ? 0 : Math.min(Math.max(store?.messages.first ?? 0, expiredBefore, 1), last + 1),
    last,
    lastTimestamp,
    subscriptions: [...channel.subscriptions.values()].map((subscription) => ({
      state: subscriptionRecord(subscription),
      pending: [...subscription.pending.keys()].sort((a, b) => a - b),
    })),
    highestSubscriptionId: lastSubscriptionId,
  };
}

/** Each member of a queue group carries the group's position. */
function subscriptionRecord(subscription: Subscription): SubscriptionState {
  const record = recordOf(subscription);
  const { group } = subscription;
  return group === undefined ? record : { ...record, lastSent: group.lastSent };
}
