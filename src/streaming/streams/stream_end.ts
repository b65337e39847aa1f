/** The state of a stream that a message's publish conditions are checked against. */
import type { StreamEnd } from "../../protocol/jetstream/mod.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel } from "../core/mod.ts";
import type { Destination, StagedMessage } from "./staged_message.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** A stream that is about to receive a message. */
export interface AppendPosition extends Destination {
  readonly channel: Channel;
  /** The stream's last sequence, including staged messages. */
  readonly last: Sequence;
}

export function endFor(position: AppendPosition, { arrival, conditions }: StagedMessage): StreamEnd {
  const { expectedSubject } = conditions;
  const { channel, stream, last } = position;
  const { contents, config, ids } = stream;
  return {
    stream: config.name,
    last,
    lastOfSubject: () => {
      if (arrival === undefined) {
        const isOther = expectedSubject !== undefined && !matches(expectedSubject, channel.name);
        return isOther && supports(stream, Feature.exactLastSequence) ? 0 : lastOfChannel(position);
      }
      if (expectedSubject !== undefined) return contents.lastOf(expectedSubject);
      return contents.subject(arrival.subject)?.last ?? 0;
    },
    lastId: ids.lastId(last),
    allowsRollup: config.allow_rollup_hdrs,
    allowsTtl: config.allow_msg_ttl === true,
  };
}

/** Uses only what is replicated of a channel-backed stream. */
function lastOfChannel({ channel, stream, last }: AppendPosition): Sequence {
  if (supports(stream, Feature.exactLastSequence)) { while (stream.deletions.has(last)) last--; }
  return channel.expiredBefore > last ? 0 : last;
}
