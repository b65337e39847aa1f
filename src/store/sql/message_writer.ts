/**
 * Group commit for the messages of all channels: writes requested while a statement is in flight go into the next one,
 * so a batch costs one round trip however many channels it touches.
 */
import type { Clock } from "../../ports/clock.ts";
import { type Database, DatabaseFailed, NotExecuted, type Statement } from "../../ports/database.ts";
import type { Log } from "../../ports/log.ts";
import { OutcomeUnknown, StoreFailed } from "../../ports/store.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { REPLY_TIMEOUT } from "./context.ts";
import type { Dialect } from "./dialect.ts";
import { RowBatch } from "./row_batch.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** Messages of one channel. */
export interface Part {
  readonly channel: number;
  readonly name: string;
  readonly rows: RowBatch;
  /**
   * Rows above this sequence may remain from a write with an unknown outcome, and must be deleted; `undefined` if there
   * can be none.
   */
  readonly inDoubtAfter: Sequence | undefined;
}

interface Waiting {
  readonly part: Part;
  readonly done: () => void;
  readonly failed: (error: unknown) => void;
}

export interface MessageWriterPorts {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
}

/** An abandoned write may commit during the retry and cause another key conflict. */
const TRIES = 3;

export class MessageWriter {
  readonly #database: Database;
  readonly #dialect: Dialect;
  readonly #clock: Clock;
  readonly #log: Log;
  /** The maximum size of a statement in bytes. */
  packet = 4 * 1024 * 1024;
  #waiting: Waiting[] = [];
  #running = false;
  /** Why widening the data column failed: "" if it succeeded, `undefined` if it was not attempted. */
  #obstacle: string | undefined;
  /** When the current series of write failures began. */
  #failingSince: Millis | undefined;

  constructor({ database, dialect, clock, log }: MessageWriterPorts) {
    this.#database = database;
    this.#dialect = dialect;
    this.#clock = clock;
    this.#log = log;
  }

  /** Resolves when all rows are durable. Rejects with StoreFailed, which is OutcomeUnknown if they may be stored. */
  write(part: Part): Promise<void> {
    return new Promise((done, failed) => {
      this.#waiting.push({ part, done, failed });
      if (this.#running) return;
      this.#running = true;
      // Defer the write, so that the other channels of this batch can join it.
      Promise.resolve().then(() => this.#run());
    });
  }

  async #run(): Promise<void> {
    while (this.#waiting.length > 0) {
      const round = this.#waiting;
      this.#waiting = [];
      await this.#writeRound(round);
    }
    this.#running = false;
  }

  async #writeRound(round: readonly Waiting[]): Promise<void> {
    try {
      await this.#insert(round.map(({ part }) => part));
    } catch (error) {
      // Retry per channel, so that one rejected message does not fail the other channels.
      if (round.length > 1 && error instanceof DatabaseFailed && error.code !== "away") {
        for (const each of round) await this.#writeRound([each]);
        return;
      }
      this.#logFailure(error);
      for (const { part, failed } of round) failed(failureOf(error, part));
      return;
    }
    this.#logRecovery();
    for (const { done } of round) done();
  }

  /** Logs only the first failure of a series. Each publisher gets its own error. */
  #logFailure(error: unknown): void {
    if (this.#failingSince !== undefined || !(error instanceof DatabaseFailed)) return;
    this.#failingSince = this.#clock.now();
    this.#log.error(`The database did not store messages: ${error.message}`);
  }

  #logRecovery(): void {
    if (this.#failingSince === undefined) return;
    const seconds = Math.ceil((this.#clock.now() - this.#failingSince) / 1000);
    this.#log.notice(`The database stores messages again, after ${seconds} s`);
    this.#failingSince = undefined;
  }

  async #insert(parts: readonly Part[]): Promise<void> {
    const inDoubt = parts.filter(({ inDoubtAfter }) => inDoubtAfter !== undefined);
    const statements: Statement[] = [
      ...inDoubt.map(({ channel, inDoubtAfter }) =>
        this.#dialect.statement("DELETE FROM Messages WHERE id = ? AND seq > ?", channel, inDoubtAfter!)
      ),
      ...this.#dialect.insertMessages(joined(parts), this.packet),
    ];
    for (let tries = 1;; tries++) {
      try {
        if (statements.length === 1) await this.#database.query(statements[0]!, REPLY_TIMEOUT);
        else await this.#database.apply(statements, REPLY_TIMEOUT);
        return;
      } catch (error) {
        if (await this.#widenIfNeeded(error)) continue;
        const isLate = error instanceof DatabaseFailed && error.code === "taken" && inDoubt.length > 0;
        if (!isLate || tries === TRIES) throw error;
      }
    }
  }

  /** Widens the data column, at most once, if `error` calls for it. Returns whether to retry the write. */
  async #widenIfNeeded(error: unknown): Promise<boolean> {
    const { widenMessages } = this.#dialect;
    if (!(error instanceof DatabaseFailed) || error.code !== "long" || widenMessages === undefined) return false;
    if (this.#obstacle === undefined) {
      this.#log.notice("A message is too long for its column in the database: that is widened, which may take a while");
      this.#obstacle = await this.#widen(widenMessages);
      if (this.#obstacle === "") return true;
    }
    const remedy = this.#obstacle === "" ? "" : `; run "${widenMessages.text}" as somebody who may (${this.#obstacle})`;
    throw new DatabaseFailed("refused", error.message + remedy, { cause: error });
  }

  /** Returns the error text, or "" on success. */
  async #widen(statement: Statement): Promise<string> {
    try {
      await this.#database.query(statement);
      return "";
    } catch (error) {
      if (!(error instanceof DatabaseFailed) || error.code === "away") throw error;
      return error.message;
    }
  }
}

function joined(parts: readonly Part[]): RowBatch {
  if (parts.length === 1) return parts[0]!.rows;
  const all = new RowBatch();
  for (const { rows } of parts) all.addAll(rows);
  return all;
}

/** A duplicate key means that another server is assigning the same sequences, which is fatal. */
function failureOf(error: unknown, { name, rows }: Part): unknown {
  if (!(error instanceof DatabaseFailed)) return error;
  if (error.code !== "taken") {
    const failure = new StoreFailed("full", `sql: ${error.message}`, { cause: error });
    return error.code === "away" && !(error instanceof NotExecuted) ? new OutcomeUnknown(failure) : failure;
  }
  const text = `message ${rows.sequences[0]} of ${channelLabel(name)} is in the database already: another ` +
    `server uses it; stop one of them (${error.message})`;
  return new StoreFailed("io", text, { cause: error });
}
