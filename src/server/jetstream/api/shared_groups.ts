/** Presents STAN durables and durable queue groups to JetStream clients as consumers, under valid consumer names. */
import { type ConsumerConfig, MILLISECOND, Names, SECOND } from "../../../protocol/jetstream/mod.ts";
import {
  ackWait,
  type Channel,
  type Consumer,
  movedTo,
  type QueueGroup,
  sharedDurable,
  type StreamChannel,
  type Subscription,
} from "../../../streaming/mod.ts";

/** A queue group, or the group of one that a plain durable becomes when a JetStream client first uses it. */
export type SharedGroup = Pick<QueueGroup, "name" | "lastSent" | "members" | "placeholder" | "redeliveries">;

/**
 * The fields that consumer info reports, for a consumer or for a STAN durable that no JetStream client has used yet.
 */
export interface ShownConsumer extends Pick<Consumer, "name" | "config" | "created" | "delivered" | "numbers"> {
  readonly group: SharedGroup;
}

/** Returns the durables and durable groups that have no consumer yet, by consumer name. */
export function sharedGroups(
  { groups, durables, consumers, stream }: StreamChannel,
): ReadonlyMap<string, ShownConsumer> {
  // Every consumer has a group of its own.
  if (groups.size === consumers.size && durables.size === 0) return new Map();
  const shared = [
    ...[...groups.values()].filter((group) => group.consumer === undefined && isDurable(group) && isHere(group)).map(
      (group) => ({ group, text: textOf(group.name, consumers) }),
    ),
    ...[...durables.values()].filter((durable) => movedTo(durable) === undefined).map((durable) => {
      return { group: groupOfOne(durable), text: `${durable.clientId}_${durable.durableName}` };
    }),
  ];
  if (shared.length === 0) return new Map();
  const names = new Names();
  names.add([...consumers.keys()]);
  names.add(shared.map(({ text }) => text));
  return new Map(shared.map(({ group, text }) => {
    const name = names.of(text);
    const { created } = stream;
    return [name, { name, group, config: configOf(name, group), created, delivered: 0, numbers: new Map() }];
  }));
}

/** A durable group is stored as `<durable>:<group>`. */
function isDurable({ name }: QueueGroup): boolean {
  return name.indexOf(":") > 0;
}

/** Returns `false` if the group was migrated to another server's JetStream. */
function isHere({ placeholder }: QueueGroup): boolean {
  return placeholder === undefined || movedTo(placeholder) === undefined;
}

function groupOfOne(durable: Subscription): SharedGroup {
  const { lastSent, redeliveries } = durable;
  return { name: sharedDurable(durable), lastSent, members: [durable], placeholder: undefined, redeliveries };
}

/** The group `<name>:<name>` is the one that a consumer `<name>` uses, so it is listed as `<name>` if that is free. */
function textOf(name: string, consumers: Channel["consumers"]): string {
  const mark = name.indexOf(":");
  const durable = name.slice(0, mark);
  return durable === name.slice(mark + 1) && !consumers.has(durable) ? durable : name;
}

/** Returns the equivalent consumer configuration. */
function configOf(name: string, { members, placeholder }: SharedGroup): ConsumerConfig {
  const member = members[0] ?? placeholder;
  return {
    durable_name: name,
    name,
    deliver_policy: "all",
    ack_policy: "explicit",
    ack_wait: member === undefined ? 30 * SECOND : ackWait(member) * MILLISECOND,
    max_deliver: -1,
    replay_policy: "instant",
    num_replicas: 0,
    max_ack_pending: 1_000,
    max_waiting: 512,
  };
}
