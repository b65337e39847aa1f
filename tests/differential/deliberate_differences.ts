/**
 * Where following a standalone nats-server would lose acknowledged messages, or contradict its replicated streams. The comment above each
 * entry says why.
 */
import type { KnownDifference } from "./known_differences.ts";
import {
  at,
  changesFilter,
  consumerField,
  isGreater,
  isUnderserved,
  publishReplies,
  purges,
  switchesToInterest,
} from "./sighting.ts";

export const DELIBERATE_DIFFERENCES: readonly KnownDifference[] = [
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
  // A consumer of another domain may have the same ack subject, and its confirmation must not follow a refusal.
  {
    name: "with a domain, an ack that no consumer takes gets no reply instead of no responders",
    matches: ({ step, path, expected, actual, ours }) =>
      step.kind === "ack" && /^received\.inbox\d+$/.test(path) && at(ours, "stream.domain") !== undefined &&
      actual === undefined && at(expected, "0.status") === "503",
  },
  // It reports version 2.9, whose status has no headers.
  {
    name: "no responders from a server without JetStream does not name the subject",
    matches: ({ path, actual, ours }) =>
      /^received\.reply\.\d+\.error\.headers$/.test(path) && actual === undefined &&
      at(ours, "stream.domain") !== undefined,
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
  // nats-server's reply races with the delivery. Both replies are true when they are made.
  {
    name: "the reply to a consumer update includes the deliveries that a higher max_ack_pending has released",
    matches: ({ step, path, oracle, ours }) => {
      const delivered = (side: typeof ours) => Number(at(side, "received.reply.0.delivered.consumer_seq"));
      return step.kind === "update consumer" && "max_ack_pending" in step.fields &&
        /^received\.reply\.0\.(delivered\.|ack_floor\.|num_(ack_pending|pending|waiting)$)/.test(path) &&
        delivered(ours) > delivered(oracle);
    },
  },
  // nats-server never delivers those messages, and whether it skips them depends on the timing of pulls.
  {
    name: "a new filter applies to all messages after the last delivery, even if an idle pull had passed them",
    diverges: true,
    matches: (sighting) => changesFilter(consumerField(sighting)?.name)(sighting.step) && isUnderserved(sighting),
  },
];
