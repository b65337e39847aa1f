/** Reads the counters of a stream from their last messages. */
import type { Clock } from "../../ports/clock.ts";
import { type Counter, readCounter, readPublishConditions } from "../../protocol/jetstream/core.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import { restoreCounter, type StreamChannel } from "../../streaming/mod.ts";
import type { MessageReader } from "../replica/mod.ts";
import { Pauses } from "../../ports/time_slices.ts";

const BYTES_AT_ONCE = 1024 * 1024;
/** Reading this many other messages costs less than starting a new read. */
const SKIPPED_MAX = 64;

/** Loads the counter of every subject. The stream's index must be complete. Rejects with StoreFailed. */
export async function loadCounters(
  { reader, clock }: { readonly reader: MessageReader; readonly clock: Clock },
  { name, stream }: StreamChannel,
): Promise<void> {
  if (stream.config.allow_msg_counter !== true) return;
  const wanted = Float64Array.from(stream.contents.subjects(), ({ last }) => last).sort();
  const parts = new MessageParts();
  const pauses = new Pauses(clock);
  for (let i = 0; i < wanted.length; await pauses.pause()) {
    const next = await reader.read(name, wanted[i]!, wanted.at(-1)!, BYTES_AT_ONCE, (sequence, buffer, start, end) => {
      while (wanted[i]! < sequence) i++;
      if (wanted[i] !== sequence) return true;
      parts.find(buffer, start, end);
      const headers = buffer.subarray(parts.headersStart, parts.headersEnd);
      restoreCounter(stream, sequence, counterIn(headers, buffer.subarray(parts.dataStart, parts.dataEnd)));
      return wanted[++i]! - sequence <= SKIPPED_MAX;
    });
    while (wanted[i]! < next) i++;
  }
}

export function counterIn(headers: Uint8Array, data: Uint8Array): Counter | undefined {
  return readCounter(data, readPublishConditions(headers, 0, headers.length)?.counterSources);
}
