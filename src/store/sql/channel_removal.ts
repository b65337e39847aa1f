/** Deletes the rows of a channel that is marked as deleted, in batches small enough not to delay other requests. */
import { BACKGROUND_TIMEOUT, type SqlContext } from "./context.ts";
import type { MetadataTable } from "./metadata_log.ts";

const ROWS_AT_ONCE = 5000;

/**
 * Rejects with DatabaseFailed. After a failure, or if `isOver` stops it between batches, the next call deletes the
 * rest: the channel's own row is deleted last.
 */
export async function removeChannelRows(
  { database, dialect }: SqlContext,
  metadata: MetadataTable,
  id: number,
  isOver: () => boolean,
): Promise<void> {
  const run = (text: string, ...values: number[]) =>
    database.query(dialect.statement(text, ...values), BACKGROUND_TIMEOUT);
  await run("DELETE FROM SubsPending WHERE subid IN (SELECT subid FROM Subscriptions WHERE id = ?)", id);
  for (let portions = 0;; portions++) {
    const [row] = await run(
      "SELECT MAX(seq) FROM (SELECT seq FROM Messages WHERE id = ? ORDER BY seq LIMIT ?) AS lowest",
      id,
      ROWS_AT_ONCE,
    );
    const last = row?.[0] ?? null;
    if (last === null) break;
    if (portions > 0 && isOver()) return;
    await run("DELETE FROM Messages WHERE id = ? AND seq <= ?", id, Number(last));
  }
  await run("DELETE FROM Subscriptions WHERE id = ?", id);
  await metadata.remove(id);
  await run("DELETE FROM Channels WHERE id = ?", id);
}
