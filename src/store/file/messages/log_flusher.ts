/** Writes one message log's appends to its slices, rolls them back on a full disk, and removes the evicted slices. */
import type { StoreFailed } from "../../../ports/store.ts";
import type { Awaitable, Offset, Sequence } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import { DelayedFlush, type Flushable, FlushQueue, type WriteSteps } from "../disk/mod.ts";
import type { FirstMarker } from "./first_marker.ts";
import type { HeldMessages } from "./held_messages.ts";
import type { ReadCache } from "./read_cache.ts";
import { type Extent, type Slice, unflushedBytes } from "./slice.ts";
import { SliceCleanup } from "./slice_cleanup.ts";
import { SYNCED_AT_ONCE, type Tail } from "./tail.ts";
import { channelTitle } from "../../../protocol/channel_labels.ts";
import { assert } from "../../../protocol/assert.ts";

/** The most slices removed in one blocking step. The rest follow with the next flush or maintenance run. */
const REMOVED_AT_ONCE = 16;
/** A step ends when it has freed this many bytes, which takes a few milliseconds. */
const FREED_AT_ONCE: Offset = 8 * 1024 * 1024;
/** With less free space, the removal of a slice is never left to the maintenance run. */
const AMPLE_SPACE: Offset = 256 * 1024 * 1024;

export interface FlusherDependencies {
  readonly channel: string;
  readonly directory: string;
  readonly context: FileContext;
  readonly held: HeldMessages;
  readonly tail: Tail;
  readonly cache: ReadCache;
  readonly firstMarker: FirstMarker;
}

export class LogFlusher implements Flushable {
  readonly queue: FlushQueue;
  /** Whether something waits to be flushed. */
  dirty = false;
  readonly #log: FlusherDependencies;
  readonly #delayed: DelayedFlush | undefined;
  readonly #cleanup: SliceCleanup;
  /** Slices that were closed since the last flush. */
  readonly #full: Slice[] = [];
  /** The log's last and first sequence when the current flush began. */
  #flushTarget: Sequence = 0;
  #flushedFirst: Sequence = 0;
  /** The slices that the current flush has finished, with their extents before it. */
  readonly #before = new Map<Slice, Extent>();
  /** New slices that were rolled back and whose files may still exist. */
  #rolledBack: readonly Slice[] = [];

  constructor(log: FlusherDependencies) {
    const { writer, options: { flushLag }, ports: { clock } } = log.context;
    this.#log = log;
    this.#cleanup = new SliceCleanup(log.channel, log.context);
    this.queue = new FlushQueue(writer, this, "messages", flushLag > 0);
    this.#delayed = flushLag > 0 ? new DelayedFlush(this.queue, this, flushLag, clock) : undefined;
  }

  /** Whether nothing is unflushed or being flushed. */
  get isIdle(): boolean {
    return !this.dirty && !this.queue.running;
  }

  /** To be called for each message that is put into the tail. */
  added(): void {
    if (this.dirty) return;
    this.dirty = true;
    this.#log.context.writer.dirty.messages++;
    this.#log.context.writtenAt = this.#log.context.ports.clock.now();
    this.#log.context.unflushed.add(this);
    this.#log.context.used.add(this.#log.directory);
  }

  /** To be called when a slice takes no more messages. */
  closed(slice: Slice): void {
    this.#full.push(slice);
  }

  /** Writes the buffered messages early if they exceed the buffer size. Throws StoreFailed. */
  writeIfFull(): void {
    if (this.#delayed !== undefined || this.queue.running) return;
    const { tail, held, context: { options, writer } } = this.#log;
    if (tail.unwritten > options.bufferSize) this.queue.writeNow(() => tail.writeAhead(held.slices, writer));
  }

  flush(): Awaitable<void> {
    if (this.#delayed === undefined) return this.queue.flush();
    const { tail, context: { tailBudget } } = this.#log;
    tail.count();
    return tailBudget.mayDefer ? this.#delayed.flush() : this.#delayed.flushNow();
  }

  /** As {@link flush}, without lag. */
  flushNow(): Awaitable<void> {
    return this.#delayed === undefined ? this.queue.flush() : this.#delayed.flushNow();
  }

  get makesFiles(): boolean {
    return this.#log.held.slices.at(-1)?.created === false;
  }

  get unflushed(): Offset {
    return unflushedBytes(this.#log.held.slices);
  }

  /** The slices to write. With an archive script, these include slices that were evicted before their first flush. */
  #kept(): readonly Slice[] {
    const { held: { evicted, slices }, context } = this.#log;
    return context.options.sliceArchiveScript === "" ? slices : [...evicted, ...slices];
  }

  #begin(): void {
    this.#flushTarget = this.#log.held.last;
    this.#flushedFirst = this.#log.held.first;
  }

  /** Writes the unflushed data, slice by slice. */
  *writeSteps(beside: boolean): WriteSteps {
    const { held, tail } = this.#log;
    this.#begin();
    const targets = this.#kept().filter((slice) => slice.dirty).map((slice) => ({ slice, extent: slice.extent }));
    for (const { slice, extent } of targets) {
      if (!this.#kept().includes(slice)) continue;
      const atOnce = beside && slice === held.slices.at(-1) && extent.end - slice.flushed.end <= SYNCED_AT_ONCE;
      yield* atOnce ? tail.stepsAtOnce(slice, extent) : tail.steps(slice, extent);
      assert(extent.records >= slice.flushed.records, "a flush never lowers what is flushed");
      if (!this.#before.has(slice)) this.#before.set(slice, slice.flushed);
      slice.flushed = extent;
    }
    this.#before.clear();
    for (const slice of this.#full.splice(0)) if (this.#kept().includes(slice)) this.#cleanup.trim(slice);
  }

  flushLogged(isOnlyFlush: boolean): Awaitable<void> | false {
    const { held, tail, context: { wal } } = this.#log;
    const newest = held.slices.at(-1);
    if (wal === undefined || newest === undefined || this.#full.length > 0) return false;
    this.#begin();
    return tail.writeLogged(newest, wal) && wal.commit(isOnlyFlush);
  }

  flushed(): void {
    const { held, tail, firstMarker } = this.#log;
    const isComplete = held.slices.every((slice) => !slice.dirty || slice.last > this.#flushTarget);
    assert(isComplete, "a flush is acknowledged after it has written the messages from before its start");
    // A store that is only read must not write `.first`.
    if (this.dirty) firstMarker.moved(this.#flushedFirst);
    this.#setDirty();
    if (!this.dirty) {
      held.floor = held.first;
      this.removeEvicted();
    }
    tail.trim(false);
  }

  #setDirty(): void {
    const dirty = this.#kept().some((slice) => slice.dirty);
    if (dirty !== this.dirty) this.#log.context.writer.dirty.messages += dirty ? 1 : -1;
    this.dirty = dirty;
    if (dirty) this.#log.context.unflushed.add(this);
    else this.#log.context.unflushed.delete(this);
  }

  /** Committed messages cannot be refused, so they may use the reserve. */
  reclaimSpace(): boolean {
    return [this.#reclaimEvicted(), this.#delayed !== undefined && this.#log.context.reserve.makeFree(0)].includes(
      true,
    );
  }

  /** Removes evicted slices, unless a rollback would then leave no slice on disk. */
  #reclaimEvicted(): boolean {
    const { slices, evicted } = this.#log.held;
    const extentOf = (slice: Slice) => (this.#delayed === undefined && this.#before.get(slice)) || slice.flushed;
    if (!slices.some((slice) => extentOf(slice).records > 0)) return false;
    const freed = evicted.some((slice) => slice.created);
    this.removeEvicted(REMOVED_AT_ONCE);
    return freed;
  }

  /** Gives back the space that the newest slice has preallocated. */
  trimNewest(): void {
    const newest = this.#log.held.slices.at(-1);
    if (newest !== undefined && this.isIdle) this.#cleanup.trim(newest);
  }

  /** As {@link removeEvicted}, but leaves large slices to the maintenance run, unless their space is needed. */
  removeUrgent(): void {
    const { held: { evicted }, directory, context: { ports: { files } } } = this.#log;
    if (evicted.length === 0) return;
    const isSlow = evicted[0]!.flushed.end >= FREED_AT_ONCE;
    if (!isSlow || (files.space?.(directory)?.free ?? 0) < AMPLE_SPACE) this.removeEvicted();
  }

  /** Removes the files of the oldest evicted slices: `atOnce` of them, or as many as one step may. Returns their number. */
  removeEvicted(atOnce = this.#stepSize()): number {
    const { held, tail, cache, firstMarker } = this.#log;
    if (held.evicted.length === 0) return 0;
    const recordFirst = () => firstMarker.dropIfRedundant(held.slices[0]?.first ?? held.first);
    const removed = this.#cleanup.remove(held.evicted.slice(0, atOnce), recordFirst);
    for (const slice of removed) cache.clear(slice);
    tail.dropSlices(removed);
    held.evicted = held.evicted.filter((slice) => !removed.includes(slice));
    this.#setDirty();
    return removed.length;
  }

  #stepSize(): number {
    const { evicted } = this.#log.held;
    let count = 0;
    for (let bytes = 0; count < Math.min(evicted.length, REMOVED_AT_ONCE) && bytes < FREED_AT_ONCE; count++) {
      bytes += evicted[count]!.flushed.end;
    }
    return count;
  }

  /** With deferred flushes nothing is rolled back: the Raft log has the messages, and the write is retried. */
  rollBack(failure: StoreFailed): boolean {
    if (this.#delayed !== undefined) return false;
    const { channel, held, tail, cache, context } = this.#log;
    const { last } = held;
    for (const [slice, extent] of this.#before) {
      slice.flushed = extent;
      cache.clear(slice);
    }
    this.#before.clear();
    this.#rolledBack = held.rollBack();
    const newest = held.slices.at(-1);
    if (newest !== undefined) newest.closeWhenIdle = false;
    tail.dropSlices(this.#rolledBack);
    tail.cut(newest?.last ?? 0);
    held.recount();
    if (held.floor > held.first) held.evictBefore(held.floor);
    this.#setDirty();
    if (held.last < last) {
      const lost = `messages ${held.last + 1} to ${last}`;
      context.ports.log.error(`${channelTitle(channel, channel)}: ${lost} were not stored: ${failure.message}`);
    }
    return this.queue.running && last > this.#flushTarget;
  }

  cut(): void {
    const { channel, directory, held, context } = this.#log;
    // Newest first, and each durably, so that a crash leaves no gap.
    for (const slice of this.#rolledBack.toReversed()) {
      const { created } = slice;
      slice.remove(channel);
      if (created) context.directories.keep(directory);
    }
    this.#rolledBack = [];
    for (const slice of held.slices) slice.cut();
  }

  /** To be called after the log has dropped its slices. */
  released(): void {
    this.#full.length = 0;
    this.#before.clear();
    this.#setDirty();
  }
}
