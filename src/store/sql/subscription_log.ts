/** A channel's subscriptions in the database. Changes are buffered until the next flush. */
import { type RecoveredSubscription, StoreFailed, type SubscriptionLog } from "../../ports/store.ts";
import { SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Awaitable, Sequence } from "../../protocol/units.ts";
import { refusalOfRecordColumn } from "./column_limits.ts";
import type { PendingRow, SubscriptionRow } from "./dialect.ts";
import { type PendingChanges, PendingRows } from "./pending_rows.ts";
import type { SubscriptionWriter } from "./subscription_writer.ts";

interface Entry {
  /** The id that the server gave. */
  readonly key: number;
  /** The id in the database, which is unique across channels. */
  readonly id: number;
  state: SubscriptionState;
  lastSent: Sequence;
  readonly pending: PendingRows;
}

/** The changes that one flush writes. {@link SqlSubscriptionLog.again} requeues them after a failure. */
export interface SubscriptionChanges {
  readonly put: readonly SubscriptionRow[];
  /** The database ids of deleted subscriptions. */
  readonly removed: readonly number[];
  readonly pending: readonly PendingRow[];
  readonly removedPending: readonly { readonly subscription: number; readonly rows: readonly number[] }[];
}

export class SqlSubscriptionLog implements SubscriptionLog {
  readonly #channel: number;
  readonly #writer: SubscriptionWriter;
  /** By the id that the server gave. */
  readonly #entries = new Map<number, Entry>();
  /** The highest database id used in this channel. Its row stays as a tombstone when the subscription is deleted. */
  #highest = 0;
  #changed = new Set<Entry>();
  /** The database ids of the rows to delete. */
  #removed = new Set<number>();
  #taken: { readonly entry: Entry; readonly changes: PendingChanges }[] = [];
  #takenRemoved = new Set<number>();

  constructor(channel: number, writer: SubscriptionWriter) {
    this.#channel = channel;
    this.#writer = writer;
  }

  /** Installs the recovered state. */
  adopt(found: readonly { readonly state: SubscriptionState; readonly pending: PendingRows }[], highest: number): void {
    this.#highest = highest;
    for (const { state, pending } of found) {
      this.#entries.set(state.id, { key: state.id, id: state.id, state, lastSent: state.lastSent, pending });
    }
  }

  get recovered(): RecoveredSubscription[] {
    return [...this.#entries.values()].map(({ state, pending }) => ({ state, pending: pending.sequences }));
  }

  create(state: SubscriptionState): void {
    this.update(state);
  }

  /** Throws StoreFailed `refused` if the record does not fit its column. */
  update(state: SubscriptionState): void {
    const refusal = refusalOfRecordColumn("subscription", SubscriptionState.encode(state));
    if (refusal !== undefined) throw new StoreFailed("refused", refusal);
    let entry = this.#entries.get(state.id);
    if (entry === undefined) {
      const id = this.#writer.numberFor(state.id);
      // The tombstone of the previous highest id is no longer needed.
      if (this.#highest > 0 && !this.#isUsed(this.#highest)) this.#removed.add(this.#highest);
      this.#highest = id;
      entry = { key: state.id, id, state, lastSent: 0, pending: new PendingRows() };
      this.#entries.set(state.id, entry);
    }
    entry.state = { ...state, id: entry.id };
    entry.lastSent = state.lastSent;
    this.#touch(entry);
  }

  #isUsed(number: number): boolean {
    for (const { id } of this.#entries.values()) if (id === number) return true;
    return false;
  }

  delete(id: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined && id <= this.#highest) return;
    const number = entry?.id ?? this.#writer.numberFor(id);
    this.#entries.delete(id);
    if (entry !== undefined) this.#changed.delete(entry);
    if (number > this.#highest) {
      this.#removed.add(this.#highest);
      this.#highest = number;
    }
    this.#removed.add(number);
    this.#writer.markChanged(this);
  }

  addPending(id: number, sequence: Sequence): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.pending.add(sequence);
    entry.lastSent = Math.max(entry.lastSent, sequence);
    this.#touch(entry);
  }

  acknowledge(id: number, sequence: Sequence): void {
    const entry = this.#entries.get(id);
    if (entry?.pending.acknowledge(sequence) === true) this.#touch(entry);
  }

  #touch(entry: Entry): void {
    this.#changed.add(entry);
    this.#writer.markChanged(this);
  }

  flush(): Awaitable<void> {
    return this.#writer.flush();
  }

  /** What has changed since the last call. */
  takeChanges(): SubscriptionChanges {
    const put: SubscriptionRow[] = [];
    const pending: PendingRow[] = [];
    const removedPending: { subscription: number; rows: readonly number[] }[] = [];
    this.#taken = [];
    for (const entry of this.#changed) {
      const { id, lastSent } = entry;
      put.push({
        channel: this.#channel,
        id,
        lastSent,
        record: SubscriptionState.encode({ ...entry.state, lastSent }),
      });
      const changes = entry.pending.takeChanges();
      this.#taken.push({ entry, changes });
      // `lastSent` is only stored in the subscription's row.
      for (const { row, sequences } of changes.put) pending.push({ subscription: id, row, lastSent: 0, sequences });
      if (changes.remove.length > 0) removedPending.push({ subscription: id, rows: changes.remove });
    }
    this.#changed = new Set();
    const removed = [...this.#removed].filter((number) => !this.#isUsed(number));
    this.#takenRemoved = this.#removed;
    this.#removed = new Set();
    if (removed.includes(this.#highest) && !this.#isUsed(this.#highest)) {
      put.push({ channel: this.#channel, id: this.#highest, lastSent: 0, record: undefined });
    }
    return { put, removed, pending, removedPending };
  }

  /** Requeues the changes last taken, after their write failed. */
  again(): void {
    for (const { entry, changes } of this.#taken) {
      if (this.#entries.get(entry.key) !== entry) continue;
      entry.pending.again(changes);
      this.#changed.add(entry);
    }
    for (const each of this.#takenRemoved) this.#removed.add(each);
    this.#writer.markChanged(this);
  }
}
