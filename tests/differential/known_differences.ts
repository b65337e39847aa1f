/** The differences from nats-server that the test tolerates. Any other difference fails it. */
import type { Fields, History, Step } from "./history.ts";
import type { Difference } from "./observation.ts";

export interface Sighting extends Difference {
  readonly step: Step;
  readonly before: History;
  /** The whole observations of nats-server and of this server. */
  readonly oracle: Fields;
  readonly ours: Fields;
}

export interface KnownDifference {
  readonly name: string;
  /** The servers' states differ from here on, so the rest of the history cannot be compared. */
  readonly diverges?: true;
  readonly matches: (sighting: Sighting) => boolean;
}

/** nats-server is wrong here, or the value is the server's own choice. These entries stay. */
const DELIBERATE: readonly KnownDifference[] = [
  {
    name: "nats-server lists sequence 0 as deleted in a stream that never had a message",
    matches: ({ path, oracle }) =>
      /^stream\.state\.(num_)?deleted$/.test(path) && JSON.stringify(stateOf(oracle).deleted) === "[0]",
  },
  { name: "the page size of a stream info's subjects", matches: ({ path }) => path === "stream.limit" },
];

/** Faults of this server. Remove an entry together with its cause. */
const OPEN: readonly KnownDifference[] = [
  {
    name: "a stream's configuration lacks fields that have their default value",
    matches: ({ path, actual }) => /config\.(consumer_limits|allow_msg_ttl)$/.test(path) && actual === undefined,
  },
  { name: "did_create is missing", matches: ({ path }) => path.endsWith(".did_create") },
  {
    name: "a purge of nothing omits `purged`",
    matches: ({ path, actual }) => path.endsWith(".purged") && actual === undefined,
  },
  {
    name: "a no-responders status lacks Nats-Subject",
    matches: ({ path, expected }) => path.endsWith(".headers") && Object.keys(expected ?? {}).join() === "Nats-Subject",
  },
  {
    name: "a republished message lacks Nats-Time-Stamp",
    matches: ({ path }) => /^received\.republished.*Nats-Time-Stamp$/.test(path),
  },
  {
    name: "STREAM.MSG.GET refuses start_time",
    matches: ({ step, path }) => step.kind === "get" && "start_time" in step.fields && path.startsWith("received."),
  },
  {
    name: "deleting a missing message has another error code",
    matches: ({ step, path }) => step.kind === "delete message" && path.startsWith("received.reply.0.error."),
  },
];

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [...DELIBERATE, ...OPEN];

function stateOf(observation: Fields): Fields {
  return (observation.stream as Fields).state as Fields | undefined ?? {};
}
