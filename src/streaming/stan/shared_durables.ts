/**
 * Plain durables that are shared with JetStream clients. Such a durable becomes a durable group whose only STAN member
 * is its client, so both sides share position, pending messages and load as in any group.
 */
import type { Subscribe } from "../../protocol/operations/operations.ts";
import { type Channel, type Context, durableKey, type QueueGroup, type Subscription } from "../core/mod.ts";
import { groupName, newGroup, storeRecord } from "../delivery/mod.ts";

/** Matches the names that {@link sharedDurable} returns. */
const SHARED_DURABLE = /^([a-zA-Z0-9_-]+)\/(.*):$/s;

/**
 * Returns the group name of a shared durable. It cannot collide with a durable group's name, which is never empty after
 * the colon.
 */
export function sharedDurable({ clientId, durableName }: Pick<Subscribe, "clientId" | "durableName">): string {
  return `${clientId}/${durableName}:`;
}

/** Returns the durable that a group name stands for, or `undefined` for an ordinary group. */
export function durableOf(group: string): Pick<Subscribe, "clientId" | "durableName"> | undefined {
  const [, clientId, durableName = ""] = SHARED_DURABLE.exec(group) ?? [];
  return clientId === undefined ? undefined : { clientId, durableName };
}

/** Returns the group that a request joins, or `undefined` for a subscription outside any group. */
export function groupOf(
  channel: Channel,
  request: Pick<Subscribe, "clientId" | "queueGroup" | "durableName">,
): string | undefined {
  if (request.queueGroup !== "") return groupName(request);
  if (request.durableName === "") return undefined;
  const name = sharedDurable(request);
  return channel.groups.has(name) ? name : undefined;
}

/** Returns the STAN member of a shared durable, if it is online. */
export function clientOfShared(channel: Channel, name: string): Subscription | undefined {
  if (durableOf(name) === undefined) return undefined;
  return channel.groups.get(name)?.members.find(({ consumer }) => consumer === undefined);
}

/** Converts the durable that `name` stands for into a group. Returns `undefined` if there is no such durable. */
export function shareDurable(context: Context, channel: Channel, name: string): QueueGroup | undefined {
  const named = durableOf(name);
  const key = named && durableKey(named.clientId, channel.name, named.durableName);
  const durable = key === undefined ? undefined : channel.durables.get(key);
  if (key === undefined || durable === undefined) return undefined;
  const group = newGroup(name, durable.lastSent);
  group.missed = durable.missed;
  for (const [sequence, count] of durable.redeliveries) group.redeliveries.set(sequence, count);
  durable.redeliveries.clear();
  channel.durables.delete(key);
  channel.groups.set(name, group);
  durable.group = group;
  durable.durableName = "";
  if (durable.offline) {
    durable.formerClientId = durable.clientId;
    durable.clientId = "";
    group.placeholder = durable;
  } else {
    group.members.push(durable);
    group.onHold = durable.onHold;
  }
  storeRecord(context, durable, "update");
  return group;
}
