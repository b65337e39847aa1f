/** Where nats-server contradicts its own documentation or its own state. This server keeps the correct behaviour. */
import { overlap } from "../../src/protocol/subjects/subjects.ts";
import type { Fields, Step } from "./history.ts";
import type { KnownDifference } from "./known_differences.ts";
import {
  at,
  changesFilter,
  consumerField,
  firstMessage,
  happened,
  isAheadInGap,
  isGreater,
  isLastDeleted,
  isPendingCount,
  isUnderserved,
  mayHaveExhausted,
  naks,
  purges,
  storedFor,
  switchesToInterest,
} from "./sighting.ts";

export const ORACLE_FAULTS: readonly KnownDifference[] = [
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
      return consumer?.field === "num_ack_pending" && isGreater(sighting) &&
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
    name: "in a publish condition, nats-server takes 0 for the last sequence of > if that message was deleted",
    diverges: true,
    matches: ({ step, path, oracle }) =>
      step.kind === "publish" && path.startsWith("received.") && isLastDeleted(oracle) &&
      step.messages.some(({ fields }) => fields["Nats-Expected-Last-Subject-Sequence-Subject"] === ">"),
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
    name: "after an update to interest retention, nats-server keeps what a consumer without acks has received",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && isGreater(sighting) && sighting.before.some(switchesToInterest) &&
      sighting.before.some((step) => "fields" in step && step.fields.ack_policy === "none"),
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
  {
    name: "nats-server keeps messages ack-pending that a filtered purge or a rollup has removed",
    diverges: true,
    matches: (sighting) =>
      consumerField(sighting)?.field === "num_ack_pending" && isGreater(sighting) && purges(sighting.step),
  },
  {
    name: "nats-server counts a message as pending that a purge with keep has removed",
    diverges: true,
    matches: (sighting) =>
      consumerField(sighting)?.field === "num_pending" && purges(sighting.step) &&
      Number(sighting.expected) > storedFor(sighting),
  },
  {
    name: "nats-server's first_seq names a removed message after a purge up to a deleted sequence",
    diverges: true,
    matches: ({ step, path, expected, oracle }) =>
      step.kind === "purge" && path === "stream.state.first_seq" && at(oracle, "stream.state.messages") === 0 &&
      Number(expected) <= Number(at(oracle, "stream.state.last_seq")),
  },
  {
    name: "nats-server's first_seq becomes 1 in an unused interest stream when a consumer is deleted",
    matches: (sighting) =>
      sighting.path.endsWith("state.first_seq") && sighting.expected === 1 && sighting.actual === 0 &&
      at(sighting.oracle, "stream.config.retention") === "interest" &&
      happened(sighting, ({ kind }) => kind === "delete consumer"),
  },
  {
    name: "with last_per_subject, nats-server skips a message that max_bytes refused, and stalls at an evicted one",
    diverges: true,
    matches: ({ step, path, oracle, before }) =>
      step.kind === "pull" && path.startsWith("received.") &&
      at(oracle, `consumers.${step.consumer}.config.deliver_policy`) === "last_per_subject" &&
      (before.some((each) => each.kind === "pull" && "max_bytes" in each.fields) ||
        ["num_waiting", "num_pending"].every((field) => Number(at(oracle, `consumers.${step.consumer}.${field}`)) > 0)),
  },
  {
    name: "nats-server does not wake a consumer when it is paused, so its no-wait pulls end only at the next event",
    diverges: true,
    matches: (sighting) =>
      sighting.step.kind === "pause" && consumerField(sighting)?.field === "num_waiting" && isGreater(sighting),
  },
  {
    name: "nats-server does not wake a push consumer when its pause is lifted",
    diverges: true,
    matches: (sighting) =>
      sighting.step.kind === "pause" && !("pause_until" in sighting.step.fields) && isUnderserved(sighting) &&
      sighting.path.endsWith("delivered.consumer_seq"),
  },
  {
    name: "after an update of an interest stream, nats-server keeps messages that no consumer will ever receive",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && isGreater(sighting) && sighting.step.kind === "update stream" &&
      at(sighting.oracle, "stream.config.retention") === "interest" &&
      (happened(sighting, switchesToInterest) ||
        happened(sighting, (step) => "fields" in step && String(step.fields.opt_start_seq).startsWith("@last+"))),
  },
  {
    name: "after a backward reset, nats-server keeps messages in an interest stream that every consumer has passed",
    diverges: true,
    matches: ({ step, path, oracle, expected, actual }) =>
      step.kind === "reset" && path === "stream.state.first_seq" && Number(expected) < Number(actual) &&
      at(oracle, "stream.config.retention") === "interest" &&
      Object.values(at(oracle, "consumers") as Fields).every((info) =>
        Number(at(info, "ack_floor.stream_seq") ?? Infinity) >= Number(actual) - 1
      ),
  },
  {
    name: "on nats-server, a purge of a subject that the stream does not capture moves the consumers' positions",
    matches: (sighting) => {
      const subjects = at(sighting.oracle, "stream.config.subjects") as string[];
      const isForeign = (step: Step) =>
        step.kind === "purge" && !subjects.some((each) => overlap(each, String(step.fields.filter ?? ">")));
      return isAheadInGap(sighting) && happened(sighting, isForeign);
    },
  },
  // Its info shows the stored cursor. A purge stores the one in memory, which depends on when the consumer last woke.
  {
    name: "after a purge, nats-server reports messages as delivered that an idle consumer has only scanned",
    matches: (sighting) =>
      isAheadInGap(sighting) && happened(sighting, purges) &&
      sighting.before.some(({ kind }) => kind === "pull" || kind === "subscribe"),
  },
  // Each removal is acknowledged by a goroutine of its own, concurrently with the next delivery.
  {
    name: "nats-server's ack floor depends on a race when an update evicts several pending messages",
    matches: (sighting) =>
      isAheadInGap(sighting) && sighting.path.endsWith("ack_floor.stream_seq") &&
      happened(sighting, ({ kind }) => kind === "update stream"),
  },
  {
    name: "only after an update to interest retention, nats-server reports ack activity for a consumer without acks",
    matches: (sighting) =>
      consumerField(sighting)?.field === "ack_floor.last_active" && sighting.before.some(switchesToInterest) &&
      at(consumerField(sighting)?.oracle, "config.ack_policy") === "none",
  },
  // After an ack timeout, nats-server does end the message without waiting for a pull.
  {
    name: "after a NAK of the last permitted delivery, nats-server withholds the advisory until somebody pulls",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && isGreater(sighting) && naks(sighting.step) &&
        Number(at(consumer.oracle, "config.max_deliver")) > 0;
    },
  },
  {
    name: "nats-server does not acknowledge the refused messages of a fast batch with gaps, so its publisher can stall",
    diverges: true,
    matches: ({ step, path, expected, actual }) =>
      /\.ok\.\d+\.4$/.test(firstMessage(step)?.fast ?? "") && path === "received.fast.0.seq" &&
      Number(actual) > Number(expected),
  },
  {
    name: "for a fast batch's expected sequence, nats-server counts the messages of a refused atomic batch",
    diverges: true,
    matches: ({ step, path, before }) =>
      firstMessage(step)?.fields["Nats-Expected-Last-Sequence"] !== undefined && path.startsWith("received.fast") &&
      before.some((earlier) => firstMessage(earlier)?.fields["Nats-Batch-Commit"] !== undefined),
  },
  {
    name: "nats-server never ends a fast batch with gaps in which a refused message is repeated",
    diverges: true,
    matches: ({ step, path, expected, ours }) =>
      /\.ok\./.test(firstMessage(step)?.fast ?? "") && path === "received.fast" && expected === undefined &&
      Number(at(ours, "received.fast.0.count")) >= Number(firstMessage(step)!.fast!.split(".")[3]),
  },
];
