/** The differences from nats-server that the test tolerates. Any other difference fails it. */
import { overlap } from "../../src/protocol/subjects.ts";
import type { Json, Step } from "./history.ts";
import { PUBLISH_DIFFERENCES } from "./publish_differences.ts";
import { at, consumerField, happened, hasMessageBetween, naks, purges, type Sighting } from "./sighting.ts";

export interface KnownDifference {
  readonly name: string;
  /** The servers' states differ from here on, so the rest of the history cannot be compared. */
  readonly diverges?: true;
  readonly matches: (sighting: Sighting) => boolean;
}

/** Faults of this server. Remove an entry together with its cause. */
const OPEN: readonly KnownDifference[] = [];

/** nats-server contradicts its own documentation or its own state. This server keeps the correct behaviour. */
const ORACLE_FAULTS: readonly KnownDifference[] = [
  {
    name: "nats-server lists sequence 0 as deleted in a stream that never had a message",
    matches: ({ path, oracle }) =>
      /^stream\.state\.(num_)?deleted$/.test(path) && String(at(oracle, "stream.state.deleted")) === "0",
  },
  {
    name: "nats-server finds nothing for multi_last if up_to_seq is beyond the end",
    matches: ({ step, path }) =>
      step.kind === "direct get" && String(step.fields.up_to_seq).startsWith("@last+") && path.startsWith("received."),
  },
  {
    name: "nats-server counts a redelivery that max_bytes refused in num_redelivered",
    matches: (sighting) =>
      consumerField(sighting)?.field === "num_redelivered" && isGreater(sighting) && happened(sighting, naks) &&
      happened(sighting, (step) => step.kind === "pull" && "max_bytes" in step.fields),
  },
  {
    name: "nats-server's pending count in an ack subject misses the message that is being published",
    matches: ({ step, path, expected, actual }) =>
      step.kind === "publish" && path.endsWith(".ack.pending") && actual === Number(expected) + 1,
  },
  {
    name: "nats-server counts a message twice if two filters of a consumer match it",
    matches: (sighting) =>
      isPendingCount(sighting) && isGreater(sighting) && happened(sighting, (step) => {
        const [a, b] = ("fields" in step && step.fields.filter_subjects || []) as string[];
        return b !== undefined && overlap(a!, b);
      }),
  },
  {
    name: "nats-server's pending count for last_per_subject omits messages that it will deliver",
    matches: (sighting) =>
      isPendingCount(sighting) && !isGreater(sighting) &&
      happened(sighting, (step) => "fields" in step && step.fields.deliver_policy === "last_per_subject"),
  },
  {
    name: "nats-server's ack floor lags after a purge, after max_deliver, or after a redelivery with ack policy all",
    matches: (sighting) =>
      /^ack_floor\.\w+_seq$/.test(consumerField(sighting)?.field ?? "") && !isGreater(sighting) &&
      (happened(sighting, purges) || mayHaveExhausted(sighting) ||
        (at(consumerField(sighting)?.oracle, "config.ack_policy") === "all" && happened(sighting, naks))),
  },
  {
    name: "with ack policy all, nats-server ignores the ack of a pending message after that of a later redelivery",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && isGreater(sighting) && sighting.step.kind === "ack" &&
        at(consumer.oracle, "config.ack_policy") === "all" && sighting.before.some(naks);
    },
  },
  {
    name: "with ack policy all, nats-server treats the removal of one message as an ack of all earlier ones",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && !isGreater(sighting) &&
        at(consumer.oracle, "config.ack_policy") === "all" &&
        ["publish", "delete message", "purge", "update stream"].includes(sighting.step.kind);
    },
  },
  {
    name: "nats-server keeps a removed message ack-pending if the consumer's new filter does not match it",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && isGreater(sighting) && sighting.step.kind !== "ack" &&
        happened(sighting, changesFilter(consumer.name));
    },
  },
  {
    name: "nats-server finds no last message for > if the last sequence was skipped",
    matches: ({ step, path, oracle }) =>
      "fields" in step && step.fields.last_by_subj === ">" && path.startsWith("received.") &&
      isLastDeleted(oracle),
  },
  {
    name: "nats-server does not wake a consumer that a purge unblocks",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      const isAsleep = consumer?.field === (isGreater(sighting) ? "num_waiting" : "delivered.consumer_seq");
      return isAsleep && purges(sighting.step) && Number(at(consumer.oracle, "config.max_ack_pending")) < 1000;
    },
  },
  {
    name: "a purge on nats-server drops the queued redeliveries of messages that stay",
    diverges: true,
    matches: (sighting) => {
      const isRedelivered =
        ["delivered.consumer_seq", "num_redelivered"].includes(consumerField(sighting)?.field ?? "") ||
        sighting.path.endsWith(".ack.deliveries");
      const nak = sighting.before.findIndex(naks);
      return isRedelivered && !isGreater(sighting) && nak >= 0 &&
        [...sighting.before.slice(nak), sighting.step].some(purges);
    },
  },
  {
    name: "a purge of one of a consumer's filters makes nats-server skip the messages of its other filters",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_pending" && !isGreater(sighting) && purges(sighting.step) &&
        at(consumer.oracle, "config.filter_subjects.1") !== undefined;
    },
  },
  {
    name: "after an update to interest retention, nats-server keeps what an older consumer without acks has received",
    diverges: true,
    matches: (sighting) => {
      const update = sighting.before.findLastIndex(switchesToInterest);
      return sighting.path === "stream.state.messages" && isGreater(sighting) && update >= 0 &&
        sighting.before.slice(0, update).some((step) => "fields" in step && step.fields.ack_policy === "none");
    },
  },
  {
    name: "deliver policy last delivers nothing on nats-server if the last sequence is deleted",
    diverges: true,
    matches: ({ step, path, oracle }) =>
      step.kind === "create consumer" && step.fields.deliver_policy === "last" && path.startsWith("consumers.") &&
      isLastDeleted(oracle),
  },
  {
    name: "a filtered purge on nats-server raises the ack floor past unacknowledged deliveries",
    diverges: true,
    matches: (sighting) =>
      consumerField(sighting)?.field === "ack_floor.consumer_seq" && isGreater(sighting) && purges(sighting.step),
  },
];

/** Both behaviours are valid, and this server's is deliberate. */
const CHOICES: readonly KnownDifference[] = [
  {
    name: "a purge that removes nothing changes nothing, so first_seq of a stream that never had a message stays 0",
    matches: ({ path, expected, actual }) => path.endsWith("state.first_seq") && expected === 1 && actual === 0,
  },
  {
    name:
      "a follower buffers publishes for fail-over, so one to a subject that was just removed can time out, not get a 503",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(oracle, "error.status") === "503" && at(ours, "error") === "timeout";
    },
  },
  { name: "the page size of a stream info's subjects", matches: ({ path }) => path === "stream.limit" },
  {
    name: "an error reply has no zero-valued result fields",
    matches: ({ path, ours }) =>
      /\.(purged|paused|pause_until|reset_seq)$/.test(path) && at(ours, "received.reply.0.error") !== undefined,
  },
  {
    name: "a consumer that a work queue refuses for two reasons may be told the other one",
    matches: ({ path, oracle, ours }) =>
      path.startsWith("received.reply.0.error.") &&
      [10098, 10101].includes(at(ours, "received.reply.0.error.err_code") as number) &&
      [10012, 10026, 10100, 10148, 10149].includes(at(oracle, "received.reply.0.error.err_code") as number),
  },
  {
    name: "a message that is too large is refused for that, even if it is a duplicate or fails a condition",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(ours, "error.err_code") === 10054 && (at(oracle, "error") ?? at(oracle, "duplicate")) !== undefined;
    },
  },
  {
    name: "a duplicate is recognized before the publish conditions, so that a retry after a fail-over succeeds",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(ours, "duplicate") === true && [10060, 10071].includes(at(oracle, "error.err_code") as number);
    },
  },
  {
    name: "a rollup frees its space before the stream's limits evict anything",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && !isGreater(sighting) && sighting.step.kind === "publish" &&
      purges(sighting.step) &&
      ["max_msgs", "max_bytes"].some((limit) => Number(at(sighting.oracle, `stream.config.${limit}`)) > 0),
  },
  {
    name: "an update to interest retention is refused if it would delete messages that no consumer wants",
    diverges: true,
    matches: ({ step, ours }) =>
      switchesToInterest(step) &&
      String(at(ours, "received.reply.0.error.description")).startsWith("interest retention would delete"),
  },
  {
    name: "an update of an interest stream also removes the messages that no consumer will ever receive",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && isGreater(sighting) && sighting.step.kind === "update stream" &&
      at(sighting.oracle, "stream.config.retention") === "interest" &&
      (happened(sighting, switchesToInterest) ||
        happened(sighting, (step) => "fields" in step && String(step.fields.opt_start_seq).startsWith("@last+"))),
  },
  {
    name: "a purge up to a sequence beyond the end does not skip sequences",
    diverges: true,
    matches: ({ step, path }) =>
      step.kind === "purge" && String(step.fields.seq).startsWith("@last+") && path === "stream.state.last_seq",
  },
  {
    name: "a cursor or ack floor may stand anywhere in a range that has no message for the consumer",
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field.endsWith(".stream_seq") === true &&
        !hasMessageBetween(sighting, consumer.oracle, Number(sighting.expected), Number(sighting.actual));
    },
  },
  {
    name: "num_redelivered does not count messages that reached max_deliver",
    matches: (sighting) =>
      consumerField(sighting)?.field === "num_redelivered" && isGreater(sighting) && mayHaveExhausted(sighting),
  },
  {
    name:
      "the removal of a message that reached max_deliver, or that a new filter excludes, does not count as ack activity",
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "ack_floor.last_active" &&
        (mayHaveExhausted(sighting) || happened(sighting, changesFilter(consumer.name)));
    },
  },
  {
    name: "a pause also ends the no-wait pulls that max_ack_pending holds",
    diverges: true,
    matches: (sighting) =>
      sighting.step.kind === "pause" && consumerField(sighting)?.field === "num_waiting" && isGreater(sighting),
  },
  {
    name: "a NAK of the last permitted delivery ends the message at once, not at the next pull",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && isGreater(sighting) && naks(sighting.step) &&
        Number(at(consumer.oracle, "config.max_deliver")) > 0;
    },
  },
  {
    name: "a new filter applies to all messages after the last delivery, even if an idle pull had passed them",
    diverges: true,
    matches: (sighting) => changesFilter(consumerField(sighting)?.name)(sighting.step) && isUnderserved(sighting),
  },
];

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  ...OPEN,
  ...ORACLE_FAULTS,
  ...CHOICES,
  ...PUBLISH_DIFFERENCES,
];

/** Whether nats-server's number is the greater one. */
function isGreater({ expected, actual }: Sighting): boolean {
  return Number(expected) > Number(actual);
}

/** Returns both servers' replies to a published message if the difference is in those. */
function publishReplies({ step, path, oracle, ours }: Sighting): (Json | undefined)[] {
  const [reply] = /^received\.reply\.\d+/.exec(path) ?? [];
  return step.kind === "publish" && reply !== undefined ? [at(oracle, reply), at(ours, reply)] : [];
}

function isLastDeleted(observation: Json): boolean {
  const deleted = at(observation, "stream.state.deleted") as number[] | undefined;
  return deleted?.at(-1) === at(observation, "stream.state.last_seq");
}

function isPendingCount(sighting: Sighting): boolean {
  return sighting.path.endsWith(".ack.pending") || consumerField(sighting)?.field === "num_pending";
}

function mayHaveExhausted(sighting: Sighting): boolean {
  return happened(sighting, naks) &&
    happened(sighting, (step) => "fields" in step && Number(step.fields.max_deliver) > 0);
}

/** Whether nats-server has delivered fewer messages, or has fewer left to deliver. */
function isUnderserved(sighting: Sighting): boolean {
  return ["num_pending", "delivered.consumer_seq"].includes(consumerField(sighting)?.field ?? "") &&
    !isGreater(sighting);
}

function switchesToInterest(step: Step): boolean {
  return step.kind === "update stream" && step.fields.retention === "interest";
}

function changesFilter(consumer: string | undefined): (step: Step) => boolean {
  return (step) =>
    step.kind === "update consumer" && step.consumer === consumer &&
    ("filter_subject" in step.fields || "filter_subjects" in step.fields);
}
