/**
 * Decides which directories in the store are channels, and which files in them belong to the store. Foreign files may
 * be present (in a home directory, at the root of a volume, next to a channel's messages) and are never removed.
 */
import { type DirectoryEntry, FileFailed, type Files } from "../../ports/files.ts";
import { type FileContext, join } from "./context.ts";
import type { FileHandle, WriteSteps } from "./disk/mod.ts";

/** The subdirectory of a channel that corrupt files are moved to. Recovery does not read it. */
export const QUARANTINE_FOLDER = "damaged";

const SUBSCRIPTIONS = "subs.dat";
const MESSAGES = /^msgs\..+\.dat$/;
/** Suffixes: `.new` is a temporary file, `.bak` awaits the archive script, `.damaged` is a replaced corrupt file. */
const OWN_FILE = /^(subs\.dat|\.notes|\.first|\.gap|\.sparse|msgs\..+\.(dat|idx))(\.(new|bak|damaged))?$/;

/** The file name limit of common file systems. */
const MAX_NAME_BYTES = 255;
/** A log line names at most this many leftover files. */
const MAX_NAMED = 3;

/**
 * Returns the names of all channels, sorted. Skips directories without store files, and directories that cannot be read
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
function holdsChannel(files: Files, directory: string): boolean {
  return files.exists(join(directory, SUBSCRIPTIONS)) ||
    files.list(directory).some(({ name, isFile }) => isFile && MESSAGES.test(name));
}

/** Returns why the channel's directory cannot be created (the text after "cannot be stored: "), or `undefined`. */
export function folderObstacle(files: Files, root: string, name: string): string | undefined {
  const problem = nameProblem(name);
  if (problem !== undefined) return problem;
  const path = join(root, name);
  if (!files.exists(path)) return undefined;
  try {
    const entry = files.list(root).find((each) => each.name === name);
    if (entry?.isDirectory !== true) return "something else than a folder has its name in the store's folder";
    if (!holdsChannel(files, path)) return undefined;
    return "its folder holds messages that were not there, or could not be read, when the server started";
  } catch (error) {
    if (error instanceof FileFailed) return error.message;
    throw error;
  }
}

/**
 * Creates a channel's directory and its `subs.dat` durably. With a flush lag the Raft log covers the channel, so the
 * fsyncs are deferred until the store's next `settle`.
 */
export function* makeChannelFolder(
  directory: string,
  subscriptions: FileHandle,
  { ports: { files }, options, directories }: FileContext,
): WriteSteps {
  const isLagging = options.flushLag > 0;
  let isMade = false;
  try {
    files.makeDirectory(directory);
    subscriptions.begin();
    if (!isLagging) yield [subscriptions];
    subscriptions.finish();
    isMade = true;
  } finally {
    if (!isMade) {
      subscriptions.discard();
      files.removeEmptyDirectory(directory);
    }
  }
  const changed = [directories.changed(directory), directories.changed(options.directory)];
  if (!isLagging) yield changed;
}

/**
 * Removes the store's files from a channel's directory, then the directory if it is empty. Returns the names that
 * remain. An interruption leaves the channel without its subscriptions and its oldest messages. Each index is removed
 * before its data file, because recovery reports an orphaned index as data loss. Rejects with FileFailed.
 */
export async function removeChannelFolder(files: Files, directory: string): Promise<string[]> {
  for (const path of ownFiles(files, directory)) await files.removeBeside(path);
  return removeEmptyFolders(files, directory);
}

/** The blocking form of {@link removeChannelFolder}. Throws FileFailed. */
export function removeFolderNow(files: Files, directory: string): void {
  for (const path of ownFiles(files, directory)) files.remove(path);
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
  return files.removeEmptyDirectory(directory) ? [] : files.list(directory).map(({ name }) => name);
}

/** Returns 0 for a file that belongs to no slice. */
function sliceNumber(name: string): number {
  return Number(/^msgs\.(\d+)\./.exec(name)?.[1] ?? 0);
}

/** Returns why `name` is not a valid directory name, or `undefined`. */
function nameProblem(name: string): string | undefined {
  if (name === "" || name === "." || name === ".." || name.includes("/") || name.includes("\0")) {
    return "no folder can have that name";
  }
  const { length } = new TextEncoder().encode(name);
  return length > MAX_NAME_BYTES ? `its name has ${length} bytes, a folder's at most ${MAX_NAME_BYTES}` : undefined;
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
