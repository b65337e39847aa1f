/** What the leader decides from a published message's headers before it proposes the message. */
import type { Inbound } from "../../../ports/message_bus.ts";
import {
  type ApiError,
  isInRepublishCycle,
  keywordRanges,
  PublishErrors,
  refusalOfHeaders,
  refusalOfSchedule,
  sourceHeaderRanges,
  timesRepublishedBy,
} from "../../../protocol/jetstream/mod.ts";
import type { Machine, StreamChannel } from "../../../streaming/mod.ts";
import { copyOf } from "../../publish/mod.ts";
import { transformedSubject } from "../proposers/scheduled_message.ts";
import { appliesTo, Feature } from "../../../protocol/features.ts";

const decoder = new TextDecoder();
/** One character per byte, so that offsets in the text are offsets in the buffer. */
const byteDecoder = new TextDecoder("latin1");
const LOWER_CASE_BIT = 0x20;

/**
 * Returns the message to propose, or the reason to refuse it. Returns `undefined` for a message that the stream itself has
 * republished: storing it again would multiply it, and nobody waits for its ack.
 */
export function admitPublish(
  machine: Machine,
  channel: StreamChannel,
  message: Inbound,
): Inbound | ApiError | undefined {
  const { stream, last } = channel;
  const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart } = message;
  const { config, contents } = stream;
  const allowsCounters = config.allow_msg_counter === true;
  const hasPayload = message.payloadEnd > payloadStart;
  if (headersStart === payloadStart) return allowsCounters && hasPayload ? PublishErrors.incrementMissing : message;
  const block = buffer.subarray(headersStart, payloadStart);
  const hasReturned = config.republish !== undefined && replyStart === replyEnd &&
    timesRepublishedBy(config.name, decoder.decode(block)) > 0 &&
    isInRepublishCycle(config, machine.state.streams.values().map(({ stream }) => stream.config));
  if (hasReturned) return undefined;
  const lastOf = (pattern = decoder.decode(buffer.subarray(subjectStart, subjectEnd))) => contents.lastOf(pattern);
  const context = { stream: config.name, last, lastOf, allowsCounters, hasPayload };
  const storedSubject = () =>
    transformedSubject(
      config,
      buffer.subarray(subjectStart, subjectEnd),
      appliesTo(machine, channel.stream, Feature.byteTransforms),
    );
  const refusal = refusalOfHeaders(decoder.decode(block), context) ??
    refusalOfSchedule(config, block, storedSubject);
  if (refusal !== undefined) return refusal;
  const text = byteDecoder.decode(block);
  const keywords = [...keywordRanges(text), ...sourceHeaderRanges(text)];
  if (keywords.length === 0) return message;
  // Other subscribers share the buffer.
  const copy = copyOf(message);
  for (const [start, end] of keywords) {
    for (let i = start; i < end; i++) copy.buffer[copy.headersStart + i]! |= LOWER_CASE_BIT;
  }
  return copy;
}
