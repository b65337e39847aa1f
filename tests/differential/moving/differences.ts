/** What a move may change. docs/backup.md describes each entry, except for the faults of nats-server. */
import type { Step } from "../history.ts";
import { KNOWN_DIFFERENCES, type KnownDifference } from "../known_differences.ts";
import {
  at,
  consumerField,
  happened,
  isAheadInGap,
  mayHaveExhausted,
  publishReplies,
  type Sighting,
} from "../sighting.ts";
import type { Route } from "./routes.ts";

const swapped = (sighting: Sighting): Sighting => {
  const { expected, actual, oracle, ours } = sighting;
  return { ...sighting, expected: actual, actual: expected, oracle: ours, ours: oracle };
};
const isSourcing = ({ oracle }: Sighting): boolean => at(oracle, "stream.config.sources") !== undefined;
const changesConsumer = ({ kind }: Step): boolean => kind === "create consumer" || kind === "update consumer";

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

const OF_NATS_FORMAT: readonly KnownDifference[] = [
  {
    name: "the format lacks the ids of removed messages",
    diverges: true,
    matches: (sighting) => {
      const [duplicate, ...others] = publishReplies(sighting).filter((reply) => at(reply, "duplicate") === true);
      const sequence = Number(at(duplicate, "seq"));
      const deleted = (at(sighting.oracle, "stream.state.deleted") ?? []) as number[];
      const isRemoved = sequence < Number(at(sighting.oracle, "stream.state.first_seq")) || deleted.includes(sequence);
      return others.length === 0 && isRemoved;
    },
  },
  {
    name:
      "a consumer that has delivered nothing since its reset gets consumer sequences, or nats-server would ignore it",
    diverges: true,
    matches: (sighting) =>
      consumerField(sighting)?.field === "delivered.consumer_seq" && [sighting.expected, sighting.actual].includes(0) &&
      sighting.step.kind === "get" && happened(sighting, ({ kind }) => kind === "reset"),
  },
  {
    name: "the ack floor lies below the exhausted messages",
    matches: (sighting) =>
      consumerField(sighting)?.field.startsWith("ack_floor.") === true && mayHaveExhausted(sighting),
  },
  {
    name: "a consumer's position may be reported at either end of a gap",
    matches: (sighting) => isAheadInGap(sighting) || isAheadInGap(swapped(sighting)),
  },
  {
    name: "the header of a sourced message has nats-server's form",
    matches: (sighting) => isSourcing(sighting) && /\.(hdrs|bytes|Nats-Stream-Source)$/.test(sighting.path),
  },
];

const OF_NATS_SERVER: readonly KnownDifference[] = [
  {
    name: "nats-server replies to the first update of a recovered consumer with its info from the recovery",
    matches: ({ step, path }) => changesConsumer(step) && /^received\.reply\.0\.(?!error)/.test(path),
  },
  {
    name: "nats-server omits the empty subjects and duplicate window of a mirror or a stream with sources",
    matches: ({ path, expected, before }) =>
      /\.config\.(subjects|duplicate_window)$/.test(path) && expected === undefined &&
      before[0]?.kind === "create origin",
  },
];

export const TOLERATED: Readonly<Record<Route["kind"], readonly KnownDifference[]>> = {
  ours: OF_EVERY_MOVE,
  archive: [...OF_EVERY_MOVE, ...OF_NATS_FORMAT],
  mixed: [...OF_EVERY_MOVE, ...OF_NATS_FORMAT, ...OF_NATS_SERVER, ...KNOWN_DIFFERENCES],
};
