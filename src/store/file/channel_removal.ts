/** Removes the directories of deleted channels with bounded concurrency, and tracks those that could not be removed. */
import { StoreFailed } from "../../ports/store.ts";
import { markDeleted, removeChannelFolder, removeFolderNow, whatStays } from "./channel_folder.ts";
import type { FileContext } from "./context.ts";
import { diskFailure, Slots } from "./disk/mod.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** The maximum number of concurrent removals. */
const REMOVALS_AT_ONCE = 8;

interface Folder {
  readonly name: string;
  readonly directory: string;
}

export class ChannelRemoval {
  readonly #context: FileContext;
  readonly #slots = new Slots(REMOVALS_AT_ONCE);
  /** Deleted channels whose directories could not be removed. */
  readonly #left = new Set<string>();

  constructor(context: FileContext) {
    this.#context = context;
  }

  /**
   * Rejects with StoreFailed `io`. After a recoverable error, {@link persist} completes the removal.
   */
  remove(channel: Folder): Promise<void> {
    return this.#slots.run(() => this.#remove(channel));
  }

  async #remove(channel: Folder): Promise<void> {
    const { ports: { files, log }, options, directories } = this.#context;
    const { name, directory } = channel;
    try {
      if (this.#mark(directory)) await files.syncDirectoryBeside(directory);
      const left = await removeChannelFolder(files, directory);
      if (left.length > 0) log.notice(whatStays(channel, left));
      // If the directory reappeared after a power loss, a cluster node would conclude that its Raft log lost the
      // channel.
      if (!options.sync && !options.replicated) return;
      await directories.changed(left.length > 0 ? directory : options.directory).sync();
    } catch (error) {
      const failure = diskFailure(error);
      if (!(failure instanceof StoreFailed) || failure.code !== "full") throw failure;
      this.#left.add(name);
      const what = `Folder "${directory}" of the deleted ${channelLabel(name)}`;
      log.error(`${what} cannot be removed yet: ${failure.message}`);
    }
  }

  /** A cluster node needs no mark, because its Raft log repeats the deletion. */
  #mark(directory: string): boolean {
    return !this.#context.options.replicated && markDeleted(this.#context.ports.files, directory);
  }

  /** Whether the directory of a deleted channel with this name still exists. */
  hasLeft(name: string): boolean {
    return this.#left.has(name);
  }

  /** Completes a failed removal durably. Throws FileFailed. */
  persist({ name, directory }: Folder): void {
    if (!this.#left.has(name)) return;
    const { ports: { files }, directories, options } = this.#context;
    this.#mark(directory);
    removeFolderNow(files, directory);
    directories.keep(files.exists(directory) ? directory : options.directory);
    this.#left.delete(name);
  }

  /** Completes a failed removal, so that the name can be reused. Throws FileFailed. */
  finish({ name, directory }: Folder): void {
    if (!this.#left.has(name)) return;
    this.#mark(directory);
    removeFolderNow(this.#context.ports.files, directory);
    this.#left.delete(name);
  }
}
