/** Resets a consumer to a new start position while its JetStream clients stay attached. */
import { ApiErrors } from "../../protocol/jetstream/core.ts";
import type { RestartConsumer } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { Millis } from "../../protocol/units.ts";
import {
  type Consumer,
  type Context,
  DispatchState,
  forgetCounts,
  storeAckState,
  storeDelivered,
} from "../core/mod.ts";
import { configureSub, consumerInUse, newConsumerSub, onStream } from "./consumers.ts";
import { newGroup, storeRecord } from "../delivery/mod.ts";
import { positionBefore } from "../stan/mod.ts";
import { beginAcks, withChangedInterest } from "../retention/mod.ts";

/**
 * Replaces the consumer's group and subscription, so that late delivery reports about the old ones do not affect them.
 */
export function restartConsumer(context: Context, operation: RestartConsumer, now: Millis): Outcome {
  const channel = context.state.channels.get(operation.channel);
  const consumer = channel?.consumers.get(operation.consumer);
  if (channel === undefined || consumer === undefined) return refused(ApiErrors.consumerNotFound.description);
  if (consumer.group.members.length > 1) return refused(consumerInUse(consumer));
  withChangedInterest(context, consumer, () => restart(context, consumer, operation, now));
  return { kind: "done" };
}

function restart(context: Context, consumer: Consumer, operation: RestartConsumer, now: Millis): void {
  const { sub: former, sub: { channel } } = consumer;
  const position = positionBefore(operation.start, channel.last);
  forgetCounts(context, consumer);
  channel.subscriptions.delete(former.id);
  const group = consumer.group = newGroup(consumer.group.name, position);
  channel.groups.set(group.name, group);
  const sub = consumer.sub = onStream(newConsumerSub(channel, group));
  group.consumer = sub.consumer = consumer;
  group.members.push(sub);
  configureSub(sub, consumer.config);
  sub.offline = false;
  sub.initialised = context.leading;
  consumer.since = now;
  consumer.dispatch = new DispatchState(sub.pending);
  consumer.numbers.clear();
  consumer.ackFloor = undefined;
  consumer.wasReset = operation.renumbers !== true;
  // A mirror or source expects the consumer sequence to begin again.
  if (operation.renumbers === true || consumer.config.ack_policy === "flow_control") consumer.delivered = 0;
  // In this order: a power loss between the two records must not lose the consumer.
  storeRecord(context, sub, "create");
  storeRecord(context, former, "forget");
  beginAcks(context, consumer);
  storeDelivered(context, consumer);
  storeAckState(context, consumer, { pending: [] });
  context.emit({ kind: "consumer changed", consumer });
}
