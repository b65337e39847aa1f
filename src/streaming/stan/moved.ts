/**
 * Durables that have moved to JetStream. Such a one is kept as if its client were away, under an inbox that names where it
 * went: stores, snapshots and every release of a cluster's nodes know that already.
 */
import { movedToJetStream } from "../../protocol/errors.ts";
import type { Subscribe } from "../../protocol/operations.ts";
import { type Refusal, refused } from "../../protocol/outcomes.ts";
import { groupOf } from "./shared_durables.ts";
import { type Channel, durableKey, type Subscription } from "../core/mod.ts";

/** A consumer and its stream. */
export interface Destination {
  readonly stream: string;
  readonly consumer: string;
}

const PREFIX = "_STAN.moved.";

/** The inbox that stands for a consumer; neither name has a dot. */
export function inboxOf({ stream, consumer }: Destination): string {
  return `${PREFIX}${stream}.${consumer}`;
}

/** Where a durable went; `undefined`: it is here. */
export function movedTo({ offline, inbox }: Subscription): Destination | undefined {
  if (!offline || !inbox.startsWith(PREFIX)) return undefined;
  const [stream = "", consumer = ""] = inbox.slice(PREFIX.length).split(".");
  return { stream, consumer };
}

/** Why a client cannot use a durable or a durable group any more; `undefined`: it has not moved. */
export function refusalOfMoved(
  channel: Channel,
  request: Pick<Subscribe, "clientId" | "queueGroup" | "durableName">,
): Refusal | undefined {
  const { clientId, durableName } = request;
  const group = groupOf(channel, request);
  const durable = group === undefined
    ? channel.durables.get(durableKey(clientId, channel.name, durableName))
    : channel.groups.get(group)?.placeholder;
  const consumer = durable && movedTo(durable);
  return consumer && refused(movedToJetStream(consumer.consumer, consumer.stream));
}
