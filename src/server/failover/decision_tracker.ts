/**
 * A node's record of the client requests that the log has decided. Each of its tables has its own limit, so that one
 * kind of request cannot displace the decisions of another.
 */
import type { Clock } from "../../ports/clock.ts";
import type { DecisionObserver } from "../../ports/journal.ts";
import type { EvictableMemory } from "../../protocol/evictable_memory.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { MARKS, messageKind, type Operation, type Publish } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import { PublishOutcomes } from "../../protocol/operations/publish_outcomes.ts";
import {
  operationKey,
  packedStanKey,
  packedStreamPublishKey,
  type RequestKey,
  streamSeed,
} from "../../protocol/operations/request_keys.ts";
import { isStreamPublish, type RequestLedger } from "../publish/mod.ts";
import { RecentPublishes } from "./recent_publishes.ts";
import { RecentReplies } from "./recent_replies.ts";

export class DecisionTracker implements DecisionObserver {
  /** Which requests are decided, by their hashes. */
  readonly ledger: RequestLedger;
  /**
   * The stored STAN publishes. The replica adds them, because its snapshots carry them, also those that a forced
   * membership change writes without a running journal.
   */
  readonly publishes: RecentPublishes;
  /** The replies to JetStream publishes. */
  readonly replies = new RecentReplies();
  readonly #clock: Clock;
  /** The leader counts neither the publishes that it receives nor its own decisions. */
  isLeading = false;
  /** False while only the preferred successor receives publishes. */
  receivesPublishes = true;

  constructor(ledger: RequestLedger, clock: Clock, memory?: EvictableMemory) {
    this.publishes = new RecentPublishes(Windows.recent, memory);
    this.ledger = ledger;
    this.#clock = clock;
  }

  applied(operations: readonly Operation[], outcomes: readonly Outcome[], isRecovered: boolean): void {
    for (let i = 0; i < operations.length; i++) {
      const operation = operations[i]!;
      const outcome = outcomes[i]!;
      if (operation.kind === "publish") this.#published(operation, outcome, isRecovered);
      const key = operationKey(operation);
      if (key !== undefined && !isRefusal(outcome)) this.ledger.executed(key, this.#clock.now());
    }
  }

  replied(keys: readonly RequestKey[]): void {
    if (this.isLeading) return;
    const now = this.#clock.now();
    for (const key of keys) if (this.receivesPublishes || !isStreamPublish(key)) this.ledger.decided(key, now);
  }

  mayMissReplies(): void {
    this.ledger.missedDecisions(this.#clock.now());
  }

  /** Called about once per second. */
  maintain(): void {
    const now = this.#clock.now();
    for (const table of [this.ledger, this.publishes, this.replies]) table.maintain(now);
  }

  #published({ channel, messages, time }: Publish, outcome: Outcome, isRecovered: boolean): void {
    const { count, bytes, bounds } = messages;
    const clock = this.#clock;
    const now = clock.now();
    // This process cannot receive a request that was in its log before it started.
    const isCounted = !this.isLeading && this.receivesPublishes && !isRecovered;
    const decidedAt = isRecovered ? now - Math.max(0, Number((clock.wall() - time) / 1_000_000n)) : now;
    const seed = streamSeed(channel);
    const isRefused = isRefusal(outcome);
    const outcomes = new PublishOutcomes(outcome);
    for (let i = 0; i < count; i++) {
      const mark = i * MARKS;
      const result = outcomes.next();
      const kind = messageKind(messages, i);
      if (kind === "stan") {
        if (isRefused && isCounted) this.ledger.decided(packedStanKey(messages, i), now);
        continue;
      }
      if (kind === "copy") continue;
      if (isCounted) this.ledger.decided(packedStreamPublishKey(seed, messages, i), now);
      this.replies.add(channel, bytes, bounds[mark + 2]!, bounds[mark + 3]!, result, decidedAt);
    }
  }
}
