/** The file store: a root directory with one subdirectory per channel. */
import { FileFailed, type FileLock, isShortage } from "../../ports/files.ts";
import {
  type ChannelLimits,
  type ChannelStore,
  type Corruption,
  type Loss,
  type RecoveredChannel,
  type RecoveredState,
  type Store,
  StoreFailed,
} from "../../ports/store.ts";
import { type Awaitable, isLater, type Millis } from "../../protocol/units.ts";
import type { ClientInfo, ServerInfo } from "../../protocol/messages/stored_records.ts";
import { defaultLimits, type ResolvedLimits, resolveLimits, type StoreLimits } from "../limits.ts";
import { ClientsLog, FileMetadataLog, FileSubscriptionsLog } from "./records/mod.ts";
import { ChannelDirectories } from "./channel_directories.ts";
import { finishDeletions, makeChannelFolder, unreadable } from "./channel_folder.ts";
import { type FileContext, type FileStorePorts, join } from "./context.ts";
import { Inventory } from "./inventory.ts";
import { FileMessageLog } from "./messages/mod.ts";
import { diskFailure, type WriteSteps } from "./disk/mod.ts";
import { checkFileStoreOptions, defaultFileStoreOptions, type FileStoreOptions } from "./file_store_options.ts";
import { moveNestedChannels } from "./nested_channels.ts";
import { readOwnerFile, writeOwnerFile } from "./owner_file.ts";
import { type ChannelFiles, openClients, recoverChannel, recoverClients, recoverTolerantly } from "./recovery/mod.ts";
import { ServerRecord } from "./server_record.ts";
import { createContext, prepareRoot } from "./store_setup.ts";
import { removeRewritten } from "./temporary_files.ts";
import { replayLog } from "./wal/mod.ts";
import { ChannelJobs } from "./channel_jobs.ts";
import { ChannelRemoval } from "./channel_removal.ts";
import { FileReserve } from "./space_reserve.ts";
import { expiredAtStart } from "../../protocol/elapsed_time.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { ActiveChannels } from "./active_channels.ts";
import type { StoreSurvey } from "../../ports/store_survey.ts";
import { surveyOf } from "./survey.ts";

/** Held by the process that uses the directory. */
const LOCK_FILE = ".rootdir.lck";
/** Exists while the store is open for writing. If it exists at startup, the previous run did not close the store. */
const OPEN_MARK = ".open.lck";
/** The interval between progress lines during recovery. */
const PROGRESS_INTERVAL: Millis = 3000;
/** The channels that are fsynced concurrently. Each needs file descriptors, and competes with commits for the disk. */
const SYNCED_AT_ONCE = 4;

export type OpenFileStoreOptions = Partial<FileStoreOptions> & {
  readonly directory: string;
  readonly limits?: StoreLimits;
};

/**
 * Opens a store without reading it, and creates its directory if needed. Throws StoreFailed: `refused`, with the Go
 * server's texts, for invalid options or limits; `io` if the directory cannot be created.
 */
export function openFileStore(options: OpenFileStoreOptions, ports: FileStorePorts): Store {
  const { limits, ...given } = options;
  const all: FileStoreOptions = { ...defaultFileStoreOptions, ...given };
  const resolved = resolveLimits(limits ?? defaultLimits);
  checkFileStoreOptions(all);
  try {
    prepareRoot(all, ports);
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
    throw new StoreFailed("io", error.message, { cause: error });
  }
  return new FileStore(createContext(all, ports), resolved);
}

class FileStore implements Store {
  readonly name = "FILE";
  readonly keepsMetadata = true;
  readonly reserve: FileReserve | undefined;
  readonly #context: FileContext;
  readonly #limits: ResolvedLimits;
  readonly #clients: ClientsLog;
  readonly #record: ServerRecord;
  readonly #inventory: Inventory;
  readonly #directories: ChannelDirectories;
  #channels = new Map<string, ChannelFiles>();
  readonly #active: ActiveChannels;
  #lock: FileLock | undefined;
  #marked = false;
  #isSurveyed = false;
  /** What the last recovery found. */
  #damages: Corruption[] = [];
  #losses: Loss[] = [];
  readonly #jobs = new ChannelJobs();
  readonly #removal: ChannelRemoval;
  #closing: Promise<void> | undefined;
  #maintaining: Promise<void> | undefined;
  #syncedAt: Millis | undefined;

  constructor(context: FileContext, limits: ResolvedLimits) {
    this.#context = context;
    this.#limits = limits;
    this.#active = new ActiveChannels(context);
    this.#clients = new ClientsLog(context);
    this.#removal = new ChannelRemoval(context);
    this.#record = new ServerRecord(context);
    this.#inventory = new Inventory(context);
    this.reserve = context.options.reserveBytes === 0 ? undefined : new FileReserve(context, () => {
      for (const { messages } of this.#channels.values()) while (messages.removeEvicted());
    });
    context.reserve = this.reserve ?? context.reserve;
    this.#directories = new ChannelDirectories(context.ports.files, context.options.directory);
  }

  #path(name: string): string {
    return join(this.#context.options.directory, name);
  }

  tryLock(): boolean {
    this.#lock ??= this.#guard(() => this.#context.ports.files.lock(this.#path(LOCK_FILE)));
    return this.#lock !== undefined;
  }

  readOwner(): string {
    return this.#guard(() => readOwnerFile(this.#context.ports.files, this.#context.options.directory));
  }

  writeOwner(text: string): void {
    const { ports: { files }, options } = this.#context;
    this.#guard(() => writeOwnerFile(files, options.directory, text));
  }

  #needLock(): void {
    if (this.tryLock()) return;
    throw new StoreFailed(
      "refused",
      `store directory "${this.#context.options.directory}" is in use by another process (it holds the lock on "${
        this.#path(LOCK_FILE)
      }")`,
    );
  }

  async survey(): Promise<StoreSurvey | undefined> {
    await this.#prepare();
    this.#isSurveyed = true;
    return this.#guard(() => surveyOf(this.#context, this.#directories.list(() => {}), this.#inventory));
  }

  /** Completes what the last run has left unfinished. */
  async #prepare(): Promise<void> {
    this.#needLock();
    if (this.#marked) return;
    const { ports: { files, log }, options } = this.#context;
    if (!this.#isSurveyed) {
      this.#guard(() => this.#record.checkFormat());
      this.reserve?.open();
    }
    await this.#replayLog();
    this.#guard(() => finishDeletions(files, options.directory));
    if (this.#isSurveyed) return;
    this.#guard(() => moveNestedChannels(files, options.directory, log));
    this.#context.unclean = files.exists(this.#path(OPEN_MARK));
    this.#guard(() => this.#inventory.read());
  }

  async recover(): Promise<RecoveredState | undefined> {
    await this.#prepare();
    const { ports: { files, log }, options } = this.#context;
    const found = this.#guard(() => this.#directories.list((path) => log.warn(unreadable(path))));
    const damages = this.#damages = [] as Corruption[];
    const losses = this.#losses = [] as Loss[];
    const record = this.#guard(() => this.#record.read(() => found.size > 0));
    const tolerate = <T>(recover: () => T) =>
      this.#guard(() => recoverTolerantly(damages, this.#clients.handle, this.#context, recover));
    tolerate(() => openClients(this.#clients, this.#context));
    if (record === undefined) return undefined;
    if (!options.replicated) this.#context.expiredUpTo = expiredAtStart(record.info, this.#context.ports.clock.wall());
    this.#guard(() => removeRewritten(files, options.directory));
    const isRead = damages.length === 0;
    const clients = isRead ? tolerate(() => recoverClients(this.#clients, this.#context, losses).clients) : undefined;
    const channels = await this.#recoverChannels([...found]);
    losses.push(...this.#guard(() => this.#inventory.findLosses(found)));
    this.#context.openFiles.closeAll();
    this.#mark();
    const { info, corruption } = record;
    if (corruption !== undefined) damages.unshift(corruption);
    const all = damages.map((each) => ({ ...each, setAside: () => this.#guard(() => each.setAside()) }));
    return { info, clients: [...clients?.values() ?? []], channels, damages: all, losses };
  }

  /** Runs in every mode: the last run may have had a write-ahead log even if this one has none. */
  async #replayLog(): Promise<void> {
    const { ports: { files, log, clock }, checksum } = this.#context;
    try {
      await replayLog({ files, log, checksum, root: this.#path("") }, new Pauses(clock));
    } catch (error) {
      throw storeFailure(error);
    }
  }

  /** Recovers channels concurrently. Throws the first error after the recoveries in flight have finished. */
  async #recoverChannels(names: readonly [name: string, directory: string][]): Promise<Map<string, RecoveredChannel>> {
    const { ports: { clock, log }, options } = this.#context;
    const recovered = new Map<string, RecoveredChannel>();
    const failures: unknown[] = [];
    const pauses = new Pauses(clock);
    let next = 0;
    let told = clock.now();
    const work = async () => {
      while (next < names.length && failures.length === 0) {
        const [name, directory] = names[next++]!;
        try {
          recovered.set(name, this.#recoverOne(name, directory));
        } catch (error) {
          failures.push(error);
        }
        if (clock.now() - told >= PROGRESS_INTERVAL) {
          told = clock.now();
          log.notice(`Recovering channels: ${recovered.size} of ${names.length}`);
        }
        if (next % 64 === 0 || pauses.isDue) await pauses.pause();
      }
    };
    await Promise.all(Array.from({ length: Math.min(options.parallelRecovery, Math.max(1, names.length)) }, work));
    if (failures.length === 0) return recovered;
    for (const { messages } of this.#channels.values()) messages.release();
    for (const channel of this.#channels.values()) this.#active.delete(channel);
    this.#channels.clear();
    this.#context.openFiles.closeAll();
    throw failures[0];
  }

  #recoverOne(name: string, directory: string): RecoveredChannel {
    const { replay, texts, damages, losses, ...channel } = this.#guard(() =>
      recoverChannel(name, directory, (metadata) => this.#limits.of(name, metadata), this.#context)
    );
    this.#channels.set(name, channel);
    this.#active.add(channel);
    this.#damages.push(...damages);
    this.#losses.push(...losses);
    return { store: channel, subscriptions: replay.recovered(), highestSubscriptionId: replay.highestId, notes: texts };
  }

  /** Records on disk that the store is open. */
  #mark(): void {
    if (this.#marked) return;
    this.#marked = true;
    this.#guard(() => {
      const { ports: { files }, options } = this.#context;
      files.open(this.#path(OPEN_MARK), { mode: "empty" }).close();
      this.#inventory.remove();
      if (options.sync || options.replicated) files.syncDirectory(options.directory);
    });
  }

  init(info: ServerInfo, mayWait = false): void {
    this.#needLock();
    this.#guard(() => {
      const { ports: { files }, options: { sync }, openFiles } = this.#context;
      if (!files.exists(this.#clients.handle.path)) openFiles.create(this.#clients.handle.path, sync);
      try {
        if (mayWait) this.#record.write(info);
        else this.#essential(() => this.#record.write(info));
      } catch (error) {
        // A running server rewrites the record, so a shortage of descriptors must be recoverable like a full disk.
        throw isShortage(error) ? diskFailure(error) : error;
      }
    });
    this.#mark();
  }

  limitsOf(channel: string): ChannelLimits {
    return this.#limits.of(channel);
  }

  obstacleTo(channel: string): string | undefined {
    const isKnown = this.#channels.has(channel) || this.#removal.hasLeft(channel);
    return isKnown ? undefined : this.#directories.refusalOfChannel(channel);
  }

  createChannel(name: string): Awaitable<ChannelStore> {
    if (this.#channels.has(name)) throw new StoreFailed("refused", "already exists");
    const { maxChannels } = this.#limits;
    if (maxChannels > 0 && this.#channels.size >= maxChannels) throw new StoreFailed("refused", "too many channels");
    // A cluster node must store every channel that its leader has admitted.
    const refusal = this.#context.options.replicated ? undefined : this.obstacleTo(name);
    if (refusal !== undefined) throw new StoreFailed("refused", refusal);
    const directory = this.#directories.choose(name);
    const messages = new FileMessageLog(name, directory, this.limitsOf(name), this.#context);
    this.#context.missingMarkers += messages.missingMarkers;
    const subscriptions = new FileSubscriptionsLog(name, directory, this.#context);
    const metadata = new FileMetadataLog(directory, this.#context);
    const channel = { name, directory, messages, subscriptions, notes: metadata };
    // Registered first, so that concurrent creations count it against the channel limit.
    this.#channels.set(name, channel);
    this.#active.add(channel);
    const failed = (error: unknown) => {
      this.#channels.delete(name);
      this.#active.delete(channel);
      throw error;
    };
    try {
      const made = this.#context.writer.make(this.#make(channel));
      return isLater(made) ? this.#jobs.run(channel, () => made).then(() => channel, failed) : channel;
    } catch (error) {
      return failed(error);
    }
  }

  *#make({ name, directory, subscriptions }: ChannelFiles): WriteSteps {
    this.#removal.finish({ name, directory });
    const refusal = this.#directories.refusalAt(name, directory);
    if (refusal !== undefined) throw new StoreFailed("refused", refusal);
    yield* makeChannelFolder({ name, directory }, subscriptions.handle, this.#context);
  }

  async deleteChannel(name: string): Promise<void> {
    const channel = this.#channels.get(name);
    if (channel === undefined) throw new StoreFailed("refused", "not found");
    await this.#jobs.delete(channel, async () => {
      await this.#maintaining?.catch(() => {});
      await channel.messages.stopCompacting();
      await channel.messages.whenIdle();
      await channel.subscriptions.whenIdle();
      await channel.notes.whenIdle();
      channel.messages.release();
      channel.subscriptions.release();
      channel.notes.release();
      await this.#removal.remove(channel);
    });
    this.#channels.delete(name);
    this.#active.delete(channel);
  }

  persistDeletion(name: string): void {
    try {
      this.#removal.persist({ name, directory: this.#path(name) });
    } catch (error) {
      throw diskFailure(error);
    }
  }

  addClient(client: ClientInfo): void {
    this.#clients.add(client);
  }

  deleteClient(id: string): void {
    this.#clients.remove(id);
  }

  maintain(now: Millis): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    return this.#maintaining ??= this.#maintain(now).catch((error: unknown) => {
      if (!isRecoverable(error)) throw error;
      this.#context.ports.log.error(`Store "${this.#context.options.directory}": ${error.message}`);
    }).finally(() => this.#maintaining = undefined);
  }

  async #maintain(now: Millis): Promise<void> {
    this.#context.tick = this.#context.ports.clock.wall();
    this.#context.wal?.maintain(now);
    this.#context.blockPool.maintain();
    const pauses = new Pauses(this.#context.ports.clock);
    for (const channel of this.#active.take(now)) {
      if (pauses.isDue) await pauses.pause();
      if (this.#jobs.isDeleting(channel)) continue;
      const { messages, subscriptions, notes: metadata } = channel;
      if (this.#context.options.flushLag > 0) await this.#flushLagging(messages);
      while (!this.#jobs.isDeleting(channel) && messages.removeEvicted()) if (pauses.isDue) await pauses.pause();
      if (this.#jobs.isDeleting(channel)) continue;
      messages.maintain(now);
      const compacting = subscriptions.compactIfDue(now);
      if (isLater(compacting)) await compacting;
      metadata.compactIfDue();
    }
    this.#clients.compactIfDue(now);
    const { autoSync } = this.#context.options;
    this.#syncedAt ??= now;
    if (autoSync > 0 && now - this.#syncedAt >= autoSync) {
      this.#syncedAt = now;
      await this.#syncAll();
    }
    try {
      for (const _ of this.#context.openFiles.maintain(now)) if (pauses.isDue) await pauses.pause();
    } catch (error) {
      throw diskFailure(error);
    }
  }

  /** A full disk is reported to the next append. */
  async #flushLagging(messages: FileMessageLog): Promise<void> {
    try {
      await messages.flush();
    } catch (error) {
      if (!isRecoverable(error)) throw error;
    }
  }

  settle(): Promise<void> {
    return this.#syncAll();
  }

  /** Flushes and fsyncs all unsynced data. */
  async #syncAll(): Promise<void> {
    const failures: unknown[] = [];
    const channels = [...this.#channels.values()].values();
    const work = async () => {
      for (const channel of channels) {
        const { messages, subscriptions, notes: metadata } = channel;
        if (!messages.unsynced && !subscriptions.unsynced && !metadata.unsynced) continue;
        try {
          await this.#jobs.run(channel, () => this.#syncChannel(channel));
        } catch (error) {
          failures.push(error);
          if (!isRecoverable(error)) return;
        }
      }
    };
    await Promise.all(Array.from({ length: SYNCED_AT_ONCE }, work));
    for (const failure of failures) if (!isRecoverable(failure)) throw failure;
    await this.#context.writer.runBeside(this.#clients.syncSteps());
    await this.#context.writer.runBeside(this.#context.directories.syncSteps());
    if (failures.length > 0) throw failures[0];
  }

  async #syncChannel({ messages, subscriptions, notes: metadata }: ChannelFiles): Promise<void> {
    for (const log of [messages, subscriptions, metadata]) {
      if (!log.unsynced) continue;
      await log.flushNow();
      await this.#context.writer.runBeside(log.syncSteps());
    }
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    const failures: unknown[] = [];
    await this.#maintaining?.catch((error) => failures.push(error));
    for (const { messages } of this.#channels.values()) await messages.stopCompacting();
    try {
      if (this.#context.writer.failure === undefined) {
        await this.#syncAll().catch((error) => failures.push(error));
        await this.#context.wal?.close().catch((error) => failures.push(storeFailure(error)));
        for (const { messages } of this.#channels.values()) {
          try {
            messages.finish();
          } catch (error) {
            failures.push(diskFailure(error));
          }
        }
        // Writing the inventory needs file descriptors.
        this.#context.openFiles.closeAll();
        if (this.#marked && failures.length === 0) {
          this.#guard(() => this.#essential(() => this.#inventory.write(this.#clients.count, this.#channels.values())));
        }
      } else failures.push(this.#context.writer.failure);
    } catch (error) {
      failures.push(error);
    }
    for (const { messages, subscriptions, notes: metadata } of this.#channels.values()) {
      await messages.whenIdle();
      await subscriptions.whenIdle();
      await metadata.whenIdle();
      messages.release();
    }
    if (this.#context.writer.failure !== undefined) await this.#context.wal?.close();
    this.#context.openFiles.closeAll();
    await Promise.all(this.#context.scripts);
    if (this.#marked && failures.length === 0) this.#context.ports.files.remove(this.#path(OPEN_MARK));
    this.#lock?.release();
    this.#lock = undefined;
    if (failures.length > 0) throw failures[0];
  }

  /** Repeats a write that cannot be refused, until the reserve has released enough for it. */
  #essential(write: () => void): void {
    try {
      write();
    } catch (error) {
      if (!(error instanceof FileFailed) || this.reserve?.spend(error) !== true) throw error;
      this.#essential(write);
    }
  }

  /** Runs `act` and converts FileFailed to StoreFailed. */
  #guard<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      throw storeFailure(error);
    }
  }
}

/** Converts FileFailed to StoreFailed, and returns other errors unchanged. */
function storeFailure(error: unknown): unknown {
  if (!(error instanceof FileFailed)) return error;
  return new StoreFailed(error.code === "full" ? "full" : "io", error.message, { cause: error });
}

/** Whether the error is recoverable and leaves other channels unaffected. */
function isRecoverable(error: unknown): error is StoreFailed {
  return error instanceof StoreFailed && error.code === "full";
}
