/** The statements for MySQL and MariaDB. Tables and columns are those of the Go server; only data may be longer. */
import type { Statement } from "../../ports/database.ts";
import { type Dialect, sequenceList } from "./dialect.ts";
import { hexOf } from "../../protocol/bytes/bytes.ts";
import type { RowBatch } from "./row_batch.ts";

const tables = [
  "CREATE TABLE IF NOT EXISTS ServerInfo (uniquerow INT DEFAULT 1, id VARCHAR(1024), proto BLOB, version INTEGER, PRIMARY KEY (uniquerow))",
  "CREATE TABLE IF NOT EXISTS Clients (id VARCHAR(1024), hbinbox TEXT, proto BLOB, PRIMARY KEY (id(256)))",
  "CREATE TABLE IF NOT EXISTS Channels (id INTEGER, name VARCHAR(1024) NOT NULL, maxseq BIGINT UNSIGNED DEFAULT 0, maxmsgs INTEGER DEFAULT 0, maxbytes BIGINT DEFAULT 0, maxage BIGINT DEFAULT 0, deleted BOOL DEFAULT FALSE, PRIMARY KEY (id), INDEX Idx_ChannelsName (name(256)))",
  "CREATE TABLE IF NOT EXISTS Messages (id INTEGER, seq BIGINT UNSIGNED, timestamp BIGINT, size INTEGER, data LONGBLOB, CONSTRAINT PK_MsgKey PRIMARY KEY(id, seq), INDEX Idx_MsgsTimestamp (timestamp))",
  "CREATE TABLE IF NOT EXISTS Subscriptions (id INTEGER, subid BIGINT UNSIGNED, lastsent BIGINT UNSIGNED DEFAULT 0, proto BLOB, deleted BOOL DEFAULT FALSE, CONSTRAINT PK_SubKey PRIMARY KEY(id, subid))",
  "CREATE TABLE IF NOT EXISTS SubsPending (subid BIGINT UNSIGNED, `row` BIGINT UNSIGNED, seq BIGINT UNSIGNED DEFAULT 0, lastsent BIGINT UNSIGNED DEFAULT 0, pending BLOB, acks BLOB, CONSTRAINT PK_MsgPendingKey PRIMARY KEY(subid, `row`), INDEX Idx_SubsPendingSeq(seq))",
  "CREATE TABLE IF NOT EXISTS StoreLock (id VARCHAR(30), tick BIGINT UNSIGNED DEFAULT 0, PRIMARY KEY (id))",
];

const INSERT_MESSAGES = "INSERT INTO Messages (id, seq, timestamp, size, data) VALUES ";
/** An upper bound for the characters of a row besides its data. */
const ROW_TEXT = 100;
/**
 * Batches up to this size are sent as literals, in one round trip. Bound parameters take two round trips, but less
 * database time per byte.
 */
const SMALL_BATCH = 64 * 1024;
/** The most parameters per statement. The database allows 65,535. */
const MOST_VALUES = 50_000;

/** Numbers are inlined: the driver would bind them as floats, and timestamps would lose their last digits. */
function statement(text: string, ...values: NonNullable<Statement["values"]>): Statement {
  let place = 0;
  const others = values.filter((value) => !isNumber(value));
  const filled = text.replaceAll("?", () => {
    const value = values[place++]!;
    return isNumber(value) ? String(value) : "?";
  });
  return others.length === 0 ? { text: filled } : { text: filled, values: others };
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

export const mysqlDialect: Dialect = {
  tables,
  metadataTable:
    "CREATE TABLE IF NOT EXISTS ChannelNotes (id INTEGER, place INTEGER, name LONGBLOB, note LONGBLOB, PRIMARY KEY (id, place))",
  statement,
  lockLockTable: undefined,
  insertMessages(batch: RowBatch, packet: number): Statement[] {
    const statements: Statement[] = [];
    let [rows, values]: [string[], Uint8Array[]] = [[], []];
    let bytesLeft = packet;
    const isSmall = batch.data.length <= SMALL_BATCH;
    const finish = () => {
      if (rows.length > 0) {
        statements.push({ text: INSERT_MESSAGES + rows.join(), ...(isSmall ? {} : { values, once: true }) });
      }
      [rows, values] = [[], []];
      bytesLeft = packet;
    };
    for (let i = 0; i < batch.count; i++) {
      const size = batch.sizes[i]!;
      if (size + ROW_TEXT > bytesLeft || rows.length === MOST_VALUES) finish();
      const data = batch.dataOf(i);
      const value = isSmall ? `x'${hexOf(data)}'` : "?";
      rows.push(`(${batch.channels[i]},${batch.sequences[i]},${batch.times[i]},${size},${value})`);
      if (!isSmall) values.push(data);
      bytesLeft -= size + ROW_TEXT;
    }
    finish();
    return statements;
  },
  putServer: (id, record) =>
    statement("REPLACE INTO ServerInfo (uniquerow, id, proto, version) VALUES (1, ?, ?, 1)", id, record),
  putClient: (id, inbox, record) =>
    statement("REPLACE INTO Clients (id, hbinbox, proto) VALUES (?, ?, ?)", id, inbox, record),
  // Client ids are case-sensitive, but most collations are not.
  deleteClient: (id) => statement("DELETE FROM Clients WHERE id = ? AND BINARY id = ?", id, id),
  putChannel: (id, name, limits) =>
    statement(
      "INSERT INTO Channels (id, name, maxmsgs, maxbytes, maxage) VALUES (?, ?, ?, ?, ?) ON DUPLICATE KEY UPDATE " +
        "name = VALUES(name), maxmsgs = VALUES(maxmsgs), maxbytes = VALUES(maxbytes), maxage = VALUES(maxage)",
      id,
      name,
      ...limits,
    ),
  putSubscriptions(rows) {
    const values = rows.map(({ channel, id, lastSent, record }) =>
      `(${channel},${id},${lastSent},${record === undefined ? "NULL,TRUE" : `x'${hexOf(record)}',FALSE`})`
    );
    return { text: `REPLACE INTO Subscriptions (id, subid, lastsent, proto, deleted) VALUES ${values.join()}` };
  },
  putPending(rows) {
    const values = rows.map(({ subscription, row, lastSent, sequences }) =>
      `(${subscription},${row},0,${lastSent},'${sequenceList(sequences)}',NULL)`
    );
    return {
      text: `REPLACE INTO SubsPending (subid, \`row\`, seq, lastsent, pending, acks) VALUES ${values.join()}`,
    };
  },
  deletePending: (subscription, rows) => {
    return { text: `DELETE FROM SubsPending WHERE subid = ${subscription} AND \`row\` IN (${rows.join()})` };
  },
  joinedSizes: "GROUP_CONCAT(COALESCE(size, 0))",
  widenMessages: { text: "ALTER TABLE Messages MODIFY data LONGBLOB" },
  rowColumn: "`row`",
};
