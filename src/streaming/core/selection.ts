/** Which messages of an indexed stream belong to a consumer, according to its filters and its deliver policy. */
import type { ConsumerConfig } from "../../protocol/jetstream/mod.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Steps } from "../../protocol/steps.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import { ConsumerIndex } from "./consumer_index.ts";
import { type Channel, type Consumer, indexOf, type Stream, type StreamChannel } from "./state.ts";
import { countSubjects, type Subject, SubjectIndex, SubjectPatterns } from "../contents/mod.ts";
import { required } from "../../protocol/assert.ts";
import { countAbove } from "./filter_batch.ts";

/** The number of consumers whose selections one operation may have to create. */
const UNSELECTED_MAX = 100;

export function filtersOf({ filter_subject: one, filter_subjects: several = [] }: ConsumerConfig): readonly string[] {
  return one === undefined ? several : [one];
}

/** Returns `undefined` if the stream has no index and all its messages belong to the consumer. */
export function selectionOf(consumer: Consumer): Selection | undefined {
  if (consumer.selection !== undefined) return consumer.selection;
  const index = consumer.sub.channel.stream?.index;
  if (index === undefined) return isForNone(consumer) ? NOTHING : undefined;
  const filters = filtersOf(consumer.config);
  const selection = consumer.selection = new Selection(index, filters, consumer.lastOnlyUpTo);
  ConsumerIndex.of(index).add(consumer, selection, filters);
  return selection;
}

/**
 * Creates the selection now if the stream has many consumers. A follower reads no selections, and would otherwise create
 * all of them in the first operation that needs {@link allConsumersOf}.
 */
export function selectInAdvance(consumer: Consumer): void {
  if (consumer.sub.channel.consumers.size > UNSELECTED_MAX) selectionOf(consumer);
}

/** Discards the selection of a consumer that was deleted or got other filters. */
export function dropSelection(consumer: Consumer): void {
  consumer.selection = undefined;
  consumerIndexOf(consumer.sub.channel)?.delete(consumer);
}

/** Returns `undefined` if the channel is not an indexed stream, or if none of its consumers has had a selection yet. */
export function consumerIndexOf({ stream }: Channel): ConsumerIndex | undefined {
  return stream?.index === undefined ? undefined : ConsumerIndex.find(stream.index);
}

/** Returns the index of all consumers of an indexed stream. */
export function allConsumersOf(channel: StreamChannel): ConsumerIndex {
  const indexed = ConsumerIndex.of(indexOf(channel.stream));
  if (indexed.size < channel.consumers.size) {
    for (const consumer of channel.consumers.values()) {
      selectionOf(consumer);
    }
  }
  return indexed;
}

/** Whether the consumer's filters exclude the only subject of a channel-backed stream. */
export function isForNone({ config, sub }: Consumer): boolean {
  return excludesAll(sub.channel.stream, config);
}

export function excludesAll({ contents }: Stream, config: ConsumerConfig): boolean {
  if (config.filter_subject === undefined && config.filter_subjects === undefined) return false;
  const subject = contents.fixedSubject;
  return subject !== undefined && !filtersOf(config).some((filter) => matches(filter, subject));
}

/** The number of messages after `lastSent` for a subscription or its group, in a channel that begins at `first`. */
export function countUndelivered(
  channel: Channel,
  lastSent: Sequence,
  first: Sequence,
  consumer: Consumer | undefined,
): number {
  const selection = consumer && selectionOf(consumer);
  if (selection !== undefined) return selection.countAfter(lastSent) + (consumer?.dispatch.keys?.undelivered ?? 0);
  return Math.max(0, channel.last - Math.max(lastSent + 1, first) + 1);
}

/** The first of those messages; `undefined` if there is none. */
export function firstUndelivered(
  channel: Channel,
  lastSent: Sequence,
  first: Sequence,
  consumer: Consumer | undefined,
): Sequence | undefined {
  const selection = consumer && selectionOf(consumer);
  if (selection !== undefined) return selection.after(lastSent, 1)[0];
  const next = Math.max(lastSent + 1, first);
  return next > channel.last ? undefined : next;
}

/**
 * Up to this number of literal filters, a search follows each subject's chain of messages instead of scanning the
 * stream.
 */
const CHAINS_MAX = 32;
/** The messages in a longer range of sequences are counted by the index instead of one by one. */
const WALKED_MAX = 100_000;
/** The same for a range that reaches the end of the stream. */
const WALKED_TAIL_MAX = 256;

/** A view of a subject index. Its owner reports every change of a matching subject. */
export class Selection {
  readonly #index: SubjectIndex;
  /** Among the messages up to this sequence, only the last of each subject is selected. */
  readonly #lastOnlyUpTo: Sequence;
  readonly #filters: SubjectPatterns;
  readonly #followsChains: boolean;
  /** Invariant: while `#isCounted`, `#countAfter` selected messages have a sequence above `#at`. */
  #isCounted = false;
  #at: Sequence = 0;
  #countAfter = 0;
  /** Invariant: no message in `(#gapFrom, #gapTo]` is selected. Scans skip this range. */
  #gapFrom: Sequence = 0;
  #gapTo: Sequence = 0;

  constructor(index: SubjectIndex, filters: readonly string[], lastOnlyUpTo: Sequence) {
    this.#index = index;
    this.#lastOnlyUpTo = lastOnlyUpTo;
    this.#filters = new SubjectPatterns(filters);
    this.#followsChains = this.#filters.isLiteral && filters.length <= CHAINS_MAX;
  }

  get filters(): readonly string[] {
    return this.#filters.patterns;
  }

  /** Whether a filter matches the subject. */
  wants(subject: ByteRun): boolean {
    return this.#filters.matches(subject);
  }

  /** Whether the message is selected, delivered or not. */
  takes(sequence: Sequence, subject: Subject): boolean {
    return this.wants(subject.bytes) && this.isCurrent(sequence);
  }

  /** The number of selected messages after `sequence`. The cost is the distance from the previous call's sequence. */
  countAfter(sequence: Sequence): number {
    if (!this.#isCounted) this.#recount(sequence);
    if (sequence > this.#at && this.#countAfter > 0) {
      this.#countAfter = sequence >= this.#index.last ? 0 : this.#countAfter - this.#count(this.#at, sequence);
    } else if (sequence < this.#at) this.#countAfter += this.#count(sequence, this.#at);
    this.#at = sequence;
    return this.#countAfter;
  }

  /** Does the first {@link countAfter} in steps, if it could read many messages. The index may change between them. */
  *countInSteps(sequence: Sequence): Steps {
    if (this.#index.last - sequence <= WALKED_MAX || !this.#areAllCurrent(sequence)) return;
    for (let at = sequence + 1; !this.#isCounted; yield) {
      at = this.#index.prepareCount(this.#filters, at);
      if (at === 0) this.#recount(sequence);
    }
  }

  /** At most `limit` selected messages after `sequence`, ascending. */
  after(sequence: Sequence, limit: number): Sequence[] {
    const found: Sequence[] = [];
    const count = Math.min(limit, this.countAfter(sequence));
    if (count <= 0) return found;
    this.#visit(sequence, (each) => {
      if (this.isCurrent(each)) found.push(each);
      return found.length < count;
    });
    if (found.length > 0) this.#setGap(sequence, found[0]! - 1);
    return found;
  }

  /** The selected messages in `(after, to]`, ascending. It uses no cache, so all replicas get the same result. */
  between(after: Sequence, to: Sequence): Sequence[] {
    const found: Sequence[] = [];
    if (after >= to) return found;
    this.#visitFrom(after + 1, (sequence) => {
      if (sequence <= to && this.isCurrent(sequence)) found.push(sequence);
      return sequence < to;
    }, to);
    return found;
  }

  /** A message with a matching subject was appended. */
  added(sequence: Sequence): void {
    // A rolled-back append frees its sequence for another subject.
    if (this.#gapTo >= sequence) this.#gapTo = sequence - 1;
    if (!this.#isCounted || sequence <= this.#at) return;
    if (this.#countAfter++ === 0) this.#setGap(this.#at, sequence - 1);
  }

  /** A message with a matching subject is about to be removed. */
  removing(sequence: Sequence, subject: Subject): void {
    if (!this.#isCounted || !this.isCurrent(sequence)) return;
    if (sequence > this.#at) this.#countAfter--;
    if (sequence > this.#lastOnlyUpTo) return;
    // Its predecessor becomes the last message of the subject.
    if (subject.lastUpTo(sequence - 1) > this.#at) this.#countAfter++;
    this.#setGap(0, 0);
  }

  /**
   * Whether {@link changed} can replace {@link added} and {@link removing}. It cannot while last values are still to be
   * delivered, because their removal selects other messages.
   */
  get takesBatches(): boolean {
    return !this.#isCounted || this.#at >= this.#lastOnlyUpTo || this.#countAfter === 0;
  }

  /** Messages with matching subjects were added and removed. Both lists are ascending. */
  changed(added: readonly Sequence[], removed: readonly Sequence[]): void {
    if (!this.#isCounted) return;
    const [first = Infinity] = added;
    if (removed[0]! <= this.#lastOnlyUpTo) this.#setGap(0, 0);
    else if (this.#gapTo >= first) this.#gapTo = first - 1;
    else if (this.#countAfter === 0 && first < Infinity) this.#setGap(this.#at, first - 1);
    this.#countAfter += countAbove(added, this.#at) - countAbove(removed, this.#at);
  }

  /** The index changed in a way that was not reported message by message. The next read counts again. */
  invalidate(): void {
    this.#setGap(0, 0);
    this.#isCounted = false;
  }

  /** Counts the selected messages after `sequence`, or all of them if that is cheaper. */
  #recount(sequence: Sequence): void {
    const index = this.#index;
    this.#isCounted = true;
    this.#at = sequence;
    if (index.size === 0) this.#countAfter = 0;
    else if (this.#areAllCurrent(sequence)) this.#countAfter = this.#count(sequence, Infinity);
    else if (index.last <= this.#lastOnlyUpTo) this.#countAfter = countSubjects(index, this.#filters, sequence);
    else if (index.last - sequence < sequence - index.first) this.#countAfter = this.#count(sequence, Infinity);
    else [this.#at, this.#countAfter] = [0, this.#countLastValues()];
  }

  #setGap(from: Sequence, to: Sequence): void {
    this.#gapFrom = from;
    this.#gapTo = to;
  }

  /** The number of selected messages in `(after, to]`. */
  #count(after: Sequence, to: Sequence): number {
    const index = this.#index;
    if (
      (to >= index.last || to - after > WALKED_MAX) && index.last - after > WALKED_TAIL_MAX &&
      this.#areAllCurrent(after)
    ) {
      return index.countMatching(this.#filters, after + 1) - index.countMatching(this.#filters, to + 1);
    }
    let count = 0;
    this.#visit(after, (sequence) => {
      if (sequence <= to && this.isCurrent(sequence)) count++;
      return sequence < to;
    }, to);
    return count;
  }

  /** Counts from the subject table where possible, which is smaller than the stream. */
  #countLastValues(): number {
    // Each subject counts once, and so does each later message that is not its subject's first.
    let count = countSubjects(this.#index, this.#filters);
    this.#index.visitMatching(this.#filters, this.#lastOnlyUpTo + 1, Infinity, (sequence) => {
      if (this.#index.subjectAt(sequence)!.first < sequence) count++;
      return true;
    });
    return count;
  }

  /**
   * Visits the messages after `after` whose subjects match, in order, until `visitor` returns `false` or `to` is
   * passed.
   */
  #visit(after: Sequence, visitor: (sequence: Sequence) => boolean, to: Sequence = Infinity): void {
    this.#visitFrom((after >= this.#gapFrom && after < this.#gapTo ? this.#gapTo : after) + 1, visitor, to);
  }

  #visitFrom(from: Sequence, visitor: (sequence: Sequence) => boolean, to: Sequence): void {
    const index = this.#index;
    if (!this.#followsChains) return index.visitMatching(this.#filters, from, to, visitor);
    const heads = Array.from(index.subjectsOf(this.#filters), (subject) => subject.firstFrom(from));
    for (let next = heads.filter((sequence) => sequence > 0); next.length > 0;) {
      const first = Math.min(...next);
      if (!visitor(first)) return;
      const successor = index.nextTo(first);
      next = next.flatMap((each) => each !== first ? [each] : successor === 0 ? [] : [successor]);
    }
  }

  /** Whether the deliver policy selects every matching message after `sequence`. */
  #areAllCurrent(sequence: Sequence): boolean {
    return sequence >= this.#lastOnlyUpTo || this.#index.size === this.#index.subjectCount;
  }

  /** Whether the deliver policy selects a message whose subject matches. */
  isCurrent(sequence: Sequence): boolean {
    if (sequence > this.#lastOnlyUpTo) return true;
    const next = this.#index.nextTo(sequence);
    return next === 0 || next > this.#lastOnlyUpTo;
  }
}

const NOTHING = new Selection(new SubjectIndex(), [], 0);

/** For the rules that only a consumer of an indexed stream can ask for. */
export function indexedSelectionOf(consumer: Consumer): Selection {
  return required(selectionOf(consumer), "the consumer's selection");
}
