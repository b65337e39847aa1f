/**
 * Admits state before it is committed, by the smallest budget among the members.
 *
 * Invariants:
 * - What was admitted is counted from then on: as a debit until the next count, and then as state or as in flight.
 * - Whatever frees memory, or takes none, is never refused.
 * - Far from the limit, an admission is one subtraction.
 */
import type { Clock } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";
import { assert } from "../../protocol/assert.ts";
import {
  emptyStateMemory,
  INDEX_ITEMS,
  type MemoryBudget,
  type MemoryReport,
  NODE_COPIES,
  roomForState,
  SHORT_SHARE,
  type StateClass,
  type StateMemory,
} from "../../protocol/memory_budget.ts";
import type { Millis } from "../../protocol/units.ts";
import { countMemory, type Machine, MEMORY_OF } from "../../streaming/mod.ts";
import { memberBudgets, type Members } from "./member_budgets.ts";

/** The state is counted again when this share of the budget has been admitted. */
const DEBIT_SHARE = 1 / 32;
/** The share of the budget that may become pending between two counts. */
const PENDING_SHARE = 4 * DEBIT_SHARE;
/** The age up to which a count serves for a refusal, for a client, and for monitoring. */
const REFUSAL_AGE: Millis = 50, CLIENT_AGE: Millis = 1_000, IDLE_AGE: Millis = 5_000;
/** The same for monitoring while no channel changes. */
const UNCHANGED_AGE: Millis = 300_000;

/** A commit was refused for the memory that it would take. Callers treat it like a full disk. */
export class NoMemory extends NotCommitted {
  constructor(text: string) {
    super("store", text, { cause: new StoreFailed("refused", text) });
  }
}

export interface AdmissionDependencies {
  readonly budget: MemoryBudget;
  readonly machine: Pick<Machine, "state" | "changes" | "leading" | "limitPending" | "allowDeliveries" | "takeEffects">;
  readonly journal: Members;
  readonly outbound: { perform(effects: ReturnType<Machine["takeEffects"]>): void };
  readonly clock: Clock;
  readonly clustered: boolean;
  /** Whether the store keeps messages in memory. */
  readonly holdsMessages?: boolean | undefined;
}

export class MemoryAdmission {
  readonly budget: MemoryBudget;
  readonly holdsMessages: boolean;
  /** The requests that were refused since the start. */
  refused = 0;
  readonly #deps: AdmissionDependencies;
  /** What a byte of an index, a message id or a schedule counts for. */
  readonly #copies: number;
  readonly #counters: ((sums: StateMemory) => void)[] = [];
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
    this.holdsMessages = deps.holdsMessages === true;
    this.#copies = deps.clustered ? NODE_COPIES : 1;
    this.#credit = deps.budget.capacity === Infinity ? Infinity : 0;
    deps.budget.refresh = (age = CLIENT_AGE) => this.count(age);
    this.#allowDeliveries();
  }

  /** Adds a part of the server whose memory the machine does not know. */
  include(counter: (sums: StateMemory) => void): void {
    this.#counters.push(counter);
  }

  /** Admits at most `bytes` of an index, unless the limit is near. The caller must then ask {@link refusalOf}. */
  admitsAtOnce(bytes: number): boolean {
    const counted = this.#copies * bytes;
    if (this.#debit + counted > this.#credit && !(this.#countAgain() && counted <= this.#credit)) return false;
    this.#debit += counted;
    return true;
  }

  /** Admits `bytes` of an index, or returns why there is no room for them. */
  refusalToIndex(kind: StateClass, bytes: number): string | undefined {
    return this.refusalOf(kind, this.#copies * bytes);
  }

  /** Admits `bytes`, or returns why there is no room for them. The text may reach any account. */
  refusalOf(kind: StateClass, bytes: number): string | undefined {
    if (bytes <= 0) return undefined;
    if (this.#debit + bytes > this.#credit) {
      this.#countAgain();
      const [room, node] = this.#leastRoom(kind);
      if (bytes > room) return this.#refuse(node);
    }
    this.#debit += bytes;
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
    this.count(this.#hasLimitedPending ? CLIENT_AGE : hasChanged ? IDLE_AGE : UNCHANGED_AGE);
    if (this.#hasLimitedPending) this.#limitPending();
  }

  /** Whether a member has little room for state. */
  get isShort(): boolean {
    return this.#leastRoom("addition")[0] < SHORT_SHARE * this.budget.capacity;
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
  count(age: Millis): boolean {
    const { budget, machine, journal, clock } = this.#deps;
    const now = clock.now();
    if (now - this.#countedAt < age) return false;
    const sums = emptyStateMemory();
    countMemory(machine.state, sums);
    for (const counter of this.#counters) counter(sums);
    for (const item of INDEX_ITEMS) sums[item] *= this.#copies;
    budget.setState(sums);
    this.#members = memberBudgets(journal, machine.state);
    this.#countedAt = now;
    this.#hasNewCount = true;
    this.#allowDeliveries();
    this.#countedChanges = machine.changes.position();
    this.#debit = 0;
    this.#credit = Math.min(this.#leastRoom("addition")[0] / 2, DEBIT_SHARE * budget.capacity);
    return true;
  }

  #allowDeliveries(): void {
    this.#deps.machine.allowDeliveries(PENDING_SHARE * this.budget.capacity / MEMORY_OF.pendingMessage);
  }

  /** A debit is an upper bound, so a large one must not cause a refusal. */
  #countAgain(): boolean {
    return this.count(this.#debit > DEBIT_SHARE * this.budget.capacity / 8 ? 0 : REFUSAL_AGE);
  }

  /** Returns the least room among the members, and its node unless that is this one. */
  #leastRoom(kind: StateClass): [number, string | undefined] {
    const state = this.budget.state + this.#debit + this.#reserved;
    let least: [number, string | undefined] = [roomForState(this.budget, state, kind), undefined];
    for (const [node, report] of this.#members) {
      const room = roomForState(report, state, kind);
      if (room < least[0]) least = [room, node];
    }
    return least;
  }

  /**
   * Deliveries can wait, and publishes and connections cannot, so pending messages leave as much room as they take.
   * Subscriptions get a limit only while one of them could exceed that before the next count.
   */
  #limitPending(): void {
    const { machine, outbound, budget } = this.#deps;
    this.#hasNewCount = false;
    const room = (this.#leastRoom("reader")[0] - budget.items.pending_messages) / 2;
    const isNear = machine.leading && room < PENDING_SHARE * budget.capacity;
    if (!isNear && !this.#hasLimitedPending) return;
    this.#hasLimitedPending = isNear;
    machine.limitPending(isNear ? room / MEMORY_OF.pendingMessage : Infinity);
    outbound.perform(machine.takeEffects());
  }

  #refuse(node: string | undefined): string {
    this.refused++;
    const whose = node === undefined ? "the server" : `node ${JSON.stringify(node)}`;
    return `insufficient memory: ${whose} has no room for more state; purge or delete streams, delete consumers, ` +
      "or give it more memory";
  }
}
