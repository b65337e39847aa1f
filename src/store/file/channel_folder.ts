/**
 * Which folders in the store's are channels', and what in them is the store's own. Others keep files there, too: in a home
 * folder, at the root of a volume, beside a channel's messages. Theirs are never removed.
 */
import { type DirectoryEntry, FileFailed, type Files } from "../../ports/files.ts";
import { type FileContext, join } from "./context.ts";
import type { FileHandle, WriteSteps } from "./disk/mod.ts";

/** Folders inside a channel's are nobody's messages. */
export const DAMAGED_FOLDER = "damaged";

const SUBSCRIPTIONS = "subs.dat";
const MESSAGES = /^msgs\..+\.dat$/;
/** `.new` is on its way to its place, `.bak` on its way to the archive, `.damaged` what was found where there is a new one now. */
const OWN_FILE = /^(subs\.dat|\.notes|\.first|\.gap|\.sparse|msgs\..+\.(dat|idx))(\.(new|bak|damaged))?$/;

/** File systems take no longer names; in bytes. */
const MAX_NAME_BYTES = 255;
/** So many of the files that are left in a folder are named. */
const MAX_NAMED = 3;

/**
 * The names of all channels, ascending. A folder without the store's files is none, and neither is one that cannot be looked
 * into, such as the `lost+found` of a volume: `unreadable` is told.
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

/** No channel's name begins with a dot, but a cluster's log may lie there. */
function mayBeChannel({ name, isDirectory }: DirectoryEntry): boolean {
  return isDirectory && !name.startsWith(".");
}

/** Whether a channel's subscriptions or messages are in a folder. Throws FileFailed. */
function holdsChannel(files: Files, directory: string): boolean {
  return files.exists(join(directory, SUBSCRIPTIONS)) ||
    files.list(directory).some(({ name, isFile }) => isFile && MESSAGES.test(name));
}

/** Why the folder of a new channel cannot be in its place, to follow on "cannot be stored: "; `undefined`: it can. */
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
 * The steps of making a channel's folder with its file of subscriptions, in a way that survives a power loss; where a cluster's log
 * keeps what is in the channel, not before that is settled.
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
 * Removes what is the store's of a channel's folder, and the folder if nothing else is in it. Answers what was left alone.
 * Where it is interrupted the channel is left without subscriptions and without its oldest messages, if at all; an index
 * goes before its messages, which would be missed otherwise. Rejects with FileFailed.
 */
export async function removeChannelFolder(files: Files, directory: string): Promise<string[]> {
  for (const path of ownFiles(files, directory)) await files.removeBeside(path);
  return removeEmptyFolders(files, directory);
}

/** As {@link removeChannelFolder}, and blocks. Throws FileFailed. */
export function removeFolderNow(files: Files, directory: string): void {
  for (const path of ownFiles(files, directory)) files.remove(path);
  removeEmptyFolders(files, directory);
}

/** In the order in which they go. */
function ownFiles(files: Files, directory: string): string[] {
  if (!files.exists(directory)) return [];
  const own = files.list(directory).filter(({ name, isFile }) => isFile && OWN_FILE.test(name)).map(({ name }) => name);
  const isData = (name: string) => name.includes(".dat") ? 1 : 0;
  own.sort((a, b) => sliceNumber(a) - sliceNumber(b) || isData(a) - isData(b));
  const paths = own.map((name) => join(directory, name));
  return directory.endsWith(`/${DAMAGED_FOLDER}`)
    ? paths
    : [...paths, ...ownFiles(files, join(directory, DAMAGED_FOLDER))];
}

/** Answers what is left. */
function removeEmptyFolders(files: Files, directory: string): string[] {
  const damaged = join(directory, DAMAGED_FOLDER);
  if (files.exists(damaged)) files.removeEmptyDirectory(damaged);
  return files.removeEmptyDirectory(directory) ? [] : files.list(directory).map(({ name }) => name);
}

/** 0 for what is no slice's. */
function sliceNumber(name: string): number {
  return Number(/^msgs\.(\d+)\./.exec(name)?.[1] ?? 0);
}

/** Why a name is no folder's. */
function nameProblem(name: string): string | undefined {
  if (name === "" || name === "." || name === ".." || name.includes("/") || name.includes("\0")) {
    return "no folder can have that name";
  }
  const { length } = new TextEncoder().encode(name);
  return length > MAX_NAME_BYTES ? `its name has ${length} bytes, a folder's at most ${MAX_NAME_BYTES}` : undefined;
}

/** Why a start is refused: later, messages would be. */
export function unwritable(path: string): string {
  return `folder ${
    JSON.stringify(path)
  } of a channel cannot be written to: let the user of this server do so, or move ` +
    `the folder away`;
}

/** What the operator hears of a folder that was passed over. */
export function unreadable(path: string): string {
  return `Folder ${
    JSON.stringify(path)
  } cannot be read, and is taken for none of this store's. If it is a channel's, stop ` +
    `this server and let its user read it`;
}

/** What the operator hears of a deleted channel's folder that still has `left` in it. */
export function whatStays(channel: { readonly name: string; readonly directory: string }, left: string[]): string {
  const named = left.slice(0, MAX_NAMED).map((each) => JSON.stringify(each)).join(", ");
  const more = left.length > MAX_NAMED ? ` and ${left.length - MAX_NAMED} more` : "";
  return `Folder ${JSON.stringify(channel.directory)} of the deleted channel ${
    JSON.stringify(channel.name)
  } stays: in it ` +
    `are files that are not this server's: ${named}${more}`;
}
