/**
 * Decides which directories in the store are channels, and which files in them belong to the store. Foreign files may
 * be present (in a home directory, at the root of a volume, next to a channel's messages) and are never removed.
 */
import { type DirectoryEntry, FileFailed, type Files } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { type FileContext, join } from "./context.ts";
import type { FileHandle, WriteSteps } from "./disk/mod.ts";
import { escapedFolder, isHashedFolder } from "./folder_names.ts";

/** The subdirectory of a channel that corrupt files are moved to. Recovery does not read it. */
export const QUARANTINE_FOLDER = "damaged";

const SUBSCRIPTIONS = "subs.dat";
/** A deletion begins by giving `subs.dat` this name, and removes this file last. */
const DELETED = ".deleted";
/** Holds the channel's name if the name of its directory is a hash. */
const NAME_FILE = ".name";
const MESSAGES = /^msgs\..+\.dat$/;
/** Suffixes: `.new` is a temporary file, `.bak` awaits the archive script, `.damaged` is a replaced corrupt file. */
const OWN_FILE = /^(subs\.dat|\.notes|\.first|\.gap|\.sparse|msgs\..+\.(dat|idx))(\.(new|bak|damaged))?$/;

/** A log line names at most this many leftover files. */
const MAX_NAMED = 3;

/**
 * Returns the names of all channel directories, sorted. Skips directories without store files, and directories that cannot be read
 * (such as a volume's `lost+found`), which are reported to `unreadable`.
 */
export function listChannelFolders(
  files: Files,
  root: string,
  unreadable: (path: string, failure: FileFailed) => void,
): string[] {
  return files.list(root).filter((entry) => mayBeChannel(entry)).map(({ name }) => name).filter((name) => {
    const path = join(root, name);
    try {
      return holdsChannel(files, path);
    } catch (error) {
      if (!(error instanceof FileFailed && error.code === "denied")) throw error;
      unreadable(path, error);
      return false;
    }
  });
}

/** Channel names never begin with a dot, but the directory of the Raft log may. */
function mayBeChannel({ name, isDirectory }: DirectoryEntry): boolean {
  return isDirectory && !name.startsWith(".");
}

/** Whether the directory contains a subscription or message file. Throws FileFailed. */
export function holdsChannel(files: Files, directory: string): boolean {
  return files.exists(join(directory, SUBSCRIPTIONS)) ||
    files.list(directory).some(({ name, isFile }) => isFile && MESSAGES.test(name));
}

/** Durably records the channel's name in its directory, if the directory's escaped name is a hash. Throws FileFailed. */
export function writeNameFile(files: Files, directory: string, channel: string): void {
  if (!isHashedFolder(escapedFolder(channel))) return;
  const text = new TextEncoder().encode(`${JSON.stringify(channel)}\n`);
  replaceFile(files, join(directory, NAME_FILE), (file) => file.writeAt(text, 0));
}

/** `channel` is `undefined` if the file is missing or holds no JSON string. Throws FileFailed. */
export function readNameFile(files: Files, directory: string): { path: string; channel: string | undefined } {
  const path = join(directory, NAME_FILE);
  if (!files.exists(path)) return { path, channel: undefined };
  const file = files.open(path, { mode: "read" });
  try {
    const bytes = new Uint8Array(file.size());
    file.readAt(bytes, 0);
    const channel: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return { path, channel: typeof channel === "string" ? channel : undefined };
  } catch (error) {
    if (error instanceof SyntaxError) return { path, channel: undefined };
    throw error;
  } finally {
    file.close();
  }
}

/**
 * Creates a channel's directory and its `subs.dat` durably. With a flush lag the Raft log covers the channel, so the
 * fsyncs are deferred until the store's next `settle`.
 */
export function* makeChannelFolder(
  { name, directory }: { readonly name: string; readonly directory: string },
  subscriptions: FileHandle,
  { ports: { files }, options, directories }: FileContext,
): WriteSteps {
  const isLagging = options.flushLag > 0;
  let isMade = false;
  try {
    files.makeDirectory(directory);
    if (hasNameFile(directory)) writeNameFile(files, directory, name);
    subscriptions.begin();
    if (!isLagging) yield [subscriptions];
    subscriptions.finish();
    isMade = true;
  } finally {
    if (!isMade) {
      subscriptions.discard();
      removeNameFile(files, directory);
      files.removeEmptyDirectory(directory);
    }
  }
  const changed = [directories.changed(directory), directories.changed(options.directory)];
  if (!isLagging) yield changed;
}

/**
 * Begins the deletion of a channel in one step. Once the directory is fsynced, {@link finishDeletions} completes the
 * deletion after a crash. Returns whether the directory is marked. Throws FileFailed.
 */
export function markDeleted(files: Files, directory: string): boolean {
  const [subscriptions, mark] = [join(directory, SUBSCRIPTIONS), join(directory, DELETED)];
  if (!files.exists(subscriptions)) return files.exists(mark);
  files.rename(subscriptions, mark);
  return true;
}

/** Completes the deletions that a crash has interrupted. Throws FileFailed. */
export function finishDeletions(files: Files, root: string): void {
  for (const { name } of files.list(root).filter(mayBeChannel)) {
    const directory = join(root, name);
    try {
      if (!files.exists(join(directory, DELETED))) continue;
    } catch (error) {
      // Listing the channels reports the directory.
      if (error instanceof FileFailed && error.code === "denied") continue;
      throw error;
    }
    // A server that does not know the mark has used the channel since.
    if (files.exists(join(directory, SUBSCRIPTIONS))) files.remove(join(directory, DELETED));
    else removeFolderNow(files, directory);
  }
}

/**
 * Removes the store's files from a channel's directory, then the directory if it is empty. Returns the names that
 * remain. Without {@link markDeleted}, an interruption leaves the channel without its subscriptions and its oldest
 * messages. Each index is removed before its data file, because recovery reports an orphaned index as data loss. Rejects
 * with FileFailed.
 */
export async function removeChannelFolder(files: Files, directory: string): Promise<string[]> {
  for (const path of ownFiles(files, directory)) await files.removeBeside(path);
  if (files.exists(join(directory, DELETED))) {
    await files.syncDirectoryBeside(directory);
    await files.removeBeside(join(directory, DELETED));
  }
  return removeEmptyFolders(files, directory);
}

/** The blocking form of {@link removeChannelFolder}. Throws FileFailed. */
export function removeFolderNow(files: Files, directory: string): void {
  const isMarked = files.exists(join(directory, DELETED));
  // The mark must be durable before the first removal, and outlast the last.
  if (isMarked) files.syncDirectory(directory);
  for (const path of ownFiles(files, directory)) files.remove(path);
  if (isMarked) {
    files.syncDirectory(directory);
    files.remove(join(directory, DELETED));
  }
  removeEmptyFolders(files, directory);
}

/** Returns the store's files in removal order. */
function ownFiles(files: Files, directory: string): string[] {
  if (!files.exists(directory)) return [];
  const own = files.list(directory).filter(({ name, isFile }) => isFile && OWN_FILE.test(name)).map(({ name }) => name);
  const isData = (name: string) => name.includes(".dat") ? 1 : 0;
  own.sort((a, b) => sliceNumber(a) - sliceNumber(b) || isData(a) - isData(b));
  const paths = own.map((name) => join(directory, name));
  return directory.endsWith(`/${QUARANTINE_FOLDER}`)
    ? paths
    : [...paths, ...ownFiles(files, join(directory, QUARANTINE_FOLDER))];
}

/** Returns the names that remain in the directory. */
function removeEmptyFolders(files: Files, directory: string): string[] {
  const quarantine = join(directory, QUARANTINE_FOLDER);
  if (files.exists(quarantine)) files.removeEmptyDirectory(quarantine);
  removeNameFile(files, directory);
  return files.removeEmptyDirectory(directory) ? [] : files.list(directory).map(({ name }) => name);
}

function hasNameFile(directory: string): boolean {
  return isHashedFolder(directory.slice(directory.lastIndexOf("/") + 1));
}

/** The other removals are made durable first, because a channel's files must not outlast its name. */
function removeNameFile(files: Files, directory: string): void {
  if (!hasNameFile(directory) || !files.exists(directory)) return;
  files.syncDirectory(directory);
  for (const name of [NAME_FILE, `${NAME_FILE}.new`]) files.remove(join(directory, name));
}

/** Returns 0 for a file that belongs to no slice. */
function sliceNumber(name: string): number {
  return Number(/^msgs\.(\d+)\./.exec(name)?.[1] ?? 0);
}

/** The startup error for a read-only channel directory. Starting anyway would only make publishes fail later. */
export function unwritable(path: string): string {
  return `folder ${
    JSON.stringify(path)
  } of a channel cannot be written to: let the user of this server do so, or move ` +
    `the folder away`;
}

/** The warning for a directory that was skipped because it cannot be read. */
export function unreadable(path: string): string {
  return `Folder ${
    JSON.stringify(path)
  } cannot be read, and is taken for none of this store's. If it is a channel's, stop ` +
    `this server and let its user read it`;
}

/** The log line for a deleted channel whose directory still contains the foreign files `left`. */
export function whatStays(channel: { readonly name: string; readonly directory: string }, left: string[]): string {
  const named = left.slice(0, MAX_NAMED).map((each) => JSON.stringify(each)).join(", ");
  const more = left.length > MAX_NAMED ? ` and ${left.length - MAX_NAMED} more` : "";
  return `Folder ${JSON.stringify(channel.directory)} of the deleted channel ${
    JSON.stringify(channel.name)
  } stays: in it ` +
    `are files that are not this server's: ${named}${more}`;
}
