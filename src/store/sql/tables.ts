/** Checks the store's tables at startup, and creates them in an empty database. */
import { type Clock, sleep } from "../../ports/clock.ts";
import { type Database, DatabaseFailed } from "../../ports/database.ts";
import type { Log } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Dialect } from "./dialect.ts";

interface TablePorts {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
}

/** By table, the columns that are read or written. */
const COLUMNS: Readonly<Record<string, string>> = {
  ServerInfo: "uniquerow, id, proto, version",
  Clients: "id, hbinbox, proto",
  Channels: "id, name, maxseq, maxmsgs, maxbytes, maxage, deleted",
  Messages: "id, seq, timestamp, size, data",
  Subscriptions: "id, subid, lastsent, proto, deleted",
  SubsPending: "subid, seq, lastsent, pending, acks",
  StoreLock: "id, tick",
};

/** How long to wait if only some tables exist, because another server may be creating them. */
const MAKING_TIME: Millis = 2000;

/**
 * Creates the tables if there are none. Throws StoreFailed `refused` if the user lacks the privilege, after logging the
 * statements for an administrator, or if some tables are missing while others hold data.
 */
export async function prepareTables({ database, dialect, clock, log }: TablePorts): Promise<void> {
  const isPart = ({ size }: ReadonlyMap<string, unknown>) => size > 0 && size < Object.keys(COLUMNS).length;
  let missing = await missingTables(database);
  if (isPart(missing)) {
    await sleep(clock, MAKING_TIME);
    missing = await missingTables(database);
  }
  const [first] = missing.values();
  if (first === undefined) return;
  // An interrupted startup may have left some empty tables.
  if (isPart(missing) && !await areEmpty(database, missing)) {
    const names = [...missing.keys()].join(", ");
    throw new StoreFailed("refused", `sql: tables are missing or have other columns: ${names} (${first.message})`);
  }
  const statements = [...dialect.tables, dialect.metadataTable];
  try {
    await database.apply(statements.map((text) => ({ text })));
  } catch (error) {
    if (!(error instanceof DatabaseFailed) || error.code === "away") throw error;
    // Another server may have created them concurrently.
    if ((await missingTables(database)).size === 0) return;
    // One log line per statement, so that they can be copied.
    for (const text of statements) log.notice(`${text};`);
    throw new StoreFailed(
      "refused",
      `sql: the database has no tables, and this user may not make them (${error.message}): run the statements above ` +
        "as somebody who may, and let this user select, insert, update and delete there",
    );
  }
  const [left] = await missingTables(database);
  if (left !== undefined) {
    throw new StoreFailed("refused", `sql: table ${left[0]} has other columns: drop it (${left[1].message})`);
  }
  log.notice("The database was empty: its tables are made");
}

/**
 * Creates the table of stream metadata, which the Go server's databases lack. Rejects with DatabaseFailed, which has the
 * statement for an administrator if the user lacks the privilege.
 */
export async function prepareMetadataTable(
  { database, dialect }: Pick<TablePorts, "database" | "dialect">,
  timeout: Millis,
): Promise<void> {
  try {
    // Even with IF NOT EXISTS, the statement needs the privilege.
    return void await database.query({ text: "SELECT id FROM ChannelNotes WHERE 1 = 0" }, timeout);
  } catch (error) {
    if (!(error instanceof DatabaseFailed) || error.code !== "missing") throw error;
  }
  try {
    await database.query({ text: dialect.metadataTable }, timeout);
  } catch (error) {
    if (!(error instanceof DatabaseFailed) || error.code !== "denied") throw error;
    const remedy =
      `run "${dialect.metadataTable}" as somebody who may, and let this user select, insert, update and delete there`;
    throw new DatabaseFailed(
      "denied",
      `streams need a table that this user may not make (${error.message}): ${remedy}`,
      { cause: error },
    );
  }
}

/** Whether all existing tables are empty. */
async function areEmpty(database: Database, missing: ReadonlyMap<string, unknown>): Promise<boolean> {
  for (const table of Object.keys(COLUMNS).filter((name) => !missing.has(name))) {
    if ((await database.query({ text: `SELECT 1 FROM ${table} LIMIT 1` })).length > 0) return false;
  }
  return true;
}

/** Returns the missing tables, each with the database's error. */
async function missingTables(database: Database): Promise<ReadonlyMap<string, DatabaseFailed>> {
  const missing = new Map<string, DatabaseFailed>();
  for (const [table, columns] of Object.entries(COLUMNS)) {
    try {
      await database.query({ text: `SELECT ${columns} FROM ${table} WHERE 1 = 0` });
    } catch (error) {
      if (!(error instanceof DatabaseFailed) || error.code !== "missing") throw error;
      missing.set(table, error);
    }
  }
  return missing;
}
