/**
 * Admits state before it is committed, by the smallest budget among the members.
 *
 * Invariants:
 * - What was admitted is counted from then on: as a debit until the next count, and then as state or as in flight.
 * - Whatever frees memory, or takes none, is never refused.
 * - Far from the limit, an admission is one subtraction. Near it, the size of the holder that would grow decides.
 */
import type { Clock } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { OutputPace } from "../../ports/output_pace.ts";
import { type MessageLog, StoreFailed } from "../../ports/store.ts";
import { assert } from "../../protocol/assert.ts";
import {
  emptyStateMemory,
  type MemoryBudget,
  type MemoryReport,
  NODE_COPIES,
  roomForState,
  SHORT_SHARE,
  type StateMemory,
} from "../../protocol/memory_budget.ts";
import { chargeOf } from "../../protocol/memory_rule.ts";
import type { Millis } from "../../protocol/units.ts";
import { type Channel, countMemory, type Machine, MEMORY_OF } from "../../streaming/mod.ts";
import { type Holder, memoryOfHeld, messagesOf, type Storage } from "./holders.ts";
import { memberBudgets, type Members } from "./member_budgets.ts";

/** The state is counted again when this share of the budget has been admitted. */
const DEBIT_SHARE = 1 / 32;
/** The share of the budget that may become pending between two counts. */
const PENDING_SHARE = 4 * DEBIT_SHARE;
/** The age up to which a count serves for a refusal, for monitoring, and far from the limit. */
const REFUSAL_AGE: Millis = 50, SHOWN_AGE: Millis = 1_000, IDLE_AGE: Millis = 5_000;
/** The same while no channel changes. */
const UNCHANGED_AGE: Millis = 300_000;

/** A commit was refused for the memory that it would take. Callers treat it like a full disk. */
export class NoMemory extends NotCommitted {
  constructor(text: string) {
    super("store", text, { cause: new StoreFailed("refused", text) });
  }
}

/** Adds a part's memory to `sums`, and returns what its holders have not used of their minimums. */
type Counter = (sums: StateMemory) => number;

export interface AdmissionDependencies {
  readonly budget: MemoryBudget;
  readonly machine: Pick<Machine, "state" | "changes" | "leading" | "limitPending" | "allowDeliveries" | "takeEffects">;
  readonly journal: Members;
  readonly outbound: { perform(effects: ReturnType<Machine["takeEffects"]>): void };
  readonly output: OutputPace;
  readonly clock: Clock;
  readonly clustered: boolean;
  readonly stored: ReadonlyMap<string, { readonly messages: MessageLog }>;
  /** Whether the store keeps messages in memory. */
  readonly holdsMessages?: boolean | undefined;
}

export class MemoryAdmission implements Storage {
  readonly budget: MemoryBudget;
  readonly output: OutputPace;
  readonly holdsMessages: boolean;
  /** The requests that were refused since the start. */
  refused = 0;
  readonly copies: number;
  readonly #deps: AdmissionDependencies;
  readonly #counters: Counter[] = [];
  /** By key: the holders that were measured since the last count, with what they were admitted since. */
  readonly #sizes = new Map<unknown, number>();
  #members: ReadonlyMap<string, MemoryReport> = new Map();
  #membersAt: Millis = -Infinity;
  #countedAt: Millis = -Infinity;
  #countedChanges = 0;
  /** Admitted since the last count, and the most that may be before the next. */
  #debit = 0;
  #credit: number;
  /** Admitted for the commits in flight. */
  #reserved = 0;
  /** What a start may load before the next count. */
  #loadCredit = 0;
  #isLimitingPending = false;
  #hasLimitedPending = false;
  /** Whether the state was counted after the last review of the pending messages. */
  #hasNewCount = false;

  constructor(deps: AdmissionDependencies) {
    this.#deps = deps;
    this.budget = deps.budget;
    this.output = deps.output;
    this.holdsMessages = deps.holdsMessages === true;
    this.copies = deps.clustered ? NODE_COPIES : 1;
    this.#credit = deps.budget.capacity === Infinity ? Infinity : 0;
    this.#allowDeliveries();
  }

  /** Adds a part of the server whose memory the machine does not know. */
  include(counter: Counter): void {
    this.#counters.push(counter);
  }

  /** Admits at most `bytes` of an index, unless the limit is near. The caller must then ask {@link refusalOf}. */
  admitsAtOnce(bytes: number): boolean {
    const counted = this.copies * bytes;
    if (this.#debit + counted > this.#credit && !(this.#countAgain() && counted <= this.#credit)) return false;
    this.#debit += counted;
    return true;
  }

  heldBytes(channel: string): number {
    const messages = this.holdsMessages ? this.#deps.stored.get(channel)?.messages : undefined;
    return messages === undefined ? 0 : memoryOfHeld(messages);
  }

  /** Admits `bytes` of a channel's index or of its messages in memory, or returns why there is no room for them. */
  refusalToStore(channel: Pick<Channel, "name" | "stream">, bytes: number): string | undefined {
    if (bytes <= 0 || this.admitsAtOnce(bytes)) return undefined;
    return this.refusalOf(messagesOf(channel, this), this.copies * bytes);
  }

  /** Admits `bytes` for the holder, or returns why there is no room for them. The text may reach the holder's account. */
  refusalOf(holder: Holder, bytes: number): string | undefined {
    return this.admits(holder, bytes) ? undefined : this.#refuse(holder);
  }

  /** As {@link refusalOf}, for a caller that does not refuse a request. */
  admits(holder: Holder, bytes: number): boolean {
    if (bytes <= 0) return true;
    if (this.#debit + bytes > this.#credit) this.#countAgain();
    if (this.#debit + bytes <= this.#credit) {
      this.#debit += bytes;
      return true;
    }
    const held = this.#sizeOf(holder);
    if (bytes > this.#leastRoom(held, holder.minimum)[0]) return false;
    if (holder.key !== undefined) this.#sizes.set(holder.key, held + bytes);
    this.#debit += chargeOf(holder, held + bytes) - chargeOf(holder, held);
    return true;
  }

  #sizeOf(holder: Holder): number {
    if (holder.key === undefined) return holder.measure();
    const held = this.#sizes.get(holder.key) ?? holder.measure();
    this.#sizes.set(holder.key, held);
    return held;
  }

  /** Defers new connections until the result is called, because stored state is about to be loaded. */
  beginLoad(): () => void {
    let isOver = false;
    this.budget.loads++;
    return () => {
      if (isOver) return;
      isOver = true;
      this.invalidate();
      if (--this.budget.loads === 0) this.count(0);
    };
  }

  /** Counts admitted bytes until the result is called, because a count does not see a commit in flight. */
  reserve(bytes: number): () => void {
    this.#debit = Math.max(0, this.#debit - bytes);
    this.#credit -= bytes;
    this.#reserved += bytes;
    return () => {
      this.#reserved -= bytes;
      this.#debit += bytes;
      this.#credit += bytes;
      assert(this.#reserved >= 0, "a reservation is released once");
    };
  }

  /** Messages have become pending. */
  delivered(count: number): void {
    this.#debit += count * MEMORY_OF.pendingMessage;
    if ((this.#debit <= this.#credit && !this.#hasNewCount) || this.#isLimitingPending) return;
    this.#isLimitingPending = true;
    this.#deps.clock.soon(() => {
      this.#isLimitingPending = false;
      if (this.#debit > this.#credit) this.#countAgain();
      if (this.#hasNewCount) this.#limitPending();
    });
  }

  /** State was removed or loaded, so the next decision needs a new count. */
  invalidate(): void {
    this.#countedAt = -Infinity;
  }

  /** Called about once a second. The clients of any member may have taken memory. */
  maintain(): void {
    if (this.budget.capacity === Infinity) return;
    this.budget.evictable.trim();
    this.#credit = 0;
    const { machine, journal, clock } = this.#deps;
    if (clock.now() - this.#membersAt >= IDLE_AGE) {
      [this.#members, this.#membersAt] = [memberBudgets(journal, machine.state), clock.now()];
    }
    const hasChanged = this.#debit > 0 || machine.changes.position() !== this.#countedChanges;
    const isNear = this.#hasLimitedPending || (hasChanged && this.budget.isShort);
    this.count(isNear ? 0 : hasChanged ? IDLE_AGE : UNCHANGED_AGE);
    if (this.#hasLimitedPending) this.#limitPending();
  }

  /** Whether a member has little room for state. */
  get isShort(): boolean {
    return this.#leastRoomOfAny < SHORT_SHARE * this.budget.capacity;
  }

  /** See {@link MemoryBudget.roomAtStart}. */
  get roomAtStart(): number {
    this.count(0);
    return this.budget.roomAtStart;
  }

  /** A start has loaded `bytes` more, for any stream of any account. Returns whether it may keep them. */
  admitsLoaded(bytes: number): boolean {
    this.#debit += bytes;
    if ((this.#loadCredit -= bytes) >= 0) return true;
    const room = this.roomAtStart;
    this.#loadCredit = Math.min(room / 4, DEBIT_SHARE * this.budget.capacity);
    if (room >= 0) return true;
    // The budget counts each STAN channel as written, which a start does not need.
    const { budget, machine: { state: { channels, streams } } } = this.#deps;
    const unused = (MEMORY_OF.channel - MEMORY_OF.idleChannel) * (channels.size - streams.size);
    return budget.state - unused <= budget.pool && budget.admitsStored(0, 0);
  }

  /** Counts the state, unless the last count is younger than `age`. Returns whether it has. */
  count(age: Millis = SHOWN_AGE): boolean {
    const { budget, machine, journal, clock, stored } = this.#deps;
    const now = clock.now();
    if (now - this.#countedAt < age) return false;
    const sums = emptyStateMemory();
    let unused = countMemory(machine.state, sums, this.copies);
    for (const counter of this.#counters) unused += counter(sums);
    if (this.holdsMessages) { for (const { messages } of stored.values()) sums.messages += memoryOfHeld(messages); }
    budget.setState(sums, unused);
    this.#sizes.clear();
    this.#members = memberBudgets(journal, machine.state);
    this.#countedAt = now;
    this.#hasNewCount = true;
    this.#allowDeliveries();
    this.#countedChanges = machine.changes.position();
    this.#debit = 0;
    this.#credit = Math.min(this.#leastRoomOfAny / 2, DEBIT_SHARE * budget.capacity);
    return true;
  }

  #allowDeliveries(): void {
    this.#deps.machine.allowDeliveries(PENDING_SHARE * this.budget.capacity / MEMORY_OF.pendingMessage);
  }

  /** A debit is an upper bound, so a large one must not cause a refusal. */
  #countAgain(): boolean {
    return this.count(this.#debit > DEBIT_SHARE * this.budget.capacity / 8 ? 0 : REFUSAL_AGE);
  }

  /** No holder is larger than all state, so each has at least this room. */
  get #leastRoomOfAny(): number {
    return this.#leastRoom(this.budget.state + this.#debit + this.#reserved, 0)[0];
  }

  #leastRoom(held: number, minimum: number): [number, string | undefined] {
    const state = this.budget.chargedState + this.#debit + this.#reserved;
    let least: [number, string | undefined] = [roomForState(this.budget, state, held, minimum), undefined];
    for (const [node, report] of this.#members) {
      const room = roomForState(report, state, held, minimum);
      if (room < least[0]) least = [room, node];
    }
    return least;
  }

  /**
   * Deliveries can wait, and publishes and connections cannot, so all pending messages are one holder that
   * leaves as much room as it takes.
   * Subscriptions get a limit only while one of them could exceed that before the next count.
   */
  #limitPending(): void {
    const { machine, outbound, budget } = this.#deps;
    this.#hasNewCount = false;
    const pending = budget.items.pending_messages;
    const room = (this.#leastRoom(pending, 0)[0] - pending) / 2;
    const isNear = machine.leading && room < PENDING_SHARE * budget.capacity;
    if (!isNear && !this.#hasLimitedPending) return;
    this.#hasLimitedPending = isNear;
    machine.limitPending(isNear ? room / MEMORY_OF.pendingMessage : Infinity);
    outbound.perform(machine.takeEffects());
  }

  #refuse(holder: Holder): string {
    this.refused++;
    const [, node] = this.#leastRoom(this.#sizeOf(holder), holder.minimum);
    const whose = node === undefined ? "the server" : `node ${JSON.stringify(node)}`;
    return `insufficient memory: ${whose} has no room for ${holder.describe()} to grow; purge or delete streams, ` +
      "delete consumers, or give it more memory";
  }
}
