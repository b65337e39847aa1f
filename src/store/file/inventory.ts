/**
 * Records the store's contents at a clean shutdown, so that the next startup can detect missing files. Other servers do
 * not update it, so it is ignored if one of them has served clients since.
 *
 *     .inventory: 0 u32 version   4 one record, JSON
 */
import { type Loss, StoreFailed } from "../../ports/store.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { type FileContext, join } from "./context.ts";
import { encodeRecord, RecordScanner } from "./format/mod.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

const NAME = ".inventory";
const CLIENTS = "clients.dat";

/** A slice that existed at shutdown. */
export interface KnownSlice {
  readonly number: number;
  readonly first: Sequence;
  readonly last: Sequence;
  /** The size that counts against limits. */
  readonly bytes: number;
  /** The Unix time of its newest message. */
  readonly time: Millis;
}

export interface KnownChannel {
  readonly name: string;
  /** The name of its directory, if that is not the channel's. */
  readonly folder?: string;
  readonly slices: readonly KnownSlice[];
  readonly subscriptions: number;
}

interface StoredChannel {
  readonly name: string;
  readonly directory: string;
  readonly messages: { readonly contents: readonly KnownSlice[] };
  readonly subscriptions: { readonly count: number };
}

interface Contents {
  /** The size of `clients.dat`, which changes whenever any server serves clients. */
  readonly clientBytes: number;
  readonly clients: number;
  readonly channels: readonly KnownChannel[];
}

/**
 * A cluster node ignores the inventory, because its peers and its Raft log know more. It still writes one, for later
 * standalone use of the store.
 */
export class Inventory {
  readonly #context: FileContext;
  #known: Contents | undefined;
  #lacksClients = false;
  readonly #deleted = new Set<string>();

  constructor(context: FileContext) {
    this.#context = context;
  }

  /** Must be called before any file is created or changed. Throws FileFailed. */
  read(): void {
    const { ports: { files }, options: { directory, replicated, truncateUnexpectedEof }, unclean } = this.#context;
    // With `truncateUnexpectedEof` the operator accepts data loss, so none is reported.
    if (replicated || truncateUnexpectedEof) return;
    const clientBytes = this.#clientBytes();
    this.#lacksClients = clientBytes === undefined && files.exists(join(directory, "server.dat"));
    const known = unclean ? undefined : this.#readContents();
    if (clientBytes !== undefined && clientBytes !== known?.clientBytes) return;
    this.#known = known;
    this.#context.known = known && new Map(known.channels.map((channel) => [channel.name, channel]));
  }

  #clientBytes(): number | undefined {
    const { ports: { files }, options: { directory } } = this.#context;
    const path = join(directory, CLIENTS);
    if (!files.exists(path)) return undefined;
    const file = files.open(path, { mode: "read" });
    try {
      return file.size();
    } finally {
      file.close();
    }
  }

  /** Returns `undefined` if the inventory is missing or unusable. */
  #readContents(): Contents | undefined {
    const { ports: { files }, options: { directory }, checksum, openFiles } = this.#context;
    const path = join(directory, NAME);
    if (!files.exists(path)) return undefined;
    const handle = openFiles.handle(path);
    try {
      const { bytes, start, size } = wholeRecord(new RecordScanner(handle.file, false, checksum));
      return JSON.parse(new TextDecoder().decode(bytes.subarray(start, start + size)));
    } catch (error) {
      if (error instanceof StoreFailed || error instanceof SyntaxError) return undefined;
      throw error;
    } finally {
      handle.close();
    }
  }

  /** Reports a missing `clients.dat` and entirely missing channels. `found` has the recovered ones. Throws FileFailed. */
  findLosses(found: ReadonlyMap<string, unknown>): Loss[] {
    const { ports: { files }, options: { directory } } = this.#context;
    const losses: Loss[] = [];
    if (this.#lacksClients && this.#known?.clients !== 0) {
      const path = join(directory, CLIENTS);
      losses.push({
        problem: `there is no file "${path}" any more: clients that were connected have to connect again`,
      });
    }
    for (const { name, folder: folderName = name, slices, subscriptions } of this.#known?.channels ?? []) {
      const folder = join(directory, folderName);
      if (found.has(name) || this.#deleted.has(name)) continue;
      if (files.exists(folder) || (slices.length === 0 && subscriptions === 0)) continue;
      const [first] = slices;
      const messages = first === undefined ? "no messages" : `messages ${first.first} to ${slices.at(-1)!.last}`;
      const problem = `${channelLabel(name)} is missing, with ${messages} and ${subscriptionCount(subscriptions)}: ` +
        `there is no folder "${folder}" any more. Put it back while the server is stopped, unless it was removed on purpose`;
      losses.push({ problem });
    }
    return losses;
  }

  /** Must be called after the last write to the store. Throws FileFailed. */
  write(clients: number, all: Iterable<StoredChannel>): void {
    const { options: { directory, sync }, checksum, openFiles } = this.#context;
    const clientBytes = this.#clientBytes();
    if (clientBytes === undefined) return;
    const channels = Array.from(all, ({ name, directory: path, messages, subscriptions }) => {
      const folder = path.slice(path.lastIndexOf("/") + 1);
      return {
        name,
        ...folder === name ? {} : { folder },
        slices: messages.contents,
        subscriptions: subscriptions.count,
      };
    });
    const contents: Contents = { clientBytes, clients, channels };
    const record = encodeRecord(0, new TextEncoder().encode(JSON.stringify(contents)), checksum);
    openFiles.create(join(directory, NAME), sync, record);
  }

  /** Must precede the deletion of a channel that has not been recovered, which is no loss. Throws FileFailed. */
  forget(channel: string): void {
    const { ports: { files }, options: { directory } } = this.#context;
    this.#deleted.add(channel);
    if (!files.exists(join(directory, NAME))) return;
    this.remove();
    files.syncDirectory(directory);
  }

  /** Removes the inventory, which later writes would make stale. Throws FileFailed. */
  remove(): void {
    this.#context.ports.files.remove(join(this.#context.options.directory, NAME));
  }
}

/** Throws StoreFailed. */
function wholeRecord(scanner: RecordScanner): RecordScanner {
  if (scanner.next() !== "record") throw new StoreFailed("corrupt", "no whole record");
  return scanner;
}

/** Formats a subscription count for a log line. */
export function subscriptionCount(count: number): string {
  return count === 1 ? "1 subscription" : `${count} subscriptions`;
}
