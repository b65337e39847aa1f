/** A database on top of any driver's connection pool. */
import type { Clock } from "../../../ports/clock.ts";
import {
  type Database,
  DatabaseFailed,
  type DatabaseRow,
  NotExecuted,
  type Query,
  type Statement,
} from "../../../ports/database.ts";
import type { Millis } from "../../../protocol/units.ts";
import { NoReply } from "./database_errors.ts";

type Rows = readonly DatabaseRow[];

/** The driver-specific operations. `C` is the driver's connection type. */
export interface ConnectionPool<C> {
  take(): Promise<C>;
  /** Returns a connection to the pool. A broken one is discarded. */
  release(connection: C, isBroken: boolean): void;
  run(connection: C, statement: Statement): Promise<Rows>;
  /** Returns one statement that executes all of them atomically, or `undefined` if the driver cannot. */
  joined(statements: readonly Statement[]): Statement | undefined;
  /** Maps a driver error to DatabaseFailed. Any other error is a bug and is returned unchanged. */
  failure(error: unknown): unknown;
  close(): Promise<void>;
}

export class PooledDatabase<C> implements Database {
  readonly #pool: ConnectionPool<C>;
  readonly #timeout: Millis;
  readonly #clock: Clock;
  #closing: Promise<void> | undefined;

  /** `timeout`: the default for statements; 0 is unlimited. */
  constructor(pool: ConnectionPool<C>, timeout: Millis, clock: Clock) {
    this.#pool = pool;
    this.#timeout = timeout;
    this.#clock = clock;
  }

  query(statement: Statement, timeout?: Millis): Promise<Rows> {
    return this.#connected((connection) => this.#run(connection, statement, timeout));
  }

  apply(statements: readonly Statement[], timeout?: Millis): Promise<void> {
    return this.#connected(async (connection) => {
      const one = this.#pool.joined(statements);
      if (one !== undefined) return void await this.#run(connection, one, timeout);
      await this.#inTransaction(connection, async () => {
        for (const statement of statements) await this.#run(connection, statement, timeout);
      }, timeout);
    });
  }

  transaction<T>(run: (query: Query) => Promise<T>, timeout?: Millis): Promise<T> {
    return this.#connected((connection) =>
      this.#inTransaction(connection, () => run((statement) => this.#run(connection, statement, timeout)), timeout)
    );
  }

  close(): Promise<void> {
    return this.#closing ??= this.#pool.close();
  }

  async #inTransaction<T>(connection: C, run: () => Promise<T>, timeout?: Millis): Promise<T> {
    await this.#run(connection, { text: "BEGIN" }, timeout);
    try {
      const result = await run();
      await this.#run(connection, { text: "COMMIT" }, timeout);
      return result;
    } catch (error) {
      // A broken connection has already rolled back.
      if (!(error instanceof DatabaseFailed) || error.code !== "away") {
        await this.#run(connection, { text: "ROLLBACK" }, timeout);
      }
      throw error;
    }
  }

  /** Runs on a pooled connection, which is reused unless it broke. */
  async #connected<T>(run: (connection: C) => Promise<T>): Promise<T> {
    let connection: C;
    try {
      connection = await this.#pool.take();
    } catch (error) {
      const failure = this.#pool.failure(error);
      throw failure instanceof DatabaseFailed && failure.code === "away" ? new NotExecuted(failure.message) : failure;
    }
    let isBroken = true;
    try {
      const result = await run(connection);
      isBroken = false;
      return result;
    } catch (error) {
      isBroken = !(error instanceof DatabaseFailed) || error.code === "away";
      throw error;
    } finally {
      this.#pool.release(connection, isBroken);
    }
  }

  async #run(connection: C, statement: Statement, timeout = this.#timeout): Promise<Rows> {
    try {
      const rows = this.#pool.run(connection, statement);
      return await (timeout > 0 ? this.#inTime(rows, timeout) : rows);
    } catch (error) {
      throw this.#pool.failure(error);
    }
  }

  /** The drivers' own timeouts do not cover all of their steps. */
  async #inTime(rows: Promise<Rows>, timeout: Millis): Promise<Rows> {
    let cancel = () => {};
    const late = new Promise<never>((_, reject) => {
      cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => reject(new NoReply()));
    });
    try {
      return await Promise.race([rows, late]);
    } finally {
      cancel();
    }
  }
}
