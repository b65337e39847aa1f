/** The statements for PostgreSQL. Tables and columns are those of the Go server. */
import type { Statement } from "../../ports/database.ts";
import { type Dialect, sequenceList } from "./dialect.ts";
import { hexOf } from "../../protocol/bytes/bytes.ts";
import type { RowBatch } from "./row_batch.ts";

const tables = [
  "CREATE TABLE IF NOT EXISTS ServerInfo (uniquerow INTEGER DEFAULT 1, id VARCHAR(1024), proto BYTEA, version INTEGER, PRIMARY KEY (uniquerow))",
  "CREATE TABLE IF NOT EXISTS Clients (id VARCHAR(1024), hbinbox TEXT, proto BYTEA, PRIMARY KEY (id))",
  "CREATE TABLE IF NOT EXISTS Channels (id INTEGER, name VARCHAR(1024) NOT NULL, maxseq BIGINT DEFAULT 0, maxmsgs INTEGER DEFAULT 0, maxbytes BIGINT DEFAULT 0, maxage BIGINT DEFAULT 0, deleted BOOL DEFAULT FALSE, PRIMARY KEY (id))",
  "CREATE TABLE IF NOT EXISTS Messages (id INTEGER, seq BIGINT, timestamp BIGINT, size INTEGER, data BYTEA, CONSTRAINT PK_MsgKey PRIMARY KEY(id, seq))",
  "CREATE INDEX IF NOT EXISTS Idx_MsgsTimestamp ON Messages (timestamp)",
  "CREATE TABLE IF NOT EXISTS Subscriptions (id INTEGER, subid BIGINT, lastsent BIGINT DEFAULT 0, proto BYTEA, deleted BOOL DEFAULT FALSE, CONSTRAINT PK_SubKey PRIMARY KEY(id, subid))",
  "CREATE TABLE IF NOT EXISTS SubsPending (subid BIGINT, row BIGINT, seq BIGINT DEFAULT 0, lastsent BIGINT DEFAULT 0, pending BYTEA, acks BYTEA, CONSTRAINT PK_MsgPendingKey PRIMARY KEY(subid, row))",
  "CREATE INDEX IF NOT EXISTS Idx_SubsPendingSeq ON SubsPending (seq)",
  "CREATE TABLE IF NOT EXISTS StoreLock (id VARCHAR(30), tick BIGINT DEFAULT 0)",
];

/** Takes half of an INSERT's time. */
const COPY_MESSAGES = "COPY Messages (id, seq, timestamp, size, data) FROM STDIN WITH (FORMAT binary)";

function statement(text: string, ...values: NonNullable<Statement["values"]>): Statement {
  let count = 0;
  return { text: text.replaceAll("?", () => `$${++count}`), values };
}

export const postgresDialect: Dialect = {
  tables,
  metadataTable:
    "CREATE TABLE IF NOT EXISTS ChannelNotes (id INTEGER, place INTEGER, name BYTEA, note BYTEA, PRIMARY KEY (id, place))",
  statement,
  lockLockTable: { text: "LOCK TABLE StoreLock IN EXCLUSIVE MODE" },
  insertMessages: (batch: RowBatch): Statement[] => [{ text: COPY_MESSAGES, input: copiedRows(batch) }],
  putServer: (id, record) =>
    statement(
      "INSERT INTO ServerInfo (uniquerow, id, proto, version) VALUES (1, ?, ?, 1) " +
        "ON CONFLICT (uniquerow) DO UPDATE SET id = excluded.id, proto = excluded.proto, version = excluded.version",
      id,
      record,
    ),
  putClient: (id, inbox, record) =>
    statement(
      "INSERT INTO Clients (id, hbinbox, proto) VALUES (?, ?, ?) " +
        "ON CONFLICT (id) DO UPDATE SET hbinbox = excluded.hbinbox, proto = excluded.proto",
      id,
      inbox,
      record,
    ),
  deleteClient: (id) => statement("DELETE FROM Clients WHERE id = ?", id),
  putChannel: (id, name, limits) =>
    statement(
      "INSERT INTO Channels (id, name, maxmsgs, maxbytes, maxage) VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET " +
        "name = excluded.name, maxmsgs = excluded.maxmsgs, maxbytes = excluded.maxbytes, maxage = excluded.maxage",
      id,
      name,
      ...limits,
    ),
  putSubscriptions(rows) {
    const values = rows.map(({ channel, id, lastSent, record }) =>
      `(${channel},${id},${lastSent},${record === undefined ? "NULL,TRUE" : `'\\x${hexOf(record)}',FALSE`})`
    );
    return {
      text: `INSERT INTO Subscriptions (id, subid, lastsent, proto, deleted) VALUES ${values.join()} ON CONFLICT ` +
        "(id, subid) DO UPDATE SET lastsent = excluded.lastsent, proto = excluded.proto, deleted = excluded.deleted",
    };
  },
  putPending(rows) {
    const values = rows.map(({ subscription, row, lastSent, sequences }) =>
      `(${subscription},${row},0,${lastSent},'${sequenceList(sequences)}','')`
    );
    return {
      text: `INSERT INTO SubsPending (subid, row, seq, lastsent, pending, acks) VALUES ${values.join()} ON CONFLICT ` +
        "(subid, row) DO UPDATE SET seq = 0, lastsent = excluded.lastsent, pending = excluded.pending, acks = excluded.acks",
    };
  },
  deletePending: (subscription, rows) => {
    return { text: `DELETE FROM SubsPending WHERE subid = ${subscription} AND row IN (${rows.join()})` };
  },
  joinedSizes: "STRING_AGG(COALESCE(size, 0)::text, ',')",
  widenMessages: undefined,
  rowColumn: "row",
};

/** The signature, no flags, no extension. */
const HEADER = [80, 71, 67, 79, 80, 89, 10, 255, 13, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0];
const TRAILER_SIZE = 2;
const COLUMNS = 5;
/** The bytes of a row besides its data: the column count, each column's length, and the numeric values. */
const ROW_SIZE = 2 + COLUMNS * 4 + 4 + 8 + 8 + 4;

/** Messages in the binary form in which PostgreSQL takes rows in bulk (`COPY … WITH (FORMAT binary)`). */
function copiedRows({ count, channels, sequences, times, sizes, offsets, data }: RowBatch): Uint8Array {
  const bytes = new Uint8Array(HEADER.length + count * ROW_SIZE + data.length + TRAILER_SIZE);
  const view = new DataView(bytes.buffer);
  bytes.set(HEADER);
  let at = HEADER.length;
  const putInteger = (value: number) => {
    view.setInt32(at, 4);
    view.setInt32(at + 4, value);
    at += 8;
  };
  const putLong = (value: bigint) => {
    view.setInt32(at, 8);
    view.setBigInt64(at + 4, value);
    at += 12;
  };
  for (let i = 0; i < count; i++) {
    const size = sizes[i]!;
    view.setInt16(at, COLUMNS);
    at += 2;
    putInteger(channels[i]!);
    putLong(BigInt(sequences[i]!));
    putLong(times[i]!);
    putInteger(size);
    view.setInt32(at, size);
    bytes.set(data.subarray(offsets[i]!, offsets[i]! + size), at + 4);
    at += 4 + size;
  }
  view.setInt16(at, -1);
  return bytes;
}
