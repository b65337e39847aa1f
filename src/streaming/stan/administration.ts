/**
 * What operators ask for, put into the operations that the requests of clients become: every release that a cluster's
 * nodes may be of knows these, and an order that comes twice ends in the same state.
 */
import type { Disconnect, Expire, Operation, Start, Subscribe, Unsubscribe } from "../../protocol/operations.ts";
import { type Refusal, refused } from "../../protocol/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Destination, inboxOf } from "./moved.ts";
import { durableOf } from "./shared_durables.ts";
import { type Channel, ownerOf, type State, type Subscription } from "../core/mod.ts";

/**
 * The channel that an operator has looked at, so that another one which took its name meanwhile is not meant. Without
 * `last` it was not looked at, and any is meant.
 */
export interface SeenChannel {
  readonly channel: string;
  readonly incarnation?: number | undefined;
  readonly last?: Sequence | undefined;
}

/** The channel; "gone": the one that was seen is not there any more. */
export function findSeen(state: State, { channel: name, incarnation, last }: SeenChannel): Channel | "gone" | Refusal {
  const channel = state.channels.get(name);
  if (last === undefined) return channel ?? refused(`there is no channel ${JSON.stringify(name)}`);
  if (channel === undefined) return "gone";
  // A server alone does not keep incarnations over a restart.
  const isSame = channel.incarnation === incarnation || channel.incarnation === 0;
  return isSame && channel.last >= last ? channel : "gone";
}

/** Removes the messages below `before`. */
export function admitPurge({ name, incarnation, last }: Channel, before: Sequence): Expire | Refusal {
  if (before > last + 1) {
    const newest = last === 0 ? "nothing was published yet" : `the newest message is ${last}`;
    return refused(`channel ${JSON.stringify(name)} has no message ${before - 1}: ${newest}`);
  }
  return { kind: "expire", channel: name, incarnation, first: before, ordered: true };
}

/**
 * Removes the channel with all that is in it; `force`: although clients are subscribed, who do not hear of it. Absent where
 * whoever asks has no such choice.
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
  return [...ends, { kind: "delete channel", channel: name, incarnation, last, ordered: true }];
}

function counted(count: number, what: string): string {
  return count === 1 ? `1 ${what} is` : `${count} ${what}s are`;
}

/** Ends a client's connection, with its subscriptions; its durables stay. */
export function admitEviction(state: State, clientId: string, heartbeatInbox = ""): Disconnect | "gone" | Refusal {
  const client = state.clients.get(clientId);
  if (heartbeatInbox !== "" && client?.heartbeatInbox !== heartbeatInbox) return "gone";
  if (client === undefined) return refused(`there is no client ${JSON.stringify(clientId)}`);
  return { kind: "disconnect", clientId, heartbeatInbox: client.heartbeatInbox };
}

const REMOVAL: Visit = { start: { kind: "new" }, remove: true };

/**
 * Removes a subscription for good, a durable's place too; of a group one member, or the place that an empty one keeps. What
 * JetStream clients have of a group can go when nobody else is left in it.
 */
export function subscriptionRemoval(state: State, subscription: Subscription, newInbox: () => string): Operation[] {
  const { consumer, channel: { name: channel } } = subscription;
  if (consumer !== undefined) return [{ kind: "delete consumer", channel, consumer: consumer.name }];
  if (!subscription.offline) return [endOf(subscription, true)];
  return visiting(state, ownerOf(subscription), shapeOf(subscription), newInbox, [REMOVAL]);
}

/**
 * Has a subscription go on from `start`, and forget what it was sent before; all members of a group do. Its client keeps it
 * under the same inboxes, and hears nothing but the messages.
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

/** Why a subscription cannot start there; `undefined`: it can. */
export function refusalToStart({ name, last }: Channel, start: Start): Refusal | undefined {
  if (start.kind !== "sequence" || start.sequence <= last + 1) return undefined;
  return refused(`channel ${JSON.stringify(name)} has no message ${start.sequence} yet: the next one is ${last + 1}`);
}

function endOf({ clientId, channel, ackInbox }: Subscription, remove: boolean): Unsubscribe {
  return { kind: "unsubscribe", clientId, channel: channel.name, inbox: ackInbox, remove };
}

/** What a client asks for besides a place to begin. */
export type SubscriptionShape = Pick<
  Subscribe,
  "channel" | "queueGroup" | "durableName" | "maxInFlight" | "ackWaitInSecs"
>;

/** With the names as the client gave them: a durable group's name holds both. */
export function shapeOf(subscription: Subscription): SubscriptionShape {
  const { channel: { name: channel }, group, durableName, isDurable, maxInFlight, ackWaitInSecs } = subscription;
  if (group === undefined) return { channel, queueGroup: "", durableName, maxInFlight, ackWaitInSecs };
  const shared = durableOf(group.name);
  if (shared !== undefined) {
    return { channel, queueGroup: "", durableName: shared.durableName, maxInFlight, ackWaitInSecs };
  }
  const mark = isDurable ? group.name.indexOf(":") : -1;
  const names = { queueGroup: group.name.slice(mark + 1), durableName: group.name.slice(0, Math.max(0, mark)) };
  return { channel, ...names, maxInFlight, ackWaitInSecs };
}

/** A subscription of this shape, of a client under its inboxes. */
function beginningOf(
  shape: SubscriptionShape,
  { clientId, inbox, ackInbox }: Pick<Subscription, "clientId" | "inbox" | "ackInbox">,
  start: Start,
): Subscribe {
  return { kind: "subscribe", clientId, ...shape, inbox, ackInbox, start, replaceDurable: false };
}

/** Makes a durable that waits for its client, as if that had been there; one that exists stays where it is. */
export function durableRestoration(
  state: State,
  clientId: string,
  shape: SubscriptionShape,
  start: Start,
  newInbox: () => string,
): Operation[] {
  return visiting(state, clientId, shape, newInbox, [{ start, remove: false }]);
}

/** Has a durable, or a durable group, refuse its clients, who do not hear of it; its place stays. */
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

/** Takes up a durable that no client uses: where it begins if it is not there, and whether it is removed after that. */
interface Visit {
  readonly start: Start;
  readonly remove: boolean;
  /** What it is left with; any unless given. */
  readonly inbox?: string;
}

/** Has the durable's own client make visits, which is connected for that where it is not. */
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
