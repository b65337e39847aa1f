/** Explains why a consumer or a STAN subscription makes no progress, and what to do about it. */
import type { Finding, FindingCode } from "../../protocol/monitoring/diagnosis.ts";
import { pauseLeft } from "../../protocol/jetstream/mod.ts";
import { nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import { type Consumer, ownerOf, type Subscription } from "../../streaming/mod.ts";
import {
  type Condition,
  type ConditionName,
  conditionText,
  isStalled,
  keepsFailing,
} from "../../streaming/inspection.ts";
import type { Monitored } from "./pages.ts";
import { byHand, counted, limitsText, placeOf } from "./wording.ts";
import { adminCommand, natsCommand } from "../../protocol/monitoring/remedies.ts";

/** A finding without its subject. */
type Cause = Omit<Finding, "about">;

/** The most sequences that a finding names. */
const NAMED_MAX = 5;
/** After an ack, a consumer makes progress for its ack wait, and at least for this long. */
const PROGRESS_TIME = nanosFromMillis(10_000);

export function isAcknowledging({ jetstream, now }: Monitored, { consumer }: Subscription): boolean {
  if (consumer === undefined) return false;
  const ackedAt = jetstream?.ackedAt(consumer);
  return ackedAt !== undefined && (now - ackedAt < PROGRESS_TIME || now - ackedAt < (consumer.config.ack_wait ?? 0));
}

/** A consumer that acknowledges is not stalled, but one of its messages may keep failing. */
export function needsAttention(server: Monitored, subscription: Subscription, name: ConditionName): boolean {
  return isStalled(subscription, name) &&
    !((name === "full" || name === "unasked") && isAcknowledging(server, subscription));
}

/** `condition` is the subscription's. Returns nothing on a follower, which knows neither receivers nor deadlines. */
export function diagnoseSubscription(server: Monitored, subscription: Subscription, condition: Condition): Finding[] {
  if (server.leader !== "here") return [];
  const { consumer } = subscription;
  const causes = consumer === undefined
    ? [stanCause(server, subscription, condition)]
    : consumerCauses(server, consumer, condition);
  return [...causes, missed(subscription, condition)].filter((cause) => cause !== undefined)
    .map((cause) => ({ ...cause, about: `${nameOf(subscription)} of ${placeOf(subscription.channel)}` }));
}

function consumerCauses(server: Monitored, consumer: Consumer, condition: Condition): (Cause | undefined)[] {
  // A notice explains why a consumer makes no progress.
  const unlessBusy = (cause: Cause | undefined) =>
    cause?.level === "notice" && isAcknowledging(server, consumer.sub) ? undefined : cause;
  const delivery = unlessBusy(deliveryCause(server, consumer, condition));
  const isFailing = delivery?.level !== "warning" && keepsFailing(consumer.sub);
  return [
    pauseOf(server, consumer) ?? (isFailing ? redeliveryCause(consumer, "warning") : delivery),
    unlessBusy(blockedKeys(consumer)),
    exhausted(consumer),
  ];
}

function commandFor({ name, sub }: Consumer, verb: string, ...more: readonly string[]): string {
  return natsCommand(`consumer ${verb}`, [sub.channel.stream.config.name, name, ...more]);
}

function nameOf(subscription: Subscription): string {
  const { consumer, id } = subscription;
  if (consumer !== undefined) return `consumer ${JSON.stringify(consumer.name)}`;
  return `subscription ${id} (client ${JSON.stringify(ownerOf(subscription))})`;
}

function pauseOf({ now }: Monitored, consumer: Consumer): Cause | undefined {
  const { config } = consumer;
  if (pauseLeft(config, now) <= 0n) return undefined;
  const remedy = `Wait, or end the pause with ${commandFor(consumer, "resume")}.`;
  return { code: "paused", level: "notice", cause: `It is paused until ${config.pause_until}.`, remedy };
}

function deliveryCause(server: Monitored, consumer: Consumer, condition: Condition): Cause | undefined {
  const { sub, config } = consumer;
  const level = needsAttention(server, sub, condition.name) ? "warning" : "notice";
  switch (condition.name) {
    case "full":
      return {
        code: "max_ack_pending",
        // A mirror or source gets no redeliveries.
        level: config.sourcing === true && !isAcknowledging(server, sub) ? "warning" : level,
        cause: `max_ack_pending (${config.max_ack_pending}) is reached, so no new message is sent. ` +
          `${oldestText(consumer, condition)}${undeliveredText(condition)}`,
        remedy: config.sourcing === true
          ? 'Run "doctor" on the server of the mirror or source that it serves. Do not acknowledge these messages.'
          : level === "notice"
          ? "Wait for the worker, or raise max_ack_pending."
          : "Make the worker acknowledge or terminate that message, or raise max_ack_pending.",
      };
    case "unasked":
      if (isUncollected(server, consumer)) return uncollectedCause(consumer, condition);
      return { ...receiverCause(server, consumer, condition), level };
    case "redelivery_due":
      return redeliveryCause(consumer, level);
    case "send_failed":
      return stanCause(server, sub, condition);
    default:
      return undefined;
  }
}

function redeliveryCause(consumer: Consumer, level: Cause["level"]): Cause {
  return {
    code: "redelivering",
    level,
    cause: `Acks are late or missing. ${redeliveredText(consumer)}`,
    remedy: "Fix what makes the worker fail on it. If the work is slow, raise ack_wait or send in-progress acks.",
  };
}

/** Whether the consumer belongs to a mirror or source that is not connected. Only the leader knows. */
export function isUncollected({ jetstream }: Monitored, consumer: Consumer): boolean {
  const { sourcing, ack_policy: policy } = consumer.config;
  return sourcing === true && policy === "flow_control" && jetstream?.hasSubscriber(consumer) === false;
}

function uncollectedCause(consumer: Consumer, condition: Condition): Cause {
  const { metadata = {} } = consumer.config;
  const domain = metadata["_nats.src.domain"] ?? metadata["_nats.mirror.domain"];
  return {
    ...domain !== undefined && { domain },
    code: "no_subscriber",
    level: "warning",
    cause: `The mirror or source that it serves is not connected, or has stopped.${undeliveredText(condition)}`,
    remedy:
      'Run "doctor" on the server of that stream, after restoring any lost connection. If that stream is gone for ' +
      `good, remove this consumer with ${commandFor(consumer, "rm")}.`,
  };
}

/** Why no receiver takes the messages that are available. */
function receiverCause({ jetstream }: Monitored, consumer: Consumer, condition: Condition): Omit<Cause, "level"> {
  const { deliver_subject: subject = "", deliver_group: group = "", priority_policy: policy } = consumer.config;
  const backlog = undeliveredText(condition) +
    (condition.unacknowledged === 0 ? "" : ` ${oldestText(consumer, condition)}`);
  if (subject !== "" && jetstream?.hasSubscriber(consumer) === true) {
    const remedy = "Let the client process its backlog. It must reply to flow-control requests.";
    return {
      code: "flow_control",
      cause: `Its subscriber has not replied to a flow-control request.${backlog}`,
      remedy,
    };
  }
  if (subject !== "") {
    const where = JSON.stringify(subject) + (group === "" ? "" : ` in the queue group ${JSON.stringify(group)}`);
    const remedy = "Start the client. It must subscribe to exactly that subject, without wildcards.";
    return { code: "no_subscriber", cause: `Nothing subscribes to its deliver subject ${where}.${backlog}`, remedy };
  }
  if (policy !== undefined && (jetstream?.waitingPulls(consumer) ?? 0) > 0) {
    return {
      code: "priority_group",
      cause: `Pull requests are waiting, but the priority policy ${policy} admits none of them.${backlog}`,
      remedy: policy === "pinned_client"
        ? "Make the pinned client pull, or release it with " +
          `${commandFor(consumer, "unpin", consumer.config.priority_groups?.[0] ?? "")}.`
        : "Start a worker without thresholds, or lower min_pending and min_ack_pending in the requests.",
    };
  }
  const remedy = "Start a worker. If one is running, it is busy, or it may not publish to $JS.API.CONSUMER.MSG.NEXT.";
  return { code: "no_pull", cause: `No pull request is waiting.${backlog}`, remedy };
}

function blockedKeys(consumer: Consumer): Cause | undefined {
  const { keys } = consumer.dispatch;
  const heads = keys?.blockingHeads() ?? [];
  if (keys === undefined || heads.length === 0) return undefined;
  // A key is also blocked while its worker makes progress. That is a problem only after a failed retry.
  const late = heads.filter((head) => deliveriesOf(consumer, head) > 2);
  const blocking = late.length > 0 ? late : heads;
  const get = natsCommand("stream get", [consumer.sub.channel.stream.config.name, ...blocking.slice(0, 1)]);
  return {
    code: "blocked_key",
    level: late.length > 0 ? "warning" : "notice",
    cause: `Later messages of the same key wait for the ack of ${sequencesText(blocking, blocking.length)}. ` +
      `In all, ${counted(keys.undelivered, "message waits", "messages wait")} for an earlier one.`,
    remedy: `Acknowledge or terminate the blocking message; ${get} shows it. max_deliver limits the wait.`,
  };
}

function exhausted({ dispatch: { undeliverable }, config, sub }: Consumer): Cause | undefined {
  const [first] = undeliverable;
  if (first === undefined) return undefined;
  return {
    code: "exhausted",
    level: "warning",
    cause: `max_deliver (${config.max_deliver}) ended the deliveries of ` +
      `${sequencesText(undeliverable, undeliverable.size)} without an ack.`,
    remedy: `${byHand(sub.channel.stream.config.name, first)} Or reset the consumer. ` +
      "The metadata key nss.dead_letter moves such messages to another stream.",
  };
}

function missed({ consumer }: Subscription, { missed }: Condition): Cause | undefined {
  if (missed === 0) return undefined;
  return {
    code: "missed",
    level: "notice",
    cause: `Limits${consumer ? "" : " or a purge"} removed ${
      counted(missed, "message", "messages")
    } that it had not processed.`,
    remedy: `Raise the limits${limitsText(consumer?.sub.channel.stream)}, or consume faster.`,
  };
}

function stanRemedy(subscription: Subscription, name: ConditionName): readonly [FindingCode, string] | undefined {
  const { clientId, channel, id } = subscription;
  switch (name) {
    case "full":
      return ["max_ack_pending", "Make the client acknowledge the oldest message, or raise its MaxInFlight."];
    case "redelivery_due":
      return ["redelivering", "Fix what makes the client fail on these messages, or raise its AckWait."];
    case "send_failed":
      return ["send_failed", "The server retries. Its log names the message and the error."];
    case "client_silent":
      return ["client_silent", `Restart the client, or close it with ${adminCommand("client evict", [clientId])}.`];
    case "offline":
      return ["offline", `Start the client, or remove the durable with ${adminCommand("sub rm", [channel.name, id])}.`];
  }
}

function stanCause({ monotonic }: Monitored, subscription: Subscription, condition: Condition): Cause | undefined {
  const { name, undelivered, unacknowledged, moved } = condition;
  const [code, remedy] = stanRemedy(subscription, name) ?? [];
  const isComplete = name === "offline" && (moved !== undefined || undelivered + unacknowledged === 0);
  if (code === undefined || remedy === undefined || isComplete) return undefined;
  const text = conditionText({ ...condition, missed: 0 }, monotonic);
  const level = isStalled(subscription, name) ? "warning" : "notice";
  if (level === "notice" && name !== "offline") return undefined;
  return { code, level, cause: `${text.charAt(0).toUpperCase()}${text.slice(1)}.`, remedy };
}

function oldestText(consumer: Consumer, { oldest: [oldest] }: Condition): string {
  if (oldest === undefined) return "Every pending message waits for its first delivery.";
  return `The oldest unacknowledged message is ${oldest}, delivered ${timesText(deliveriesOf(consumer, oldest))}.`;
}

function redeliveredText({ group: { redeliveries }, sub }: Consumer): string {
  let worst = { sequence: 0, repeats: 0 };
  for (const [sequence, repeats] of redeliveries) {
    if (repeats > worst.repeats && sub.pending.has(sequence)) worst = { sequence, repeats };
  }
  return `Message ${worst.sequence} was delivered ${timesText(worst.repeats + 1)}.`;
}

function deliveriesOf({ group }: Consumer, sequence: Sequence): number {
  return (group.redeliveries.get(sequence) ?? 0) + 1;
}

function timesText(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

function undeliveredText({ undelivered }: Condition): string {
  return undelivered === 0 ? "" : ` ${counted(undelivered, "message is", "messages are")} undelivered.`;
}

function sequencesText(sequences: Iterable<Sequence>, count: number): string {
  const named = Iterator.from(sequences).take(NAMED_MAX).toArray().sort((a, b) => a - b).join(", ");
  return count === 1
    ? `message ${named}`
    : `messages ${named}${count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : ""}`;
}
