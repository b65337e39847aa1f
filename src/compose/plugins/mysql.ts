/** The MySQL and MariaDB adapter. The `mysql2` package is loaded on first use. */
import { Buffer } from "node:buffer";
import type { Clock } from "../../ports/clock.ts";
import {
  type Database,
  DatabaseFailed,
  type DatabaseFailure,
  type DatabaseRow,
  type Statement,
} from "../../ports/database.ts";
import type { DatabaseSource } from "../../store/sql/mod.ts";
import { hiding, IDLE_TRANSACTION, linkFailure, type TlsFiles } from "./database_errors.ts";
import { type ConnectionPool, PooledDatabase } from "./pooled_database.ts";

/** The part of the package's interface that is used. */
interface Connection {
  query(question: Question): Promise<[unknown, unknown]>;
  execute(question: Question): Promise<[unknown, unknown]>;
  /** Evicts a prepared statement from the driver's cache. */
  unprepare(question: Pick<Question, "sql">): void;
  release(): void;
  destroy(): void;
}

/** A connection as the package exposes it before its first use. */
interface NewConnection {
  on(event: "error", heard: () => void): void;
  query(text: string, done: () => void): void;
}

interface Question {
  readonly sql: string;
  readonly values?: unknown[];
}

interface Pool {
  getConnection(): Promise<Connection>;
  end(): Promise<void>;
}

/** Failure kinds by MySQL error number. */
const FAILURES: Readonly<Record<number, DatabaseFailure>> = {
  1062: "taken",
  1146: "missing",
  1054: "missing",
  1044: "denied",
  1045: "denied",
  1142: "denied",
  1143: "denied",
  1227: "denied",
  1406: "long",
  1040: "away",
  1053: "away",
  1317: "away",
  1927: "away",
  // The server is read-only after a failover; a new connection reaches the new primary.
  1290: "away",
  1792: "away",
  1836: "away",
};

/** A literal specifier in the import would make every server download the package. */
const DRIVER = "./mysql_driver.ts";

export async function connectMysql(
  source: DatabaseSource,
  files: TlsFiles | undefined,
  connections: number,
  clock: Clock,
): Promise<Database> {
  const { createPool }: typeof import("./mysql_driver.ts") = await import(DRIVER);
  const { host, port, socket, user, password, database, connectTimeout, settings, tls } = source;
  const open = (encryption: object) => {
    const pool = createPool({
      ...(socket === undefined ? { host: host!, port: port! } : { socketPath: socket }),
      ...(user === undefined ? {} : { user }),
      ...(password === undefined ? {} : { password }),
      ...(database === undefined ? {} : { database }),
      ...encryption,
      ...(connectTimeout > 0 ? { connectTimeout } : {}),
      // This matches Go's driver. Authenticating the server requires TLS.
      allowPublicKeyRetrieval: true,
      connectionLimit: connections,
      charset: "utf8mb4",
      rowsAsArray: true,
      supportBigNumbers: true,
      bigNumberStrings: true,
      maxPreparedStatements: 100,
    });
    pool.pool.on("connection", (connection: NewConnection) => {
      // Without a listener, an error on an idle connection would end the process.
      connection.on("error", () => {});
      for (const text of firstStatements(settings)) connection.query(text, () => {});
    });
    return pool as unknown as Pool;
  };
  const ssl = { ...files, rejectUnauthorized: tls?.verify !== "nothing", verifyIdentity: tls?.verify === "host" };
  let pool = open(tls === undefined ? {} : { ssl });
  if (tls?.optional === true && !await supportsTls(pool)) {
    await pool.end();
    pool = open({});
  }
  const opened = new PooledDatabase(new Mysql(pool, source), source.readTimeout, clock);
  await trySettings(opened, settings);
  return opened;
}

/** Checks the session settings once, because errors are not reported when each connection applies them. */
async function trySettings(database: Database, settings: DatabaseSource["settings"]): Promise<void> {
  for (const [key, value] of Object.entries(settings)) {
    try {
      await database.query({ text: settingOf(key, value) });
    } catch (error) {
      await database.close();
      if (!(error instanceof DatabaseFailed) || error.code === "away") throw error;
      const text = `sql_source: the database rejects the parameter ${key}=${value}: ${error.message}`;
      throw new DatabaseFailed(error.code, text, { cause: error });
    }
  }
}

function settingOf(key: string, value: string): string {
  return `SET ${key}=${value}`;
}

/** Without the first statement the database silently truncates long values; without the second, concatenations. */
function firstStatements(settings: DatabaseSource["settings"]): string[] {
  const strict = "SET SESSION sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')";
  const long = "SET SESSION group_concat_max_len = 4194304";
  // Only MariaDB has this setting.
  const idle = `SET SESSION idle_transaction_timeout = ${IDLE_TRANSACTION}`;
  return [strict, long, idle, ...Object.entries(settings).map(([key, value]) => settingOf(key, value))];
}

/** Ignores other failures, which the next user of the pool will see. */
async function supportsTls(pool: Pool): Promise<boolean> {
  try {
    (await pool.getConnection()).release();
    return true;
  } catch (error) {
    return (error as { code?: unknown }).code !== "HANDSHAKE_NO_SSL_SUPPORT";
  }
}

class Mysql implements ConnectionPool<Connection> {
  readonly #pool: Pool;
  readonly #source: DatabaseSource;
  readonly #hide: (text: string) => string;

  constructor(pool: Pool, source: DatabaseSource) {
    this.#pool = pool;
    this.#source = source;
    this.#hide = hiding(source);
  }

  take(): Promise<Connection> {
    return this.#pool.getConnection();
  }

  release(connection: Connection, isBroken: boolean): void {
    if (isBroken) connection.destroy();
    else connection.release();
  }

  async run(
    connection: Connection,
    { text, values = [], once = false }: Statement,
  ): Promise<readonly DatabaseRow[]> {
    try {
      const [rows] = values.length === 0
        ? await connection.query({ sql: text })
        : await connection.execute({ sql: text, values: values.map(parameterOf) });
      return Array.isArray(rows) ? rows as unknown[][] : [];
    } finally {
      if (once) connection.unprepare({ sql: text });
    }
  }

  joined(statements: readonly Statement[]): Statement | undefined {
    return statements.length === 1 ? statements[0] : undefined;
  }

  failure(error: unknown): unknown {
    if (error instanceof DatabaseFailed || !(error instanceof Error)) return error;
    const { errno, sqlState, sqlMessage } = error as { errno?: number; sqlState?: string; sqlMessage?: string };
    // An error without an SQL state does not come from the database.
    if (sqlState === undefined || errno === undefined) {
      return new DatabaseFailed("away", this.#hide(linkFailure(this.#source, error)));
    }
    const text = `Error ${errno} (${sqlState}): ${sqlMessage ?? error.message}`;
    return new DatabaseFailed(FAILURES[errno] ?? "refused", this.#hide(text));
  }

  close(): Promise<void> {
    return this.#pool.end();
  }
}

/** The package accepts only Buffers as binary values. */
function parameterOf(value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.length) : value;
}
