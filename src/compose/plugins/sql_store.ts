/** Options → an SQL store. The driver is loaded here, so that other stores start without it. */
import type { Options } from "../../config/mod.ts";
import { type Database, DatabaseFailed } from "../../ports/database.ts";
import type { Files } from "../../ports/files.ts";
import type { Network } from "../../ports/network.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { StorePlugin, System } from "../registry.ts";
import {
  type DatabaseSource,
  mysqlDialect,
  openSqlStore,
  parseMysqlSource,
  parsePostgresSource,
  postgresDialect,
  prepareTables,
  recoverNode,
} from "../../store/sql/mod.ts";
import { given } from "../wiring/given.ts";
import type { TlsFiles } from "../wiring/sql/database_errors.ts";
import { connectMysql } from "../wiring/sql/mysql.ts";
import { connectPostgres } from "../wiring/sql/postgres.ts";
import { durableStoreLimits } from "../wiring/store_limits.ts";
import { readTextFile } from "../wiring/texts.ts";

/** The default for `max_open_conns`. */
const CONNECTIONS = 10;

export const sqlStore: StorePlugin = {
  gathers: true,
  disownment: () => 'run "DELETE FROM ServerInfo" in its database',
  async nodeOf(options, system) {
    const database = await connect(options, system).catch(failStart);
    try {
      return await recoverNode({ database });
    } catch (error) {
      // The database has no tables yet.
      if (error instanceof DatabaseFailed && error.code === "missing") return undefined;
      throw startFailure(error);
    } finally {
      await database.close();
    }
  },
  async open(options, system) {
    const { sql, ftGroup } = options.streaming;
    const isPostgres = sql.driver === "postgres";
    const dialect = isPostgres ? postgresDialect : mysqlDialect;
    const database = await connect(options, system).catch(failStart);
    try {
      const packet = isPostgres ? undefined : await largestPacket(database);
      const ports = { database, dialect, clock: system.clock, log: system.log };
      await prepareTables(ports);
      return openSqlStore({
        limits: await durableStoreLimits(options, system),
        isEager: sql.noCaching,
        ...(ftGroup === "" ? {} : { owner: new Nuid(system.random).next() }),
        ...(packet === undefined ? {} : { packet }),
      }, ports);
    } catch (error) {
      await database.close();
      throw startFailure(error);
    }
  },
};

async function connect(
  { streaming: { sql } }: Options,
  { files, environment, clock, network }: System,
): Promise<Database> {
  const connections = sql.maxOpenConnections > 0 ? sql.maxOpenConnections : CONNECTIONS;
  if (sql.driver === "postgres") {
    // The driver reads PGHOST, PGUSER, PGPASSWORD and the like from the environment itself.
    const source = parsePostgresSource(sql.source, environment?.("PGSSLMODE"));
    return await connectPostgres(source, await tlsFiles(source, files, network), connections, clock);
  }
  const source = parseMysqlSource(sql.source);
  return await connectMysql(source, await tlsFiles(source, files, network), connections, clock);
}

async function tlsFiles({ tls }: DatabaseSource, files: Files, network: Network): Promise<TlsFiles | undefined> {
  if (tls === undefined) return undefined;
  const read = (path: string | undefined) => path === undefined ? undefined : readTextFile(files, path, "database TLS");
  const texts = given({ authorities: read(tls.authorities), certificate: read(tls.certificate), key: read(tls.key) });
  const refusal = network.refusalOfPem?.(texts);
  if (refusal !== undefined) throw new StartFailed(`database TLS: ${refusal}`);
  // An older runtime verifies the server in every mode.
  const { authorities: ca = network.authorities?.(), certificate: cert, key } = texts;
  const check = tls.verify === "nothing" ? undefined : await network.serverCheck?.(ca, tls.verify === "host");
  return {
    // The check replaces the runtime's. With a list of its own, even an empty one, the runtime resumes no session.
    ...(check !== undefined ? { check, ca: [] } : ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}

async function largestPacket(database: Database): Promise<number> {
  const [row] = await database.query({ text: "SELECT @@max_allowed_packet" });
  return Math.min(Number(row![0]) - 1024, 16 * 1024 * 1024);
}

function failStart(error: unknown): never {
  throw startFailure(error);
}

function startFailure(error: unknown): unknown {
  return error instanceof DatabaseFailed ? new StartFailed(error.message, 1, { cause: error }) : error;
}
