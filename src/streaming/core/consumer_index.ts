/**
 * The consumers of an indexed stream, by filter. It routes each change of the subject index to the consumers whose
 * filters match, so that a publish or a removal costs nothing for the others.
 */
import type { ByteRun } from "../../protocol/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import { FilterTree } from "./filter_tree.ts";
import type { Selection } from "./selection.ts";
import type { Consumer } from "./state.ts";
import type { IndexWatcher, Subject, SubjectIndex } from "../contents/mod.ts";

/** Up to this number of consumers, comparing every filter is cheaper than a lookup in the tree. */
const SCAN_MAX = 8;
/** A consumer with more filters is a candidate for every subject, because adding them to the tree would stall. */
const TREE_FILTERS_MAX = 1_000;

interface Entry {
  readonly consumer: Consumer;
  readonly selection: Selection;
  readonly filters: readonly string[];
  /** The newest message that has arrived for the consumer; `undefined` while the entry is not among the arrivals. */
  newest: Sequence | undefined;
}

export class ConsumerIndex implements IndexWatcher {
  readonly #entries = new Map<Consumer, Entry>();
  /** The entries as a list, until they change. */
  #all: readonly Entry[] | undefined;
  readonly #tree = new FilterTree<Entry>();
  /** Consumers with new messages. */
  readonly #arrivals = new Set<Entry>();
  /** Pending or undeliverable messages that left the index. A removal may still be rolled back. */
  #removals: [Consumer, Sequence][] = [];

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

  /** No filter means all subjects. */
  add(consumer: Consumer, selection: Selection, filters: readonly string[]): void {
    this.delete(consumer);
    const isWide = filters.length === 0 || filters.length > TREE_FILTERS_MAX;
    const entry = { consumer, selection, filters: isWide ? [">"] : filters, newest: undefined };
    this.#entries.set(consumer, entry);
    this.#all = undefined;
    for (const filter of entry.filters) this.#tree.add(filter, entry);
  }

  delete(consumer: Consumer): void {
    const entry = this.#entries.get(consumer);
    if (entry === undefined) return;
    for (const filter of entry.filters) this.#tree.remove(filter, entry);
    this.#entries.delete(consumer);
    this.#all = undefined;
    this.#arrivals.delete(entry);
  }

  /** The consumers with a filter that matches the subject. */
  matching(subject: ByteRun): Consumer[] {
    const consumers: Consumer[] = [];
    for (const { consumer, selection } of this.#candidates(subject)) {
      if (selection.wants(subject)) consumers.push(consumer);
    }
    return consumers;
  }

  added(sequence: Sequence, subject: ByteRun): void {
    for (const entry of this.#candidates(subject)) {
      if (!entry.selection.wants(subject)) continue;
      entry.selection.added(sequence);
      this.#arrived(entry, sequence);
    }
  }

  #arrived(entry: Entry, newest: Sequence): void {
    if (entry.newest === undefined) this.#arrivals.add(entry);
    entry.newest = newest;
  }

  removing(sequence: Sequence, subject: Subject): number {
    if (this.size === 0) return 0;
    let count = 0;
    const name = subject.bytes;
    for (const { consumer, selection } of this.#candidates(name)) {
      if (!selection.wants(name)) continue;
      count++;
      selection.removing(sequence, subject);
      consumer.dispatch.keys?.removing(sequence, name);
      const isTracked = consumer.sub.pending.has(sequence) || consumer.dispatch.undeliverable.has(sequence);
      if (isTracked) this.#removals.push([consumer, sequence]);
    }
    return count;
  }

  countTracked(): number {
    return this.#entries.keys().reduce((sum, { sub }) => sum + sub.pending.size, 0);
  }

  restored(): void {
    for (const entry of this.#entries.values()) {
      const { consumer, selection } = entry;
      selection.recount();
      consumer.dispatch.keys?.invalidate();
      this.#arrived(entry, entry.newest ?? 0);
      for (const tracked of [consumer.sub.pending, consumer.dispatch.undeliverable]) {
        for (const sequence of tracked.keys()) this.#removals.push([consumer, sequence]);
      }
    }
  }

  /**
   * Returns the consumers that got a message since the last call. A message enters the index before it is durable, so a
   * consumer is returned again until `last`, the end of the stream, has reached its newest message.
   */
  takeArrivals(last: Sequence): Consumer[] {
    const consumers: Consumer[] = [];
    for (const entry of this.#arrivals) {
      consumers.push(entry.consumer);
      if (entry.newest! > last) continue;
      this.#arrivals.delete(entry);
      entry.newest = undefined;
    }
    return consumers;
  }

  /** Returns up to `most` pending messages that may have left the stream, each once and in order. */
  takeRemovals(most: number): readonly (readonly [Consumer, Sequence])[] {
    return this.#removals.splice(0, most);
  }

  #candidates(subject: ByteRun): readonly Entry[] {
    return this.size <= SCAN_MAX ? this.#all ??= [...this.#entries.values()] : this.#tree.match(subject);
  }
}
