/**
 * Reports deliveries and acks to the followers. A changed subscription is read once, when the report is due, and only
 * its difference from the previous report is sent. A message that was delivered and acknowledged in between is omitted.
 */
import type { Cancel, Clock } from "../ports/clock.ts";
import type { DeliveryNews, ReportedSubscription } from "../ports/journal.ts";
import type { DeliveryFact } from "../protocol/operations/operations.ts";
import type { Millis, Sequence } from "../protocol/units.ts";
import { ascending } from "../protocol/operations/sequence_runs.ts";

/** A report with this many deliveries and acks is sent after the shorter delay. */
const MANY = 100;
const SHORT_INTERVAL: Millis = 100;
const LONG_INTERVAL: Millis = 1000;

/** The changes of a subscription since its last report. */
interface Change {
  /** Followers may know the deliveries to the subscription or its group up to this sequence. */
  known: Sequence;
  /** The messages that were delivered or reassigned to the subscription. */
  sent: Sequence[];
  /** The reported messages that were acknowledged or reassigned to another member. */
  done: Sequence[];
  /** The position of the subscription or its group may be ahead of the last report. */
  isAhead: boolean;
  /** The redelivery counts of a consumer's group. */
  redeliveries: Map<Sequence, number> | undefined;
  /** See {@link DeliveryFact.undeliverable}. Later pairs override earlier ones. */
  undeliverable: number[] | undefined;
  /** A consumer's last delivery number, or 0. */
  delivered: number;
}

export class DeliveryReports {
  readonly #clock: Clock;
  readonly #send: (facts: readonly DeliveryFact[]) => boolean;
  /** The parts of a new leader's complete state that have not been sent yet. Each becomes one entry. */
  #statements: (readonly DeliveryFact[])[] = [];
  #changes = new Map<ReportedSubscription, Change>();
  /**
   * The last reported positions of subscriptions and queue groups. Without an entry, the followers' knowledge is
   * unknown.
   */
  #known = new WeakMap<object, Sequence>();
  /** The number of unreported deliveries and acks. */
  #count = 0;
  #since: Millis = 0;
  #cancel: Cancel | undefined;

  /** `send` proposes a report, which may still be lost. It returns false if the report has to be retried. */
  constructor(clock: Clock, send: (facts: readonly DeliveryFact[]) => boolean) {
    this.#clock = clock;
    this.#send = send;
  }

  add(subscription: ReportedSubscription, news: DeliveryNews): void {
    const { sent, acknowledged, redeliveries = [], undeliverable, delivered = 0 } = news;
    const change = this.#changeOf(subscription);
    for (const sequence of sent) change.sent.push(sequence);
    for (const sequence of acknowledged) if (sequence <= change.known) change.done.push(sequence);
    if (redeliveries.length > 0) change.redeliveries ??= new Map();
    for (let i = 0; i < redeliveries.length; i += 2) change.redeliveries!.set(redeliveries[i]!, redeliveries[i + 1]!);
    if (undeliverable !== undefined) (change.undeliverable ??= []).push(...undeliverable);
    if (delivered > 0) change.delivered = delivered;
    this.#awaitReport(sent.length + acknowledged.length + redeliveries.length + (undeliverable?.length ?? 0));
  }

  #awaitReport(count: number): void {
    const before = this.#count;
    this.#count += count;
    if (before === 0) {
      this.#since = this.#clock.now();
      if (this.#cancel === undefined) this.#flushAt(this.#since + LONG_INTERVAL);
    }
    if (before < MANY && this.#count >= MANY) this.#flushAt(this.#since + SHORT_INTERVAL);
  }

  /** Another entry is being proposed. A report that has waited for a while joins it and needs no fsync of its own. */
  join(): void {
    if (this.#count > 0 && this.#clock.now() - this.#since >= SHORT_INTERVAL) this.flush();
  }

  /** Sends complete states, after those of earlier calls and before any unreported change. */
  state(facts: readonly DeliveryFact[]): void {
    this.#statements.push(facts);
    this.flush();
  }

  /** Reports the pending changes now. What cannot be proposed is retried later. */
  flush(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#count = 0;
    // This runs even if nothing can be sent, because the caller may take a snapshot that reveals these deliveries.
    const facts = this.#look();
    if (this.#sendStatements() && (facts.length === 0 || this.#send(facts))) this.#changes = new Map();
    else this.#flushAt(this.#clock.now() + LONG_INTERVAL);
  }

  /** Discards the pending changes, because this node no longer leads. */
  drop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#count = 0;
    this.#statements = [];
    this.#changes = new Map();
    this.#known = new WeakMap();
  }

  #flushAt(at: Millis): void {
    this.#cancel?.();
    this.#cancel = this.#clock.wakeAt(at, () => this.flush());
  }

  #sendStatements(): boolean {
    while (this.#statements.length > 0) {
      if (!this.#send(this.#statements[0]!)) return false;
      this.#statements.shift();
    }
    return true;
  }

  /** Reads the changed subscriptions. From now on, followers may know their deliveries. */
  #look(): DeliveryFact[] {
    const facts: DeliveryFact[] = [];
    for (const [subscription, change] of this.#changes) {
      const { pending, group } = subscription;
      const { lastSent } = group ?? subscription;
      change.sent = ascending(change.sent.filter((sequence) => pending.has(sequence)));
      change.done = ascending(change.done.filter((sequence) => !pending.has(sequence)));
      if (lastSent > change.known || change.known === Infinity) change.isAhead = true;
      change.known = lastSent;
      this.#known.set(group ?? subscription, lastSent);
      tell(subscription, change, facts);
    }
    return facts;
  }

  #changeOf(subscription: ReportedSubscription): Change {
    let change = this.#changes.get(subscription);
    if (change === undefined) {
      const known = this.#known.get(subscription.group ?? subscription) ?? Infinity;
      change = {
        known,
        sent: [],
        done: [],
        isAhead: false,
        redeliveries: undefined,
        undeliverable: undefined,
        delivered: 0,
      };
      this.#changes.set(subscription, change);
    }
    return change;
  }
}

/** Appends the facts that describe the subscription's change. */
function tell(subscription: ReportedSubscription, change: Change, facts: DeliveryFact[]): void {
  const { channel: { name: channel, incarnation }, id: subscriptionId, pending, group } = subscription;
  const { sent, done, isAhead, redeliveries, undeliverable, delivered } = change;
  const about = { channel, incarnation, subscriptionId };
  // Deliveries are reported separately from acks, because a queue group's follower searches the acks for each delivery.
  if (sent.length > 0) facts.push({ ...about, sent, acknowledged: [] });
  // The newest delivery advances the position even if it is already acknowledged.
  const { lastSent } = subscription;
  const newest = isAhead && !pending.has(lastSent) && lastSent === (group ?? subscription).lastSent ? [lastSent] : [];
  if (newest.length + done.length + (redeliveries?.size ?? 0) + delivered === 0 && undeliverable === undefined) return;
  facts.push({
    ...about,
    sent: newest,
    acknowledged: ascending([...done, ...newest]),
    ...(redeliveries === undefined ? {} : { redeliveries: [...redeliveries].flat() }),
    ...(undeliverable === undefined ? {} : { undeliverable }),
    ...(delivered === 0 ? {} : { delivered }),
  });
}
