/**
 * Writes committed operations and delivery facts to the store. It is the only writer of channels, messages and
 * subscriptions, and tracks which channel stores need a flush.
 */
import {
  type ChannelLimits,
  type ChannelStore,
  type MessageLog,
  type SpaceReserve,
  type Store,
  StoreFailed,
} from "../../ports/store.ts";
import { isLow } from "../../protocol/disk_budget.ts";
import { type CreateChannel, MARKS, type Original } from "../../protocol/operations/operations.ts";
import type { ClientInfo, SubscriptionState } from "../../protocol/messages/stored_records.ts";
import { type Awaitable, isLater, type Sequence } from "../../protocol/units.ts";
import { copyKey, type Repair, type Subscription } from "../../streaming/mod.ts";
import { CompressedLog, withCompression } from "./compressed_log.ts";
import { leaveGap } from "./placeholders.ts";
import { noRemovals, type Removals } from "./removals.ts";
import { StorePins } from "./snapshots/store_pins.ts";
import { type Committed, firstDifference } from "./snapshots/stored_comparison.ts";
import { isFatal, type PolicyDependencies, WritePolicy } from "./write_policy.ts";
import { ChannelRecords, ClientRecords } from "./record_sources.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

export type RecorderDependencies = Omit<PolicyDependencies, "reserve"> & { readonly clustered?: boolean };

export class Recorder {
  /** Flushes the records, and decides what a failed write means. */
  readonly policy: WritePolicy;
  readonly removals: Removals = noRemovals();
  readonly #store: Store;
  readonly #deps: RecorderDependencies;
  readonly #channels = new Map<string, ChannelStore>();
  readonly #dirtyMessages = new Set<ChannelStore>();
  readonly #records = new WeakMap<ChannelStore, ChannelRecords>();
  readonly #clients: ClientRecords;
  readonly #limits = new WeakMap<ChannelStore, ChannelLimits>();
  readonly pins = new StorePins();
  /** The channels whose appends have failed since the last flush. */
  #failures = new Map<string, StoreFailed>();
  /** A failure after which nothing can be stored. */
  #broken: StoreFailed | undefined;
  /** While set, a stream's messages are evicted only after the records that say why are durable. */
  defersEvictions = false;

  constructor(store: Store, deps: RecorderDependencies) {
    this.#store = store;
    this.#deps = deps;
    this.policy = new WritePolicy({ ...deps, reserve: deps.clustered === true ? undefined : store.reserve });
    this.#clients = new ClientRecords(
      store,
      (error, id) => this.policy.failedInBackground(error, `store client "${id}"`),
    );
  }

  get reserve(): SpaceReserve | undefined {
    return this.#store.reserve;
  }

  /** Whether the disk is so full that dead bytes must be freed now. */
  get isLowOnSpace(): boolean {
    const room = this.reserve?.room?.();
    return room !== undefined && isLow(room);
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
  refusalOfChannel(channel: string): string | undefined {
    return this.#store.obstacleTo?.(channel);
  }

  /** Creates the channel's store, unless it exists, as in a replay. */
  createChannel({ channel, last = 0 }: CreateChannel): Awaitable<void> {
    if (this.#channels.has(channel) || !this.#mayGrow(channel)) return;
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
    const deleted = Promise.resolve(this.#store.deleteChannel(channel));
    const flush = () => deleted.then(() => this.#store.persistDeletion?.(channel));
    this.policy.replace(this.#recordsOf(store), { name: channel, flush });
    return deleted;
  }

  /** Appends messages. Identical stored ones are kept; the log is truncated at the first one that differs. */
  append(committed: Committed): Awaitable<void> {
    const { channel, first } = committed;
    const store = this.#channels.get(channel);
    if (store === undefined || !this.#mayGrow(channel)) return;
    try {
      if (committed.followsGap === true) return this.#appendAfter(this.#leaveGap(store, committed), store, committed);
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
    if (store === undefined || !this.#mayGrow(channel)) return;
    try {
      await append(store.messages);
    } catch (error) {
      this.#recordFailure(channel, error);
    }
    this.#dirtyMessages.add(store);
  }

  #mayGrow(channel: string): boolean {
    if (this.#failures.has(channel)) return false;
    const refusal = this.policy.stallOf(channel);
    if (refusal !== undefined) this.refuse(channel, refusal);
    return refusal === undefined;
  }

  /** Refuses the channel's appends up to the next flush. */
  refuse(channel: string, failure: StoreFailed): void {
    this.#failures.set(channel, failure);
  }

  async #appendAfter(cut: Promise<void>, store: ChannelStore, committed: Committed): Promise<void> {
    try {
      await cut;
      if (!this.#failures.has(committed.channel)) this.#appendTo(store, committed);
    } catch (error) {
      this.#recordFailure(committed.channel, error);
    }
  }

  async #leaveGap(store: ChannelStore, committed: Committed): Promise<void> {
    if (committed.first <= store.messages.last) await this.#cutWhatDiffers(store, committed);
    await leaveGap(store.messages, committed.first, committed.time);
  }

  /** The store's first messages were lost, not evicted. It is emptied, and stores the channel again from `from` on. */
  storeAgain({ name, messages }: ChannelStore, from: Sequence): Awaitable<void> {
    const channel = channelLabel(name);
    this.#deps.log.warn(
      `${channel}: the store lacks the messages before ${messages.first}: it is set aside and rebuilt`,
    );
    return messages.empty(from);
  }

  #cutWhatDiffers(store: ChannelStore, committed: Committed): Awaitable<void> {
    const { name, messages } = store;
    // The log has this message and all later ones, and repeats any eviction.
    if (messages.mayLackBeginning && committed.first < messages.first) return this.storeAgain(store, committed.first);
    const cut = (from: Sequence | undefined) => {
      if (from === undefined) return;
      const which = `${channelLabel(name)}: messages ${from} to ${messages.last} in the store`;
      this.#deps.log.warn(`${which} are not those that were committed: they are dropped`);
      return messages.forgetAfter(from - 1);
    };
    // A standalone server replays nothing. Its store is ahead only by what a gap has flushed before a write failed.
    const from = this.#deps.clustered === false ? committed.first : firstDifference(messages, committed);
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

  /** Records the intent to move a message, so that recovery can complete a move that a crash interrupted. */
  announceCopy(original: Original, copy: { readonly channel: string; readonly sequence: Sequence }): void {
    this.setMetadata(original.channel, copyKey(original), `${copy.sequence} ${copy.channel}`);
  }

  /** The copy was not stored, and another message may take its sequence. */
  withdrawCopy(original: Original): void {
    this.setMetadata(original.channel, copyKey(original), undefined);
  }

  /** Erases a deleted message's content once the deletion is durable: a replay may need it until then. */
  erase(channel: string, sequence: Sequence): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    this.removals.operator++;
    this.policy.wrote(this.#recordsOf(store), 0, async () => {
      try {
        await store.messages.erase(sequence);
      } catch (error) {
        this.policy.failedInBackground(error, `erase the deleted message ${sequence} of ${channelLabel(channel)}`);
      }
    });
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
    if (durably || !this.defersEvictions) this.#trim(store, first, durably);
    else this.policy.wrote(this.#recordsOf(store), 0, () => this.#trim(store, first, false));
  }

  #trim(store: ChannelStore, first: Sequence, durably: boolean): void {
    const { count } = store.messages;
    store.messages.evictBefore(this.pins.limit(store.messages, first, durably), durably);
    const { maxMessages = 0, maxBytes = 0 } = this.#limits.get(store) ?? {};
    if (maxMessages > 0 || maxBytes > 0) this.#pushedOut(store, count - store.messages.count);
  }

  /** `durably` is true if an operator requested the eviction. */
  evictBefore(channel: string, first: Sequence, durably = false): void {
    const messages = this.#channels.get(channel)?.messages;
    messages?.evictBefore(this.pins.limit(messages, first, durably), durably);
  }

  /** The next flush of the records waits until the channel's durable evictions are complete. */
  persistEvictions(channel: string): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    const records = this.#recordsOf(store);
    records.hasEviction = true;
    this.policy.wrote(records);
  }

  /**
   * Makes appended messages durable. Returns the channels whose store was full; none of their appends since the last
   * call is stored. Throws or rejects with StoreFailed if the disk failed.
   */
  flushMessages(): Awaitable<ReadonlyMap<string, StoreFailed>> {
    if (this.#dirtyMessages.size > 0) this.#deps.fence?.();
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
    if (isFatal(error)) this.#broken ??= error;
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

  /** Stores a client's record, or deletes it if `client` is `undefined`. */
  setClient(id: string, client: ClientInfo | undefined): void {
    this.#clients.set(id, client);
    this.policy.wrote(this.#clients);
  }

  /** Throws StoreFailed `refused` if the store cannot hold such a record. */
  storeSubscription(how: "create" | "update" | "forget", channel: string, state: SubscriptionState): void {
    this.#record(channel, 1, ({ subscriptions }) => {
      if (how === "forget") subscriptions.delete(state.id);
      else subscriptions[how](state);
    });
  }

  sent({ channel, id }: Subscription, sequences: readonly Sequence[]): void {
    this.#record(channel.name, sequences.length, ({ subscriptions }) => {
      for (const sequence of sequences) subscriptions.addPending(id, sequence);
    });
  }

  acked({ channel, id }: Subscription, sequences: readonly Sequence[]): void {
    this.#record(channel.name, sequences.length, ({ subscriptions }) => {
      for (const sequence of sequences) subscriptions.acknowledge(id, sequence);
    });
  }

  /** Sets a metadata record of the channel, or deletes it if `text` is `undefined`. */
  setMetadata(channel: string, key: string, text: string | undefined): void {
    this.#record(channel, 1, ({ notes }) => text === undefined ? notes?.delete(key) : notes?.set(key, text));
  }

  /** Fixes an inconsistency that recovery found in the store. */
  repair(repair: Repair): void {
    this.#record(repair.channel, 1, ({ subscriptions }) => {
      if (repair.kind === "forget") subscriptions.delete(repair.id);
      else if (repair.kind === "update") subscriptions.update(repair.state);
      else if (repair.kind === "sent") repair.sequences.forEach((each) => subscriptions.addPending(repair.id, each));
      else repair.sequences.forEach((each) => subscriptions.acknowledge(repair.id, each));
    });
  }

  #record(channel: string, count: number, write: (store: ChannelStore) => void): void {
    const store = this.#channels.get(channel);
    if (store === undefined) return;
    const records = this.#recordsOf(store);
    records.add(() => write(store));
    this.policy.wrote(records, count);
  }

  #recordsOf(store: ChannelStore): ChannelRecords {
    let records = this.#records.get(store);
    if (records === undefined) this.#records.set(store, records = new ChannelRecords(store));
    return records;
  }

  /** Makes everything recorded so far survive a power loss, regardless of the store's sync setting. */
  syncAll(): Awaitable<void> {
    return this.#store.settle?.();
  }
}
