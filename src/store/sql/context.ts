/** State shared by the components of one SQL store. */
import type { Clock } from "../../ports/clock.ts";
import { type Database, DatabaseFailed, type DatabaseRow, type Statement } from "../../ports/database.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Dialect } from "./dialect.ts";
import type { MessageWriter } from "./message_writer.ts";
import type { PageBudget } from "./read_ahead.ts";

export interface SqlContext {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
  readonly writer: MessageWriter;
  readonly pages: PageBudget;
}

/** The timeout of statements that clients wait for. It is well below the clients' own. */
export const REPLY_TIMEOUT: Millis = 10_000;
/** The timeout of other statements. It is well below the 15 minutes that TCP takes to detect a dead host. */
export const BACKGROUND_TIMEOUT: Millis = 60_000;

/** Converts DatabaseFailed to a recoverable StoreFailed: the request is refused and may be retried. */
export function storeFailure(error: unknown, what = "sql"): unknown {
  if (!(error instanceof DatabaseFailed)) return error;
  return new StoreFailed("full", `${what}: ${error.message}`, { cause: error });
}

type Values = NonNullable<Statement["values"]>;

/** Runs a query that clients wait for. Rejects with StoreFailed. */
export function ask(context: SqlContext, text: string, ...values: Values): Promise<readonly DatabaseRow[]> {
  return rowsOf(context, context.dialect.statement(text, ...values), REPLY_TIMEOUT);
}

/** Runs a query without a timeout, for startup, when no client is waiting and tables may be large. */
export function queryWithoutTimeout(
  context: SqlContext,
  text: string,
  ...values: Values
): Promise<readonly DatabaseRow[]> {
  return rowsOf(context, context.dialect.statement(text, ...values));
}

/** Runs the statements in one transaction. Rejects with StoreFailed. */
export async function execute(
  { database, dialect }: SqlContext,
  statements: readonly (readonly [string, ...(number | bigint)[]])[],
  timeout?: Millis,
): Promise<void> {
  try {
    await database.apply(statements.map(([text, ...values]) => dialect.statement(text, ...values)), timeout);
  } catch (error) {
    throw storeFailure(error);
  }
}

async function rowsOf({ database }: SqlContext, statement: Statement, timeout?: Millis) {
  try {
    return await database.query(statement, timeout);
  } catch (error) {
    throw storeFailure(error);
  }
}
