/** Converts this server's state to the stored records that the Go server also uses. */
import type { InheritedState } from "../../ports/predecessor.ts";
import type { ChannelStore } from "../../ports/store.ts";
import { encodeTimeRecord } from "../../protocol/elapsed_time.ts";
import type { SubscriptionState } from "../../protocol/messages/stored_records.ts";
import {
  type Channel,
  isIndexed,
  recordOf,
  standaloneRecords,
  type State,
  type Subscription,
  timeMarkRecords,
} from "../../streaming/mod.ts";

/** Each channel's first sequence comes from its store. */
export function recordsOf(state: State, stores: ReadonlyMap<string, ChannelStore>): InheritedState {
  const { clients, channels } = state;
  return {
    clients: [...clients.values()].map(({ id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut }) => {
      return { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut };
    }),
    channels: [...channels.values()].map((channel) => channelRecord(state, channel, stores.get(channel.name))),
    ...(state.time && { time: encodeTimeRecord(state.time) }),
  };
}

function channelRecord(state: State, channel: Channel, store: ChannelStore | undefined) {
  const { name, incarnation, last, lastTimestamp, lastSubscriptionId, expiredBefore, stream } = channel;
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
    ...(channel.timeMarks.length > 0 && { timeMarks: timeMarkRecords(channel) }),
    ...(stream && {
      stream: {
        ...{ config: stream.config, indexed: isIndexed(channel) },
        ...{ messages: store?.messages.count ?? 0, bytes: store?.messages.bytes ?? 0 },
        records: () => standaloneRecords(state, channel),
      },
    }),
  };
}

/** Each member of a queue group carries the group's position. */
function subscriptionRecord(subscription: Subscription): SubscriptionState {
  const record = recordOf(subscription);
  const { group } = subscription;
  return group === undefined ? record : { ...record, lastSent: group.lastSent };
}
