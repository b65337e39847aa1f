/** Chooses the channels that maintenance visits, and keeps the store's totals without visiting the others. */
import type { Millis } from "../../protocol/units.ts";
import type { FileContext } from "./context.ts";
import type { ChannelFiles } from "./recovery/mod.ts";

/** Caches are freed within this time after their last use. */
const ACTIVE_TIME: Millis = 3_000;

interface Entry {
  readonly channel: ChannelFiles;
  usedAt: Millis;
  largestSlice: number;
  missingMarkers: number;
}

export class ActiveChannels {
  readonly #context: FileContext;
  /** By directory. */
  readonly #all = new Map<string, Entry>();
  readonly #active = new Set<Entry>();
  #largestSlice = 0;
  #areTotalsStale = false;

  constructor(context: FileContext) {
    this.#context = context;
  }

  add(channel: ChannelFiles): void {
    this.delete(channel);
    this.#all.set(channel.directory, { channel, usedAt: 0, largestSlice: 0, missingMarkers: 0 });
    this.#context.used.add(channel.directory);
  }

  delete({ directory }: ChannelFiles): void {
    const entry = this.#all.get(directory);
    if (entry !== undefined) this.#active.delete(entry);
    this.#all.delete(directory);
    this.#areTotalsStale = true;
  }

  /** On a disk that is almost full, every channel may have space to free. */
  take(now: Millis): ChannelFiles[] {
    const { used, isLowOnSpace } = this.#context;
    for (const directory of isLowOnSpace ? this.#all.keys() : used) {
      const entry = this.#all.get(directory);
      if (entry === undefined) continue;
      entry.usedAt = now;
      this.#active.add(entry);
    }
    used.clear();
    const entries = [...this.#active];
    for (const entry of entries) {
      const { messages: { isBusy, largestSlice, missingMarkers }, subscriptions, notes } = entry.channel;
      if (isBusy || subscriptions.dirty || subscriptions.awaitsCompaction || notes.dirty) entry.usedAt = now;
      else if (now - entry.usedAt >= ACTIVE_TIME) this.#active.delete(entry);
      this.#areTotalsStale ||= largestSlice < entry.largestSlice || missingMarkers !== entry.missingMarkers;
      Object.assign(entry, { largestSlice, missingMarkers });
    }
    this.#updateTotals(entries);
    return entries.map(({ channel }) => channel);
  }

  /** Appends raise the context's figure at once, and their slice may be gone by now. */
  #updateTotals(visited: readonly Entry[]): void {
    const context = this.#context;
    if (this.#areTotalsStale) {
      this.#largestSlice = 0;
      context.missingMarkers = this.#all.values().reduce((sum, each) => sum + each.missingMarkers, 0);
    }
    for (const { largestSlice } of this.#areTotalsStale ? this.#all.values() : visited) {
      this.#largestSlice = Math.max(this.#largestSlice, largestSlice);
    }
    context.largestSlice = this.#largestSlice;
    this.#areTotalsStale = false;
  }
}
