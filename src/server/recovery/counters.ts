/** Reads counters from the store: after a standalone server's start, and for the deletion of a counter's last message. */
import { Pauses } from "../../ports/clock.ts";
import { type Counter, readCounter, readPublishConditions } from "../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../protocol/message_headers.ts";
import type { DeleteMessage } from "../../protocol/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import { counterBefore, restoreCounter, type StreamChannel } from "../../streaming/mod.ts";
import { type MessageStores, readStored } from "../jetstream/read/stored_copy.ts";
import type { StreamDependencies } from "../jetstream/api/streams.ts";

const BYTES_AT_ONCE = 1024 * 1024;
/** Reading this many other messages costs less than starting a new read. */
const SKIPPED_MAX = 64;

/** Loads the counter of every subject. The stream's index must be complete. Rejects with StoreFailed. */
export async function loadCounters(
  { reader, clock }: StreamDependencies,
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

/** Returns what the deletion of a message must carry, so that every node knows the counter's value afterwards. */
export async function counterAfterDeletion(
  stores: MessageStores,
  channel: StreamChannel,
  deleted: Sequence,
): Promise<Pick<DeleteMessage, "counter">> {
  const sequence = counterBefore(channel.stream, deleted);
  if (sequence === 0) return {};
  const message = await readStored(stores, channel, sequence);
  return { counter: JSON.stringify([sequence, message && counterIn(message.headers, message.data)]) };
}

function counterIn(headers: Uint8Array, data: Uint8Array): Counter | undefined {
  return readCounter(data, readPublishConditions(headers, 0, headers.length)?.counterSources);
}
