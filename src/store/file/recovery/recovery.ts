/** Recovers the clients and channels of a store directory after a shutdown or crash. */
import type { Files } from "../../../ports/files.ts";
import { type ChannelLimits, type Corruption, type Loss, StoreFailed } from "../../../ports/store.ts";
import { type BadSlice, channelCorruption } from "./channel_corruption.ts";
import {
  ClientReplay,
  type ClientsLog,
  FileMetadataLog,
  FileSubscriptionsLog,
  replayMetadata,
  SubscriptionReplay,
} from "../records/mod.ts";
import { unwritable } from "../channel_folder.ts";
import { type FileContext, join } from "../context.ts";
import { FileMessageLog, Slice } from "../messages/mod.ts";
import type { FileHandle } from "../disk/mod.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { subscriptionCount } from "../inventory.ts";
import { removeUnfinished } from "../temporary_files.ts";
import { CorruptRecords } from "./corrupt_records.ts";
import { findMissing, missingLoss } from "./missing_slices.ts";
import { replayRecords, Unreadable } from "./record_recovery.ts";
import { corruptionText, RecoveryFailed, recoveryFailure } from "./recovery_failure.ts";
import { recoverSlice } from "./slice_recovery.ts";
import { channelLabel, channelTitle } from "../../../protocol/channel_labels.ts";

/** A channel as it was recovered. */
export interface ChannelFiles {
  readonly name: string;
  readonly directory: string;
  readonly messages: FileMessageLog;
  readonly subscriptions: FileSubscriptionsLog;
  readonly notes: FileMetadataLog;
}

const CLIENTS_REMEDY = "Move this file away, and the server starts without it: its clients have to connect again";
const SUBSCRIPTIONS_REMEDY =
  "Restore this file from a backup, or move it away: the channel's durable subscriptions then start over";
const METADATA_REMEDY =
  "Restore this file from a backup, or move it away: the channel's stream and consumers have to be created again then";
const MESSAGES_REMEDY = "Restore this file from a backup";

/** Makes `clients.dat` if it is missing and checks its version. Throws StoreFailed. */
export function openClients(clients: ClientsLog, context: FileContext): void {
  openOrCreate(clients.handle, context, 'unable to recover client file "clients.dat"', CLIENTS_REMEDY);
}

/** Reads `clients.dat` and adds any corruption to `losses`. Throws StoreFailed. */
export function recoverClients(clients: ClientsLog, context: FileContext, losses: Loss[]): ClientReplay {
  const replay = new ClientReplay();
  const corruption = new CorruptRecords(clients.handle, context);
  try {
    const end = replayRecords(
      clients.handle.file,
      true,
      context,
      (type, bytes, start, end) => replay.apply(type, bytes, start, end),
      corruption.passOver,
    );
    clients.adopt(replay, end);
    losses.push(...corruption.repair(() => clients.compact(), "a client may have to connect again"));
    return replay;
  } catch (error) {
    throw recoveryFailure(`unable to recover client file "${clients.handle.path}"`, error, CLIENTS_REMEDY);
  }
}

/**
 * Opens a file, creating it if it is missing. Throws StoreFailed. See {@link recoveryFailure} for `prefix` and
 * `remedy`, and {@link remakeUnsynced} for `lags`.
 */
export function openOrCreate(
  handle: FileHandle,
  context: FileContext,
  prefix: string,
  remedy: string,
  lags = false,
): void {
  try {
    if (!context.ports.files.exists(handle.path)) context.openFiles.create(handle.path, context.options.sync);
    else remakeUnsynced(handle.path, context, lags);
    void handle.file;
  } catch (error) {
    throw recoveryFailure(prefix, error, remedy);
  }
}

/**
 * Recreates a file whose header is empty or zeroed, as a power loss leaves a new file that was never fsynced. `lags`:
 * the file's fsync is deferred even with syncing enabled, because the Raft log covers it. Throws FileFailed.
 */
function remakeUnsynced(path: string, context: FileContext, lags = false): void {
  const { unclean, options, ports: { files, log }, openFiles } = context;
  if (!unclean || (options.sync && !lags) || !isBlank(files, path)) return;
  if (!options.sync) {
    log.warn(`File "${path}" is blank: without -file_sync it was not on the disk yet when the last run ended`);
  }
  openFiles.create(path, options.sync);
}

function isBlank(files: Files, path: string): boolean {
  const file = files.open(path, { mode: "read" });
  try {
    const version = new Uint8Array(VERSION_SIZE);
    file.readAt(version, 0);
    return version.every((byte) => byte === 0);
  } finally {
    file.close();
  }
}

interface RecoveredContent {
  readonly replay: SubscriptionReplay;
  readonly texts: ReadonlyMap<string, string>;
  readonly damages: readonly Corruption[];
  readonly losses: readonly Loss[];
}

/** Reads a channel's directory. Throws StoreFailed; then everything of this channel is closed. */
export function recoverChannel(
  name: string,
  directory: string,
  limitsWith: (metadata: ReadonlyMap<string, string>) => ChannelLimits,
  context: FileContext,
): ChannelFiles & RecoveredContent {
  if (!context.ports.files.isWritable(directory)) throw new StoreFailed("io", unwritable(directory));
  const subscriptions = new FileSubscriptionsLog(name, directory, context);
  const metadata = new FileMetadataLog(directory, context);
  const slices: Slice[] = [];
  const losses: Loss[] = [];
  // The last run may have ended between renaming a file and syncing its folder.
  if (context.unclean) context.directories.changed(directory);
  try {
    // The metadata records come first, because they can set the channel's limits.
    const texts = recoverMetadata(metadata, name, context, losses);
    const limits = limitsWith(texts);
    const messages = new FileMessageLog(name, directory, limits, context);
    const corruption = recoverMessages(messages, slices, limits, context, losses);
    const damages = corruption === undefined ? [] : [corruption];
    const replay = recoverTolerantly(
      damages,
      subscriptions.handle,
      context,
      () => recoverSubscriptions(subscriptions, context, losses),
    );
    const files = { name, directory, messages, subscriptions, notes: metadata };
    return { ...files, replay: replay ?? new SubscriptionReplay(), texts, damages, losses };
  } finally {
    for (const slice of slices) slice.close();
    subscriptions.handle.close();
    metadata.handle.close();
  }
}

/**
 * Recovers a file that a cluster node does not need. If it is corrupt there, adds it to `damages` and returns
 * `undefined`; `setAside` then recreates the file.
 */
export function recoverTolerantly<T>(
  damages: Corruption[],
  handle: FileHandle,
  { options: { replicated, sync }, openFiles }: FileContext,
  recover: () => T,
): T | undefined {
  try {
    return recover();
  } catch (error) {
    if (!replicated || !(error instanceof StoreFailed) || error.code !== "corrupt") throw error;
    damages.push({
      text: corruptionText(error),
      refusal: error,
      harmless: true,
      setAside() {
        handle.close();
        openFiles.create(handle.path, sync);
        return `file "${handle.path}" was rebuilt: a node of a cluster keeps nothing in it`;
      },
    });
    return undefined;
  }
}

/**
 * Throws StoreFailed for an unusable slice; a cluster node returns it as `Corruption` instead. Individual corrupt messages
 * are added to `losses`.
 */
function recoverMessages(
  messages: FileMessageLog,
  slices: Slice[],
  limits: ChannelLimits,
  context: FileContext,
  losses: Loss[],
): Corruption | undefined {
  const { files } = context.ports;
  const { replicated } = context.options;
  const bad: BadSlice[] = [];
  const folder = messages.directory.slice(messages.directory.lastIndexOf("/") + 1);
  const refused = (error: unknown) =>
    recoveryFailure(
      `unable to recover message store for [${messages.channel}](file: "${join(folder, current)}")`,
      error,
      MESSAGES_REMEDY,
    );
  const names = new Set<string>();
  let current = "";
  try {
    for (const { name, isFile } of files.list(messages.directory)) if (isFile) names.add(name);
    messages.firstMarker.found(names);
    messages.sparseMark.found(names);
    removeUnfinished(files, messages.directory, names);
    const data = [...names].filter((name) => name.startsWith("msgs.") && name.endsWith(".dat"));
    const newest = Math.max(...data.map((name) => parseInt(name.slice("msgs.".length))));
    const recoverOne = (slice: Slice) => {
      slices.push(slice);
      remakeUnsynced(slice.data.path, context);
      void slice.data.file;
      const hadIndex = names.has(`msgs.${slice.number}.idx`) && isIndex(slice.index, context);
      if (!hadIndex) context.openFiles.create(slice.index.path, context.options.sync);
      for (const { sequence, problem } of recoverSlice(slice, hadIndex, slice.number === newest, context)) {
        const { channel } = messages;
        losses.push({ problem: `cannot be read: ${problem}`, messages: { channel, from: sequence, to: sequence } });
      }
      slice.close();
    };
    for (const name of data) {
      current = name;
      let number = Infinity;
      try {
        number = sliceNumber(messages.directory, name);
        recoverOne(new Slice(number, messages.directory, context));
      } catch (error) {
        const refusal = refused(error);
        if (!replicated || refusal.code !== "corrupt") throw error;
        bad.push({ number, refusal });
      }
    }
    const sound = slices.filter(({ number, records }) => records > 0 && bad.every((each) => each.number !== number));
    sound.sort((a, b) => a.number - b.number);
    const kept = messages.sparseMark.isSet ? finishCompaction(sound, context) : sound;
    const found = ascending(kept, messages.channel, context);
    if (replicated) return channelCorruption(messages, found, bad, context);
    const missing = findMissing(messages, found, names, limits, context);
    losses.push(...missing.map((part) => missingLoss(messages, part)));
    messages.adopt(found, missing);
    return undefined;
  } catch (error) {
    throw refused(error);
  }
}

/** Whether the index has a valid header. If not, it is rebuilt from the data file, like a missing one. */
function isIndex(index: FileHandle, { ports: { log } }: FileContext): boolean {
  try {
    void index.file;
    return true;
  } catch (error) {
    if (!(error instanceof StoreFailed)) throw error;
    log.warn(`Index "${index.path}" is unusable and rebuilt from its messages: ${error.message}`);
    return false;
  }
}

/** Throws Unreadable for a name without a number. */
function sliceNumber(directory: string, name: string): number {
  const middle = name.slice("msgs.".length, -".dat".length);
  if (/^\d{1,15}$/.test(middle)) return Number(middle);
  const remedy = "Move this file out of the channel's folder if it is not the server's";
  throw new Unreadable(
    `message log has an invalid name: ${name}`,
    { cause: `file "${join(directory, name)}"` },
    remedy,
  );
}

/** Removes the slices that an interrupted compaction had already replaced with a later one. */
function finishCompaction(
  slices: readonly Slice[],
  { ports: { files } }: FileContext,
): Slice[] {
  const kept: Slice[] = [];
  for (const slice of slices) {
    while (kept.length > 0 && kept.at(-1)!.last >= slice.first && kept.at(-1)!.last < slice.last) {
      const { index, data } = kept.pop()!;
      files.remove(index.path);
      files.remove(data.path);
    }
    kept.push(slice);
  }
  return kept;
}

/** Drops, and logs, each slice whose sequences overlap those of the previous slice. */
function ascending(slices: Slice[], channel: string, context: FileContext): Slice[] {
  const kept: Slice[] = [];
  for (const slice of slices) {
    const before = kept.at(-1);
    if (before !== undefined && slice.first <= before.last) {
      context.ports.log.error(
        `${
          channelTitle(channel, channel)
        }: file "${slice.data.path}" holds messages ${slice.first} to ${slice.last}, which ` +
          `"${before.data.path}" has as well; it is not used`,
      );
    } else kept.push(slice);
  }
  return kept;
}

/** Reports a missing `subs.dat`, which every channel has from its creation. */
function missingSubscriptions({ channel, handle: { path } }: FileSubscriptionsLog, context: FileContext): Loss[] {
  const { ports: { files }, options: { replicated, truncateUnexpectedEof }, known, unclean } = context;
  const count = known?.get(channel)?.subscriptions;
  // The channel may have been about to be deleted when the last run was killed.
  if (replicated || truncateUnexpectedEof || unclean || count === 0 || files.exists(path)) return [];
  const lost = count === undefined ? "its durable subscriptions, if there are any," : subscriptionCount(count);
  const problem = `${channelLabel(channel)}: there is no file "${path}" any more: ${lost} cannot go on. Put it back ` +
    "while the server is stopped, before their clients come";
  return [{ problem }];
}

function recoverSubscriptions(
  subscriptions: FileSubscriptionsLog,
  context: FileContext,
  losses: Loss[],
): SubscriptionReplay {
  const replay = new SubscriptionReplay();
  const corruption = new CorruptRecords(subscriptions.handle, context);
  const prefix = `unable to recover subscription store for [${subscriptions.channel}]`;
  losses.push(...missingSubscriptions(subscriptions, context));
  openOrCreate(subscriptions.handle, context, prefix, SUBSCRIPTIONS_REMEDY, context.options.flushLag > 0);
  try {
    const end = replayRecords(
      subscriptions.handle.file,
      true,
      context,
      (type, bytes, start, end) => replay.apply(type, bytes, start, end),
      corruption.passOver,
    );
    subscriptions.adopt(replay, end);
    const effect = "a durable subscription may be gone, or get messages again";
    losses.push(...corruption.repair(() => subscriptions.rewrite(replay), effect));
    return replay;
  } catch (error) {
    throw recoveryFailure(prefix, error, SUBSCRIPTIONS_REMEDY);
  }
}

/** Reads a channel's metadata records. A cluster node has its streams' in the Raft log, and starts without a corrupt file. */
function recoverMetadata(
  metadata: FileMetadataLog,
  channel: string,
  context: FileContext,
  losses: Loss[],
): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  if (!context.ports.files.exists(metadata.handle.path)) return texts;
  const corruption = new CorruptRecords(metadata.handle, context);
  const prefix = `unable to recover metadata for [${channel}]`;
  try {
    openOrCreate(metadata.handle, context, prefix, METADATA_REMEDY);
    const take = replayMetadata.bind(undefined, texts);
    metadata.adopt(texts, replayRecords(metadata.handle.file, true, context, take, corruption.passOver));
    losses.push(...corruption.repair(() => metadata.rewrite(), "a stream or a consumer may be gone"));
    return texts;
  } catch (error) {
    const failure = error instanceof RecoveryFailed ? error : recoveryFailure(prefix, error, METADATA_REMEDY);
    if (context.options.replicated && failure.code === "corrupt") return new Map();
    throw failure;
  }
}
