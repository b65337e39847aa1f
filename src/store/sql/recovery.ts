/** Recovers the store from the database, including rows that the Go server writes but would itself misread. */
import { refusalOfFormat } from "../../protocol/store_format.ts";
import type { ExpiredUpTo } from "../../protocol/elapsed_time.ts";
import { bytesOf, type DatabaseRow } from "../../ports/database.ts";
import { type ChannelLimits, StoreFailed } from "../../ports/store.ts";
import { ClientInfo, ServerInfo, SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { queryWithoutTimeout, type SqlContext } from "./context.ts";
import type { GapRecord } from "./gap_record.ts";
import { SqlMessageLog } from "./message_log.ts";
import { type FoundRow, PendingRows } from "./pending_rows.ts";
import { StoredSizes } from "./stored_sizes.ts";
import { SqlSubscriptionLog } from "./subscription_log.ts";
import type { SubscriptionWriter } from "./subscription_writer.ts";

/** The most rows per query. A whole channel might not fit in memory. */
const ROWS_AT_ONCE = 100_000;

/** `undefined` when nothing was ever stored. Rejects with StoreFailed. */
export async function recoverServer(context: SqlContext): Promise<ServerInfo | undefined> {
  const [row] = await queryWithoutTimeout(context, "SELECT id, proto, version FROM ServerInfo WHERE uniquerow = 1");
  if (row === undefined) {
    const [channel] = await queryWithoutTimeout(context, "SELECT id FROM Channels WHERE deleted = FALSE LIMIT 1");
    if (channel === undefined) return undefined;
    throw new StoreFailed("refused", "no server state recovered but channels present");
  }
  const [id, record, version] = row;
  if (Number(version) !== 1) {
    throw new StoreFailed("corrupt", `sql: unsupported version: ${version} (supports [1..1])`);
  }
  const refusal = decode("ServerInfo", () => refusalOfFormat(bytesOf(record)));
  if (refusal !== undefined) throw new StoreFailed("refused", `sql: ${refusal}`);
  const info = decode("ServerInfo", () => ServerInfo.decode(bytesOf(record)));
  if (info.clusterId === id) return info;
  throw new StoreFailed("corrupt", `sql: id "${id}" in column does not match cluster ID in data "${info.clusterId}"`);
}

/**
 * Returns the server record if a cluster node wrote the store and no standalone server has used it since, otherwise
 * `undefined`.
 */
export async function recoverNode({ database }: Pick<SqlContext, "database">): Promise<ServerInfo | undefined> {
  const [row] = await database.query({ text: "SELECT proto FROM ServerInfo WHERE uniquerow = 1" });
  const info = row === undefined ? undefined : decode("ServerInfo", () => ServerInfo.decode(bytesOf(row[0])));
  if (info === undefined || info.nodeId === "") return undefined;
  if (info.mode !== "") return info.mode === "clustered" ? info : undefined;
  // The Go server does not record the mode, but a cluster node stores no clients here.
  const [client] = await database.query({ text: "SELECT id FROM Clients LIMIT 1" });
  return client === undefined ? info : undefined;
}

/** Rows written by old servers have only the id and the heartbeat inbox. */
export async function recoverClients(context: SqlContext): Promise<ClientInfo[]> {
  const rows = await queryWithoutTimeout(context, "SELECT id, hbinbox, proto FROM Clients");
  return rows.map(([id, inbox, record]) => {
    const bytes = bytesOf(record);
    if (bytes.length > 0) return decode(`client "${id}"`, () => ClientInfo.decode(bytes));
    return ClientInfo.complete({ id: String(id), heartbeatInbox: String(inbox ?? "") });
  });
}

export interface FoundChannel {
  readonly messages: SqlMessageLog;
  readonly subscriptions: SqlSubscriptionLog;
  readonly highestSubscriptionId: number;
}

export interface FoundChannels {
  readonly channels: ReadonlyMap<string, FoundChannel>;
  /** The ids of channels that are marked as deleted. */
  readonly deleted: readonly number[];
  /** The highest channel id. */
  readonly newest: number;
}

/** Rejects with StoreFailed. */
export async function recoverChannels(
  context: SqlContext,
  writer: SubscriptionWriter,
  limitsOf: (channel: string, id: number) => ChannelLimits,
  gapsOf: (id: number) => GapRecord,
  expiredUpTo: ExpiredUpTo,
): Promise<FoundChannels> {
  const rows = await queryWithoutTimeout(
    context,
    "SELECT id, name, maxseq, maxmsgs, maxbytes, maxage, deleted FROM Channels",
  );
  const [highest] = await queryWithoutTimeout(context, "SELECT MAX(subid) FROM Subscriptions");
  writer.highest = Number(highest?.[0] ?? 0);
  const channels = new Map<string, FoundChannel>();
  const deleted: number[] = [];
  for (const row of rows) {
    const [id, name, , , , , isDeleted] = row;
    if (isDeleted === true || Number(isDeleted) === 1) deleted.push(Number(id));
    else {channels.set(
        String(name),
        await recoverChannel(context, writer, row, limitsOf(String(name), Number(id)), gapsOf(Number(id)), expiredUpTo),
      );}
  }
  return { channels, deleted, newest: rows.reduce((newest, [id]) => Math.max(newest, Number(id)), 0) };
}

async function recoverChannel(
  context: SqlContext,
  writer: SubscriptionWriter,
  [number, channel, maxSequence, maxMessages, maxBytes, maxAge]: DatabaseRow,
  limits: ChannelLimits,
  gaps: GapRecord,
  expiredUpTo: ExpiredUpTo,
): Promise<FoundChannel> {
  const [id, name, storedLast] = [Number(number), String(channel), Number(maxSequence ?? 0)];
  const subscriptions = new SqlSubscriptionLog(id, writer);
  const found = await readSubscriptions(context, id);
  subscriptions.adopt(found.subscriptions, found.highest);
  const { sizes, lastTimestamp } = await readSizes(context, id);
  const last = Math.max(sizes.last, storedLast, found.lastSent);
  const messages = new SqlMessageLog(name, id, limits, context, gaps);
  const expired = limits.maxAge > 0n && sizes.count > 0
    ? await firstAfter(context, id, expiredUpTo(limits.maxAge)) ?? last + 1
    : 0;
  messages.adopt({ sizes, last, lastTimestamp }, expired, {
    last: storedLast,
    limits: {
      ...limits,
      maxMessages: Number(maxMessages ?? 0),
      maxBytes: Number(maxBytes ?? 0),
      maxAge: BigInt(String(maxAge ?? 0)),
    },
  });
  return { messages, subscriptions, highestSubscriptionId: found.highest };
}

async function readSizes(context: SqlContext, id: number): Promise<{ sizes: StoredSizes; lastTimestamp: Nanos }> {
  const sizes = new StoredSizes();
  while (await readPart(context, id, sizes));
  const [row] = await queryWithoutTimeout(
    context,
    "SELECT timestamp FROM Messages WHERE id = ? AND seq = ?",
    id,
    sizes.last,
  );
  return { sizes, lastTimestamp: BigInt(String(row?.[0] ?? 0)) };
}

/** Adds the sizes of the next batch of messages, and returns whether there may be more. */
async function readPart(context: SqlContext, id: number, sizes: StoredSizes): Promise<boolean> {
  const part = `SELECT seq, size FROM Messages WHERE id = ? AND seq > ? ORDER BY seq LIMIT ${ROWS_AT_ONCE}`;
  const after = sizes.last;
  const { joinedSizes } = context.dialect;
  const list = `SELECT MIN(seq), MAX(seq), COUNT(*), ${joinedSizes} FROM (${part}) AS part`;
  const [[first, last, count, joined] = []] = await queryWithoutTimeout(context, list, id, after);
  if (Number(count) === 0) return false;
  const found = String(joined).split(",");
  // One joined string is ten times faster than separate rows, but it cannot show gaps, and may be truncated.
  if (found.length === Number(count) && Number(last) - Number(first) + 1 === found.length) {
    for (const [i, size] of found.entries()) sizes.add(Number(first) + i, Number(size));
  } else {
    for (const [sequence, size] of await queryWithoutTimeout(context, part, id, after)) {
      sizes.add(Number(sequence), Number(size));
    }
  }
  return Number(count) === ROWS_AT_ONCE;
}

async function firstAfter(context: SqlContext, id: number, time: Nanos): Promise<Sequence | undefined> {
  const text = "SELECT seq FROM Messages WHERE id = ? AND timestamp > ? ORDER BY seq LIMIT 1";
  const [row] = await queryWithoutTimeout(context, text, id, time);
  return row === undefined ? undefined : Number(row[0]);
}

async function readSubscriptions(context: SqlContext, channel: number) {
  const rows = await queryWithoutTimeout(
    context,
    "SELECT subid, lastsent, proto, deleted FROM Subscriptions WHERE id = ?",
    channel,
  );
  const pendingRows = await readPending(context, channel);
  const subscriptions: { state: SubscriptionState; pending: PendingRows }[] = [];
  let highest = 0;
  let highestSent = 0;
  for (const [number, sent, record, isDeleted] of rows) {
    const id = Number(number);
    highest = Math.max(highest, id);
    if (isDeleted === true || Number(isDeleted) === 1) continue;
    const found = pendingRows.get(id) ?? [];
    const state = decode(`subscription ${id}`, () => SubscriptionState.decode(bytesOf(record)));
    const lastSent = found.reduce(
      (most, { lastSent, sequence }) => Math.max(most, lastSent, sequence),
      Math.max(state.lastSent, Number(sent ?? 0)),
    );
    highestSent = Math.max(highestSent, lastSent);
    if (bytesOf(record).length > 0) {
      subscriptions.push({ state: { ...state, id, lastSent }, pending: PendingRows.from(found) });
    }
  }
  return { subscriptions, highest, lastSent: highestSent };
}

async function readPending(context: SqlContext, channel: number): Promise<Map<number, FoundRow[]>> {
  const { dialect } = context;
  const rows = await queryWithoutTimeout(
    context,
    `SELECT subid, ${dialect.rowColumn}, seq, lastsent, pending, acks FROM SubsPending ` +
      "WHERE subid IN (SELECT subid FROM Subscriptions WHERE id = ?)",
    channel,
  );
  const found = new Map<number, FoundRow[]>();
  for (const [subscription, row, sequence, lastSent, pending, acks] of rows) {
    const id = Number(subscription);
    if (!found.has(id)) found.set(id, []);
    found.get(id)!.push({
      row: Number(row),
      sequence: Number(sequence ?? 0),
      lastSent: Number(lastSent ?? 0),
      pending: sequencesOf(pending),
      acks: sequencesOf(acks),
    });
  }
  return found;
}

/** An empty list may be stored as NULL, an empty string or `null`. */
function sequencesOf(column: unknown): Sequence[] {
  const bytes = bytesOf(column);
  if (bytes.length === 0) return [];
  return decode("SubsPending", () => {
    const list: unknown = JSON.parse(new TextDecoder().decode(bytes)) ?? [];
    if (Array.isArray(list) && list.every((each) => Number.isSafeInteger(each))) return list;
    throw new SyntaxError("no list of sequences");
  });
}

function decode<T>(what: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof Malformed || error instanceof SyntaxError)) throw error;
    throw new StoreFailed("corrupt", `sql: ${what} cannot be read: ${error.message}`, { cause: error });
  }
}
