/**
 * Translates admin commands into the same operations that client requests become. Every release that a cluster node may
 * run knows these operations, and a repeated command ends in the same state.
 */
import type {
  Disconnect,
  Expire,
  Operation,
  Start,
  Subscribe,
  Unsubscribe,
} from "../../protocol/operations/operations.ts";
import { type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Destination, inboxOf } from "./moved.ts";
import { durableOf } from "./shared_durables.ts";
import { type Channel, ownerOf, type State, type Subscription } from "../core/mod.ts";

/**
 * Identifies the channel that an operator inspected, so that a command does not affect a later channel of the same
 * name. Without `last` the channel was not inspected, and any channel of that name matches.
 */
export interface SeenChannel {
  readonly channel: string;
  readonly incarnation?: number | undefined;
  readonly last?: Sequence | undefined;
}

/** Returns the channel, or "gone" if the inspected channel no longer exists. */
export function findSeen(state: State, { channel: name, incarnation, last }: SeenChannel): Channel | "gone" | Refusal {
  const channel = state.channels.get(name);
  if (last === undefined) return channel ?? refused(`there is no channel ${JSON.stringify(name)}`);
  if (channel === undefined) return "gone";
  // A standalone server does not keep incarnations across a restart.
  const isSame = channel.incarnation === incarnation || channel.incarnation === 0;
  return isSame && channel.last >= last ? channel : "gone";
}

/** Removes the messages below `before`. */
export function admitPurge({ name, incarnation, last }: Channel, before: Sequence): Expire | Refusal {
  if (before > last + 1) {
    const newest = last === 0 ? "nothing was published yet" : `the newest message is ${last}`;
    return refused(`channel ${JSON.stringify(name)} has no message ${before - 1}: ${newest}`);
  }
  return { kind: "expire", channel: name, incarnation, first: before, byOperator: true };
}

/**
 * Removes the channel and its contents. `force` removes it even if clients are subscribed; they are not notified.
 * `force` is absent if the caller's API has no such option.
 */
export function admitChannelRemoval(channel: Channel, force?: boolean): readonly Operation[] | Refusal {
  const { name, incarnation, last, byAckInbox } = channel;
  const online = [...byAckInbox.values()];
  if (online.length > 0 && force !== true) {
    const clients = new Set(online.map(({ clientId }) => clientId)).size;
    const remedy = force === undefined ? "close them" : 'close them, or order it with "force"';
    return refused(
      `channel ${JSON.stringify(name)} is in use: ${counted(clients, "client")} subscribed to it; ${remedy}`,
    );
  }
  const ends = online.map((subscription) => endOf(subscription, true));
  return [...ends, { kind: "delete channel", channel: name, incarnation, last, byOperator: true }];
}

function counted(count: number, what: string): string {
  return count === 1 ? `1 ${what} is` : `${count} ${what}s are`;
}

/** Disconnects a client and closes its subscriptions. Its durables remain. */
export function admitEviction(state: State, clientId: string, heartbeatInbox = ""): Disconnect | "gone" | Refusal {
  const client = state.clients.get(clientId);
  if (heartbeatInbox !== "" && client?.heartbeatInbox !== heartbeatInbox) return "gone";
  if (client === undefined) return refused(`there is no client ${JSON.stringify(clientId)}`);
  return { kind: "disconnect", clientId, heartbeatInbox: client.heartbeatInbox };
}

const REMOVAL: Visit = { start: { kind: "new" }, remove: true };

/**
 * Removes a subscription permanently, including a durable's position. In a group it removes one member, or the
 * placeholder of an empty group. A consumer can be removed only if its group has no other members.
 */
export function subscriptionRemoval(state: State, subscription: Subscription, newInbox: () => string): Operation[] {
  const { consumer, channel: { name: channel } } = subscription;
  if (consumer !== undefined) return [{ kind: "delete consumer", channel, consumer: consumer.name }];
  if (!subscription.offline) return [endOf(subscription, true)];
  return visiting(state, ownerOf(subscription), shapeOf(subscription), newInbox, [REMOVAL]);
}

/**
 * Moves a subscription, or all members of its group, to `start` and drops the pending messages. The client keeps its
 * inboxes and is not notified.
 */
export function repositioning(
  state: State,
  subscription: Subscription,
  start: Start,
  newInbox: () => string,
): Operation[] {
  if (subscription.offline) {
    return visiting(state, ownerOf(subscription), shapeOf(subscription), newInbox, [REMOVAL, { start, remove: false }]);
  }
  const { group, channel: { name: channel } } = subscription;
  const members = (group?.members ?? [subscription]).filter(({ consumer }) => consumer === undefined);
  const consumer = group?.consumer?.name;
  return [
    ...members.map((member) => endOf(member, true)),
    ...consumer === undefined ? [] : [{ kind: "restart consumer", channel, consumer, start } as const],
    ...members.map((member) => beginningOf(shapeOf(member), member, start)),
  ];
}

/** Returns why a subscription cannot begin at `start`, or `undefined` if it can. */
export function refusalToStart({ name, last }: Channel, start: Start): Refusal | undefined {
  if (start.kind !== "sequence" || start.sequence <= last + 1) return undefined;
  return refused(`channel ${JSON.stringify(name)} has no message ${start.sequence} yet: the next one is ${last + 1}`);
}

function endOf({ clientId, channel, ackInbox }: Subscription, remove: boolean): Unsubscribe {
  return { kind: "unsubscribe", clientId, channel: channel.name, inbox: ackInbox, remove };
}

/** The parameters of a subscribe request, without the client, the inboxes and the start position. */
export type SubscriptionShape = Pick<
  Subscribe,
  "channel" | "queueGroup" | "durableName" | "maxInFlight" | "ackWaitInSecs"
>;

/** Returns the names as the client sent them. A durable group's stored name combines durable and queue name. */
export function shapeOf(subscription: Subscription): SubscriptionShape {
  const { channel: { name: channel }, group, durableName, isDurable, maxInFlight, ackWaitInSecs } = subscription;
  if (group === undefined) return { channel, queueGroup: "", durableName, maxInFlight, ackWaitInSecs };
  const shared = durableOf(group.name);
  if (shared !== undefined) {
    return { channel, queueGroup: "", durableName: shared.durableName, maxInFlight, ackWaitInSecs };
  }
  const mark = isDurable ? group.name.indexOf(":") : -1;
  const queueGroup = group.name.slice(mark + 1);
  return { channel, queueGroup, durableName: group.name.slice(0, Math.max(0, mark)), maxInFlight, ackWaitInSecs };
}

/** Builds the subscribe operation for the given client and inboxes. */
function beginningOf(
  shape: SubscriptionShape,
  { clientId, inbox, ackInbox }: Pick<Subscription, "clientId" | "inbox" | "ackInbox">,
  start: Start,
): Subscribe {
  return { kind: "subscribe", clientId, ...shape, inbox, ackInbox, start, replaceDurable: false };
}

/** Creates an offline durable for a client. An existing durable keeps its position. */
export function durableRestoration(
  state: State,
  clientId: string,
  shape: SubscriptionShape,
  start: Start,
  newInbox: () => string,
): Operation[] {
  return visiting(state, clientId, shape, newInbox, [{ start, remove: false }]);
}

/**
 * Marks a durable or durable group as moved to JetStream, so that it refuses its clients. Connected clients are not
 * notified, and the position is kept.
 */
export function removalToJetStream(
  state: State,
  members: readonly Subscription[],
  consumer: Destination,
  newInbox: () => string,
): Operation[] {
  const [one] = members as [Subscription];
  const shape = shapeOf(one);
  return [
    ...members.filter(({ offline }) => !offline).map((member) => endOf(member, false)),
    ...visiting(state, ownerOf(one), shape, newInbox, [{
      start: { kind: "new" },
      remove: false,
      inbox: inboxOf(consumer),
    }]),
  ];
}

/**
 * A subscribe and an unsubscribe on an offline durable. `start` applies only if the durable does not exist; `remove`
 * deletes it afterwards.
 */
interface Visit {
  readonly start: Start;
  readonly remove: boolean;
  /** The inbox that the durable keeps. The default is a new one. */
  readonly inbox?: string;
}

/** Builds the operations that run `visits` as the durable's owner, and connects that client temporarily if needed. */
function visiting(
  state: State,
  owner: string,
  shape: SubscriptionShape,
  newInbox: () => string,
  visits: readonly Visit[],
): Operation[] {
  const clientId = owner || "operator";
  const operations = visits.flatMap(({ start, remove, inbox = newInbox() }): Operation[] => {
    return [
      beginningOf(shape, { clientId, inbox, ackInbox: inbox }, start),
      { kind: "unsubscribe", clientId, channel: shape.channel, inbox, remove },
    ];
  });
  if (state.clients.has(clientId)) return operations;
  const heartbeatInbox = newInbox();
  const unasked = { connId: new Uint8Array(0), protocol: 0, pingInterval: 0, pingMaxOut: 0 };
  return [
    { kind: "connect", clientId, heartbeatInbox, ...unasked, replace: false },
    ...operations,
    { kind: "disconnect", clientId, heartbeatInbox },
  ];
}
