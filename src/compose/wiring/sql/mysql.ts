/** The MySQL and MariaDB adapter. The `mysql2` package is loaded on first use. */
import { Buffer } from "node:buffer";
import type { Clock } from "../../../ports/clock.ts";
import {
  type Database,
  DatabaseFailed,
  type DatabaseFailure,
  type DatabaseRow,
  NotExecuted,
  type Statement,
} from "../../../ports/database.ts";
import type { DatabaseSource } from "../../../store/sql/mod.ts";
import { hiding, IDLE_TRANSACTION, linkFailure, type TlsFiles } from "./database_errors.ts";
import { type ConnectionPool, PooledDatabase } from "./pooled_database.ts";

/** The part of the package's interface that is used. */
interface Connection {
  /** The same object for every use of a pooled connection. */
  readonly connection: object;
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
};
/** The server is read-only after a failover; a new connection reaches the new primary. */
const READ_ONLY: readonly number[] = [1290, 1792, 1836];

const WANTS_CLEARTEXT =
  "the database wants the password in clear text: add allowCleartextPasswords=true to sql_source, " +
  "and tls=true unless the network is private";

/** A literal specifier in the import would make every server download the package. */
const DRIVER = "./mysql_driver.ts";

export async function connectMysql(
  source: DatabaseSource,
  files: TlsFiles | undefined,
  connections: number,
  clock: Clock,
): Promise<Database> {
  const { createPool }: typeof import("./mysql_driver.ts") = await import(DRIVER);
  const { host, port, socket, user, password, database, connectTimeout, tls } = source;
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
      enableCleartextPlugin: source.allowsCleartext === true,
      connectionLimit: connections,
      charset: "utf8mb4",
      rowsAsArray: true,
      supportBigNumbers: true,
      bigNumberStrings: true,
      maxPreparedStatements: 100,
    });
    // Without a listener, an error on an idle connection would end the process.
    pool.pool.on("connection", (connection: NewConnection) => connection.on("error", () => {}));
    return pool as unknown as Pool;
  };
  const byRuntime = files?.check === undefined && tls?.verify !== "nothing";
  const ssl = { ...files, rejectUnauthorized: byRuntime, verifyIdentity: byRuntime && tls?.verify === "host" };
  let pool = open(tls === undefined ? {} : { ssl });
  if (tls?.optional === true && !await supportsTls(pool)) {
    await pool.end();
    pool = open({});
  }
  return new PooledDatabase(new Mysql(pool, source), source.readTimeout, clock);
}

interface SessionStatement {
  readonly text: string;
  /** Begins the error if the database rejects the statement. Without it, the session goes on. */
  readonly refusal?: string;
}

/** Returns the statements that precede all others on a connection. */
function sessionStatements(settings: DatabaseSource["settings"]): SessionStatement[] {
  return [
    // The database would silently truncate long values, and concatenations.
    { text: "SET SESSION sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')" },
    { text: "SET SESSION group_concat_max_len = 4194304" },
    // Only MariaDB has this setting.
    { text: `SET SESSION idle_transaction_timeout = ${IDLE_TRANSACTION}` },
    ...Object.entries(settings).map(([key, value]) => ({
      text: `SET ${key}=${value}`,
      refusal: `sql_source: the database rejects the parameter ${key}=${value}`,
    })),
    // A single statement counts as committed when it returns, so no transaction may begin implicitly, whatever the
    // database's defaults and the settings above say.
    { text: "SET SESSION completion_type = 'NO_CHAIN'" },
    { text: "SET SESSION autocommit = 1", refusal: "the database rejects autocommit=1, which the store needs" },
  ];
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
  /** The connections whose session has been set up. */
  readonly #prepared = new WeakSet<object>();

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
    if (!this.#prepared.has(connection.connection)) await this.#prepare(connection);
    try {
      const [rows] = values.length === 0
        ? await connection.query({ sql: text })
        : await connection.execute({ sql: text, values: values.map(parameterOf) });
      return Array.isArray(rows) ? rows as unknown[][] : [];
    } finally {
      if (once) connection.unprepare({ sql: text });
    }
  }

  async #prepare(connection: Connection): Promise<void> {
    for (const { text, refusal } of sessionStatements(this.#source.settings)) {
      try {
        await connection.query({ sql: text });
      } catch (error) {
        const failure = this.failure(error);
        if (!(failure instanceof DatabaseFailed) || failure.code === "away") throw failure;
        if (refusal !== undefined) {
          throw new DatabaseFailed(failure.code, `${refusal}: ${failure.message}`, { cause: error });
        }
      }
    }
    this.#prepared.add(connection.connection);
  }

  joined(statements: readonly Statement[]): Statement | undefined {
    return statements.length === 1 ? statements[0] : undefined;
  }

  failure(error: unknown): unknown {
    if (error instanceof DatabaseFailed || !(error instanceof Error)) return error;
    const { code, errno, sqlState, sqlMessage } = error as {
      code?: unknown;
      errno?: number;
      sqlState?: string;
      sqlMessage?: string;
    };
    if (code === "MYSQL_CLEAR_PASSWORD_NOT_ENABLED") return new DatabaseFailed("denied", WANTS_CLEARTEXT);
    // An error without an SQL state does not come from the database.
    if (sqlState === undefined || errno === undefined) {
      return new DatabaseFailed("away", this.#hide(linkFailure(this.#source, error)));
    }
    const text = `Error ${errno} (${sqlState}): ${sqlMessage ?? error.message}`;
    if (READ_ONLY.includes(errno)) return new NotExecuted(this.#hide(text));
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
