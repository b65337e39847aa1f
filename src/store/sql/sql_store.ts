/** The store in a database: the Go server's tables, written in batches. */
import { expiredAtStart } from "../../protocol/elapsed_time.ts";
import type { Database } from "../../ports/database.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import {
  type ChannelLimits,
  type ChannelStore,
  type RecoveredState,
  type Store,
  StoreFailed,
} from "../../ports/store.ts";
import { type ClientInfo, ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { Millis } from "../../protocol/units.ts";
import { defaultLimits, type ResolvedLimits, resolveLimits, type StoreLimits } from "../limits.ts";
import { removeChannelRows } from "./channel_removal.ts";
import { ClientWriter } from "./client_writer.ts";
import { limitColumns, refusalOfNameColumn } from "./column_limits.ts";
import { ask, REPLY_TIMEOUT, type SqlContext, storeFailure } from "./context.ts";
import type { Dialect } from "./dialect.ts";
import { fenced } from "./fenced_database.ts";
import { GapRecord, GAPS_KEY } from "./gap_record.ts";
import { SqlMessageLog } from "./message_log.ts";
import { MessageWriter } from "./message_writer.ts";
import { PageBudget } from "./read_ahead.ts";
import { recoverChannels, recoverClients, recoverServer } from "./recovery.ts";
import { StoreLock } from "./store_lock.ts";
import { type Metadata, MetadataTable, SqlMetadataLog } from "./metadata_log.ts";
import { SqlSubscriptionLog } from "./subscription_log.ts";
import { SubscriptionWriter } from "./subscription_writer.ts";
import { channelTitle } from "../../protocol/channel_labels.ts";

export interface SqlStoreOptions {
  readonly limits?: StoreLimits;
  /** Write changes of subscriptions at once instead of with the next flush. */
  readonly isEager?: boolean;
  /** This server's id in the store lock. Without one, the lock is not used. */
  readonly owner?: string;
  /** The maximum size of a statement in bytes. */
  readonly packet?: number;
}

export interface SqlStorePorts {
  readonly database: Database;
  readonly dialect: Dialect;
  readonly clock: Clock;
  readonly log: Log;
}

interface SqlChannel extends ChannelStore {
  readonly messages: SqlMessageLog;
  readonly subscriptions: SqlSubscriptionLog;
  readonly notes: SqlMetadataLog;
}

/** Throws StoreFailed `refused` for limits that are invalid. The tables must be there. */
export function openSqlStore(options: SqlStoreOptions, ports: SqlStorePorts): Store {
  return new SqlStore(options, ports, resolveLimits(options.limits ?? defaultLimits));
}

class SqlStore implements Store {
  readonly name = "SQL";
  readonly #context: SqlContext;
  readonly #limits: ResolvedLimits;
  readonly #lock: StoreLock | undefined;
  readonly #subscriptions: SubscriptionWriter;
  readonly #metadata: MetadataTable;
  readonly #clients: ClientWriter;
  readonly #channels = new Map<string, SqlChannel>();
  /** The highest channel id. */
  #newest = 0;
  /** Resolves when all channel creations requested so far have finished. */
  #creating: Promise<void> = Promise.resolve();
  /** Deleted channels whose rows are being removed, or are still to be. */
  readonly #removals = new Map<number, Promise<void> | undefined>();
  /** Deleted channels that are not marked as such yet, because the database was unreachable. */
  readonly #unmarked = new Set<number>();
  #closing: Promise<void> | undefined;
  #maintaining: Promise<void> | undefined;

  constructor({ owner, isEager = false, packet }: SqlStoreOptions, ports: SqlStorePorts, limits: ResolvedLimits) {
    const { dialect } = ports;
    this.#limits = limits;
    this.#lock = owner === undefined ? undefined : new StoreLock({ ...ports, owner });
    const database = owner === undefined ? ports.database : fenced(ports.database, () => this.confirmLock());
    const writer = new MessageWriter({ ...ports, database });
    if (packet !== undefined) writer.packet = packet;
    this.#context = { ...ports, database, writer, pages: new PageBudget() };
    this.#subscriptions = new SubscriptionWriter(database, dialect, isEager);
    this.#metadata = new MetadataTable(this.#context);
    this.#clients = new ClientWriter(database, dialect);
  }

  /** A standalone server does not use the lock, because a stale lock of a killed server would delay its startup. */
  tryLock(): Promise<boolean> | boolean {
    return this.#lock?.take() ?? true;
  }

  confirmLock(): Promise<void> | void {
    return this.#lock?.confirm();
  }

  async recover(): Promise<RecoveredState | undefined> {
    const info = await recoverServer(this.#context);
    if (info === undefined) return undefined;
    const clients = await recoverClients(this.#context);
    const allMetadata = await this.#metadata.read();
    const textsOf = (id: number) => new Map([...allMetadata.get(id) ?? []].map(([key, { text }]) => [key, text]));
    const limitsOf = (name: string, id: number) => this.#limits.of(name, textsOf(id));
    const gapsOf = (id: number) => this.#gapsOf(id, allMetadata.get(-id));
    const expiredUpTo = expiredAtStart(info, this.#context.clock.wall());
    const found = await recoverChannels(this.#context, this.#subscriptions, limitsOf, gapsOf, expiredUpTo);
    this.#newest = found.newest;
    for (const id of found.deleted) this.#remove(id);
    const channels = new Map([...found.channels].map(([name, { messages, subscriptions, highestSubscriptionId }]) => {
      const records = allMetadata.get(messages.id);
      const store = { name, messages, subscriptions, notes: this.#metadataOf(messages.id, records) };
      this.#channels.set(name, store);
      return [name, {
        store,
        subscriptions: subscriptions.recovered,
        highestSubscriptionId,
        notes: textsOf(messages.id),
      }];
    }));
    return { info, clients, channels };
  }

  get keepsMetadata(): boolean {
    return this.#metadata.isMade;
  }

  async init(info: ServerInfo): Promise<void> {
    const { database, dialect } = this.#context;
    await this.#guard(() => database.query(dialect.putServer(info.clusterId, ServerInfo.encode(info)), REPLY_TIMEOUT));
  }

  limitsOf(channel: string): ChannelLimits {
    return this.#limits.of(channel);
  }

  obstacleTo(channel: string): string | undefined {
    return refusalOfNameColumn("channel", channel);
  }

  async reach(): Promise<void> {
    await ask(this.#context, "SELECT 1");
  }

  /** Creations are serialized, because each takes the next id. */
  createChannel(name: string): Promise<ChannelStore> {
    const created = this.#creating.then(() => this.#create(name));
    this.#creating = created.then(() => {}, () => {});
    return created;
  }

  async #create(name: string): Promise<ChannelStore> {
    if (this.#channels.has(name)) throw new StoreFailed("refused", "already exists");
    const { maxChannels } = this.#limits;
    if (maxChannels > 0 && this.#channels.size >= maxChannels) throw new StoreFailed("refused", "too many channels");
    const refusal = this.obstacleTo(name);
    if (refusal !== undefined) throw new StoreFailed("refused", refusal);
    // Recovery must not find two channels with this name.
    await this.#markDeleted();
    const { database, dialect } = this.#context;
    const limits = this.limitsOf(name);
    // `#newest` advances only after the write, so that a failed write is retried with the same id.
    const id = this.#newest + 1;
    await this.#guard(() => database.query(dialect.putChannel(id, name, limitColumns(limits)), REPLY_TIMEOUT));
    this.#newest = id;
    const messages = new SqlMessageLog(name, id, limits, this.#context, this.#gapsOf(id));
    const subscriptions = new SqlSubscriptionLog(id, this.#subscriptions);
    const channel = { name, messages, subscriptions, notes: this.#metadataOf(id) };
    this.#channels.set(name, channel);
    return channel;
  }

  /** The store's own records are kept under the channel's negated id, apart from the server's. */
  #gapsOf(id: number, found?: Metadata): GapRecord {
    return new GapRecord(this.#metadataOf(-id, found), found?.get(GAPS_KEY)?.text);
  }

  #metadataOf(id: number, found?: Metadata): SqlMetadataLog {
    return new SqlMetadataLog(id, this.#metadata, this.#context, found);
  }

  /** If the database is unreachable, the deletion is left to {@link persistDeletion} and to maintenance. */
  async deleteChannel(name: string): Promise<void> {
    const channel = this.#channels.get(name);
    if (channel === undefined) throw new StoreFailed("refused", "not found");
    const { id } = channel.messages;
    this.#channels.delete(name);
    this.#subscriptions.forget(channel.subscriptions);
    this.#unmarked.add(id);
    try {
      await this.#markDeleted();
    } catch (error) {
      if (!(error instanceof StoreFailed && error.code === "full")) throw error;
      this.#context.log.warn(`${channelTitle(name)} will be removed from the database later: ${error.message}`);
    }
    await channel.messages.close();
    this.#remove(id);
  }

  persistDeletion(): Promise<void> {
    return this.#markDeleted();
  }

  async #markDeleted(): Promise<void> {
    for (const id of [...this.#unmarked]) {
      await ask(this.#context, "UPDATE Channels SET deleted = TRUE WHERE id = ?", id);
      this.#unmarked.delete(id);
    }
  }

  /** Removes the rows of a deleted channel. What fails is tried again later. */
  #remove(id: number): void {
    // Shutdown leaves the rest to the next startup, because there may be millions of rows.
    const isOver = () => this.#closing !== undefined;
    const removal = this.#markDeleted().then(() => removeChannelRows(this.#context, this.#metadata, id, isOver)).then(
      () => void this.#removals.delete(id),
      () => void this.#removals.set(id, undefined),
    );
    this.#removals.set(id, removal);
  }

  addClient(client: ClientInfo): Promise<void> {
    return this.#clients.put(client);
  }

  deleteClient(id: string): Promise<void> {
    return this.#clients.delete(id);
  }

  maintain(now: Millis): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    return this.#maintaining ??= this.#maintain(now).finally(() => this.#maintaining = undefined);
  }

  async #maintain(now: Millis): Promise<void> {
    for (const [id, removal] of this.#removals) if (removal === undefined) this.#remove(id);
    try {
      await this.#subscriptions.flush();
      for (const { messages } of [...this.#channels.values()]) await messages.maintain(now);
    } catch (error) {
      if (!(error instanceof StoreFailed) || error.code !== "full") throw error;
      this.#context.log.debug(`Maintenance is put off: ${error.message}`);
    }
  }

  async settle(): Promise<void> {
    for (const { messages, notes: metadata } of [...this.#channels.values()]) {
      await messages.flush();
      await metadata.flush();
    }
    await this.#subscriptions.flush();
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    const failures: unknown[] = [];
    const attempt = async (act: () => unknown) => {
      try {
        await act();
      } catch (error) {
        failures.push(error);
      }
    };
    await attempt(() => this.#maintaining);
    await attempt(() => this.#clients.whenIdle());
    await attempt(() => this.settle());
    for (const { messages } of this.#channels.values()) await attempt(() => messages.finish());
    await attempt(() => this.#markDeleted());
    await Promise.all(this.#removals.values());
    await attempt(() => this.#guard(async () => await this.#lock?.release()));
    await attempt(() => this.#context.database.close());
    if (failures.length > 0) throw failures[0];
  }

  async #guard<T>(act: () => Promise<T>): Promise<T> {
    try {
      return await act();
    } catch (error) {
      throw storeFailure(error);
    }
  }
}
