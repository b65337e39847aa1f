/** Turns a new consumer's deliver policy into the start position that the leader proposes. */
import { type ConsumerConfig, parseApiTime } from "../../../protocol/jetstream/mod.ts";
import type { Start } from "../../../protocol/operations.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { excludesAll, filtersOf, type StreamChannel, SubjectPatterns } from "../../../streaming/mod.ts";
import { contentsOf } from "../read/contents.ts";
import { messagesOf, type StreamDependencies } from "./streams.ts";

export async function startOf(
  deps: StreamDependencies,
  channel: StreamChannel,
  config: ConsumerConfig,
): Promise<Start> {
  // Messages that were removed before the consumer existed do not count as missed.
  const from = (sequence: Sequence): Start => {
    return { kind: "sequence", sequence: Math.max(1, sequence, contentsOf(channel, messagesOf(deps, channel)).first) };
  };
  switch (config.deliver_policy) {
    case "all":
      return from(1);
    case "new":
      return { kind: "new" };
    case "by_start_sequence":
      return from(config.opt_start_seq!);
    case "by_start_time": {
      const time = parseApiTime(config.opt_start_time!)!;
      const first = await messagesOf(deps, channel).sequenceAt(time, deps.clock.wall());
      return from(firstMatching(channel, config, first));
    }
    case "last":
    case "last_per_subject": {
      const { contents } = channel.stream;
      // A channel's last sequence need not hold a message for the consumer.
      const lacksLast = contents.fixedSubject !== undefined &&
        (contents.size === 0 || excludesAll(channel.stream, config));
      return lacksLast ? from(1) : { kind: "last" };
    }
  }
}

/** As on nats-server, a start time before all of the consumer's messages moves to the first, unless that is the last. */
function firstMatching(
  { stream: { contents }, last }: StreamChannel,
  config: ConsumerConfig,
  from: Sequence,
): Sequence {
  const filters = filtersOf(config);
  if (filters.length === 0) return from;
  let first = last;
  contents.visitMatching(new SubjectPatterns(filters), 0, last, (sequence) => (first = sequence, false));
  return first > from && first < last ? first : from;
}
