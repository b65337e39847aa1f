/**
 * Writes committed operations and delivery facts to the store. It is the only writer of channels, messages and
 * subscriptions, and tracks which channel stores need a flush.
 */
import { type ChannelLimits, type ChannelStore, type MessageLog, type Store, StoreFailed } from "../../ports/store.ts";
import { type CreateChannel, MARKS, type Original } from "../../protocol/operations.ts";
import type { SubscriptionState } from "../../protocol/stored_records.ts";
import { type Awaitable, isLater, type Sequence } from "../../protocol/units.ts";
import { copyKey, type Repair, type Subscription } from "../../streaming/mod.ts";
import { CompressedLog, withCompression } from "./compressed_log.ts";
import { noRemovals, type Removals } from "./removals.ts";
import { type Committed, firstDifference } from "./stored_comparison.ts";

export class Recorder {
  readonly #store: Store;
  readonly #channels = new Map<string, ChannelStore>();
  readonly #dirtyMessages = new Set<ChannelStore>();
  readonly #dirtySubscriptions = new Set<ChannelStore>();
  #subscriptionFlush: Promise<void> | undefined;

  readonly #limits = new WeakMap<ChannelStore, ChannelLimits>();
  readonly removals: Removals = noRemovals();

  readonly #onNews: () => void;
  /** The channels whose appends have failed since the last flush. */
  #failures = new Map<string, StoreFailed>();
  /** A failure after which nothing can be stored. */
  #broken: StoreFailed | undefined;
  readonly #fence: () => void;
  readonly #warn: (text: string) => void;

  /**
   * `onNews` is called when subscription records become dirty, so that a flush can be scheduled. `fence` is called
   * before each flush, and throws StoreFailed if this server may no longer write. `warn` logs for the operator.
   */
  constructor(store: Store, onNews = () => {}, fence = () => {}, warn: (text: string) => void = () => {}) {
    this.#store = store;
    this.#onNews = onNews;
    this.#fence = fence;
    this.#warn = warn;
  }

  /** The stores of all channels by name. */
  get channels(): ReadonlyMap<string, ChannelStore> {
    return this.#channels;
  }

  /** Takes over a channel that the store recovered. */
  adopt(channel: ChannelStore): void {
    this.#channels.set(channel.name, channel);
  }

  /** Returns why a channel of that name cannot be created, or `undefined` if it can. */
  obstacleTo(channel: string): string | undefined {
    return this.#store.obstacleTo?.(channel);
  }

  /** Creates the channel's store, unless it exists, as in a replay. */
  createChannel({ channel, last = 0 }: CreateChannel): Awaitable<void> {
    if (this.#channels.has(channel)) return;
    const keep = (store: ChannelStore) => {
      this.#channels.set(channel, withCompression(store));
      if (last > 0) store.messages.skipTo(last + 1);
    };
    const failed = (error: unknown) => this.#recordFailure(channel, error);
    try {
      const made = this.#store.createChannel(channel);
      return isLater(made) ? made.then(keep, failed) : keep(made);
    } catch (error) {
      failed(error);
    }
  }

  /** Removes the channel with everything stored in it. */
  deleteChannel(channel: string): Awaitable<void> {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    this.#channels.delete(channel);
    this.#dirtyMessages.delete(store);
    this.#dirtySubscriptions.delete(store);
    return this.#store.deleteChannel(channel);
  }

  /** Appends messages. Identical stored ones are kept; the log is truncated at the first one that differs. */
  append(committed: Committed): Awaitable<void> {
    const { channel, first } = committed;
    const store = this.#channels.get(channel);
    if (store === undefined || this.#failures.has(channel)) return;
    try {
      if (first <= store.messages.last) {
        const cut = this.#cutWhatDiffers(store, committed);
        if (isLater(cut)) return this.#appendAfter(cut, store, committed);
      }
      this.#appendTo(store, committed);
    } catch (error) {
      this.#recordFailure(channel, error);
    }
  }

  /** Lets `append` write to the channel's log. A failure counts like that of any other append. */
  async write(channel: string, append: (messages: MessageLog) => Promise<void>): Promise<void> {
    const store = this.#channels.get(channel);
    if (store === undefined || this.#failures.has(channel)) return;
    try {
      await append(store.messages);
    } catch (error) {
      this.#recordFailure(channel, error);
    }
    this.#dirtyMessages.add(store);
  }

  async #appendAfter(cut: Promise<void>, store: ChannelStore, committed: Committed): Promise<void> {
    try {
      await cut;
      if (!this.#failures.has(committed.channel)) this.#appendTo(store, committed);
    } catch (error) {
      this.#recordFailure(committed.channel, error);
    }
  }

  /** The store's first messages were lost, not evicted. It is emptied, and stores the channel again from `from` on. */
  storeAgain({ name, messages }: ChannelStore, from: Sequence): Awaitable<void> {
    const channel = `channel ${JSON.stringify(name)}`;
    this.#warn(`${channel}: the store lacks the messages before ${messages.first}: it is set aside and rebuilt`);
    return messages.empty(from);
  }

  #cutWhatDiffers(store: ChannelStore, committed: Committed): Awaitable<void> {
    const { name, messages } = store;
    // The log has this message and all later ones, and repeats any eviction.
    if (messages.mayLackBeginning && committed.first < messages.first) return this.storeAgain(store, committed.first);
    const cut = (from: Sequence | undefined) => {
      if (from === undefined) return;
      const which = `channel ${JSON.stringify(name)}: messages ${from} to ${messages.last} in the store`;
      this.#warn(`${which} are not those that were committed: they are dropped`);
      return messages.forgetAfter(from - 1);
    };
    const from = firstDifference(messages, committed);
    return isLater(from) ? from.then(cut) : cut(from);
  }

  #appendTo(store: ChannelStore, { first, time, step = 0n, messages: { count, bytes, bounds } }: Committed): void {
    this.#dirtyMessages.add(store);
    const { messages } = store;
    const { last, count: before } = messages;
    for (let i = 0; i < count; i++) {
      messages.append(first + i, time, bytes, bounds[i * MARKS]!, bounds[i * MARKS + 1]!);
      if (step !== 0n) time += step;
    }
    const added = first > last ? count : messages.last - last;
    if (before + added > messages.count) this.#pushedOut(store, before + added - messages.count);
  }

  /** Counts evictions by reason. The count limit leaves exactly `maxMessages`; the byte limit usually leaves fewer. */
  #pushedOut(store: ChannelStore, count: number): void {
    const { maxMessages = 0 } = this.#limits.get(store) ?? {};
    this.removals[maxMessages > 0 && store.messages.count >= maxMessages ? "max_msgs" : "max_bytes"] += count;
  }

  /** Sets the committed limits, whatever this server's configuration says. A stream counts messages and bytes itself. */
  limit(channel: string, limits: ChannelLimits, isStream = false): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    store.messages.setLimits(isStream ? { ...limits, maxMessages: 0, maxBytes: 0 } : limits);
    this.#limits.set(store, limits);
  }

  /** Sets whether the channel's new messages are compressed. Those of a STAN channel never are. */
  setCompression(channel: string, isOn: boolean): void {
    const messages = this.#channels.get(channel)?.messages;
    if (messages instanceof CompressedLog) messages.compresses = isOn;
  }

  compresses(channel: string): boolean {
    const messages = this.#channels.get(channel)?.messages;
    return messages instanceof CompressedLog && messages.compresses;
  }

  /** Records the intent to move a message, so that recovery can complete a move that a crash interrupted. */
  announceCopy(original: Original, copy: { readonly channel: string; readonly sequence: Sequence }): void {
    this.setMetadata(original.channel, copyKey(original), `${copy.sequence} ${copy.channel}`);
  }

  /** Erases a message's content. Its sequence stays occupied. */
  erase(channel: string, sequence: Sequence): Awaitable<void> {
    this.removals.operator++;
    return this.#channels.get(channel)?.messages.erase(sequence);
  }

  /**
   * Evicts the messages before `next` and skips the unused sequences up to it. A store that is ahead, as in a replay,
   * keeps its later messages.
   */
  advance(channel: string, next: Sequence): void {
    const messages = this.#channels.get(channel)?.messages;
    if (messages === undefined) return;
    messages.evictBefore(next, true);
    if (next > messages.last + 1) messages.skipTo(next);
  }

  /** A stream has no messages before `first`. `durably`: the store must remember that across a restart. */
  trim(channel: string, first: Sequence, durably: boolean): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    const { count } = store.messages;
    store.messages.evictBefore(first, durably);
    const { maxMessages = 0, maxBytes = 0 } = this.#limits.get(store) ?? {};
    if (maxMessages > 0 || maxBytes > 0) this.#pushedOut(store, count - store.messages.count);
  }

  /** `durably` is true if an operator requested the eviction. */
  evictBefore(channel: string, first: Sequence, durably = false): void {
    this.#channels.get(channel)?.messages.evictBefore(first, durably);
  }

  /**
   * Makes appended messages durable. Returns the channels whose store was full; none of their appends since the last
   * call is stored. Throws or rejects with StoreFailed if the disk failed.
   */
  flushMessages(): Awaitable<ReadonlyMap<string, StoreFailed>> {
    if (this.#dirtyMessages.size > 0) this.#fence();
    let waiting: Promise<void>[] | undefined;
    const dirty = [...this.#dirtyMessages];
    this.#dirtyMessages.clear();
    for (const { name, messages } of dirty) {
      try {
        const flushed = messages.flush();
        if (isLater(flushed)) {
          (waiting ??= []).push(flushed.catch((error: unknown) => this.#recordFailure(name, error)));
        }
      } catch (error) {
        this.#recordFailure(name, error);
      }
    }
    return waiting === undefined ? this.#takeFailures() : Promise.all(waiting).then(() => this.#takeFailures());
  }

  /** A full store fails only its channel in this run; an I/O error or corruption fails the whole run. */
  #recordFailure(channel: string, error: unknown): void {
    if (!(error instanceof StoreFailed)) throw error;
    if (error.code === "io" || error.code === "corrupt") this.#broken ??= error;
    this.#failures.set(channel, error);
  }

  #takeFailures(): ReadonlyMap<string, StoreFailed> {
    const failures = this.#failures;
    const broken = this.#broken;
    if (failures.size > 0) this.#failures = new Map();
    this.#broken = undefined;
    if (broken !== undefined) throw broken;
    return failures;
  }

  storeSubscription(how: "create" | "update" | "forget", channel: string, state: SubscriptionState): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    this.#touch(store);
    if (how === "create") store.subscriptions.create(state);
    else if (how === "update") store.subscriptions.update(state);
    else store.subscriptions.delete(state.id);
  }

  sent(subscription: Subscription, sequences: readonly Sequence[]): void {
    const store = this.#channels.get(subscription.channel.name);
    if (store === undefined) return;
    this.#touch(store);
    for (const sequence of sequences) store.subscriptions.addPending(subscription.id, sequence);
  }

  acked(subscription: Subscription, sequences: readonly Sequence[]): void {
    const store = this.#channels.get(subscription.channel.name);
    if (store === undefined) return;
    this.#touch(store);
    for (const sequence of sequences) store.subscriptions.acknowledge(subscription.id, sequence);
  }

  /** Sets a metadata record of the channel, or deletes it if `text` is `undefined`. */
  setMetadata(channel: string, key: string, text: string | undefined): void {
    const store = this.#channels.get(channel);
    if (store?.notes === undefined) return;
    this.#touch(store);
    if (text === undefined) store.notes.delete(key);
    else store.notes.set(key, text);
  }

  /** Fixes an inconsistency that recovery found in the store. */
  repair(repair: Repair): void {
    const store = this.#channels.get(repair.channel);
    if (store === undefined) return;
    this.#touch(store);
    const { subscriptions } = store;
    if (repair.kind === "forget") subscriptions.delete(repair.id);
    else if (repair.kind === "update") subscriptions.update(repair.state);
    else if (repair.kind === "sent") repair.sequences.forEach((each) => subscriptions.addPending(repair.id, each));
    else repair.sequences.forEach((each) => subscriptions.acknowledge(repair.id, each));
  }

  #touch(store: ChannelStore): void {
    if (this.#dirtySubscriptions.size === 0) this.#onNews();
    this.#dirtySubscriptions.add(store);
  }

  /** Makes everything recorded so far survive a power loss, regardless of the store's sync setting. */
  syncAll(): Awaitable<void> {
    return this.#store.settle?.();
  }

  /** Makes subscription records durable that were written since the last flush. */
  flushSubscriptions(): Awaitable<void> {
    if (this.#dirtySubscriptions.size > 0) this.#fence();
    const flushed = flushAll(this.#dirtySubscriptions, flushRecords);
    // A flush in flight has already taken the records that the caller may be waiting for.
    const earlier = this.#subscriptionFlush;
    if (!isLater(flushed)) return earlier;
    const all = earlier === undefined ? flushed : Promise.all([earlier, flushed]).then(nothing);
    const clear = () => {
      if (this.#subscriptionFlush === all) this.#subscriptionFlush = undefined;
    };
    all.then(clear, clear);
    return this.#subscriptionFlush = all;
  }
}

/** Flushes all members and empties the set. Returns a promise only if a flush is asynchronous. */
function flushAll(dirty: Set<ChannelStore>, flush: (store: ChannelStore) => Awaitable<void>): Awaitable<void> {
  if (dirty.size === 0) return;
  let waiting: Promise<void>[] | undefined;
  const members = [...dirty];
  dirty.clear();
  for (const store of members) {
    const flushed = flush(store);
    if (isLater(flushed)) (waiting ??= []).push(flushed);
  }
  if (waiting !== undefined) return Promise.all(waiting).then(nothing);
}

/** Metadata is flushed last, so that a move's intent record is deleted only after the original's ack is durable. */
function flushRecords({ subscriptions, notes: metadata }: ChannelStore): Awaitable<void> {
  const flushed = subscriptions.flush();
  return isLater(flushed) ? flushed.then(() => metadata?.flush()) : metadata?.flush();
}

function nothing(): void {}
