/**
 * Fences a database: statements run only while this server holds the store lock. A server that was paused may have lost
 * the lock and still have queued requests, whose writes would overwrite its successor's.
 */
import type { Database } from "../../ports/database.ts";

/** `confirm` throws or rejects if another server holds the lock. */
export function fenced(database: Database, confirm: () => Promise<void> | void): Database {
  return {
    async query(...question) {
      await confirm();
      return await database.query(...question);
    },
    async apply(...change) {
      await confirm();
      await database.apply(...change);
    },
    async transaction(...change) {
      await confirm();
      return await database.transaction(...change);
    },
    close: () => database.close(),
  };
}
