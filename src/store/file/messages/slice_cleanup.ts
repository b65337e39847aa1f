/** Best-effort cleanup that must not fail appends: removes evicted slices and trims the preallocation of full ones. */
import { StoreFailed } from "../../../ports/store.ts";
import type { FileContext } from "../context.ts";
import { diskFailure } from "../disk/mod.ts";
import type { Slice } from "./slice.ts";
import { channelTitle } from "../../../protocol/channel_labels.ts";

export class SliceCleanup {
  readonly #channel: string;
  readonly #context: FileContext;
  /** A cleanup has failed and was logged. Further failures are not logged until a removal succeeds. */
  #hasLoggedFailure = false;

  constructor(channel: string, context: FileContext) {
    this.#channel = channel;
    this.#context = context;
  }

  /** Calls `prepare`, then removes the slices. Returns those removed; the others stay until the next attempt. */
  remove(slices: readonly Slice[], prepare: () => void): Slice[] {
    const removed: Slice[] = [];
    this.#attempt(() => {
      prepare();
      for (const slice of slices) {
        slice.remove(this.#channel);
        removed.push(slice);
      }
      this.#hasLoggedFailure = false;
    });
    return removed;
  }

  trim(slice: Slice): void {
    this.#attempt(() => slice.trim());
  }

  #attempt(tidy: () => void): void {
    try {
      tidy();
    } catch (error) {
      const failure = diskFailure(error);
      if (!(failure instanceof StoreFailed)) throw error;
      // An eviction never throws. After an I/O error of the whole disk, the next write fails.
      if (failure.code === "io") this.#context.writer.writeFailed(error);
      if (!this.#hasLoggedFailure) {
        this.#context.ports.log.error(
          `${channelTitle(this.#channel, this.#channel)}: old files stay as they are: ${failure.message}`,
        );
      }
      this.#hasLoggedFailure = true;
    }
  }
}
