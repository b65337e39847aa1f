/**
 * The only writer of an account's stream. It gives each record its sequence at once, commits in batches, and runs
 * callbacks when everything before them is committed. After a failure it does nothing more, and its owner starts again
 * from the stream.
 *
 * Each round of commits takes one round trip to a quorum. A batch's removals must follow its appends, so they are
 * committed in the next round, beside the appends of the next batch.
 */
import { type Cancel, sleep } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { borrowedBytesOf } from "../../protocol/bytes/text.ts";
import type { MessagePacker } from "../../protocol/operations/message_packer.ts";
import type { MqttMessage } from "../../protocol/mqtt/mod.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import { runsOfSet } from "../../protocol/operations/sequence_runs.ts";
import { type Awaitable, type Millis, millisFromNanos, nanosFromMillis, type Sequence } from "../../protocol/units.ts";
import type { IndexedChannel } from "../../streaming/mod.ts";
import { readStored } from "../jetstream/mod.ts";
import { waitForReaders } from "./account_memory.ts";
import { isSuitable, StreamUnusable } from "./broker_stream.ts";
import { SparePacker } from "./spare_packer.ts";
import type { AccountDependencies } from "./dependencies.ts";
import {
  aged,
  type BodyRecord,
  type Decoded,
  decodeRecord,
  encodeRecord,
  Kind,
  type SessionRecord,
  STREAM_NAME,
  type Tombstone,
} from "./records.ts";

export interface StoredSession {
  readonly record: SessionRecord;
  readonly timeOffset: Millis;
}

/** No request is decided while the next batch has this size. A record in flight takes far more memory than its bytes. */
const BATCH_BYTES = 1024 * 1024, BATCH_RECORDS = 2_048, RECORD_MEMORY = 4 * 1024, REMOVAL_MEMORY = 256;
/** How long a removal that nothing waits for may stay uncommitted. A crash repeats the deliveries that it ends. */
const DISCARD_DELAY: Millis = 25;
/** How long a write that no promise needs may wait for others, and how many bytes may wait. */
const DEFER_DELAY: Millis = 1_000;
const DEFERRED_BYTES = 64 * 1024;
/** The clock is read after this many tasks or callbacks. One may deliver a message to every session. */
export const STEPS_PER_CHECK = 16;
/** See {@link SessionLog.reserveBytes}. */
const RESERVE_MIN = 32 * 1024;
const RESERVE_SHARE = 1 / 8;
const BUSY_DELAY: Millis = 20;
/** What the stream counts for a body besides its data. */
const BODY_OVERHEAD = 30 + Kind.body.length;

/** A subject and its data. */
export type Record = readonly [subject: string, data: Uint8Array];

interface DeferredMessage {
  /** The session that has sent it. */
  readonly sender: object;
  readonly committed: () => void;
}

class Batch {
  packer: MessagePacker | undefined;
  readonly callbacks: (() => void)[] = [];
  /** Whether the callbacks wait for the appends. Otherwise all of those are deferred. */
  needsAppends = false;
  /** The sessions whose messages are among the deferred appends. */
  senders: Set<object> | undefined;
  /** Whether the callbacks wait for the removals so far. */
  needsRemovals = false;
  /** Whether a callback sends a reply that a deposed leader must not send. */
  needsQuorum = false;
  /** Whether the removals so far are due, although no callback waits for them. */
  hasDueRemovals = false;

  /** Whether the callbacks wait for anything. */
  get hasWork(): boolean {
    return this.needsAppends || this.needsRemovals || this.needsQuorum;
  }
}

export class SessionLog {
  /** Called before a batch with appends is committed. It may append further records. */
  onBatchEnd: (() => void) | undefined;
  readonly #deps: AccountDependencies;
  readonly #channel: IndexedChannel;
  readonly #failed: (error: unknown) => void;
  /** Appends that need space are refused until then. */
  #fullUntil: Millis = -Infinity;
  #open = new Batch();
  /** The last batch whose callbacks have not all run. */
  #inFlight: Batch | undefined;
  /** The batch whose appends are committed, and whose callbacks wait for the removals of the next round. */
  #carried: Batch | undefined;
  #isWriting = false;
  #isScheduled = false;
  #isHeld = false;
  #isClosed = false;
  readonly #spare: SparePacker;
  #removals = new Set<Sequence>();
  /** The removals that wait for the appends in flight, or for the next round. */
  #nextRemovals = new Set<Sequence>();
  #removalsInFlight = new Set<Sequence>();
  /** The subjects with records that {@link discardAll} has yet to discard. */
  readonly #abandoned = new Set<string>();
  #cancelTimer: Cancel | undefined;
  #cancelDeferred: Cancel | undefined;
  #next: Sequence;
  /** What the stream has, unless something else has changed it. */
  #expected: { last: Sequence; size: number };
  #unstoredBytes = 0;
  #onTaken: (() => void) | undefined;

  constructor(deps: AccountDependencies, channel: IndexedChannel, failed: (error: unknown) => void) {
    this.#deps = deps;
    this.#spare = new SparePacker(deps.memory.budget.evictable);
    this.#channel = channel;
    this.#failed = failed;
    this.#next = channel.last + 1;
    this.#expected = { last: channel.last, size: this.index.size };
  }

  /** It includes appends that are being committed, and removals that are not committed yet. */
  get index(): IndexedChannel["stream"]["index"] {
    return this.#channel.stream.index;
  }

  /** The sequence of the next record. */
  get next(): Sequence {
    return this.#next;
  }

  /** The sequence of the last committed record. */
  get committed(): Sequence {
    return this.#expected.last;
  }

  /** Whether the disk is known to have space. An append that fails costs a recovery. */
  get isWritable(): boolean {
    return this.#hasSpaceFor(0);
  }

  /** Whether a small record that a client needs to drain its queue can be stored. A full disk has headroom for those. */
  get hasHeadroom(): boolean {
    const { clock, recorder } = this.#deps;
    return clock.now() >= this.#fullUntil && recorder.policy.stallOf(this.#channel.name) === undefined;
  }

  #hasSpaceFor(size: number): boolean {
    const { journal, recorder } = this.#deps;
    const bytes = this.#unstoredBytes + size;
    return this.hasHeadroom && recorder.policy.refusalToGrow(this.#channel.name, bytes) === undefined &&
      journal.hasSpaceFor?.(bytes) !== false;
  }

  /** Returns why the disk or the storage limits do not admit `size` more bytes. */
  refusalToGrow(size: number): string | undefined {
    if (!this.#hasSpaceFor(size)) return "the store has no space left";
    return this.#deps.publisher.writes.rules?.refusalToGrow(this.#channel.stream, this.#unstoredBytes + size)
      ?.description;
  }

  /** As {@link refusalToGrow}, for a change that also frees bytes. It may use the reserve, because it makes space. */
  refusalToExchange(size: number, freed: number): string | undefined {
    if (!this.#hasSpaceFor(size)) return this.refusalToGrow(size);
    return size <= freed ? undefined : this.refusalToGrow(size - freed - this.reserveBytes);
  }

  /** By how much connections, their wills and the deletions of retained messages may exceed the storage limits. */
  get reserveBytes(): number {
    return Math.max(RESERVE_MIN, Math.floor(this.storedBytes * RESERVE_SHARE));
  }

  get storedBytes(): number {
    return this.#channel.stream.countedBytes;
  }

  refuseUntil(time: Millis): void {
    this.#fullUntil = time;
  }

  /** Makes later callbacks wait for the appends of this turn. At least one must follow. */
  reserve(): void {
    this.#packer();
    this.#needAppends();
  }

  #needAppends(): void {
    if (this.#open.packer === undefined) return;
    this.#open.needsAppends = true;
    this.#schedule();
  }

  #packer(): MessagePacker {
    return this.#open.packer ??= this.#spare.take();
  }

  append(subject: string, data: Uint8Array): Sequence {
    this.reserve();
    return this.#add(subject, data);
  }

  /** Near a limit, a deferred append could fail, and a deferred removal could cause a refusal. */
  get mayDefer(): boolean {
    return (this.#open.packer?.size ?? 0) < DEFERRED_BYTES && this.refusalToGrow(2 * DEFERRED_BYTES) === undefined;
  }

  /** Appends a record that a crash may lose, and for which no callback waits. */
  appendDeferred(subject: string, data: Uint8Array, message?: DeferredMessage): Sequence {
    const sequence = this.#add(subject, data);
    if (message !== undefined) {
      this.#open.callbacks.push(message.committed);
      (this.#open.senders ??= new Set()).add(message.sender);
    }
    if (this.#packer().size >= DEFERRED_BYTES) this.commitRemovals();
    else this.#commitLater();
    return sequence;
  }

  /** As {@link discard}, for a record that a recovery would remove too. */
  discardDeferred(sequence: Sequence): void {
    this.#removals.add(sequence);
    this.#commitLater();
  }

  #commitLater(): void {
    const { clock } = this.#deps;
    this.#cancelDeferred ??= clock.wakeAt(clock.now() + DEFER_DELAY, () => {
      this.#cancelDeferred = undefined;
      this.#dropRemoved();
      this.#needAppends();
      this.#releaseRemovals();
    });
  }

  /** If all deferred records are removed already, none is written, and their sequences are used again. */
  #dropRemoved(): void {
    const { packer, hasWork, hasDueRemovals, senders } = this.#open;
    if (packer === undefined || hasWork || hasDueRemovals || senders !== undefined || this.#isWriting) return;
    const first = this.#next - packer.count;
    for (let each = first; each < this.#next; each++) if (!this.#removals.has(each)) return;
    while (this.#next > first) this.#removals.delete(--this.#next);
    this.#unstoredBytes -= packer.size;
    this.#spare.give(packer);
    this.#open = new Batch();
  }

  #add(subject: string, data: Uint8Array): Sequence {
    const packer = this.#packer();
    const before = packer.size;
    packer.addPlain(borrowedBytesOf(subject), data, 0, 0, 0, 0, data.length);
    this.#unstoredBytes += packer.size - before;
    return this.#next++;
  }

  /** Returns the record that voids another one. Its owner passes both sequences to {@link discard}. */
  static tombstone(voids: Sequence): Record {
    return [Kind.tombstone, encodeRecord({ voids } satisfies Tombstone)];
  }

  /** Removes a record. Later callbacks wait for that. */
  remove(sequence: Sequence): void {
    this.#removals.add(sequence);
    this.commitRemovals();
  }

  /** Removes a record soon, and not before the appends so far are committed. */
  discard(sequence: Sequence): void {
    this.#removals.add(sequence);
    const { clock } = this.#deps;
    this.#cancelTimer ??= clock.wakeAt(clock.now() + DISCARD_DELAY, () => {
      this.#cancelTimer = undefined;
      this.#releaseRemovals();
    });
  }

  /** Removes the records of a subject that nobody reads any more, as many in each round as the memory has room for. */
  discardAll(subject: string): void {
    // A session without a committed record can pass its id on to another.
    if (this.index.subject(subject) === undefined) return;
    this.#abandoned.add(subject);
    this.#discardAbandoned();
  }

  #discardAbandoned(): void {
    const { index } = this;
    for (const subject of this.#abandoned) {
      for (let each = index.subject(subject)?.first ?? 0; each > 0; each = index.nextTo(each)) {
        if (this.#hasManyRemovals) return this.#releaseRemovals();
        if (!this.isRemoving(each)) this.discard(each);
      }
      this.#abandoned.delete(subject);
    }
  }

  get #hasManyRemovals(): boolean {
    return this.#removals.size * REMOVAL_MEMORY >= this.#deps.deliveries.limit;
  }

  #releaseRemovals(): void {
    if (this.#removals.size === 0) return;
    this.#open.hasDueRemovals = true;
    this.#schedule();
  }

  /** Makes later callbacks wait for all removals so far. */
  commitRemovals(): void {
    this.#open.needsRemovals = true;
    this.#schedule();
  }

  /** Whether the record is about to be removed. */
  isRemoving(sequence: Sequence): boolean {
    return this.#removals.has(sequence) || this.#nextRemovals.has(sequence) || this.#removalsInFlight.has(sequence);
  }

  /** Runs `callback` after all earlier ones, once the appends and removals before it are committed. */
  after(callback: () => void): void {
    const batch = this.#open.hasWork ? this.#open : this.#inFlight;
    if (batch !== undefined) batch.callbacks.push(callback);
    else if (!this.#isClosed) callback();
  }

  /**
   * As {@link after}, and only if this server still leads then. Another leader may know further subscriptions. A client may
   * take the reply as proof of its earlier messages, so it also waits for the deferred ones of `sender`, or else of all.
   */
  afterQuorum(callback: () => void, sender?: object): void {
    const { senders } = this.#open;
    if (senders !== undefined && (sender === undefined || senders.has(sender))) this.#needAppends();
    if (this.#deps.journal.confirm !== undefined) {
      this.#open.needsQuorum = true;
      this.#schedule();
    }
    this.after(callback);
  }

  /** As {@link after}, and includes the deferred appends. It never resolves after a failure. */
  settled(): Promise<void> {
    this.#needAppends();
    return new Promise((resolve) => this.after(resolve));
  }

  /** Resolves when the next batch can take more. */
  whenReady(): Awaitable<void> {
    const { packer } = this.#open;
    const records = Math.min(BATCH_RECORDS, this.#deps.deliveries.limit / RECORD_MEMORY);
    // Deferred records alone start no commit.
    if (packer !== undefined && (packer.size >= BATCH_BYTES || packer.count >= records)) this.#needAppends();
    else if (this.#hasManyRemovals) this.#releaseRemovals();
    else return;
    return new Promise((resolve) => this.#onTaken = resolve);
  }

  /** Returns a committed record, whose message has its remaining lifetime. Rejects with StoreFailed. */
  async read<Fields>(sequence: Sequence): Promise<Decoded<Fields> & { readonly age: Millis } | undefined> {
    const stored = await readStored(this.#deps, this.#channel, sequence);
    if (stored === undefined) return undefined;
    const { fields, message } = decodeRecord<Fields>(sequence, stored.subject, stored.data);
    const age = millisFromNanos(this.#deps.clock.agesIn(this.#channel).of(sequence, stored.time));
    return { fields, message: message && aged(message, age), age };
  }

  /** Returns a committed session record, and the session's `timeOffset`. Rejects with StoreFailed. */
  async readSession(sequence: Sequence): Promise<StoredSession | undefined> {
    const { fields: record, age = 0 } = await this.read<SessionRecord>(sequence) ?? {};
    if (record === undefined) return undefined;
    const { clock } = this.#deps, { closedAt, writtenAt = 0 } = record;
    const now = writtenAt >= closedAt
      ? writtenAt + age
      : closedAt + millisFromNanos(clock.agesIn(this.#channel).of(sequence, nanosFromMillis(closedAt)));
    return { record, timeOffset: now - clock.now() };
  }

  /** Returns the sequences of a subject's records in the index. */
  sequencesOf(subject: string): Sequence[] {
    return this.index.subject(subject)?.sequences ?? [];
  }

  /** Returns the body of a committed entry, or 0. */
  bodyOf(entry: Sequence): Sequence {
    return this.index.subject(Kind.body)?.lastUpTo(entry) ?? 0;
  }

  /** Returns the remaining entries and completions of a committed body, with their subjects. */
  queuedAfter(body: Sequence): [Sequence, string][] {
    const found: [Sequence, string][] = [];
    this.index.visit(body + 1, (sequence, { name }) => this.#isQueued(sequence) && found.push([sequence, name]) > 0);
    return found;
  }

  /** The length of a committed body's data. */
  sizeOfBody(body: Sequence): number {
    return Math.max(0, this.index.sizeAt(body) - BODY_OVERHEAD);
  }

  /** If the entry's own body is lost, the nearest one is that of another message. */
  async readBody(body: Sequence, entry: Sequence): Promise<MqttMessage | undefined> {
    const record = body === 0 ? undefined : await this.read<BodyRecord>(body);
    return record !== undefined && entry <= body + record.fields.count ? record.message : undefined;
  }

  /** Fails if a user has purged, updated, deleted or replaced the stream. */
  check(): void {
    if (!this.#isWriting && !this.#isAsExpected()) this.#fail(new StreamUnusable("changed", "a user has changed it"));
  }

  close(): void {
    this.#isClosed = true;
    this.#spare.close();
    this.#cancelTimer?.();
    this.#cancelDeferred?.();
  }

  #isAsExpected(): boolean {
    return this.#deps.machine.state.streams.get(STREAM_NAME) === this.#channel &&
      isSuitable(this.#channel.stream.config) &&
      this.#channel.last === this.#expected.last && this.index.size === this.#expected.size;
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.close();
    this.#failed(error);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isWriting) return;
    this.#isScheduled = true;
    this.#deps.clock.soon(() => this.flush());
  }

  /** Begins no round during a pause of the caller, who has more to append. */
  holdUntil(pause: Promise<void>): void {
    this.#isHeld = true;
    void pause.then(() => {
      this.#isHeld = false;
      this.#schedule();
    });
  }

  get #isDue(): boolean {
    return this.#open.hasWork || this.#open.hasDueRemovals || this.#nextRemovals.size > 0;
  }

  /** Begins the next round, unless one is in flight. */
  flush(): void {
    this.#isScheduled = false;
    if (this.#isWriting || this.#isHeld || !this.#isDue) return;
    this.check();
    if (this.#isClosed) return;
    this.#isWriting = true;
    this.#write().then(() => {
      this.#isWriting = false;
      if (this.#abandoned.size > 0 && !this.#isClosed) this.#discardAbandoned();
      if (this.#isDue) this.#schedule();
    }, (error) => this.#fail(error));
  }

  async #write(): Promise<void> {
    const carried = this.#carried;
    this.#removalsInFlight = this.#nextRemovals;
    this.#nextRemovals = new Set();
    const batch = this.#takeBatch();
    await this.#commitRound(batch);
    this.#carried = batch.needsRemovals && this.#nextRemovals.size > 0 ? batch : undefined;
    if (carried !== undefined) await this.#runCallbacks(carried);
    if (this.#carried === undefined) await this.#runCallbacks(batch);
  }

  /** Deferred appends stay in the open batch while only the removals of an earlier one are due. */
  #takeBatch(): Batch {
    const batch = this.#open;
    if (!batch.hasWork && !batch.hasDueRemovals) return new Batch();
    if (batch.packer !== undefined) this.onBatchEnd?.();
    this.#inFlight = batch;
    this.#open = new Batch();
    if (batch.needsRemovals || batch.hasDueRemovals) {
      // A record that replaces another is durable before that one is removed.
      if (batch.packer !== undefined) this.#nextRemovals = this.#removals;
      else this.#removalsInFlight = this.#removalsInFlight.union(this.#removals);
      this.#removals = new Set();
    }
    this.#onTaken?.();
    this.#onTaken = undefined;
    return batch;
  }

  /** Settles when no commit is in flight, because a successor reads the stream after a failure. */
  async #commitRound({ packer, needsQuorum }: Batch): Promise<void> {
    const commits = this.#removalsInFlight.size > 0 ? [this.#commitRemovals()] : [];
    if (packer !== undefined) commits.push(this.#commitAppends(packer));
    for (const result of await Promise.allSettled(commits)) if (result.status === "rejected") throw result.reason;
    if (commits.length === 0 && needsQuorum && await this.#deps.journal.confirm?.() === false) {
      throw new NotCommitted("not-leader", "this server no longer leads");
    }
  }

  async #runCallbacks(batch: Batch): Promise<void> {
    // A callback may add further ones.
    for (const pauses = new Pauses(this.#deps.clock); batch.callbacks.length > 0;) {
      for (const [i, callback] of batch.callbacks.splice(0).entries()) {
        const { sent } = this.#deps.traffic;
        if (!this.#isClosed) callback();
        const crowded = waitForReaders(this.#deps, sent);
        if (crowded !== undefined) await crowded;
        if (i % STEPS_PER_CHECK === STEPS_PER_CHECK - 1 && pauses.isDue) await pauses.pause();
      }
    }
    if (this.#inFlight === batch) this.#inFlight = undefined;
  }

  async #commitAppends(packer: MessagePacker): Promise<void> {
    const { name: channel } = this.#channel;
    const messages = packer.packed();
    // Each record was admitted before it was appended.
    const outcome = await this.#commit({
      kind: "publish",
      channel,
      time: this.#deps.clock.wall(),
      messages,
      writeClass: "removal",
    });
    const { last, size } = this.#expected;
    if (outcome.kind !== "published" || outcome.first !== last + 1 || outcome.count !== messages.count) {
      throw new StreamUnusable("changed", "a user has changed it");
    }
    this.#expected = { last: last + messages.count, size: size + messages.count };
    this.#unstoredBytes -= packer.size;
    this.#spare.give(packer);
  }

  async #commitRemovals(): Promise<void> {
    const { name: channel, incarnation } = this.#channel;
    const sequences = this.#removalsInFlight;
    for (const sequence of sequences) if (!this.index.has(sequence)) sequences.delete(sequence);
    for (const body of this.#unneededBodies(sequences)) sequences.add(body);
    await this.#commit({ kind: "remove messages", channel, incarnation, removed: runsOfSet(sequences), exhausted: [] });
    this.#expected.size -= sequences.size;
    sequences.clear();
  }

  /** A body is needed as long as the next record that remains is one of its entries or completions. */
  #unneededBodies(removed: ReadonlySet<Sequence>): Sequence[] {
    const bodies = this.index.subject(Kind.body);
    const touched = new Set<Sequence>();
    for (const sequence of removed) if (this.#isQueued(sequence)) touched.add(bodies?.lastUpTo(sequence) ?? 0);
    touched.delete(0);
    return [...touched].filter((body) => {
      let next = 0;
      this.index.visitSequences(body + 1, (sequence) => removed.has(sequence) || (next = sequence, false));
      return !this.#isQueued(next);
    });
  }

  #isQueued(sequence: Sequence): boolean {
    const name = this.index.subjectAt(sequence)?.bytes;
    const kind = name && String.fromCharCode(name.bytes[name.start] ?? 0);
    return kind === Kind.entry || kind === Kind.completion;
  }

  /** Never proposes after {@link close}: this server may have lost and regained the leadership since. */
  async #commit(operation: Operation): Promise<Outcome> {
    for (;; await sleep(this.#deps.clock, BUSY_DELAY)) {
      if (this.#isClosed) throw new NotCommitted("not-leader", "this server no longer leads");
      try {
        const [outcome = { kind: "done" } as const] = await this.#deps.journal.commit([operation]);
        if (!isRefusal(outcome)) return outcome;
        throw outcome.byStore ? new NotCommitted("store", outcome.text) : new StreamUnusable("refused", outcome.text);
      } catch (error) {
        if (!(error instanceof NotCommitted && error.code === "busy")) throw error;
      }
    }
  }
}
