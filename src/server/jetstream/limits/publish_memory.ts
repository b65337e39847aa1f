/** What a published message adds to its stream's memory, and whether the budget admits that. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { type ApiError, ApiErrors, readPublishConditions } from "../../../protocol/jetstream/mod.ts";
import {
  ID_BYTES,
  MEMORY_OF,
  memoryOfSubject,
  ROW_BYTES,
  type StreamChannel,
  TTL_BYTES,
} from "../../../streaming/mod.ts";
import { markersOf, type MemoryAdmission } from "../../memory/mod.ts";

/** The most that headers add beyond their own length. */
const HEADER_BYTES = ID_BYTES + TTL_BYTES + Math.max(MEMORY_OF.schedule, MEMORY_OF.counter);

export function insufficientMemory(description: string): ApiError {
  return { ...ApiErrors.insufficientResources, description };
}

/** Returns an upper bound that needs no lookup. */
export function mostMemoryOf({ holdsMessages }: MemoryAdmission, message: Inbound): number {
  const { subjectStart, subjectEnd, headersStart, payloadStart, payloadEnd } = message;
  const headers = payloadStart === headersStart ? 0 : HEADER_BYTES + payloadStart - headersStart;
  return ROW_BYTES + memoryOfSubject(subjectEnd - subjectStart) + headers +
    (holdsMessages ? payloadEnd - headersStart : 0);
}

/** Decides near the limit. `subject` is the stored one. `deleted`: see `bytesDeletedBy`. */
export function refusalOfMemory(
  memory: MemoryAdmission,
  channel: StreamChannel,
  subject: Uint8Array,
  { buffer, headersStart, payloadStart, payloadEnd }: Inbound,
  deleted: number | undefined,
): ApiError | undefined {
  const { config, index, contents, ids } = channel.stream;
  if (deleted !== undefined && deleted > 0) return undefined;
  const { id, ttl } = readPublishConditions(buffer, headersStart, payloadStart) ?? {};
  // A publisher that repeats a stored message must get its ack.
  if (id !== undefined && ids.find(id) !== undefined) return undefined;
  const known = contents.subject({ bytes: subject, start: 0, end: subject.length });
  const size = payloadEnd - headersStart;
  const isOverwrite = config.max_msgs_per_subject > 0 && (known?.count ?? 0) >= config.max_msgs_per_subject;
  const evicts = config.discard === "old" && ((config.max_msgs > 0 && contents.size >= config.max_msgs) ||
    (config.max_bytes > 0 && contents.bytes + size > config.max_bytes));
  let bytes = id === undefined ? 0 : ID_BYTES + id.length;
  const replaced = isOverwrite ? known?.first ?? 0 : evicts ? contents.first : 0;
  if (index !== undefined && replaced === 0) bytes += ROW_BYTES + (ttl === undefined ? 0 : TTL_BYTES);
  // A limit on bytes evicts as much as the message adds.
  const isBounded = evicts && config.max_bytes > 0 && contents.bytes + size > config.max_bytes;
  if (memory.holdsMessages && !isBounded) bytes += size - contents.sizeAt(replaced);
  if (known === undefined && index !== undefined) {
    const evicted = index.subjectAt(replaced);
    bytes += memoryOfSubject(subject.length) - (evicted?.count === 1 ? memoryOfSubject(evicted.nameLength) : 0);
  }
  const refusal = deleted === undefined
    ? memory.refusalToStore(channel, bytes)
    : memory.refusalOf(markersOf(channel), memory.copies * bytes);
  return refusal === undefined ? undefined : insufficientMemory(refusal);
}
