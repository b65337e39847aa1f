/**
 * Keeps a server from a store that it would misread. Before a release writes what an earlier one cannot read, it raises the
 * format in the server record, durably, and adds its own version.
 */
import { message, string, uint64 } from "./bytes/schema.ts";
import type { Offset } from "./units.ts";

/** Further fields of `ServerInfo`. They are read apart, because a later format may change the others. */
export const StoreFormat = message({ format: uint64(112), release: string(113) });

/** The highest format that this release reads. No release has raised it yet. */
export const STORE_FORMAT = 0;

/** Returns why this server must not open the store with this server record, nor change it. Throws Malformed. */
export function refusalOfFormat(
  record: Uint8Array,
  start: Offset = 0,
  end: Offset = record.length,
): string | undefined {
  const { format, release } = StoreFormat.decode(record, start, end);
  if (format <= STORE_FORMAT) return undefined;
  return `release ${JSON.stringify(release)} has changed this store to format ${format}, which this server cannot ` +
    "read: start that release or a later one, or restore a backup into an empty store";
}
