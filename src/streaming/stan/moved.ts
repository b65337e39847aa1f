/**
 * Durables that have moved to JetStream. A moved durable is kept offline, with an inbox that names its destination.
 * Stores, snapshots and nodes of every release already support that representation.
 */
import { movedToJetStream } from "../../protocol/errors.ts";
import type { Subscribe } from "../../protocol/operations/operations.ts";
import { type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { groupOf } from "./shared_durables.ts";
import { type Channel, durableKey, type Subscription } from "../core/mod.ts";

/** A consumer and its stream. */
export interface Destination {
  readonly stream: string;
  readonly consumer: string;
}

const PREFIX = "_STAN.moved.";

/** Returns the inbox that encodes a destination. Neither name contains a dot. */
export function inboxOf({ stream, consumer }: Destination): string {
  return `${PREFIX}${stream}.${consumer}`;
}

/** Returns a durable's destination, or `undefined` if it has not moved. */
export function movedTo({ offline, inbox }: Subscription): Destination | undefined {
  if (!offline || !inbox.startsWith(PREFIX)) return undefined;
  const [stream = "", consumer = ""] = inbox.slice(PREFIX.length).split(".");
  return { stream, consumer };
}

/** Returns the refusal for a durable or durable group that has moved; otherwise `undefined`. */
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
