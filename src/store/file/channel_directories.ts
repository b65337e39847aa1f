/** Finds the directory of each stored channel, and chooses that of a new one. See `folder_names.ts` for their names. */
import { FileFailed, type Files } from "../../ports/files.ts";
import { StoreFailed } from "../../ports/store.ts";
import { holdsChannel, listChannelFolders, readNameFile } from "./channel_folder.ts";
import { join } from "./context.ts";
import { diskFailure } from "./disk/mod.ts";
import { channelOfFolder, escapedFolder, isHashedFolder, mayStayUnescaped, refusalOfName } from "./folder_names.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** Characters that some file systems refuse or normalize, also on Linux and macOS (SMB shares, exFAT, HFS+). */
const UNPORTABLE = /[^ -~]|[\\:?*"<>|]| $/;

const NAME_IS_TAKEN = "something else than a folder has its name in the store's folder";
const NAME_IS_CONFUSED = "the file system takes its name for that of another channel";
const NOT_RECOVERED = "its folder holds messages that were not there, or could not be read, when the server started";

export class ChannelDirectories {
  readonly #files: Files;
  readonly #root: string;
  /** The file system has listed a name with composed characters unchanged. */
  #keepsComposedNames = false;

  constructor(files: Files, root: string) {
    this.#files = files;
    this.#root = root;
  }

  /**
   * Maps the stored channels to the paths of their directories. Throws FileFailed, or StoreFailed if a directory's
   * channel is unknown or a channel has two directories.
   */
  list(unreadable: (path: string, failure: FileFailed) => void): Map<string, string> {
    const found = new Map<string, string>();
    for (const folder of listChannelFolders(this.#files, this.#root, unreadable)) {
      const path = join(this.#root, folder);
      const channel = isHashedFolder(folder) ? this.#hashedChannel(folder) : channelOfFolder(folder);
      const other = found.get(channel);
      if (other !== undefined) {
        const problem = `${channelLabel(channel)} has two folders, "${other}" and "${path}"`;
        throw new StoreFailed("refused", `${problem}: move the one whose messages you do not need out of the store`);
      }
      found.set(channel, path);
    }
    return found;
  }

  #hashedChannel(folder: string): string {
    const directory = join(this.#root, folder);
    const { path, channel } = readNameFile(this.#files, directory);
    if (channel !== undefined && escapedFolder(channel) === folder) return channel;
    throw new StoreFailed(
      "corrupt",
      `file "${path}", which names the channel of its folder, is missing or corrupt: restore it from a backup, write ` +
        "the channel's name into it as a JSON string, or move the folder out of the store",
    );
  }

  /** Returns why a request for a new channel is refused, or `undefined`. */
  refusalOfChannel(channel: string): string | undefined {
    return refusalOf(channel, () => {
      const refusal = refusalOfName(channel);
      if (refusal !== undefined) return refusal;
      if (this.#plainEntry(channel)?.isDirectory === false) return NAME_IS_TAKEN;
      return this.#holdsMessages(channel) ? NOT_RECOVERED : undefined;
    });
  }

  /**
   * Returns why the channel cannot be created in the directory that was chosen for it, or `undefined`. Its name is
   * never the reason, so a cluster node stores whatever its leader has admitted.
   */
  refusalAt(channel: string, directory: string): string | undefined {
    return refusalOf(channel, () => {
      const isPlain = directory === join(this.#root, channel);
      if (isPlain && (!this.#files.exists(directory) || this.#files.list(directory).length === 0)) return undefined;
      if (this.#holdsMessages(channel)) return NOT_RECOVERED;
      // Another channel may have been created since the choice.
      return isPlain && this.#plainEntry(channel) === undefined ? NAME_IS_CONFUSED : undefined;
    });
  }

  /** Returns the path for a new channel. An empty directory may have been created there. Throws StoreFailed. */
  choose(channel: string): string {
    const escaped = join(this.#root, escapedFolder(channel));
    if (!mayStayUnescaped(channel) || !this.#isAccepted(channel) || this.#files.exists(escaped)) return escaped;
    try {
      return this.#takePlain(channel) ? join(this.#root, channel) : escaped;
    } catch (error) {
      throw diskFailure(error);
    }
  }

  #takePlain(channel: string): boolean {
    const path = join(this.#root, channel);
    // A path that exists without an entry of that name is another entry's: the file system ignores case or normalizes.
    if (this.#files.exists(path)) return this.#plainEntry(channel)?.isDirectory === true;
    if (!UNPORTABLE.test(channel)) return true;
    try {
      this.#files.makeDirectory(path);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      // Any other failure is not caused by the name, and is reported by the channel's creation.
      return error.code !== "other" && error.code !== "not-found";
    }
    // Listing takes time in proportion to the number of channels, so it is done only until the result is known.
    if (this.#keepsComposedNames || channel === channel.normalize("NFD")) return true;
    this.#keepsComposedNames = this.#plainEntry(channel) !== undefined;
    if (!this.#keepsComposedNames) this.#files.removeEmptyDirectory(path);
    return this.#keepsComposedNames;
  }

  #isAccepted(channel: string): boolean {
    return this.#files.acceptsName?.(channel) ?? true;
  }

  /** Returns the root's entry that has exactly the channel's name. */
  #plainEntry(channel: string): { readonly isDirectory: boolean } | undefined {
    const isThere = refusalOfName(channel) === undefined && this.#isAccepted(channel) &&
      this.#files.exists(join(this.#root, channel));
    return isThere ? this.#files.list(this.#root).find(({ name }) => name === channel) : undefined;
  }

  #holdsMessages(channel: string): boolean {
    const escaped = join(this.#root, escapedFolder(channel));
    if (this.#files.exists(escaped) && holdsChannel(this.#files, escaped)) return true;
    return this.#plainEntry(channel)?.isDirectory === true && holdsChannel(this.#files, join(this.#root, channel));
  }
}

/** A directory that cannot be read is a problem too. */
function refusalOf(channel: string, findProblem: () => string | undefined): string | undefined {
  let problem: string | undefined;
  try {
    problem = findProblem();
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
    problem = error.message;
  }
  return problem === undefined ? undefined : `${channelLabel(channel)} cannot be stored: ${problem}`;
}
