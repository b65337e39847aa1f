/**
 * A relational database. Connections are opened on demand and reopened after a loss. A query that hits the failure
 * rejects, and the caller may retry it.
 */
import type { Millis } from "../protocol/units.ts";

/** The value of a statement parameter. Numbers are integers. */
export type DatabaseValue = string | number | bigint | Uint8Array | null;

/** The columns in statement order. Integers may arrive as text; read bytes with {@link bytesOf}. */
export type DatabaseRow = readonly unknown[];

/** Returns the bytes of a column, empty for NULL. Drivers return Buffers, whose `slice` does not copy. */
export function bytesOf(column: unknown): Uint8Array {
  if (!(column instanceof Uint8Array)) return new Uint8Array(0);
  return new Uint8Array(column.buffer, column.byteOffset, column.length);
}

/**
 * - `away`: unreachable, timed out, or the connection broke; the statement in flight may have taken effect.
 * - `taken`: a row with this key exists; nothing was changed.
 * - `missing`: there is no such table or column.
 * - `denied`: the user lacks the permission.
 * - `long`: a value is longer than its column; nothing was changed.
 * - `refused`: any other rejection by the database; nothing was changed.
 */
export type DatabaseFailure = "away" | "taken" | "missing" | "denied" | "long" | "refused";

/** A database operation failed. The message never contains a password. */
export class DatabaseFailed extends Error {
  override readonly name = "DatabaseFailed";
  constructor(readonly code: DatabaseFailure, message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}

/** The database is away, and the statement has had no effect: it was never sent, or the server is read-only. */
export class NotExecuted extends DatabaseFailed {
  constructor(message: string, options?: { cause?: unknown }) {
    super("away", message, options);
  }
}

/** A statement and its parameters. Placeholders are `$1` or `?`, depending on the database. */
export interface Statement {
  readonly text: string;
  readonly values?: readonly DatabaseValue[];
  /** The text is used only once, so the prepared statement should not be cached. */
  readonly once?: boolean;
  /** The input of a bulk-load statement, for databases that support one. */
  readonly input?: Uint8Array;
}

/** Runs one statement of a transaction. */
export type Query = (statement: Statement) => Promise<readonly DatabaseRow[]>;

export interface Database {
  /** Returns the result rows, if any. Without `timeout` it waits indefinitely. Rejects with DatabaseFailed. */
  query(statement: Statement, timeout?: Millis): Promise<readonly DatabaseRow[]>;

  /** Runs statements that return no rows, atomically. Rejects with DatabaseFailed. */
  apply(statements: readonly Statement[], timeout?: Millis): Promise<void>;

  /** Runs a transaction, which is rolled back if `run` throws. `timeout` applies to each statement. */
  transaction<T>(run: (query: Query) => Promise<T>, timeout?: Millis): Promise<T>;

  /** Waits for the statements in flight. Idempotent. */
  close(): Promise<void>;
}
