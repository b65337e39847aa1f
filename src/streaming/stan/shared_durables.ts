/**
 * Durables of single clients in which JetStream clients take part: such a one goes on as a durable group of its own, whose
 * only streaming member is its client. So both sides share position, pending messages and turns as in any group.
 */
import type { Subscribe } from "../../protocol/operations.ts";
import { type Channel, type Context, durableKey, type QueueGroup, type Subscription } from "../core/mod.ts";
import { groupName, newGroup, storeRecord } from "./queue_group.ts";

/** As {@link sharedDurable} gives it. */
const SHARED_DURABLE = /^([a-zA-Z0-9_-]+)\/(.*):$/s;

/** The group that such a durable is kept under. No durable group has this name: the part behind the colon is not empty there. */
export function sharedDurable({ clientId, durableName }: Pick<Subscribe, "clientId" | "durableName">): string {
  return `${clientId}/${durableName}:`;
}

/** Whose durable it is that a group of this name stands for; `undefined`: a group like others. */
export function durableOf(group: string): Pick<Subscribe, "clientId" | "durableName"> | undefined {
  const [, clientId, durableName] = SHARED_DURABLE.exec(group) ?? [];
  return clientId === undefined ? undefined : { clientId, durableName: durableName! };
}

/** The group that a request joins; `undefined`: it wants a subscription for itself. */
export function groupOf(
  channel: Channel,
  request: Pick<Subscribe, "clientId" | "queueGroup" | "durableName">,
): string | undefined {
  if (request.queueGroup !== "") return groupName(request);
  if (request.durableName === "") return undefined;
  const name = sharedDurable(request);
  return channel.groups.has(name) ? name : undefined;
}

/** The subscription of the client whose durable the group stands for, while it is there. */
export function clientOfShared(channel: Channel, name: string): Subscription | undefined {
  if (durableOf(name) === undefined) return undefined;
  return channel.groups.get(name)?.members.find(({ consumer }) => consumer === undefined);
}

/** Makes a group of the durable that `name` means; `undefined`: there is none. */
export function shareDurable(context: Context, channel: Channel, name: string): QueueGroup | undefined {
  const named = durableOf(name);
  const key = named && durableKey(named.clientId, channel.name, named.durableName);
  const durable = key === undefined ? undefined : channel.durables.get(key);
  if (durable === undefined) return undefined;
  const group = newGroup(name, durable.lastSent);
  group.missed = durable.missed;
  for (const [sequence, count] of durable.redeliveries) group.redeliveries.set(sequence, count);
  durable.redeliveries.clear();
  channel.durables.delete(key!);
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
