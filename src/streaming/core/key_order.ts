/**
 * Ordering by key: a consumer has at most one message of each key in flight, and delivers each key in stream order.
 *
 * The cursor passes the messages of a blocked key, so that key blocks no other. These messages are "held". Only the
 * cursor and the pending set are stored and replicated, as for any consumer, and they imply the held messages:
 *
 * 1. The lowest pending message of a key is its head. The key's later messages up to the cursor are not delivered yet.
 * 2. If a key has no pending message, all its messages up to the cursor are finished.
 *
 * To keep (2), the successor of a head becomes pending before the head is released, although it is not sent yet. Every
 * prefix of the delivery records is therefore a valid state.
 *
 * 3. A successor is sent only after the release of its predecessor is committed. Neither a restart nor a new leader
 *    can therefore deliver a message again after its successor.
 *
 * This class is the leader's index of that state. Its size and its cost per message do not depend on the held messages,
 * apart from the bounded queues in `held_messages.ts`.
 */
import type { ByteText } from "../../protocol/bytes/byte_text.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import { HeldMessages, HeldOfKey, type HeldSource } from "./held_messages.ts";

/** A key that has a pending message, or whose last release is not committed yet. */
class ActiveKey extends HeldOfKey {
  /** The head, and while {@link isEnding} its successor. */
  readonly pending: Sequence[] = [];
  /** The head is becoming a dead letter. Followers and recovery release it themselves, so its successor is pending too. */
  isEnding = false;
}

export class KeyOrder {
  /** The pending messages that are known not to have been sent. */
  readonly unsent = new Set<Sequence>();
  readonly #source: HeldSource;
  readonly #held: HeldMessages;
  readonly #keys = new Map<ByteText, ActiveKey>();
  /** Invariant: has the sequences of the pending messages, except those whose key is unknown. */
  readonly #byPending = new Map<Sequence, ActiveKey>();
  /** The keys whose last release is not committed, each with the number of the commit that will cover it. */
  readonly #uncommitted = new Map<ActiveKey, number>();
  #nextCommit = 1;
  /** Unsent heads that may be sent now. */
  #ready: Sequence[] = [];
  /** The index has changed in bulk, so the held messages must be found again. */
  #isStale = true;
  /** Nothing may be sent before the first commit: the state that this leader began with may include uncommitted releases. */
  awaitsFirstCommit: boolean;

  constructor(source: HeldSource, isTakeover: boolean) {
    this.awaitsFirstCommit = isTakeover;
    this.#source = source;
    this.#held = new HeldMessages(source);
  }

  /**
   * Builds the index from the pending messages, in ascending order. Returns the changes that the pending set needs.
   *
   * `removed` are successors, which their heads imply. `added` is empty unless a pending message has left the stream:
   * its key is then unknown, so every idle key resumes after it. That repeats messages, but loses none.
   */
  restore(pending: readonly Sequence[], isFinished: (sequence: Sequence) => boolean) {
    const added: Sequence[] = [];
    const removed: Sequence[] = [];
    let unknown = Infinity;
    for (const sequence of pending) {
      const subject = this.#source.index.subjectAt(sequence);
      const key = subject && this.#held.keyOf(subject.bytes);
      if (key === undefined) unknown = Math.min(unknown, sequence);
      else if (this.#keys.has(key)) removed.push(sequence);
      else this.#setPending(this.#activate(key), sequence);
    }
    this.#held.scan(unknown, (sequence, key) => {
      if (this.#keys.has(key) || isFinished(sequence)) return true;
      this.#addUnsent(this.#activate(key), sequence);
      return added.push(sequence) > 0;
    });
    return { added, removed };
  }

  /** The number of messages up to the cursor that wait for their first delivery. */
  get undelivered(): number {
    return this.#current.count + this.unsent.size;
  }

  /** Returns the heads that are sent and that later messages of their keys wait for. */
  blockingHeads(): Sequence[] {
    const held = this.#current;
    if (held.count === 0) return [];
    return this.#byPending.entries().filter(([sequence, key]) => !this.unsent.has(sequence) && held.has(key))
      .map(([sequence]) => sequence).toArray();
  }

  /** Whether a release waits for {@link beginCommit}, or for its end. */
  get needsCommit(): boolean {
    return this.#uncommitted.size > 0 || this.awaitsFirstCommit;
  }

  /** Whether a message will be sent without a further ack. */
  get hasUpcoming(): boolean {
    return this.#ready.length > 0 || this.#uncommitted.keys().some(({ pending }) => pending.length > 0);
  }

  /** Whether a message up to the cursor waits for an earlier one of its key without being pending. */
  isHeld(sequence: Sequence, subject: ByteRun): boolean {
    const active = this.#keys.get(this.#held.keyOf(subject));
    return active !== undefined && sequence > active.last && sequence <= this.#source.cursor();
  }

  /** The cursor is about to pass the consumer's next message. Returns whether that message becomes pending. */
  pass(sequence: Sequence, subject: ByteRun): boolean {
    const held = this.#current;
    const key = held.keyOf(subject);
    const active = this.#keys.get(key) ?? this.#activate(key);
    const isWanted = wantsPending(active);
    if (isWanted) this.#addUnsent(active, sequence);
    else held.add(active, sequence);
    return isWanted;
  }

  /** A pending message is about to be released. Returns the message that must become pending first, or 0. */
  release(sequence: Sequence): Sequence {
    const active = this.#byPending.get(sequence);
    if (active === undefined) return 0;
    this.#byPending.delete(sequence);
    this.unsent.delete(sequence);
    const place = active.pending.indexOf(sequence);
    active.pending.splice(place, 1);
    if (place === 0) {
      active.isEnding = false;
      this.#uncommitted.set(active, this.#nextCommit);
    }
    return this.#promote(active);
  }

  /** A head is about to become a dead letter. Returns the message that must become pending first, or 0. */
  beginDeadLetter(sequence: Sequence): Sequence {
    const active = this.#byPending.get(sequence);
    if (active === undefined) return 0;
    active.isEnding = true;
    return this.#promote(active);
  }

  /** The releases so far are about to be committed. Returns the argument for {@link endCommit}. */
  beginCommit(): number {
    return this.#nextCommit++;
  }

  endCommit(commit: number): void {
    this.awaitsFirstCommit = false;
    for (const [active, needed] of this.#uncommitted) {
      if (needed > commit) continue;
      this.#uncommitted.delete(active);
      const [head] = active.pending;
      if (head === undefined) this.#keys.delete(active.key);
      else this.#ready.push(head);
    }
  }

  /** Returns the heads that have become ready for their first delivery since the last call. */
  takeReady(): Sequence[] {
    const ready = this.#ready.filter((sequence) => this.unsent.has(sequence));
    this.#ready = [];
    return ready;
  }

  /** A message that the consumer's filters match is about to leave the stream. */
  removing(sequence: Sequence, subject: ByteRun): void {
    if (!this.#isStale && this.isHeld(sequence, subject)) this.#held.count--;
  }

  /** The index changed in a way that was not reported message by message. */
  invalidate(): void {
    this.#isStale = true;
  }

  get #current(): HeldMessages {
    if (this.#isStale) this.#held.rebuild(this.#keys);
    this.#isStale = false;
    return this.#held;
  }

  #activate(key: ByteText): ActiveKey {
    const active = new ActiveKey(key, 0);
    this.#keys.set(key, active);
    return active;
  }

  #promote(active: ActiveKey): Sequence {
    const next = wantsPending(active) ? this.#current.take(active) : 0;
    if (next > 0) this.#addUnsent(active, next);
    return next;
  }

  #addUnsent(active: ActiveKey, sequence: Sequence): void {
    this.#setPending(active, sequence);
    this.unsent.add(sequence);
    if (active.pending.length === 1 && !this.#uncommitted.has(active)) this.#ready.push(sequence);
  }

  #setPending(active: ActiveKey, sequence: Sequence): void {
    active.pending.push(active.last = sequence);
    this.#byPending.set(sequence, active);
  }
}

function wantsPending({ pending, isEnding }: ActiveKey): boolean {
  return pending.length < (isEnding ? 2 : 1);
}
