/** Message timestamps. They never decrease within a channel, except to correct a clock that was ahead. */
import { EARLIEST_NOW } from "../../protocol/clock_steps.ts";
import { Text } from "../../protocol/errors.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { CorrectTime, PackedMessages } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { Nanos } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import type { Channel, Stream } from "./state.ts";
import { channelTitle } from "../../protocol/channel_labels.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** The newest timestamp may be this far ahead of the clock before it is considered wrong. */
const MAX_AHEAD: Nanos = 60_000_000_000n;

type Times = Pick<Channel, "lastTimestamp">;

/** The timestamp that messages published at `time` get. */
export function publishTime({ lastTimestamp }: Times, time: Nanos): Nanos {
  return time > lastTimestamp ? time : lastTimestamp;
}

/** The timestamps of a publish: message `i` has `first + i * step`. */
export interface Timestamps {
  readonly first: Nanos;
  readonly step: 0n | 1n;
  /** The channel's newest timestamp afterwards. */
  readonly last: Nanos;
}

/**
 * Returns the timestamps of the messages that a publish stores. In a stream every message has its own, so that a start
 * time selects it. A mirror keeps its source's timestamps, which can be equal, and its placeholders do not advance the
 * time.
 */
export function timestampsOf(
  end: Times,
  stream: Stream | undefined,
  time: Nanos,
  messages: PackedMessages,
): Timestamps {
  const shared = publishTime(end, time);
  if (stream === undefined || !supports(stream, Feature.ownTimestamps)) {
    return { first: shared, step: 0n, last: shared };
  }
  if (messages.count === 0) return { first: shared, step: 0n, last: end.lastTimestamp };
  const isMirror = stream.config.mirror !== undefined;
  if (isMirror && startsWithPlaceholder(messages)) return { first: shared, step: 0n, last: shared };
  const first = shared === end.lastTimestamp && !isMirror ? shared + 1n : shared;
  return { first, step: 1n, last: first + BigInt(messages.count - 1) };
}

const parts = new MessageParts();

function startsWithPlaceholder({ bytes, bounds }: PackedMessages): boolean {
  parts.find(bytes, bounds[0]!, bounds[1]!);
  return parts.subjectStart === parts.subjectEnd;
}

/**
 * Whether the newest timestamp came from a clock that was ahead of `now`. If so, {@link correctTime} must precede the
 * next publish.
 */
export function isAhead({ lastTimestamp }: Times, now: Nanos): boolean {
  return lastTimestamp - now > MAX_AHEAD && now > EARLIEST_NOW;
}

/**
 * Resets the channel's newest timestamp, so that later messages get their actual publish time again. With
 * `Feature.timeSkips` it may also move forward.
 */
export function correctTime(context: Context, { channel: name, time }: CorrectTime): Outcome {
  const channel = context.state.channels.get(name);
  if (channel === undefined) return refused(Text.unknownChannel);
  if (channel.lastTimestamp > time) {
    const ahead = (channel.lastTimestamp - time) / 1_000_000_000n;
    context.log(
      "warn",
      `${channelTitle(name)}: its newest message is ${ahead} s ahead of the clock; later messages get the clock's time`,
    );
    channel.lastTimestamp = time;
  } else if (channel.stream !== undefined && supports(channel.stream, Feature.timeSkips)) channel.lastTimestamp = time;
  return { kind: "done" };
}
