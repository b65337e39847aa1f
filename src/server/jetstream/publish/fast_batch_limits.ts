/**
 * The leader's checks of a fast batch's message. The configured limits can differ between nodes, so staging cannot check
 * them, and they do not count a batch whose first message is still in flight.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Inbound } from "../../../ports/message_bus.ts";
import { type ApiError, BATCH_TIMEOUT, PublishErrors, readFastBatchStep } from "../../../protocol/jetstream/mod.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { millisFromNanos } from "../../../protocol/units.ts";
import type { Stream } from "../../../streaming/mod.ts";
import type { QuotaDependencies } from "../limits/account_quota.ts";

export function refusalOfFastBatch(
  { machine, clock, serverLimits }: QuotaDependencies & { readonly clock: Clock },
  stream: Stream,
  { buffer, replyStart, replyEnd }: Inbound,
): ApiError | undefined {
  if (stream.config.allow_batched !== true) return PublishErrors.fastDisabled;
  if (serverLimits?.batch === undefined) return undefined;
  const step = readFastBatchStep(decodeText(buffer, replyStart, replyEnd));
  if ("err_code" in step || step.sequence !== 1 || step.operation === "ping") return undefined;
  const { max_inflight_per_stream: perStream = Infinity, max_inflight_total: total = Infinity } = serverLimits.batch;
  const oldest = millisFromNanos(clock.wall()) - BATCH_TIMEOUT;
  const openIn = ({ fastBatches }: Stream) => [...fastBatches.values()].filter(({ time }) => time >= oldest).length;
  if ((stream.fastBatches.get(step.id)?.time ?? -Infinity) >= oldest) return undefined;
  const isFull = openIn(stream) >= perStream ||
    (total < Infinity && machine.state.streams.values().reduce((sum, each) => sum + openIn(each.stream), 0) >= total);
  return isFull ? PublishErrors.fastTooMany : undefined;
}
