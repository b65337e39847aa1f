/**
 * The status page's lists of channels, subscriptions, consumers and clients. The server searches, sorts and pages them.
 * Times are Unix milliseconds.
 */
import type { ChannelStore } from "../../ports/store.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { pauseLeft } from "../../protocol/jetstream/mod.ts";
import { type Channel, type Client, isIndexed, ownerOf, type Subscription } from "../../streaming/mod.ts";
import { type ConditionName, conditionOf, conditionPage, nextFor, undeliveredTo } from "../../streaming/inspection.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import { diagnoseSubscription, needsAttention } from "./consumer_diagnosis.ts";
import type { MessageTimes } from "./message_times.ts";
import type { Monitored } from "./pages.ts";
import { highestFirst, measureAhead, sortedPage } from "./paging.ts";
import { type ListPage, type ListQuery, measureOf, type Measures, millisOf } from "./status_query.ts";
import type { RateOf } from "./rates.ts";
import { kindOf, nameOf } from "./status_streams.ts";
import { findSubscriptions, type FoundSubscription } from "./subscription_list.ts";

export async function channelRows(
  { streaming, stores }: Monitored,
  query: ListQuery,
  rateOf: RateOf,
  times: MessageTimes,
): Promise<ListPage> {
  const found = [...streaming.channels.values()].filter((channel) =>
    channel.name.toLowerCase().includes(query.search) && !(query.protocol === "stan" && isIndexed(channel))
  );
  const logOf = ({ name }: Channel) => stores.get(name)?.messages;
  const measures: Measures<Channel> = {
    rate: ({ name }) => rateOf(name) ?? 0,
    msgs: (channel) => logOf(channel)?.count ?? 0,
    bytes: (channel) => logOf(channel)?.bytes ?? 0,
    newest: ({ lastTimestamp }) => millisOf(lastTimestamp) ?? 0,
    subscriptions: ({ subscriptions }) => subscriptions.size,
    behind: (channel) => maxLag(channel, logOf(channel)),
  };
  const compare = highestFirst(measureOf(measures, query.sort), (a, b) => byBytes(a.name, b.name));
  return { total: found.length, rows: await rowsOf(sortedPage(found, compare, query), stores, rateOf, times) };
}

/** Returns `undefined` if the channel does not exist. */
export async function channelRow(
  { streaming, stores }: Monitored,
  name: string,
  rateOf: RateOf,
  times: MessageTimes,
): Promise<object | undefined> {
  const channel = streaming.channels.get(name);
  return channel === undefined ? undefined : (await rowsOf([channel], stores, rateOf, times))[0];
}

async function rowsOf(
  channels: readonly Channel[],
  stores: Monitored["stores"],
  rateOf: RateOf,
  times: MessageTimes,
): Promise<object[]> {
  const shown = channels.map((channel) => {
    const log = stores.get(channel.name)?.messages;
    return { channel, log, oldest: log === undefined || log.count === 0 ? undefined : log.first };
  });
  const oldest = await times.ofOldest(shown, stores);
  return shown.map((each) => ({
    name: each.channel.name,
    stream: each.channel.stream && nameOf(each.channel),
    rate: rateOf(each.channel.name),
    msgs: each.log?.count ?? 0,
    bytes: each.log?.bytes ?? 0,
    first: each.oldest,
    last: each.channel.last,
    newest: millisOf(each.channel.lastTimestamp),
    oldest: millisOf(oldest.get(each)),
    subscriptions: each.channel.subscriptions.size,
    behind: maxLag(each.channel, each.log),
    /** Messages that reached `max_deliver` since this server started; absent if there are none. */
    exhausted: (each.channel.deadLetters + each.channel.givenUp) || undefined,
  }));
}

/** The lag of the slowest subscription. */
function maxLag({ subscriptions }: Channel, log: ChannelStore["messages"] | undefined): number {
  let most = 0;
  for (const subscription of subscriptions.values()) {
    most = Math.max(most, undeliveredTo(subscription, log?.first ?? 0) + subscription.pending.size);
  }
  return most;
}

/** Stalled subscriptions sort before all others. */
const STALLED_URGENCY = 10;

/** The default sort order, highest first. */
const URGENCY: Readonly<Record<ConditionName, number>> = {
  leader_changing: 9,
  send_failed: 8,
  client_silent: 7,
  full: 6,
  redelivery_due: 5,
  starting: 4,
  offline: 3,
  unasked: 3,
  delivering: 2,
  waiting_for_acks: 1,
  idle: 0,
};

export async function subscriptionRows(
  server: Monitored,
  query: ListQuery,
  times: MessageTimes,
): Promise<ListPage & { readonly states: object }> {
  const { stores, leader, monotonic } = server;
  const pauses = new Pauses(times.clock);
  const { found, states } = findSubscriptions(server, query);
  const byLag = highestFirst<FoundSubscription>(({ lag }) => lag, () => 0);
  const measures: Measures<FoundSubscription> = {
    channel: () => 0,
    lag: ({ lag }) => lag,
    redelivered: ({ subscription }) => subscription.redelivered,
  };
  const measure = measureOf(measures, query.sort);
  const urgencyOf = ({ subscription, state }: FoundSubscription) =>
    URGENCY[state] + (needsAttention(server, subscription, state) ? STALLED_URGENCY : 0);
  const compare = highestFirst(measure ?? urgencyOf, query.sort === "channel" ? () => 0 : byLag);
  const exists = ({ subscription, subscription: { channel, id } }: FoundSubscription) =>
    server.streaming.channels.get(channel.name) === channel && channel.subscriptions.get(id) === subscription;
  await measureAhead(found, compare, exists, pauses);
  const shown = sortedPage(found.filter(exists), compare, query).map(({ subscription, lag }) => {
    const { channel } = subscription;
    const first = stores.get(channel.name)?.messages.first ?? 0;
    const condition = conditionOf(subscription, first, leader);
    const oldest = condition.oldest[0] ?? nextFor(subscription, first);
    return {
      subscription,
      channel,
      lag,
      condition,
      oldest,
      findings: diagnoseSubscription(server, subscription, condition),
    };
  });
  const oldest = await times.ofOldest(shown, stores);
  return {
    total: found.length,
    states,
    rows: shown.map((each) => {
      const { subscription, channel, lag, condition, findings } = each;
      return {
        channel: channel.name,
        id: subscription.id,
        client: ownerOf(subscription),
        durable: subscription.durableName,
        group: subscription.group?.name ?? "",
        ...consumerFields(server, subscription),
        stalled: needsAttention(server, subscription, condition.name),
        lag,
        since: millisOf(oldest.get(each)),
        pending: subscription.pending.size,
        max_inflight: subscription.maxInFlight,
        redelivered: subscription.redelivered,
        ...conditionPage(condition, monotonic),
        findings,
      };
    }),
  };
}

/** Filters in a row. */
const FILTERS_MAX = 3;

function consumerFields({ jetstream, now }: Monitored, { consumer, channel }: Subscription): object {
  if (consumer === undefined || channel.stream === undefined) return {};
  const { config } = consumer;
  const filters = config.filter_subjects ?? (config.filter_subject ? [config.filter_subject] : []);
  // A watcher's filter names keys, which only signed-in users may see.
  const isPublic = kindOf(channel.stream.config) === "streams";
  return {
    consumer: consumer.name,
    stream: nameOf(channel),
    push: Boolean(config.deliver_subject),
    filters: isPublic ? filters.slice(0, FILTERS_MAX) : [],
    more_filters: isPublic ? Math.max(0, filters.length - FILTERS_MAX) : 0,
    max_ack_pending: config.max_ack_pending,
    waiting: jetstream?.waitingPulls(consumer),
    paused_until: pauseLeft(config, now) > 0n ? config.pause_until : undefined,
  };
}

/** The sort orders of `/connz` that the page offers. */
const CONNECTION_SORTS = ["subs", "pending", "msgs_to", "msgs_from", "idle", "uptime"];

export function connectionRows({ connections }: Monitored, { sort, offset, limit }: ListQuery): ListPage | undefined {
  const order = CONNECTION_SORTS.includes(sort) ? sort : "cid";
  const query = { sort: order, offset: `${offset}`, limit: `${limit}`, internal: "false" };
  const page = connections?.(new URLSearchParams(query));
  return page && { total: page.total, rows: page.connections };
}

export async function clientRows({ streaming, addresses }: Monitored, query: ListQuery): Promise<ListPage> {
  const known = await addresses?.();
  const found = [...streaming.clients.values()].filter(({ id }) => id.toLowerCase().includes(query.search));
  const measures: Measures<Client> = {
    subscriptions: ({ subscriptions }) => subscriptions.size,
    pending: pendingOf,
    missed: ({ missedHeartbeats }) => missedHeartbeats,
  };
  const compare = highestFirst(measureOf(measures, query.sort), (a, b) => byBytes(a.id, b.id));
  return {
    total: found.length,
    rows: sortedPage(found, compare, query).map((client) => ({
      id: client.id,
      address: known?.get(client.heartbeatInbox),
      subscriptions: client.subscriptions.size,
      pending: pendingOf(client),
      missed: client.missedHeartbeats,
    })),
  };
}

function pendingOf({ subscriptions }: Client): number {
  let pending = 0;
  for (const subscription of subscriptions) pending += subscription.pending.size;
  return pending;
}
