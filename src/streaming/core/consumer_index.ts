/**
 * The consumers of an indexed stream, by filter. It routes each change of the subject index to the consumers whose
 * filters match, so that a publish or a removal costs nothing for the others.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import type { Sequence } from "../../protocol/units.ts";
import { FilterTree } from "./filter_tree.ts";
import type { Selection } from "./selection.ts";
import type { Consumer } from "./state.ts";
import type { IndexWatcher, Subject, SubjectIndex } from "../contents/mod.ts";
import { countMissed, countMissedOf, misses } from "./late_acks.ts";
import { FilterBatch } from "./filter_batch.ts";
import { cursorOf } from "./consumer_position.ts";

/** Up to this number of consumers, comparing every filter is cheaper than a lookup in the tree. */
const SCAN_MAX = 8;
/** A consumer with more or longer filters is a candidate for every subject, because adding them to the tree would stall. */
const TREE_FILTERS_MAX = 1_000, TREE_TEXT_MAX = 100_000;
/** Up to this number of consumers with the same filter learn of each change at once. */
const UNBATCHED_MAX = 8;
const LOOKUPS_MAX = 2 ** 29;

interface Entry {
  readonly consumer: Consumer;
  readonly selection: Selection;
  /** The filters in the tree. */
  readonly filters: readonly string[];
  /** Whether `filters` stands for more filters than the tree takes, so that a match in the tree proves nothing. */
  readonly isWide: boolean;
  /** Whether a subject can match several of its filters, once that is known. */
  overlapsItself: boolean | undefined;
  /** The number of the last lookup that found the entry, which several of its filters may match. */
  lookup: number;
  /** The newest message that has arrived for the consumer; `undefined` while the entry is not among the arrivals. */
  newest: Sequence | undefined;
  /** The end of the stream when the entry was last returned as an arrival that is not durable yet. */
  returnedAt: Sequence;
}

export class ConsumerIndex implements IndexWatcher {
  /** The stream's retention policy, while a limit removes messages. */
  evicting: string | undefined;
  /** The messages that limits have removed from a work queue while no consumer had their subject. */
  unclaimed = 0;
  readonly #entries = new Map<Consumer, Entry>();
  /** The entries as a list, until they change. */
  #all: readonly Entry[] | undefined;
  readonly #tree = new FilterTree<Entry>();
  readonly #wide = new Set<Entry>();
  /** Consumers with new messages. */
  readonly #arrivals = new Set<Entry>();
  #lookups = 0;
  /** The changes of the current batch, by the consumers of a filter. */
  readonly #batches = new Map<readonly Entry[], FilterBatch<Entry>>();
  /** Pending or undeliverable messages that left the index. A removal may still be rolled back. */
  readonly #removals: [Consumer, Sequence][] = [];
  /** Consumers whose removals were not reported, so that all their messages must be checked. */
  readonly #unchecked = new Set<Consumer>();
  /** Consumers with pending or undeliverable messages that their present filters do not match. */
  readonly #refiltered = new Set<Consumer>();
  #checking: Iterator<[Consumer, Sequence], void> | undefined;

  /** The consumer index that watches `index`; `undefined` until a consumer has been added. */
  static find(index: SubjectIndex): ConsumerIndex | undefined {
    for (const watcher of index.watchers) if (watcher instanceof ConsumerIndex) return watcher;
    return undefined;
  }

  static of(index: SubjectIndex): ConsumerIndex {
    let found = ConsumerIndex.find(index);
    if (found === undefined) index.watchers.add(found = new ConsumerIndex());
    return found;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Whether a consumer has more filters than the tree takes. */
  get hasWide(): boolean {
    return this.#wide.size > 0;
  }

  /** No filter means all subjects. */
  add(consumer: Consumer, selection: Selection, filters: readonly string[]): void {
    this.delete(consumer);
    const isWide = filters.length > TREE_FILTERS_MAX ||
      filters.reduce((sum, { length }) => sum + length, 0) > TREE_TEXT_MAX;
    const inTree = isWide || filters.length === 0 ? [">"] : filters;
    const entry = {
      consumer,
      selection,
      filters: inTree,
      isWide,
      overlapsItself: undefined,
      lookup: 0,
      newest: undefined,
      returnedAt: -1,
    };
    this.#entries.set(consumer, entry);
    if (isWide) this.#wide.add(entry);
    if (filters.length > 0 && tracksUnwanted(consumer, selection)) this.#refiltered.add(consumer);
    this.#all = undefined;
    for (const filter of entry.filters) this.#tree.add(filter, entry);
  }

  delete(consumer: Consumer): void {
    const entry = this.#entries.get(consumer);
    if (entry === undefined) return;
    for (const filter of entry.filters) this.#tree.remove(filter, entry);
    this.#entries.delete(consumer);
    this.#refiltered.delete(consumer);
    this.#wide.delete(entry);
    this.#all = undefined;
    this.#arrivals.delete(entry);
  }

  /** Whether `test` holds for a consumer with a filter that matches the subject. */
  some(subject: ByteRun, test: (consumer: Consumer, selection: Selection) => boolean): boolean {
    return this.#some(subject, ({ consumer, selection }) => test(consumer, selection));
  }

  /**
   * Returns a form of {@link some} for many calls, which tests only the consumer of the lowest rank among those that
   * share a filter. A consumer without a rank is always tested. The consumers must not change while it is used.
   */
  someOfLowest(rankOf: (consumer: Consumer) => number | undefined): ConsumerIndex["some"] {
    const known = new Map<readonly Entry[], Entry[]>();
    const narrow = (entries: readonly Entry[]) => {
      let tested = known.get(entries);
      if (tested === undefined) known.set(entries, tested = lowestOf(entries, rankOf));
      return tested;
    };
    return (subject, test) => this.#some(subject, ({ consumer, selection }) => test(consumer, selection), narrow);
  }

  forEach(subject: ByteRun, visitor: (consumer: Consumer) => void): void {
    this.#some(subject, ({ consumer }) => void visitor(consumer));
  }

  /** Whether a consumer that `counts` has a filter that overlaps one of `filters`. */
  *overlaps(filters: readonly string[], counts: (consumer: Consumer) => boolean): Steps<boolean> {
    const asked = yield* FilterTree.of(filters);
    if (yield* this.#tree.someOverlapping(asked, ({ consumer, isWide }) => !isWide && counts(consumer))) return true;
    for (const { consumer, selection } of this.#wide) {
      if (!counts(consumer)) continue;
      const theirs = yield* FilterTree.of(selection.filters);
      if (yield* theirs.someOverlapping(asked, () => true)) return true;
    }
    return false;
  }

  added(sequence: Sequence, subject: ByteRun, mayDefer: boolean): void {
    const report = (entry: Entry) => {
      entry.selection.added(sequence);
      this.#arrived(entry, sequence);
    };
    this.#some(subject, report, mayDefer ? (entries) => this.#defer(entries, "added", sequence) : undefined);
  }

  #arrived(entry: Entry, newest: Sequence): void {
    if (entry.newest === undefined) this.#arrivals.add(entry);
    entry.newest = newest;
  }

  removing(sequence: Sequence, subject: Subject, mayDefer: boolean): void {
    if (this.evicting === "workqueue" && !this.#some(subject.bytes, () => true)) this.unclaimed++;
    if (this.size === 0) return;
    const name = subject.bytes;
    const report = ({ consumer, selection }: Entry) => {
      if (this.evicting !== undefined && misses(consumer, sequence) && selection.isCurrent(sequence)) {
        consumer.sub.evicted++;
      }
      selection.removing(sequence, subject);
      consumer.dispatch.keys?.removing(sequence, name);
      this.#checkLater(consumer, sequence);
    };
    this.#some(name, report, mayDefer ? (entries) => this.#defer(entries, "removed", sequence) : undefined);
    if (this.#refiltered.size === 0) return;
    for (const consumer of this.#refiltered) {
      if (countTracked(consumer) === 0) this.#refiltered.delete(consumer);
      else this.#checkLater(consumer, sequence);
    }
  }

  clearing(size: number): void {
    if (this.evicting === undefined) return;
    let claimed = 0;
    for (const { consumer, consumer: { sub }, selection } of this.#entries.values()) {
      if (this.evicting === "workqueue") claimed += selection.countAfter(0);
      sub.evicted += selection.countAfter(cursorOf(consumer)) +
        countMissed(consumer, (each) => sub.channel.stream.contents.has(each));
    }
    if (this.evicting === "workqueue") this.unclaimed += Math.max(0, size - claimed);
  }

  #checkLater(consumer: Consumer, removed: Sequence): void {
    const isTracked = consumer.sub.pending.has(removed) || consumer.dispatch.undeliverable.has(removed);
    if (isTracked) this.#removals.push([consumer, removed]);
  }

  /** Records a change for the consumers that share a filter. Returns those that must learn of it now. */
  #defer(entries: readonly Entry[], kind: "added" | "removed", sequence: Sequence): readonly Entry[] {
    if (entries.length <= UNBATCHED_MAX) return entries;
    let batch = this.#batches.get(entries);
    if (batch === undefined) this.#batches.set(entries, batch = new FilterBatch(entries, takesBatches));
    if (kind === "removed" && this.evicting !== undefined) batch.evicted.push(sequence);
    return batch.record(kind, sequence);
  }

  flush(): void {
    if (this.#batches.size === 0) return;
    for (const { batched, skipped, added, removed, evicted } of this.#batches.values()) {
      removed.sort((a, b) => a - b);
      evicted.sort((a, b) => a - b);
      const newest = added.at(-1);
      for (const entry of batched) {
        const { consumer, selection } = entry;
        selection.changed(added, removed);
        if (evicted.length > 0) consumer.sub.evicted += countMissedOf(consumer, evicted);
        if (newest !== undefined) this.#arrived(entry, Math.max(newest, entry.newest ?? 0));
        const tracked = removed.length === 0 ? 0 : countTracked(consumer);
        if (tracked > removed.length) { for (const sequence of removed) this.#checkLater(consumer, sequence); }
        else if (tracked > 0) this.#unchecked.add(consumer);
      }
      for (const entry of skipped) this.#invalidate(entry, newest);
    }
    this.#batches.clear();
  }

  restored(): void {
    for (const entry of this.#entries.values()) this.#invalidate(entry);
  }

  #invalidate(entry: Entry, newest: Sequence = 0): void {
    const { consumer, selection } = entry;
    selection.invalidate();
    consumer.dispatch.keys?.invalidate();
    this.#arrived(entry, Math.max(newest, entry.newest ?? 0));
    if (countTracked(consumer) > 0) this.#unchecked.add(consumer);
  }

  /**
   * Returns up to `most` consumers that got a message since they were last returned. A message enters the index before it
   * is durable, so a consumer rejoins the queue until `last`, the end of the stream, has reached its newest message.
   */
  takeArrivals(last: Sequence, most = Infinity): Consumer[] {
    const consumers: Consumer[] = [];
    const count = Math.min(most, this.#arrivals.size);
    if (count === 0) return consumers;
    for (const entry of this.#arrivals) {
      this.#arrivals.delete(entry);
      entry.returnedAt = entry.newest! > last ? last : -1;
      if (entry.newest! > last) this.#arrivals.add(entry);
      else entry.newest = undefined;
      if (consumers.push(entry.consumer) === count) break;
    }
    return consumers;
  }

  /** Whether the next of the arrivals has not been returned since the stream reached `last`. */
  hasArrivals(last: Sequence): boolean {
    for (const entry of this.#arrivals) return entry.returnedAt !== last;
    return false;
  }

  /** Returns up to `most` pending messages that may have left the stream. */
  takeRemovals(most: number): readonly (readonly [Consumer, Sequence])[] {
    const removals = this.#removals.splice(0, most);
    while (removals.length < most && (this.#checking !== undefined || this.#unchecked.size > 0)) {
      const next = (this.#checking ??= this.#trackedByUnchecked()).next();
      if (next.done) this.#checking = undefined;
      else removals.push(next.value);
    }
    return removals;
  }

  *#trackedByUnchecked(): Iterator<[Consumer, Sequence], void> {
    for (const consumer of this.#unchecked) {
      this.#unchecked.delete(consumer);
      for (const tracked of [consumer.sub.pending, consumer.dispatch.undeliverable]) {
        for (const sequence of tracked.keys()) yield [consumer, sequence];
      }
    }
  }

  /**
   * Visits each consumer that matches the subject once, until `visitor` returns `true`. The visitor must not look up
   * another subject. `narrow` selects among the consumers of one filter.
   */
  #some(
    subject: ByteRun,
    visitor: (entry: Entry) => boolean | void,
    narrow?: (entries: readonly Entry[]) => readonly Entry[],
  ): boolean {
    if (this.size <= SCAN_MAX) {
      for (const entry of this.#all ??= [...this.#entries.values()]) {
        if (entry.selection.wants(subject) && visitor(entry) === true) return true;
      }
      return false;
    }
    // The number stays a small integer, which V8 stores without an allocation.
    const lookup = this.#lookups = this.#lookups % LOOKUPS_MAX + 1;
    if (lookup === 1) { for (const entry of this.#entries.values()) entry.lookup = 0; }
    for (const entries of this.#tree.match(subject)) {
      for (const entry of narrow?.(entries) ?? entries) {
        if (entry.lookup === lookup) continue;
        entry.lookup = lookup;
        if ((!entry.isWide || entry.selection.wants(subject)) && visitor(entry) === true) return true;
      }
    }
    return false;
  }
}

function lowestOf(entries: readonly Entry[], rankOf: (consumer: Consumer) => number | undefined): Entry[] {
  const unranked: Entry[] = [];
  let lowest: { readonly entry: Entry; readonly rank: number } | undefined;
  for (const entry of entries) {
    const rank = entry.isWide ? undefined : rankOf(entry.consumer);
    if (rank === undefined) unranked.push(entry);
    else if (lowest === undefined || rank < lowest.rank) lowest = { entry, rank };
  }
  return lowest === undefined ? unranked : [lowest.entry, ...unranked];
}

/** A batch counts a message once per matching filter, and does not tell its subject. */
function takesBatches(entry: Entry): boolean {
  if (entry.isWide || entry.consumer.dispatch.keys !== undefined || !entry.selection.takesBatches) return false;
  return !(entry.overlapsItself ??= hasOverlap(entry.filters));
}

function hasOverlap(filters: readonly string[]): boolean {
  if (filters.length === 1) return false;
  const positions = new SubjectMap<number>();
  filters.forEach((filter, i) => positions.set(filter, i));
  return runAtOnce(positions.someOverlapping(positions, (a, b) => a !== b));
}

function countTracked({ sub, dispatch }: Consumer): number {
  return sub.pending.size + dispatch.undeliverable.size;
}

function tracksUnwanted({ sub, dispatch }: Consumer, selection: Selection): boolean {
  const isUnwanted = (sequence: Sequence) => {
    const subject = sub.channel.stream?.index?.subjectAt(sequence);
    return subject !== undefined && !selection.wants(subject.bytes);
  };
  return sub.pending.keys().some(isUnwanted) || dispatch.undeliverable.values().some(isUnwanted);
}
