/** Runs the compactions of one message log, and keeps them consistent with what else happens to the log meanwhile. */
import { FileFailed } from "../../../ports/files.ts";
import { type CompactionRequest, StoreFailed } from "../../../ports/store.ts";
import type { Awaitable, Sequence } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import { Compaction, install } from "./compaction.ts";
import type { FirstMarker } from "./first_marker.ts";
import type { HeldMessages } from "./held_messages.ts";
import type { ReadCache } from "./read_cache.ts";
import type { Slice } from "./slice.ts";
import type { SparseMark } from "./sparse_mark.ts";
import type { Tail } from "./tail.ts";
import { channelTitle } from "../../../protocol/channel_labels.ts";

export interface CompactorDependencies {
  readonly channel: string;
  readonly context: FileContext;
  readonly held: HeldMessages;
  readonly tail: Tail;
  readonly cache: ReadCache;
  readonly firstMarker: FirstMarker;
  readonly sparseMark: SparseMark;
  flush(): Awaitable<void>;
  /** Overwrites a message's content in its slice. */
  erase(sequence: Sequence): void;
}

export class LogCompactor {
  /** Slices up to this number take no more messages. */
  closedUpTo = 0;
  readonly #log: CompactorDependencies;
  #running: Promise<boolean> | undefined;
  #isAborted = false;
  /** The failure that was logged last. */
  #failure = "";
  /** Messages erased during the compaction, which may have copied them before. */
  #erased: Sequence[] = [];

  constructor(deps: CompactorDependencies) {
    this.#log = deps;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Resolves to `false` for lack of space, or after a failure, which is logged. The slices stay as they are then. */
  compact(request: CompactionRequest): Promise<boolean> {
    return this.#running ??= this.#compact(request).catch((error: unknown) => {
      if (!(error instanceof FileFailed || error instanceof StoreFailed)) throw error;
      const { channel, context } = this.#log;
      context.reserve.spend(error);
      if (!this.#isAborted && this.#failure !== error.message) {
        this.#failure = error.message;
        context.ports.log.error(`${channelTitle(channel, channel)}: compaction failed: ${error.message}`);
      }
      return false;
    }).finally(() => {
      this.#running = undefined;
      this.#erased = [];
    });
  }

  async #compact(request: CompactionRequest): Promise<boolean> {
    const { held, context } = this.#log;
    this.#isAborted = false;
    this.closedUpTo = held.slices.at(-1)?.number ?? 0;
    await this.#log.flush();
    // An archive script is owed the evicted messages of the first slice.
    const isArchived = context.options.sliceArchiveScript !== "";
    const slices = held.slices.filter(({ number, dirty, first }) =>
      number <= this.closedUpTo && !dirty && !(isArchived && first < held.first)
    );
    const compacted = {
      get first() {
        return held.first;
      },
      holds: (slice: Slice) => !this.#isAborted && held.slices.includes(slice),
      replace: (old: readonly Slice[], merged: Slice) => this.#replace(old, merged),
    };
    return await new Compaction(compacted, request, context).run(slices);
  }

  #replace(old: readonly Slice[], merged: Slice): void {
    const { held, tail, cache, firstMarker, sparseMark, context } = this.#log;
    const { files } = context.ports;
    sparseMark.set();
    // An evicted message has lost its content, so it must not return when a restart applies wider limits.
    if (merged.first < held.first) {
      firstMarker.persist(held.first);
      firstMarker.finish();
    }
    if (old[0] === held.slices[0]) firstMarker.dropIfRedundant(merged.first);
    try {
      install(merged, old.at(-1)!, context);
    } catch (error) {
      // The slice is now without its index. Only a restart can rebuild that.
      throw context.writer.syncFailed(error);
    }
    // The tail must remain a suffix of the log.
    tail.dropSlices(held.slices.filter(({ number }) => number <= merged.number));
    held.replace(old, merged);
    for (const slice of old) {
      slice.close();
      slice.created = slice.data.unsynced = slice.index.unsynced = false;
      cache.clear(slice);
    }
    for (const sequence of this.#erased) {
      if (sequence >= merged.first && sequence <= merged.last) this.#log.erase(sequence);
    }
    for (const { index, data } of old.slice(0, -1)) {
      files.remove(index.path);
      files.remove(data.path);
    }
  }

  erased(sequence: Sequence): void {
    if (this.#running !== undefined) this.#erased.push(sequence);
  }

  /** The log is about to be truncated, closed or reopened for appends. */
  abort(): void {
    this.#isAborted = true;
    this.closedUpTo = 0;
  }

  /** Aborts, and resolves when the temporary files are gone. */
  async stop(): Promise<void> {
    this.abort();
    await this.#running;
  }
}
