/**
 * Applies a Go node's commands in memory, as the Go server does. Refused commands are in the log too, and are refused
 * again. The result depends only on the log, never on a node's store.
 */
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import type { Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import {
  type ChannelSnapshot,
  isPublish,
  Operation,
  OperationType,
  readPublish,
  type SentAndAcked,
  type Snapshot,
  type Subscribe,
  type Unsubscribe,
} from "./commands.ts";
import { type Channel, type GoSubscription, groupLastSent, newChannel, type State } from "./state.ts";

export class Replay {
  readonly state: State = { clients: new Map(), channels: new Map() };
  /** Subscriptions of connected clients, by channel and ack inbox; and these keys by client. */
  readonly #online = new Map<string, GoSubscription>();
  readonly #keysOf = new Map<string, Set<string>>();

  /** The index of the current entry. */
  #index = 0;

  /** Restores the state from a snapshot at `index`. */
  restore(snapshot: Snapshot, index: number): void {
    this.#index = index;
    for (const client of snapshot.clients) this.state.clients.set(client.id, client);
    for (const channel of snapshot.channels) this.#restoreChannel(channel);
  }

  /** Applies the command of entry `index`. Throws Malformed for one that is not known. */
  apply(data: Uint8Array, index: number): void {
    this.#index = index;
    if (isPublish(data)) return this.#publish(data);
    const operation = Operation.decode(data);
    const { type, channel, channelId } = operation;
    if (type === OperationType.connect) this.#connect(one(operation.connect));
    else if (type === OperationType.disconnect) this.#disconnect(one(operation.disconnect).clientId);
    else if (type === OperationType.subscribe) this.#subscribe(one(operation.subscribe), channelId);
    else if (type === OperationType.removeSubscription) this.#unsubscribe(one(operation.unsubscribe), true);
    else if (type === OperationType.closeSubscription) this.#unsubscribe(one(operation.unsubscribe), false);
    else if (type === OperationType.sendAndAck) this.#sentAndAcked(one(operation.sentAndAcked));
    else if (type === OperationType.deleteChannel) this.#deleteChannel(channel, channelId);
    else throw new Malformed(`unknown command ${type}`, 0);
  }

  #restoreChannel(snapshot: ChannelSnapshot): void {
    const channel = newChannel(snapshot.channel, snapshot.channelId, this.#index);
    channel.first = snapshot.first;
    channel.last = snapshot.last;
    this.state.channels.set(channel.name, channel);
    for (const { state, pending } of snapshot.subscriptions) {
      const subscription = { ...one(state), pending: new Set(pending) };
      channel.nextSubscriptionId = Math.max(channel.nextSubscriptionId, subscription.id + 1);
      const { clientId, durableName, queueGroup, isDurable } = subscription;
      const isKnown = this.state.clients.has(clientId);
      if (queueGroup !== "") {
        // A member with an unknown client was left by an old bug of the Go server.
        if (!isKnown && (clientId !== "" || !isDurable)) continue;
        subscription.isClosed = clientId === "";
        this.#groupOf(channel, queueGroup).members.push(subscription);
      } else {
        if (!isKnown && durableName === "") continue;
        subscription.isClosed ||= !isKnown;
        channel.subscriptions.add(subscription);
      }
      if (!subscription.isClosed) this.#bringOnline(channel, subscription);
    }
    channel.nextSubscriptionId = Math.max(channel.nextSubscriptionId, snapshot.nextSubscriptionId);
  }

  #connect({ request, refresh }: Operation["connect"][number]): void {
    const { clientId, heartbeatInbox, protocol, connId, pingInterval, pingMaxOut } = one(request);
    if (refresh) this.#disconnect(clientId);
    if (this.state.clients.has(clientId)) return;
    this.state.clients.set(clientId, { id: clientId, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut });
  }

  #disconnect(clientId: string): void {
    if (!this.state.clients.delete(clientId)) return;
    for (const key of this.#keysOf.get(clientId) ?? []) {
      const subscription = this.#online.get(key);
      if (subscription?.clientId === clientId) this.#leave(key, subscription, false);
    }
    this.#keysOf.delete(clientId);
  }

  #publish(data: Uint8Array): void {
    const publish = readPublish(data);
    if (publish === undefined) return;
    const channel = this.#channel(publish.channel, publish.channelId);
    if (channel === undefined || publish.last <= channel.last) return;
    if (channel.first === 0) channel.first = publish.first;
    channel.last = publish.last;
    channel.lastTimestamp = publish.lastTimestamp;
  }

  /** Returns a command's channel, and creates it if necessary. Returns `undefined` if that incarnation was deleted. */
  #channel(name: string, id: number): Channel | undefined {
    const known = this.state.channels.get(name);
    if (known !== undefined) {
      if (known.id === id || known.id === 0 || id === 0) return known;
      if (id < known.id) return undefined;
      this.#forget(known);
    }
    const made = newChannel(name, id, this.#index);
    this.state.channels.set(name, made);
    return made;
  }

  #deleteChannel(name: string, id: number): void {
    const channel = this.state.channels.get(name);
    if (channel !== undefined && (channel.id === id || channel.id === 0 || id === 0)) this.#forget(channel);
  }

  #forget(channel: Channel): void {
    this.state.channels.delete(channel.name);
    for (const key of [...this.#online.keys()]) if (key.startsWith(keyOf(channel.name, ""))) this.#online.delete(key);
  }

  #subscribe({ request, ackInbox, id }: Subscribe, channelId: number): void {
    const { clientId, subject, queueGroup, inbox, maxInFlight, ackWaitInSecs, ...asked } = one(request);
    const channel = this.#channel(subject, channelId);
    if (channel === undefined || !this.state.clients.has(clientId)) return;
    const isGrouped = queueGroup !== "";
    if (isGrouped && asked.durableName.includes(":")) return;
    const fresh: GoSubscription = {
      ...{ clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs, isClosed: false },
      id: id === 0 ? channel.nextSubscriptionId : id,
      queueGroup: isGrouped && asked.durableName !== "" ? `${asked.durableName}:${queueGroup}` : queueGroup,
      durableName: isGrouped ? "" : asked.durableName,
      isDurable: asked.durableName !== "",
      lastSent: startOf(asked, channel.last),
      pending: new Set(),
    };
    const subscription = isGrouped ? this.#joinGroup(channel, fresh) : this.#join(channel, fresh);
    if (subscription === undefined) return;
    channel.nextSubscriptionId = Math.max(channel.nextSubscriptionId, subscription.id + 1);
    this.#bringOnline(channel, subscription);
  }

  #bringOnline({ name }: Channel, subscription: GoSubscription): void {
    const { clientId, ackInbox } = subscription;
    const key = keyOf(name, ackInbox);
    this.#online.set(key, subscription);
    let keys = this.#keysOf.get(clientId);
    if (keys === undefined) this.#keysOf.set(clientId, keys = new Set());
    keys.add(key);
  }

  /** Returns `undefined` if the durable is in use. */
  #join({ subscriptions }: Channel, fresh: GoSubscription): GoSubscription | undefined {
    const known = fresh.durableName === ""
      ? undefined
      : [...subscriptions].find((each) => each.durableName === fresh.durableName && each.clientId === fresh.clientId);
    if (known !== undefined) return known.isClosed ? resume(known, fresh) : undefined;
    subscriptions.add(fresh);
    return fresh;
  }

  #joinGroup(channel: Channel, fresh: GoSubscription): GoSubscription {
    const group = this.#groupOf(channel, fresh.queueGroup);
    const [place] = group.members;
    if (place?.isClosed === true) return resume(place, fresh);
    if (place !== undefined) fresh.lastSent = 0;
    group.members.push(fresh);
    return fresh;
  }

  #groupOf({ groups }: Channel, name: string) {
    let group = groups.get(name);
    if (group === undefined) groups.set(name, group = { name, members: [], left: new Set() });
    return group;
  }

  #unsubscribe({ subject, inbox }: Unsubscribe, isRemoved: boolean): void {
    let key = keyOf(subject, inbox);
    let subscription = this.#online.get(key);
    if (subscription === undefined) {
      const found = [...this.#online].find(([each, one]) => one.inbox === inbox && each.startsWith(keyOf(subject, "")));
      if (found === undefined) return;
      [key, subscription] = found;
    }
    this.#leave(key, subscription, isRemoved);
  }

  #leave(key: string, subscription: GoSubscription, isRemoved: boolean): void {
    this.#online.delete(key);
    const channel = this.state.channels.get(channelOf(key))!;
    if (subscription.queueGroup !== "") return this.#leaveGroup(channel, subscription, isRemoved);
    if (subscription.isDurable && !isRemoved) subscription.isClosed = true;
    else channel.subscriptions.delete(subscription);
  }

  #leaveGroup(channel: Channel, subscription: GoSubscription, isRemoved: boolean): void {
    const group = channel.groups.get(subscription.queueGroup)!;
    const last = groupLastSent(group);
    if (group.members.length > 1) {
      group.members = group.members.filter((member) => member !== subscription);
      for (const sequence of subscription.pending) group.left.add(sequence);
      const [first] = group.members;
      if (groupLastSent(group) < last) first!.lastSent = last;
    } else if (subscription.isDurable && !isRemoved) {
      Object.assign(subscription, { isClosed: true, clientId: "", lastSent: last });
    } else channel.groups.delete(subscription.queueGroup);
  }

  #sentAndAcked({ channel, ackInbox, sent, acknowledged }: SentAndAcked): void {
    const subscription = this.#online.get(keyOf(channel, ackInbox));
    if (subscription === undefined) return;
    const group = this.state.channels.get(channel)!.groups.get(subscription.queueGroup);
    for (const sequence of sent) {
      subscription.pending.add(sequence);
      subscription.lastSent = Math.max(subscription.lastSent, sequence);
      group?.left.delete(sequence);
    }
    for (const sequence of acknowledged) {
      subscription.pending.delete(sequence);
      group?.left.delete(sequence);
    }
  }
}

/** A resumed durable keeps its id and position, and takes the client's new settings. */
function resume(known: GoSubscription, { clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs }: GoSubscription) {
  return Object.assign(known, { clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs, isClosed: false });
}

/** Returns the sequence after which a new subscription starts. The leader has resolved every position to a sequence. */
function startOf({ startPosition, startSequence }: { startPosition: number; startSequence: Sequence }, last: Sequence) {
  if (startPosition !== StartPosition.sequence) throw new Malformed(`start position ${startPosition}`, 0);
  return Math.min(Math.max(startSequence, 1) - 1, last);
}

function one<T>(list: readonly T[]): T {
  const [only] = list;
  if (only === undefined) throw new Malformed("a command without its content", 0);
  return only;
}

/** A channel name contains no space. */
function keyOf(channel: string, ackInbox: string): string {
  return `${channel} ${ackInbox}`;
}

function channelOf(key: string): string {
  return key.slice(0, key.indexOf(" "));
}
