/** SQL stores on a real database server, for tests. */
import type { Database, Query } from "../../../src/ports/database.ts";
import { silentLog } from "../../../src/ports/log.ts";
import type { Store } from "../../../src/ports/store.ts";
import { connectMysql } from "../../../src/compose/wiring/sql/mysql.ts";
import { connectPostgres } from "../../../src/compose/wiring/sql/postgres.ts";
import {
  type Dialect,
  mysqlDialect,
  openSqlStore,
  parseMysqlSource,
  parsePostgresSource,
  postgresDialect,
  prepareTables,
  type SqlStorePorts,
  type StoreLimits,
} from "../../../src/store/mod.ts";
import { systemClock } from "../../../src/system/mod.ts";
import type { StorePlace } from "../../conformance/store_scenario.ts";
import type { DatabaseKind } from "../processes/database_servers.ts";
import { VirtualClock } from "../virtual/virtual_clock.ts";

export const dialects: Readonly<Record<DatabaseKind, Dialect>> = { postgres: postgresDialect, mysql: mysqlDialect };

export function connect(kind: DatabaseKind, source: string, connections = 4): Promise<Database> {
  return kind === "postgres"
    ? connectPostgres(parsePostgresSource(source), undefined, connections, systemClock())
    : connectMysql(parseMysqlSource(source), undefined, connections, systemClock());
}

const TABLES = ["ServerInfo", "Clients", "Channels", "Messages", "Subscriptions", "SubsPending", "StoreLock"];

/** Creates the tables, as the Go server's scripts do. */
export async function makeTables(kind: DatabaseKind, source: string): Promise<void> {
  const database = await connect(kind, source);
  await prepareTables(portsOn(kind, database));
  await database.close();
}

/** Returns the dependencies of an SQL store. */
export function portsOn(kind: DatabaseKind, database: Database): SqlStorePorts {
  return { database, dialect: dialects[kind], clock: new VirtualClock(1_900_000_000_000_000_000n), log: silentLog };
}

/**
 * Returns store locations in one database, which is emptied for each. `source` is called when the first store is used.
 */
export function sqlPlaces(kind: DatabaseKind, source: () => Promise<string>, wrap: (store: Store) => Store) {
  return (more: Partial<StorePlace> = {}): StorePlace => {
    let isEmpty: Promise<void> | undefined;
    const emptied = async () => {
      const database = await connect(kind, await source());
      await prepareTables(portsOn(kind, database));
      for (const table of TABLES) await database.query({ text: `DELETE FROM ${table}` });
      await database.close();
    };
    const connected = async () => {
      await (isEmpty ??= emptied());
      return await connect(kind, await source());
    };
    return {
      open: (limits: StoreLimits) => wrap(openSqlStore({ limits }, portsOn(kind, connectedLater(connected)))),
      persistent: true,
      keepsClients: true,
      fillsGaps: false,
      overhead: 0,
      ...more,
    };
  };
}

/** Returns a database that connects on first use. */
function connectedLater(connected: () => Promise<Database>): Database {
  let database: Promise<Database> | undefined;
  const there = () => database ??= connected();
  return {
    query: async (...question) => await (await there()).query(...question),
    apply: async (...question) => await (await there()).apply(...question),
    transaction: async <T>(run: (query: Query) => Promise<T>, timeout?: number) =>
      await (await there()).transaction(run, timeout),
    close: async () => await (await database)?.close(),
  };
}
