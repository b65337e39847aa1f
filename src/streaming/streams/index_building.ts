/** Turns a channel-backed stream into an indexed one, when an update needs that. */
import { channelOf, type StreamConfig } from "../../protocol/jetstream/core.ts";
import type { SetStream } from "../../protocol/operations/operations.ts";
import type { Nanos } from "../../protocol/units.ts";
import { SubjectIndex } from "../contents/mod.ts";
import type { Channel, Context, StreamChannel } from "../core/mod.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** Whether an update turns a channel-backed stream into an indexed one. */
export function needsIndex({ name, stream }: Channel, config: StreamConfig, version: number): boolean {
  if (stream === undefined || stream.index !== undefined) return false;
  // Sealing sets `discard: new`, which has no effect on a stream that takes no messages.
  const isSealed = config.sealed && supports({ version }, Feature.sealedAtApply);
  return channelOf(isSealed ? { ...config, discard: "old" } : config) !== name;
}

/** Nodes of a cluster take the first sequence and the sizes from the operation, because their own may differ. */
function buildIndex(context: Context, channel: StreamChannel, operation: SetStream): SubjectIndex {
  const { first = 0, size = 0, sizes = [] } = operation;
  const { name, last } = channel;
  const { contents, deletions, created } = channel.stream;
  const index = new SubjectIndex(seedOf(created));
  const bytes = new TextEncoder().encode(name);
  const subject = { bytes, start: 0, end: bytes.length };
  const isStandalone = context.settings.clustered === false;
  const from = isStandalone ? contents.first || last + 1 : Math.max(1, first || channel.expiredBefore);
  for (let each = from; each <= last; each++) {
    if (deletions.has(each)) continue;
    index.add(each, subject, isStandalone ? contents.sizeAt(each) : sizes[each - first] || size);
  }
  return index;
}

export function addIndex(context: Context, channel: StreamChannel, operation: SetStream): void {
  const index = buildIndex(context, channel, operation);
  channel.stream = { ...channel.stream, index, contents: index };
  for (const consumer of channel.consumers.values()) {
    context.unselected.push(consumer);
    context.emit({ kind: "consumer changed", consumer });
  }
}

/** The hash seed of the subjects and message ids. Only clients that may read the stream's info know its creation time. */
export function seedOf(created: Nanos): number {
  return Number(created % 0xffffffffn);
}
