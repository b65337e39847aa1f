/** Where this server differs from nats-server on purpose. The comment above each entry says why. */
import type { KnownDifference } from "./known_differences.ts";
import {
  at,
  changesFilter,
  consumerField,
  firstMessage,
  happened,
  hasMessageBetween,
  isGreater,
  isUnderserved,
  mayHaveExhausted,
  naks,
  publishReplies,
  purges,
  switchesToInterest,
} from "./sighting.ts";

/** The errors that the leader finds before it proposes a batch. */
const FOUND_FIRST = [10168, 10169, 10170, 10171];

export const DELIBERATE_DIFFERENCES: readonly KnownDifference[] = [
  // Without the buffering, publishes would fail during a leader change.
  {
    name:
      "a follower buffers publishes for fail-over, so one to a subject that was just removed can time out, not get a 503",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(oracle, "error.status") === "503" && at(ours, "error") === "timeout";
    },
  },
  // nats-server's replicated streams check in this order too; only the others do not.
  {
    name: "a message that is too large is refused for that, even if it is a duplicate or fails a condition",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(ours, "error.err_code") === 10054 && (at(oracle, "error") ?? at(oracle, "duplicate")) !== undefined;
    },
  },
  // nats-server's replicated streams check in this order too; only the others do not.
  {
    name: "a duplicate is recognized before the publish conditions, so that a retry after a fail-over succeeds",
    matches: (sighting) => {
      const [oracle, ours] = publishReplies(sighting);
      return at(ours, "duplicate") === true && at(oracle, "error.err_code") === 10071;
    },
  },
  // nats-server evicts acknowledged messages although the stream is within its limits after the rollup.
  {
    name: "a rollup frees its space before the stream's limits evict anything",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && !isGreater(sighting) && sighting.step.kind === "publish" &&
      purges(sighting.step) &&
      ["max_msgs", "max_bytes"].some((limit) => Number(at(sighting.oracle, `stream.config.${limit}`)) > 0),
  },
  // nats-server deletes acknowledged messages that nobody has read.
  {
    name: "an update to interest retention is refused if it would delete messages that no consumer wants",
    diverges: true,
    matches: ({ step, ours }) =>
      switchesToInterest(step) &&
      String(at(ours, "received.reply.0.error.description")).startsWith("interest retention would delete"),
  },
  // nats-server never delivers those messages, and whether it skips them depends on the timing of pulls.
  {
    name: "a new filter applies to all messages after the last delivery, even if an idle pull had passed them",
    diverges: true,
    matches: (sighting) => changesFilter(consumerField(sighting)?.name)(sighting.step) && isUnderserved(sighting),
  },
  // nats-server's positions depend on the timing of pulls. The same messages are delivered.
  {
    name: "a cursor or ack floor may stand anywhere in a range that has no message for the consumer",
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field.endsWith(".stream_seq") === true &&
        !hasMessageBetween(sighting, consumer.oracle, Number(sighting.expected), Number(sighting.actual));
    },
  },
  // Programs rely on the advisory and the dead letter, which would not come while nobody pulls.
  {
    name: "a NAK of the last permitted delivery ends the message at once, not at the next pull",
    diverges: true,
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "num_ack_pending" && isGreater(sighting) && naks(sighting.step) &&
        Number(at(consumer.oracle, "config.max_deliver")) > 0;
    },
  },
  // nats-server keeps a record of every such message, which grows with the stream.
  {
    name: "num_redelivered does not count messages that reached max_deliver",
    matches: (sighting) =>
      consumerField(sighting)?.field === "num_redelivered" && isGreater(sighting) && mayHaveExhausted(sighting),
  },
  // The consumer has no record of such a message any more.
  {
    name:
      "the removal of a message that reached max_deliver, or that a new filter excludes, does not count as ack activity",
    matches: (sighting) => {
      const consumer = consumerField(sighting);
      return consumer?.field === "ack_floor.last_active" &&
        (mayHaveExhausted(sighting) || happened(sighting, changesFilter(consumer.name)));
    },
  },
  // The batch is refused either way. To find the first reason, the leader would have to propose an invalid batch.
  {
    name: "an atomic batch that is refused for two reasons may be told the other one",
    matches: ({ step, path, oracle, ours }) =>
      firstMessage(step)?.fields["Nats-Batch-Commit"] !== undefined && path.startsWith("received.reply.0.error.") &&
      at(oracle, "received.reply.0.error") !== undefined &&
      FOUND_FIRST.includes(at(ours, "received.reply.0.error.err_code") as number),
  },
];
