/** Reads an archive of either format in one pass, in memory that is bounded by its largest block or message. */
import { latin1 } from "../../protocol/bytes/bytes.ts";
import { ArchiveInput, type ChunkSource } from "./archive_input.ts";
import type { ArchiveEnd, ArchiveSink } from "./archive_sink.ts";
import { ENTRY_ARCHIVE_MAGIC, readEntryArchive } from "./entry_archive.ts";
import { readTarArchive } from "./tar_archive.ts";

/**
 * Resolves when the source has ended and the archive is complete.
 * Rejects with BadArchive, or with what the source or the sink throws.
 */
export async function readArchive(
  source: ChunkSource,
  stream: string,
  sink: ArchiveSink,
): Promise<ArchiveEnd> {
  const input = new ArchiveInput(source);
  const { length } = ENTRY_ARCHIVE_MAGIC;
  await input.fill(length);
  const hasEntries = latin1(input.peek().subarray(0, length)) === ENTRY_ARCHIVE_MAGIC;
  const end = await (hasEntries ? readEntryArchive(input, sink) : readTarArchive(input, stream, sink));
  await input.skipRest();
  return end;
}
