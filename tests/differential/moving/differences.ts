/** What a move may change. docs/backup.md and ../README.md describe the entries, except for nats-server's faults. */
import type { Json, Step } from "../history.ts";
import { KNOWN_DIFFERENCES, type KnownDifference } from "../known_differences.ts";
import {
  at,
  changesFilter,
  consumerField,
  firstMessage,
  happened,
  isAheadInGap,
  isGreater,
  mayHaveExhausted,
  naks,
  publishReplies,
  type Sighting,
} from "../sighting.ts";
import type { Route } from "./routes.ts";

function swapped(sighting: Sighting): Sighting {
  const { expected, actual, oracle, ours } = sighting;
  return { ...sighting, expected: actual, actual: expected, oracle: ours, ours: oracle };
}

function fieldOf(sighting: Sighting): string {
  return consumerField(sighting)?.field ?? "";
}

/** Whether each consumer has as many messages to receive and to acknowledge on both servers. */
function hasSameBacklogs({ oracle, ours }: Sighting): boolean {
  return Object.keys(at(oracle, "consumers") ?? {}).flatMap((
    name,
  ) => [`consumers.${name}.num_pending`, `consumers.${name}.num_ack_pending`])
    .every((path) => at(oracle, path) === at(ours, path));
}

function startsBeyondEnd(consumer: string | undefined): (step: Step) => boolean {
  return (step) =>
    "consumer" in step && step.consumer === consumer && "fields" in step &&
    /^@last\+[2-9]$/.test(String(step.fields.opt_start_seq ?? step.fields.seq));
}

const OF_EVERY_MOVE: readonly KnownDifference[] = [
  {
    name: "the times of the last activity start again",
    matches: ({ path }) => path.endsWith(".last_active"),
  },
  {
    name: "open batches are not moved, so they do not count in the flow control of new ones",
    diverges: true,
    matches: ({ path }) => /^received\.fast\.\d+\.msgs$/.test(path),
  },
];

const REMOVED_IDS: KnownDifference = {
  name: "the ids of removed messages are forgotten",
  diverges: true,
  matches: (sighting) => {
    const { oracle, published } = sighting;
    const deleted = (at(oracle, "stream.state.deleted") ?? []) as number[];
    const isRemoved = (sequence: number) =>
      sequence < Number(at(oracle, "stream.state.first_seq")) || deleted.includes(sequence);
    // The refusal of an atomic batch does not name the earlier message.
    const repeatsRemoved = (reply: Json | undefined) =>
      at(reply, "error.err_code") === 10201
        ? published.keys().some(isRemoved)
        : at(reply, "duplicate") === true && isRemoved(Number(at(reply, "seq")));
    return publishReplies(sighting).filter(repeatsRemoved).length === 1;
  },
};

const OF_RESTART: readonly KnownDifference[] = [
  REMOVED_IDS,
  {
    name: "a restart may set the cursor back over the messages of blocked keys, and a load has stored it",
    matches: (sighting) =>
      fieldOf(sighting).endsWith(".stream_seq") &&
      happened(sighting, (step) => "fields" in step && "metadata" in step.fields),
  },
];

const OF_NATS_FORMAT: readonly KnownDifference[] = [
  REMOVED_IDS,
  {
    name:
      "a consumer that has delivered nothing since its reset gets consumer sequences, or nats-server would ignore it",
    diverges: true,
    matches: (sighting) =>
      fieldOf(sighting) === "delivered.consumer_seq" && [sighting.expected, sighting.actual].includes(0) &&
      sighting.step.kind === "get" && happened(sighting, ({ kind }) => kind === "reset"),
  },
  {
    name: "the ack floor lies below the exhausted messages",
    matches: (sighting) => fieldOf(sighting).startsWith("ack_floor.") && mayHaveExhausted(sighting),
  },
  {
    name: "a consumer's position may be reported at either end of a gap",
    matches: (sighting) => isAheadInGap(sighting) || isAheadInGap(swapped(sighting)),
  },
  {
    name: "the header of a sourced message has nats-server's form",
    matches: ({ oracle, path }) =>
      at(oracle, "stream.config.sources") !== undefined && /\.(hdrs|bytes|Nats-Stream-Source)$/.test(path),
  },
];

const OF_NATS_SERVER: readonly KnownDifference[] = [
  {
    name: "nats-server replies to the first update of a recovered consumer with its info from the recovery",
    matches: ({ step: { kind }, path }) =>
      (kind === "create consumer" || kind === "update consumer") && /^received\.reply\.0\.(?!error)/.test(path),
  },
  {
    name: "nats-server omits the empty subjects and duplicate window of a mirror or a stream with sources",
    matches: ({ path, expected, before }) =>
      /\.config\.(subjects|duplicate_window)$/.test(path) && expected === undefined &&
      before[0]?.kind === "create origin",
  },
  {
    name: "nats-server 2.15 reports a source's position",
    matches: ({ path, actual }) => path.endsWith(".sources.0.seq") && actual === undefined,
  },
  {
    name: "nats-server 2.15 restores a stream without the time of its last message if that message is gone",
    matches: ({ path, expected, actual }) =>
      path.endsWith("state.last_ts") && expected === "0001-01-01T00:00:00Z" && actual === "<time>",
  },
  {
    name: "a ping opens a fast batch on nats-server 2.14, but not on 2.15",
    diverges: true,
    matches: ({ step, path, expected }) =>
      firstMessage(step)?.fast?.endsWith(".1.4") === true && path === "received.fast.0.error" &&
      at(expected, "err_code") === 10208,
  },
  {
    name: "a source whose messages are all gone copies again what it has not acknowledged to a work queue",
    diverges: true,
    matches: (sighting) => {
      const { path, step, before: [origin], oracle } = sighting;
      return path === "stream.state.last_seq" && !isGreater(sighting) && step.kind === "get" &&
        at(oracle, "stream.state.messages") === 0 && at(oracle, "stream.config.sources") !== undefined &&
        origin?.kind === "create origin" && origin.fields.retention === "workqueue";
    },
  },
  {
    name: "at a start or a restore, nats-server applies max_age to messages with the TTL never",
    diverges: true,
    matches: (sighting) => {
      const { path, actual, before } = sighting;
      const exempt = before.filter((step) => firstMessage(step)?.fields["Nats-TTL"] === "never");
      return path === "stream.state.messages" && !isGreater(sighting) && Number(actual) <= exempt.length &&
        before.some((step) => step.kind === "create stream" && "max_age" in step.fields);
    },
  },
  {
    name: "nats-server names the subject in the status of a direct get that has no responders",
    matches: ({ step, path, oracle }) =>
      step.kind === "direct get" && path.endsWith(".0.headers") && at(oracle, "stream.config.allow_direct") === false,
  },
  {
    name: "nats-server reports an error until it has found an origin that was copied after its mirror or source",
    matches: ({ path, actual }) => /\.(mirror|sources\.0)\.error$/.test(path) && actual === undefined,
  },
  {
    name: "one of the servers moves a start sequence beyond the end of the stream to the end",
    diverges: true,
    matches: (sighting) =>
      fieldOf(sighting) === "delivered.stream_seq" && sighting.step.kind === "publish" &&
      happened(sighting, startsBeyondEnd(consumerField(sighting)?.name)),
  },
  {
    name: "nats-server loses track of pending messages that a consumer's new filter does not match",
    diverges: true,
    matches: (sighting) =>
      ["num_ack_pending", "ack_floor.consumer_seq"].includes(fieldOf(sighting)) &&
      happened(sighting, changesFilter(consumerField(sighting)?.name)),
  },
  {
    name: "after a reset or a new filter, nats-server keeps messages in an interest stream that no consumer needs",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && isGreater(sighting) && hasSameBacklogs(sighting) &&
      at(sighting.oracle, "stream.config.retention") === "interest" &&
      happened(sighting, (step) => step.kind === "reset" || ("consumer" in step && changesFilter(step.consumer)(step))),
  },
  {
    name: "a work queue keeps a message below the ack floor whose removal a crash has undone, and does not deliver it",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && !isGreater(sighting) && hasSameBacklogs(sighting) &&
      sighting.step.kind === "get" && at(sighting.oracle, "stream.config.retention") === "workqueue",
  },
  {
    name: "an interest stream keeps a message whose removal a crash has undone if it may have reached max_deliver 1",
    diverges: true,
    matches: (sighting) =>
      sighting.path === "stream.state.messages" && !isGreater(sighting) && hasSameBacklogs(sighting) &&
      sighting.step.kind === "get" && at(sighting.oracle, "stream.config.retention") === "interest" &&
      Object.values(at(sighting.oracle, "consumers") ?? {}).some((info) => at(info, "config.max_deliver") === 1),
  },
];

/** The runner finds this one: only this server's copy has exactly the messages of the original. */
export const WRONG_RECOVERY: KnownDifference = {
  name: "nats-server's own recovery loses or revives messages, and the import does not",
  diverges: true,
  matches: () => false,
};

const FORGOTTEN_NAK: KnownDifference = {
  name: "nats-server's archive does not record a NAK, so that message comes again only after its ack wait",
  diverges: true,
  matches: (sighting) => {
    const { step, before } = sighting;
    if (step.kind !== "pull" && step.kind !== "subscribe") return false;
    // Each consumer's last step before the move is to unsubscribe.
    const own = before.filter((each) => "consumer" in each && each.consumer === step.consumer);
    return sighting.path === `consumers.${step.consumer}.num_redelivered` && isGreater(sighting) &&
      own.slice(0, Math.max(0, own.findLastIndex(({ kind }) => kind === "unsubscribe"))).some(naks);
  },
};

const BETWEEN_SERVERS = [...OF_EVERY_MOVE, ...KNOWN_DIFFERENCES, ...OF_NATS_SERVER, ...OF_NATS_FORMAT];

export const TOLERATED: Readonly<Record<Route["kind"], readonly KnownDifference[]>> = {
  ours: OF_EVERY_MOVE,
  restarted: [...OF_EVERY_MOVE, ...OF_RESTART],
  archive: [...OF_EVERY_MOVE, ...OF_NATS_FORMAT],
  export: BETWEEN_SERVERS,
  restore: [...BETWEEN_SERVERS, FORGOTTEN_NAK],
  import: [...BETWEEN_SERVERS, WRONG_RECOVERY],
};
