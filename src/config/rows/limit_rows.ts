/** Rows of the global and the per-channel limits. */
import { ConfigError, parseDuration } from "../language/mod.ts";
import type { ChannelLimitsEntry } from "../options.ts";
import type { OptionRow } from "./option_row.ts";
import { goDuration } from "../../protocol/measures.ts";

const LIMIT = { group: "streaming.store_limits", section: "Streaming Server Options" } as const;

export const limitRows: readonly OptionRow[] = [
  {
    ...LIMIT,
    field: "streaming.limits.maxChannels",
    default: 100,
    kind: "int",
    flags: ["mc", "max_channels"],
    keys: ["max_channels", "mc", "maxchannels"],
    help: "Maximum number of channels; 0 is unlimited",
    more: "Streams created by JetStream clients do not count.",
    check: notNegative("max channels"),
  },
  {
    ...LIMIT,
    field: "streaming.limits.maxSubscriptions",
    default: 1000,
    kind: "int",
    flags: ["msu", "max_subs"],
    keys: ["max_subs", "msu", "max_subscriptions", "maxsubscriptions"],
    help: "Maximum number of subscriptions per channel; 0 is unlimited",
    check: notNegative("max subscriptions"),
  },
  {
    ...LIMIT,
    field: "streaming.limits.maxMessages",
    default: 1_000_000,
    kind: "int",
    flags: ["mm", "max_msgs"],
    keys: ["max_msgs", "mm", "maxmsgs", "max_count", "maxcount"],
    help: "Maximum number of messages per channel; 0 is unlimited",
    more: "The oldest messages are discarded first. Streams have their own limits.",
    check: notNegative("max messages"),
  },
  {
    ...LIMIT,
    field: "streaming.limits.maxBytes",
    default: 1_024_000_000,
    kind: "size",
    flags: ["mb", "max_bytes"],
    keys: ["max_bytes", "mb", "maxbytes"],
    help: "Maximum total size of messages per channel; 0 is unlimited",
    more: "The newest message is always retained.",
    check: notNegative("max bytes"),
  },
  {
    ...LIMIT,
    field: "streaming.limits.maxAge",
    default: 0n,
    kind: "age",
    flags: ["ma", "max_age"],
    keys: ["max_age", "ma", "maxage"],
    help: "Maximum age of a channel's messages; 0s is unlimited",
    check: ageNotNegative("max age"),
  },
  {
    ...LIMIT,
    field: "streaming.limits.maxInactivity",
    default: 0n,
    kind: "age",
    flags: ["mi", "max_inactivity"],
    keys: ["max_inactivity", "mi", "maxinactivity"],
    help: "Delete a channel after this long without a publish or an active subscription; 0s is never",
    check: ageNotNegative("max inactivity"),
  },
  {
    group: "streaming.store_limits",
    section: "Streaming Server Options",
    field: "streaming.limits.maxDeliver",
    default: 0,
    kind: "int",
    flags: ["max_deliver"],
    keys: ["max_deliver"],
    help: "Maximum number of delivery attempts per message and subscription; 0 is unlimited",
    more: "The message then goes to the `dead_letter` channel, if there is one, and is not redelivered.",
    check: notNegative("max deliver"),
  },
  {
    group: "streaming.store_limits",
    section: "Streaming Server Options",
    field: "streaming.limits.backoff",
    default: [],
    kind: "strings",
    flags: ["backoff"],
    keys: ["backoff"],
    help: "Ack wait for each delivery attempt, e.g. 5s,1m,10m; the last value repeats",
    more: "Overrides the ack wait that clients request.",
    defaultText: "none",
    check: refusalOfWaits,
  },
  {
    group: "streaming.store_limits",
    section: "Streaming Server Options",
    field: "streaming.limits.deadLetter",
    default: "",
    kind: "string",
    flags: ["dead_letter"],
    keys: ["dead_letter"],
    help: "Channel that receives messages after `max_deliver` unacknowledged attempts",
    more: "See [dead letters](stan.md#dead-letters).",
    defaultText: "none",
  },
  {
    group: "streaming.store_limits",
    field: "streaming.limits.channels",
    default: [],
    kind: "special",
    keys: ["channels", "channels_limits", "channelslimits", "per_channel", "per_channel_limits"],
    help: "Per-channel limits, by channel name",
    type: "map",
    more:
      "Names may contain the wildcards `*` and `>`. An omitted limit is inherited from the most specific matching entry, then " +
      "from the limits above; 0 is unlimited. With partitioning, these are the channels to serve.",
    defaultText: "none",
  },
];

const CHANNEL = { group: "streaming.store_limits.channels", defaultText: "inherited" } as const;

/** Limits of one channel, in the fields of a ChannelLimitsEntry. */
export const channelLimitRows: readonly (OptionRow & { readonly entryField: ChannelLimitField })[] = [
  {
    ...CHANNEL,
    entryField: "maxSubscriptions",
    kind: "int",
    keys: ["max_subs", "msu", "max_subscriptions", "maxsubscriptions"],
    help: "Maximum number of subscriptions",
  },
  {
    ...CHANNEL,
    entryField: "maxMessages",
    kind: "int",
    keys: ["max_msgs", "mm", "maxmsgs", "max_count", "maxcount"],
    help: "Maximum number of messages",
  },
  {
    ...CHANNEL,
    entryField: "maxBytes",
    kind: "size",
    keys: ["max_bytes", "mb", "maxbytes"],
    help: "Maximum total size of messages",
  },
  {
    ...CHANNEL,
    entryField: "maxAge",
    kind: "age",
    keys: ["max_age", "ma", "maxage"],
    help: "Maximum age of messages",
  },
  {
    ...CHANNEL,
    entryField: "maxInactivity",
    kind: "age",
    keys: ["max_inactivity", "mi", "maxinactivity"],
    help: "Idle time after which this channel is deleted",
  },
  {
    ...CHANNEL,
    entryField: "maxDeliver",
    kind: "int",
    keys: ["max_deliver"],
    help: "Maximum number of delivery attempts per message and subscription",
  },
  {
    ...CHANNEL,
    entryField: "backoff",
    kind: "strings",
    keys: ["backoff"],
    help: "Ack wait for each delivery attempt; `[]` uses the client's ack wait",
    check: refusalOfWaits,
  },
  {
    ...CHANNEL,
    entryField: "deadLetter",
    kind: "string",
    keys: ["dead_letter"],
    help: 'Dead-letter channel; `""` is none',
  },
];

export type ChannelLimitField = Exclude<keyof ChannelLimitsEntry, "name">;

function notNegative(name: string): (value: number) => string | undefined {
  return (value) => value < 0 ? `${name} limit cannot be negative (${value})` : undefined;
}

function ageNotNegative(name: string): (value: bigint) => string | undefined {
  return (value) => value < 0n ? `${name} limit cannot be negative (${goDuration(value)})` : undefined;
}

function refusalOfWaits(waits: readonly string[]): string | undefined {
  const wrong = waits.find((wait) => !isWait(wait));
  return wrong === undefined ? undefined : `backoff: ${JSON.stringify(wrong)} is no wait, e.g. 10s or 5m`;
}

function isWait(text: string): boolean {
  try {
    return parseDuration(text) > 0n;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return false;
  }
}
