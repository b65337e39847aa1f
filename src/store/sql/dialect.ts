/** The interface that the PostgreSQL and MySQL dialects implement. */
import type { Statement } from "../../ports/database.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import type { RowBatch } from "./row_batch.ts";

/** A row of Subscriptions. */
export interface SubscriptionRow {
  readonly channel: number;
  readonly id: number;
  readonly lastSent: Sequence;
  /** The encoded SubState; `undefined` for a tombstone that only keeps the id from being reused. */
  readonly record: Uint8Array | undefined;
}

/** A row of SubsPending: some of what a subscription has not acknowledged. */
export interface PendingRow {
  readonly subscription: number;
  readonly row: number;
  readonly lastSent: Sequence;
  readonly sequences: readonly Sequence[];
}

export interface Dialect {
  /** The statements that create the tables, in order. */
  readonly tables: readonly string[];
  /** The statement that creates the table of channel metadata records, which the Go server does not have. */
  readonly metadataTable: string;
  /** Converts `?` placeholders to the database's syntax. */
  readonly statement: (text: string, ...values: NonNullable<Statement["values"]>) => Statement;
  /**
   * Locks the StoreLock table, for databases in which `FOR UPDATE` on an empty table blocks nobody; else `undefined`.
   */
  readonly lockLockTable: Statement | undefined;
  /** Inserts messages, all or none; several statements where one would become too large for the server. */
  insertMessages(batch: RowBatch, packet: number): Statement[];
  putServer(id: string, record: Uint8Array): Statement;
  putClient(id: string, inbox: string, record: Uint8Array): Statement;
  deleteClient(id: string): Statement;
  /** `limits`: on messages, bytes and age. */
  putChannel(id: number, name: string, limits: readonly [number, number, Nanos]): Statement;
  putSubscriptions(rows: readonly SubscriptionRow[]): Statement;
  putPending(rows: readonly PendingRow[]): Statement;
  deletePending(subscription: number, rows: readonly number[]): Statement;
  /** Widens the data column of tables created by other servers; `undefined` if it never limits the message size. */
  readonly widenMessages: Statement | undefined;
  /** An aggregate expression that joins the rows' sizes with commas, in order. */
  readonly joinedSizes: string;
  /** The name of the column `row`, quoted if it is a reserved word. */
  readonly rowColumn: string;
}

/** Formats a list of sequences as the Go server does. */
export function sequenceList(sequences: readonly Sequence[]): string {
  return `[${sequences.join()}]`;
}
