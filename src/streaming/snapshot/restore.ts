/** Builds the replicated state from a decoded snapshot. */
import { decodeTimeMarks, decodeTimeRecord } from "../../protocol/elapsed_time.ts";
import { limitsFrom } from "../../protocol/limits.ts";
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import { attachConsumer } from "../consumers/mod.ts";
import {
  bringOnline,
  type Channel,
  CommittedAcks,
  durableKey,
  emptyState,
  type QueueGroup,
  recordRedeliveries,
  selectInAdvance,
  type State,
  type Subscription,
  subscriptionOf,
} from "../core/mod.ts";
import { DIGEST_SCHEME, UNKNOWN_DIGEST } from "../digest.ts";
import { newGroup, REASSIGNED } from "../delivery/mod.ts";
import { addClient, newClient } from "../stan/mod.ts";
import { addChannel, channelLimits, newChannel, restoreStreamFrom } from "../streams/mod.ts";
import type { ChannelSnapshot, ConsumerSnapshot, StateSnapshot } from "./format.ts";
import { sequencesIn } from "../../protocol/operations/sequence_runs.ts";

/** Builds the state that a snapshot holds, in steps. Throws Malformed. */
export function* stateOf(decoded: StateSnapshot): Steps<State> {
  const fresh = emptyState({ maxChannels: decoded.maxChannels, channels: decoded.limits.map(limitsFrom) });
  for (const client of decoded.clients) addClient(fresh, newClient(client));
  for (const channel of decoded.channels) {
    yield* restoreChannel(fresh, channel);
    yield;
  }
  for (const { node, capacity } of decoded.budgets) fresh.budgets.set(node, capacity);
  fresh.time = decodeTimeRecord(decoded.time);
  fresh.digest = decoded.digestScheme === DIGEST_SCHEME ? decoded.digest : UNKNOWN_DIGEST;
  return fresh;
}

/** Moves the contents of `fresh` into `state`. */
export function replaceState(state: State, fresh: State): void {
  state.limits = fresh.limits;
  state.subjects = fresh.subjects;
  state.usage = fresh.usage;
  state.time = fresh.time;
  state.digest = fresh.digest;
  replace(state.budgets, fresh.budgets);
  replace(state.clients, fresh.clients);
  replace(state.clientsByConnId, fresh.clientsByConnId);
  replace(state.channels, fresh.channels);
  replace(state.channelsByFold, fresh.channelsByFold);
  replace(state.streams, fresh.streams);
  replace(state.accounts, fresh.accounts);
}

function replace<K, V>(map: Map<K, V>, by: ReadonlyMap<K, V>): void {
  map.clear();
  for (const [key, value] of by) map.set(key, value);
}

function* restoreChannel(state: State, from: ChannelSnapshot): Steps {
  const channel = newChannel(state, from.name, from.incarnation);
  channel.last = from.last;
  channel.lastTimestamp = from.lastTimestamp;
  channel.timeMarks = decodeTimeMarks(from.timeMarks);
  channel.expiredBefore = from.expiredBefore;
  channel.lastSubscriptionId = from.lastSubscriptionId;
  [channel.restoreMark] = from.restoreMarks;
  addChannel(state, channel);
  for (const stream of from.streams) yield* restoreStreamFrom(state, channel, stream, from.first);
  channel.limits = channelLimits(state, channel);
  const groups = from.groups.map(({ name, lastSent, formerIds }) => {
    const group = newGroup(name, lastSent);
    group.formerIds.push(...formerIds);
    channel.groups.set(name, group);
    return group;
  });
  const budget = new StepBudget();
  for (const record of from.subscriptions) {
    const group = record.group === 0 ? undefined : groups[record.group - 1];
    const queueGroup = group?.name ?? "";
    const lastSent = group?.lastSent ?? record.lastSent;
    const isClosed = record.offline;
    const subscription = subscriptionOf(channel, group, { ...record, queueGroup, lastSent, isClosed });
    for (const sequence of record.pending) subscription.pending.set(sequence, 0);
    for (const sequence of record.reassigned) subscription.pending.set(sequence, REASSIGNED);
    const { redeliveries } = record;
    for (let i = 0; i < redeliveries.length; i += 2) {
      recordRedeliveries(subscription, redeliveries[i]!, redeliveries[i + 1]!);
    }
    attachRestored(state, channel, subscription);
    if (budget.spend(1 + record.pending.length)) yield;
  }
  for (const [i, { consumers: [consumer] }] of from.groups.entries()) {
    if (consumer !== undefined) restoredConsumer(channel, groups[i]!, consumer);
    if (budget.spend()) yield;
  }
}

function restoredConsumer(channel: Channel, group: QueueGroup, from: ConsumerSnapshot): void {
  const sub = channel.subscriptions.get(from.sub);
  if (sub === undefined) return;
  const consumer = attachConsumer(channel, group, sub, { ...from, config: JSON.parse(from.config) });
  for (const sequence of from.undeliverable) consumer.dispatch.undeliverable.add(sequence);
  selectInAdvance(consumer);
  for (const { upTo, unacknowledged, exhausted } of from.committedAcks) {
    const acks = consumer.committedAcks = new CommittedAcks(upTo);
    for (const sequence of sequencesIn(unacknowledged)) acks.unacknowledged.add(sequence);
    for (const sequence of sequencesIn(exhausted)) acks.exhausted.add(sequence);
  }
  for (let i = 0; i < from.redeliveries.length; i += 2) {
    group.redeliveries.set(from.redeliveries[i]!, from.redeliveries[i + 1]!);
  }
}

/** Registers a restored subscription with its channel, its group or the durables, and its client if it is online. */
export function attachRestored(state: State, channel: Channel, subscription: Subscription): void {
  channel.subscriptions.set(subscription.id, subscription);
  const { group } = subscription;
  if (group !== undefined) {
    if (subscription.offline) group.placeholder = subscription;
    else group.members.push(subscription);
  } else if (subscription.isDurable) {
    channel.durables.set(durableKey(subscription.clientId, channel.name, subscription.durableName), subscription);
  }
  const client = state.clients.get(subscription.clientId);
  if (!subscription.offline && client !== undefined) bringOnline(subscription, client);
}
