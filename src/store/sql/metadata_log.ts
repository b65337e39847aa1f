/** A channel's key-value metadata records, in a separate table that is created with the first record. */
import { bytesOf, DatabaseFailed, type Statement } from "../../ports/database.ts";
import type { MetadataLog } from "../../ports/store.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { REPLY_TIMEOUT, type SqlContext, storeFailure } from "./context.ts";
import { prepareMetadataTable } from "./tables.ts";

/** Records by key. `place` is the record's row number within its channel. */
export type Metadata = ReadonlyMap<string, { readonly place: number; readonly text: string }>;

const encoder = new TextEncoder();

/** The table that holds the metadata records of all channels. */
export class MetadataTable {
  readonly #context: SqlContext;
  #isMade = false;

  constructor(context: SqlContext) {
    this.#context = context;
  }

  /** A database of the Go server lacks the table, and its user may not be allowed to create it. */
  get isMade(): boolean {
    return this.#isMade;
  }

  /** Returns all records by channel id. Rejects with StoreFailed. */
  async read(): Promise<ReadonlyMap<number, Metadata>> {
    const channels = new Map<number, Map<string, { place: number; text: string }>>();
    const decoder = new TextDecoder();
    for (const [id, place, name, entry] of await this.#rows()) {
      const metadata = channels.get(Number(id)) ?? new Map();
      channels.set(Number(id), metadata);
      metadata.set(decoder.decode(bytesOf(name)), { place: Number(place), text: decoder.decode(bytesOf(entry)) });
    }
    return channels;
  }

  async #rows() {
    try {
      const rows = await this.#context.database.query({ text: "SELECT id, place, name, note FROM ChannelNotes" });
      this.#isMade = true;
      return rows;
    } catch (error) {
      if (error instanceof DatabaseFailed && error.code === "missing") return [];
      throw storeFailure(error);
    }
  }

  /** Applies the statements atomically. Rejects with StoreFailed. */
  async apply(statements: readonly Statement[]): Promise<void> {
    const { database } = this.#context;
    try {
      if (!this.#isMade) await prepareMetadataTable(this.#context, REPLY_TIMEOUT);
      this.#isMade = true;
      await database.apply(statements, REPLY_TIMEOUT);
    } catch (error) {
      throw storeFailure(error);
    }
  }

  /** Deletes the records of a deleted channel, the store's own included. Rejects with StoreFailed. */
  async remove(channel: number): Promise<void> {
    if (!this.#isMade) return;
    await this.apply([
      this.#context.dialect.statement("DELETE FROM ChannelNotes WHERE id IN (?, ?)", channel, -channel),
    ]);
  }
}

export class SqlMetadataLog implements MetadataLog {
  readonly #channel: number;
  readonly #table: MetadataTable;
  readonly #context: SqlContext;
  readonly #places = new Map<string, number>();
  #highest = 0;
  /** Whether the table may still have records of an earlier channel with this id. */
  #isFresh: boolean;
  /** The changes since the last flush; `undefined` means deleted. */
  #changes = new Map<string, string | undefined>();
  #writing: Promise<void> | undefined;

  constructor(channel: number, table: MetadataTable, context: SqlContext, found?: Metadata) {
    this.#channel = channel;
    this.#table = table;
    this.#context = context;
    this.#isFresh = found === undefined;
    for (const [key, { place }] of found ?? []) {
      this.#places.set(key, place);
      this.#highest = Math.max(this.#highest, place);
    }
  }

  set(key: string, text: string): void {
    this.#changes.set(key, text);
  }

  delete(key: string): void {
    this.#changes.set(key, undefined);
  }

  /** Resolves when all earlier changes are written. Rejects with StoreFailed; the next flush retries them. */
  flush(): Awaitable<void> {
    if (this.#changes.size === 0) return this.#writing;
    const before = this.#writing ?? Promise.resolve();
    const writing = before.catch(() => {}).then(() => this.#write()).finally(() => {
      if (this.#writing === writing) this.#writing = undefined;
    });
    return this.#writing = writing;
  }

  async #write(): Promise<void> {
    const changes = this.#changes;
    this.#changes = new Map();
    try {
      const statements = [...changes].flatMap(([key, text]) => this.#statementsFor(key, text));
      if (this.#isFresh) {
        const { statement } = this.#context.dialect;
        statements.unshift(statement("DELETE FROM ChannelNotes WHERE id = ?", this.#channel));
      }
      if (statements.length > 0) await this.#table.apply(statements);
      this.#isFresh = false;
    } catch (error) {
      // Changes made during the write take precedence.
      this.#changes = new Map([...changes, ...this.#changes]);
      throw error;
    }
  }

  #statementsFor(key: string, text: string | undefined): Statement[] {
    const { statement } = this.#context.dialect;
    const known = this.#places.get(key);
    const place = known ?? ++this.#highest;
    this.#places.set(key, place);
    const removed = known === undefined
      ? []
      : [statement("DELETE FROM ChannelNotes WHERE id = ? AND place = ?", this.#channel, place)];
    if (text === undefined) return removed;
    const row = [this.#channel, place, encoder.encode(key), encoder.encode(text)] as const;
    return [...removed, statement("INSERT INTO ChannelNotes (id, place, name, note) VALUES (?, ?, ?, ?)", ...row)];
  }
}
