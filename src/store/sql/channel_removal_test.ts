/** Deleting the rows of deleted channels. */
import assert from "node:assert/strict";
import type { DatabaseRow, Statement } from "../../ports/database.ts";
import { removeChannelRows } from "./channel_removal.ts";
import { postgresDialect } from "./postgres_dialect.ts";

Deno.test("an interrupted removal leaves the rest, and the channel's own row, to the next start", async () => {
  const deleted: string[] = [];
  let left = 5;
  const database = {
    query({ text }: Statement): Promise<readonly DatabaseRow[]> {
      if (text.startsWith("SELECT")) return Promise.resolve([[left > 0 ? left : null]]);
      deleted.push(text.split(" ")[2]!);
      if (deleted.at(-1) === "Messages") left--;
      return Promise.resolve([]);
    },
  };
  const context = { database, dialect: postgresDialect } as never;
  const metadata = { remove: () => Promise.resolve(void deleted.push("notes")) } as never;
  await removeChannelRows(context, metadata, 1, () => left === 3);
  assert.deepEqual(deleted.splice(0), ["SubsPending", "Messages", "Messages"]);
  await removeChannelRows(context, metadata, 1, () => false);
  assert.deepEqual(deleted, ["SubsPending", "Messages", "Messages", "Messages", "Subscriptions", "notes", "Channels"]);
});
