/** Where both behaviours are valid, and this server's is deliberate. */
import type { KnownDifference } from "./known_differences.ts";
import {
  at,
  changesFilter,
  consumerField,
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

export const DELIBERATE_DIFFERENCES: readonly KnownDifference[] = [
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
