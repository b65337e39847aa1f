/** Overwrites the content of a deleted message in the database. */
import { DatabaseFailed } from "../../ports/database.ts";
import { StoreFailed } from "../../ports/store.ts";
import { eraseContent } from "../../protocol/messages/erased_message.ts";
import type { Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import type { SqlContext } from "./context.ts";
import type { PageReader } from "./page_reader.ts";

/** Logs a failure instead of rejecting, because the message is already deleted from its stream. */
export async function eraseRow(
  { database, dialect, log }: SqlContext,
  pages: PageReader,
  { channel, id }: { readonly channel: string; readonly id: number },
  sequence: Sequence,
): Promise<void> {
  try {
    const { rows: [row] } = await pages.query(sequence, sequence);
    if (row === undefined) return;
    const erased = row[1].slice();
    eraseContent(erased, 0, erased.length);
    const text = "UPDATE Messages SET data = ? WHERE id = ? AND seq = ?";
    await database.apply([dialect.statement(text, erased, id, sequence)]);
  } catch (error) {
    if (!(error instanceof DatabaseFailed || error instanceof StoreFailed || error instanceof Malformed)) throw error;
    const which = `message ${sequence} of channel ${channel}`;
    log.error(`The content of ${which}, which was deleted, stays in the database: ${error.message}`);
  }
}
