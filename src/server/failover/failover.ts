/**
 * Receives the requests of a cluster's clients. The leader executes them. Followers buffer the most recent ones, so that
 * the next leader can execute those that its predecessor did not decide. Once the leader has named a preferred
 * successor, only that follower buffers publishes.
 */
import type { Clock } from "../../ports/clock.ts";
import type { DecisionObserver } from "../../ports/journal.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import type { Machine } from "../../streaming/mod.ts";
import { clientRequests, type RequestHandlers } from "../stan/mod.ts";
import { DecisionTracker } from "./decision_tracker.ts";
import { pingSubject } from "../../protocol/subjects/subjects.ts";
import { LeaderlessPings } from "./leaderless_pings.ts";
import { OutageTimeouts } from "./outage_timeouts.ts";
import { PublishReplay, type TakeLate } from "./publish_replay.ts";
import type { RecentPublishes } from "./recent_publishes.ts";
import { repeatAcks } from "./repeated_acks.ts";
import { StanReplay } from "./stan_replay.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { doInSlices, runInSlices } from "../../ports/time_slices.ts";

export class Failover {
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #handlers: RequestHandlers;
  readonly #machine: Machine;
  readonly #decisions: DecisionTracker;
  readonly #publishes: PublishReplay;
  readonly #requests: StanReplay;
  readonly #timeouts: OutageTimeouts;
  readonly #startedAt: Millis;
  #pings: LeaderlessPings | undefined;
  #followsLeader = false;
  /** The STAN publishes whose acks an earlier leader may not have sent. */
  #unacknowledged: PackedMessages[] = [];
  /** Whether another server has led since this one was started. */
  #hasFollowed = false;
  #subscriptions: BusSubscription[] = [];
  /** The subscription to STAN publishes; absent while only the preferred successor buffers them. */
  #publishing: BusSubscription | undefined;
  #subscribeToPublishes: () => BusSubscription | undefined = () => undefined;

  constructor(
    deps: {
      bus: MessageBus;
      clock: Clock;
      handlers: RequestHandlers;
      machine: Machine;
      budget: MemoryBudget;
    },
  ) {
    const { bus, clock, handlers, machine, budget: { evictable: memory, buffers } } = deps;
    const { publisher } = handlers;
    const { ledger } = publisher.replies;
    this.#bus = bus;
    this.#clock = clock;
    this.#handlers = handlers;
    this.#machine = machine;
    this.#startedAt = clock.now();
    this.#decisions = new DecisionTracker(ledger, clock, memory);
    const stored = this.#decisions.publishes;
    this.#publishes = new PublishReplay({ clock, publisher, stored, ledger, memory: buffers.keptPublishes });
    this.#timeouts = new OutageTimeouts(bus, () => this.#publishes.stanPublishes);
    const connectionOf = (clientId: string) => machine.state.clients.get(clientId);
    this.#requests = new StanReplay({ clock, ledger, memory, connectionOf });
  }

  /** The journal must report every applied entry to this observer. */
  get observer(): DecisionObserver {
    return this.#decisions;
  }

  /** The part of the decisions that the replica keeps. */
  get recent(): RecentPublishes {
    return this.#decisions.publishes;
  }

  /** Subscribes to client requests, whichever server leads. */
  listen(info: ServerInfo): void {
    const { publisher } = this.#handlers;
    this.#subscribeToPublishes = () =>
      this.#bus.subscribe(`${info.publish}.>`, (message) => {
        if (this.#decisions.isLeading) return publisher.handle(message);
        this.#publishes.keep(message);
        if (this.#timeouts.isRecording) this.#timeouts.record(message, this.#clock.now());
      });
    this.#pings = new LeaderlessPings(this.#bus, this.#machine, pingSubject(info));
    this.#publishing = this.#subscribeToPublishes();
    this.#subscriptions = clientRequests(this.#handlers, info).map((request) =>
      this.#bus.subscribe(request.subject, (message) => {
        if (!this.#decisions.isLeading) this.#requests.keep(request, message);
        else if (!this.#requests.takeRefused(message)) request.handle(message);
      })
    );
  }

  /** Buffers a JetStream publish while another server leads. */
  readonly keepPublish = (message: Inbound, stream: TakeLate): void => this.#publishes.keep(message, stream);

  readonly withdrawPublishes: PublishReplay["withdraw"] = (...args) => this.#publishes.withdraw(...args);

  /** While `skipsPublishes`, this follower does not buffer publishes; the preferred successor does. */
  skipPublishes(skipsPublishes: boolean): void {
    this.#decisions.receivesPublishes = !skipsPublishes;
    if (!skipsPublishes) this.#publishing ??= this.#subscribeToPublishes();
    else {
      this.#publishing?.unsubscribe();
      this.#publishing = undefined;
      this.#publishes.clear();
      this.#decisions.ledger.forgetStreamPublishes();
    }
  }

  /** Called about once per second. */
  maintain(): void {
    const [hasLeader, now] = [this.#followsLeader || this.#decisions.isLeading, this.#clock.now()];
    this.#pings?.maintain(hasLeader, now);
    this.#timeouts.maintain(hasLeader, now);
    this.#publishes.maintain();
    this.#requests.maintain();
    this.#decisions.maintain();
  }

  stop(): void {
    this.#pings?.stop();
    this.#pings = undefined;
    for (const subscription of this.#subscriptions.splice(0)) subscription.unsubscribe();
    this.#subscribeToPublishes = () => undefined;
    this.#publishing?.unsubscribe();
    this.#publishes.clear();
    this.#requests.clear();
  }

  /** Does the slow part of {@link lead} in advance. Requests are buffered meanwhile. */
  prepareToLead(promotedAt: Millis): Steps {
    this.#unacknowledged = this.#decisions.publishes.all(promotedAt);
    return this.#publishes.prepare(!this.#hasFollowed);
  }

  /**
   * Executes the undecided requests in arrival order, and later ones as they arrive. Resolves when the buffered publishes
   * have their replies. `unfinished` is true unless the previous leader transferred its leadership.
   */
  lead(unfinished = true): Awaitable<void> {
    this.#decisions.isLeading = true;
    this.#pings?.stop();
    const { total } = this.#decisions.replies;
    // A leader that transferred its leadership has sent all but its last replies.
    const since = this.#clock.now() - (unfinished ? Windows.publish : Windows.skew);
    const replied = this.#publishes.release(!this.#hasFollowed);
    this.#requests.release();
    if (total > 0) void this.#repeatStreamReplies(total, since, replied);
    return replied;
  }

  /** Repeats the acks of STAN publishes until `isOver`. `replied` is the result of {@link lead}. */
  repeatAcks(replied: Awaitable<void>, isOver: () => boolean): void {
    const acknowledge = (messages: PackedMessages) => this.#handlers.publisher.acknowledgeAgain(messages);
    void repeatAcks(this.#unacknowledged.splice(0), acknowledge, { clock: this.#clock, replied, isOver });
  }

  follow(): void {
    this.#unacknowledged = [];
    this.#decisions.isLeading = false;
    this.#publishes.cancel();
    this.#handlers.publisher.expectAgain(undefined);
  }

  /** The role or the leader has changed. Unless `mayLead`, requests are only buffered and may be read late. */
  setMayLead(mayLead: boolean): void {
    this.#decisions.publishes.keep(this.#clock.now());
    this.#followsLeader = !mayLead;
    this.#hasFollowed ||= !mayLead;
    this.#bus.relax?.(!mayLead);
  }

  /** A snapshot has replaced the state. The entries that it covers may have decided buffered requests. */
  replaced(): void {
    this.#decisions.ledger.missedExecutions(this.#clock.now());
    const time = this.#clock.now() - (this.#hasFollowed ? 0 : this.#ageOfNewestMessage());
    if (time + Windows.skew > this.#startedAt) this.#decisions.ledger.missedDecisions(time);
  }

  #ageOfNewestMessage(): Millis {
    let newest = 0n;
    for (const { lastTimestamp } of this.#machine.state.channels.values()) {
      if (lastTimestamp > newest) newest = lastTimestamp;
    }
    return Math.max(0, Number((this.#clock.wall() - newest) / 1_000_000n));
  }

  /** Waits for the replayed publishes, because they may use the same reply subjects. */
  async #repeatStreamReplies(total: number, since: Millis, replied: Awaitable<void>): Promise<void> {
    await replied;
    const replies = await runInSlices(this.#decisions.replies.repeatable(total, since), this.#clock);
    await doInSlices(() => {
      // The newest publishes come first: their clients are the most likely to wait.
      const reply = this.#decisions.isLeading ? replies.pop() : undefined;
      if (reply !== undefined) this.#handlers.publisher.replyAgain(reply.channel, reply.subject, reply.outcome);
      return reply !== undefined;
    }, this.#clock);
  }
}
