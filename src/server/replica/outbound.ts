/**
 * Performs the machine's effects. State changes are always recorded. Messages are sent only while this server leads,
 * and those that no commit backs only while it also holds the lease.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { BusSubscription, MessageBus } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import type { Awaitable, Sequence } from "../../protocol/units.ts";
import { type Effect, redeliveriesKey, type StreamEffect, type Subscription } from "../../streaming/mod.ts";
import { LeaseQueue } from "./lease_queue.ts";
import type { Recorder } from "./recorder.ts";
import type { Timers } from "./timers.ts";
import { doInSlices } from "../../ports/time_slices.ts";
import { messageOf } from "../../protocol/errors.ts";
import { required } from "../../protocol/assert.ts";

/** The handlers of the effects that are implemented elsewhere. */
export interface Performers {
  /** Reads and publishes what the machine chose. */
  deliver(effect: Extract<Effect, { kind: "deliver" }>): void;
  /** Schedules a delivery round for this channel, after the current input. */
  more(channel: string): void;
  /** An ack arrived on a subscription's ack inbox: `buffer[start, end)`. */
  acknowledged(subscription: Subscription, buffer: Uint8Array, start: number, end: number): void;
  heartbeat(clientId: string): void;
  evictClient(clientId: string): void;
  deleteChannel(effect: Extract<Effect, { kind: "delete channel" }>): void;
  deadLetter(effect: Extract<Effect, { kind: "dead letter" }>): void;
  /** Handles the effects that concern only JetStream clients. */
  onStreams(effect: StreamEffect): void;
  wake(key: string): void;
  /** A client has connected or closed. */
  clientsChanged(): void;
}

/** A subscription's record that the store refused. */
export interface RefusedRecord {
  readonly channel: string;
  readonly subscriptionId: number;
  readonly text: string;
}

const NONE: readonly Sequence[] = [];
const UNSUBSCRIBED_AT_ONCE = 256;
const EFFECT_COST = 4;

export class Outbound {
  readonly #bus: MessageBus;
  readonly #journal: Journal;
  readonly #recorder: Recorder;
  readonly #timers: Timers;
  readonly #log: Log;
  /** Told how many messages have become pending. */
  readonly #delivered: ((count: number) => void) | undefined;
  readonly #listening = new Map<Subscription, BusSubscription>();
  /** Ack subscriptions that are ignored already, and are yet to be ended. */
  readonly #obsolete: BusSubscription[] = [];
  readonly clock: Clock;
  #performers: Performers | undefined;
  #leading = false;
  #leaderEpoch = 0;
  /** The leader's effects that wait for {@link releaseHeld}, in order; `undefined` if none must wait. */
  #held: Effect[] | undefined;
  readonly #leaseQueue: LeaseQueue;
  /** The subscription records that the store refused since the last {@link takeRefused}. */
  #refused: RefusedRecord[] = [];

  constructor(
    deps: {
      bus: MessageBus;
      journal: Journal;
      recorder: Recorder;
      timers: Timers;
      clock: Clock;
      log: Log;
      delivered?: (count: number) => void;
    },
  ) {
    this.#delivered = deps.delivered;
    this.#bus = deps.bus;
    this.#journal = deps.journal;
    this.#recorder = deps.recorder;
    this.#timers = deps.timers;
    this.#log = deps.log;
    this.clock = deps.clock;
    this.#leaseQueue = new LeaseQueue(this, deps.clock);
  }

  /** Sets the effect handlers. Called once, during assembly. */
  connect(performers: Performers): void {
    this.#performers = performers;
  }

  /**
   * Whether this server leads. That suffices to reply to a committed operation, because the commit proved that no other
   * server led.
   */
  get leading(): boolean {
    return this.#leading;
  }

  /** Whether messages without a commit, such as deliveries and heartbeats, may be sent. A lapse may be brief. */
  get holdsLease(): boolean {
    return this.#leading && this.#journal.mayServe;
  }

  /**
   * Increases at every gain or loss of leadership, so callers can detect that another server may have led meanwhile.
   */
  get leaderEpoch(): number {
    return this.#leaderEpoch;
  }

  /** Calls `act` as soon as this server holds the lease, unless it loses the leadership first. */
  whenLeased(act: () => void): void {
    this.#leaseQueue.run(act);
  }

  /**
   * As {@link whenLeased}, for a reply that no commit backs: without the lease, another leader may have newer state.
   */
  replyWhenLeased(send: () => void): void {
    this.#leaseQueue.reply(send);
  }

  /** Runs the steps in slices, and abandons them if this server loses the leadership. */
  whileLeading(steps: Steps): Awaitable<void> {
    const epoch = this.#leaderEpoch;
    return doInSlices(() => this.#leaderEpoch === epoch && steps.next().done !== true, this.clock);
  }

  /** Sends the result of a committed operation, if the request has a reply subject. */
  sendReply(reply: Uint8Array | undefined, payload: Uint8Array): void {
    if (reply !== undefined && this.#leading) this.#bus.publish(reply, payload);
  }

  /** Starts to perform all effects, as the leader. */
  activate(): void {
    this.#leading = true;
    this.#leaderEpoch++;
  }

  /** From now on, effects are recorded at once, but those of a leader and its timers wait for {@link releaseHeld}. */
  hold(): void {
    this.#held = [];
    this.#timers.pause();
  }

  /**
   * Performs the held effects. Effects that arise between the steps keep their place in the order. They take the last
   * step together, so that busy subscribers cannot prolong the hold.
   */
  *releaseHeld(): Steps {
    const budget = new StepBudget();
    for (const effect of required(this.#held, "the list of held effects").splice(0)) {
      this.#performAsLeader(effect);
      if (budget.spend(costOf(effect))) yield;
    }
    const rest = required(this.#held, "the list of held effects");
    for (let i = 0; i < rest.length; i++) this.#performAsLeader(rest[i]!);
    this.#held = undefined;
    this.#timers.resume();
  }

  /** Stops acting as the leader: ends all ack subscriptions and cancels all deadlines. */
  deactivate(): void {
    this.#leading = false;
    this.#leaderEpoch++;
    this.#held = undefined;
    for (const listening of this.#listening.values()) this.#obsolete.push(listening);
    this.#listening.clear();
    this.#unsubscribeObsolete();
    this.#timers.clear();
    this.#leaseQueue.clear();
  }

  perform(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (this.#record(effect) || !this.#leading) continue;
      if (this.#held === undefined) this.#performAsLeader(effect);
      else this.#held.push(effect);
    }
    this.#unsubscribeObsolete();
  }

  /** Performs an effect that every node records. Returns `false` for any other effect. */
  #record(effect: Effect): boolean {
    switch (effect.kind) {
      case "store client": {
        const { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut } = effect.client;
        this.#recorder.setClient(id, { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut });
        this.#connected.clientsChanged();
        return true;
      }
      case "forget client":
        this.#recorder.setClient(effect.clientId, undefined);
        this.#connected.clientsChanged();
        return true;
      case "store subscription":
        this.#storeSubscription(effect);
        return true;
      case "sent":
        this.#recorder.sent(effect.subscription, effect.sequences);
        this.#delivered?.(effect.sequences.length);
        this.#report(effect.subscription, effect.sequences, NONE);
        return true;
      case "acked":
        this.#recorder.acked(effect.subscription, effect.sequences);
        this.#report(effect.subscription, NONE, effect.sequences);
        return true;
      case "metadata":
        this.#recorder.setMetadata(effect.channel, effect.key, effect.text);
        return true;
      case "trim":
        this.#recorder.trim(effect.channel, effect.first, effect.durably);
        return true;
      case "advance":
        this.#recorder.advance(effect.channel, effect.next);
        return true;
      case "undeliverable":
        this.#reportUndeliverable(effect);
        return true;
      case "repeated":
        this.#recordRepeated(effect);
        return true;
      case "stream changed":
        this.#streamChanged(effect);
        return true;
      case "log":
        this.#log[effect.level](effect.text);
        return true;
      default:
        return false;
    }
  }

  /**
   * A committed configuration comes back at every restart, so one that this node cannot serve must not end it. Serving a stream
   * changes no replicated state.
   */
  #streamChanged(effect: Extract<Effect, { kind: "stream changed" }>): void {
    try {
      this.#connected.onStreams(effect);
    } catch (error) {
      const reason = messageOf(error);
      this.#log.error(`The stream in channel "${effect.channel}" cannot be served: ${reason}. Update or delete it`);
    }
  }

  #reportUndeliverable({ subscription, sequence, isSet }: Extract<Effect, { kind: "undeliverable" }>): void {
    if (!this.#leading) return;
    this.#journal.report(subscription, { sent: NONE, acknowledged: NONE, undeliverable: [sequence, Number(isSet)] });
  }

  #recordRepeated({ subscription, counts }: Extract<Effect, { kind: "repeated" }>): void {
    const { name: channel } = subscription.channel;
    for (let i = 0; i < counts.length; i += 2) {
      const count = counts[i + 1]!;
      const text = count === 0 ? undefined : String(count);
      this.#recorder.setMetadata(channel, redeliveriesKey(subscription, counts[i]!), text);
    }
    this.#report(subscription, NONE, NONE, counts);
  }

  /** Sends the scheduled delivery reports to the followers now. */
  reportNow(): void {
    if (this.#leading) this.#journal.flushReports();
  }

  /** Returns the subscription records that could not be written, whose clients must get an error. */
  takeRefused(): readonly RefusedRecord[] {
    const refused = this.#refused;
    if (refused.length > 0) this.#refused = [];
    return refused;
  }

  /** A record is refused if it has names that are too long for the store. */
  #storeSubscription({ how, channel, state }: Extract<Effect, { kind: "store subscription" }>): void {
    try {
      this.#recorder.storeSubscription(how, channel, state);
    } catch (error) {
      if (!(error instanceof StoreFailed) || error.code !== "refused") throw error;
      this.#log.error(`Unable to store subscription state of channel "${channel}": ${error.message}`);
      this.#refused.push({ channel, subscriptionId: state.id, text: error.message });
    }
  }

  #report(
    subscription: Subscription,
    sent: readonly Sequence[],
    acknowledged: readonly Sequence[],
    redeliveries: readonly number[] = NONE,
  ): void {
    if (!this.#leading) return;
    const delivered = subscription.consumer?.delivered ?? 0;
    this.#journal.report(subscription, { sent, acknowledged, redeliveries, delivered });
  }

  get #connected(): Performers {
    return required(this.#performers, "the performer of effects");
  }

  #performAsLeader(effect: Effect): void {
    const performers = this.#connected;
    switch (effect.kind) {
      case "listen":
        this.#listen(effect.subscription);
        break;
      case "unlisten":
        this.#unlisten(effect.subscription);
        break;
      case "deliver":
        performers.deliver(effect);
        break;
      case "more":
        performers.more(effect.channel);
        break;
      case "wake":
        this.#timers.set(effect.key, effect.at, (key) => performers.wake(key));
        break;
      case "heartbeat":
        performers.heartbeat(effect.clientId);
        break;
      case "evict client":
        performers.evictClient(effect.clientId);
        break;
      case "delete channel":
        performers.deleteChannel(effect);
        break;
      case "dead letter":
        performers.deadLetter(effect);
        break;
      case "schedules changed":
      case "consumer changed":
      case "consumer deleted":
      case "dispatch":
      case "removed unacknowledged":
      case "removed undeliverable":
      case "propose ack":
      case "propose retention":
      case "exhausted":
        performers.onStreams(effect);
        break;
    }
  }

  #listen(subscription: Subscription): void {
    this.#unlisten(subscription);
    const performers = this.#connected;
    const listening = this.#bus.subscribe(subscription.ackInbox, (message) => {
      if (this.#listening.get(subscription) !== listening) return;
      performers.acknowledged(subscription, message.buffer, message.payloadStart, message.payloadEnd);
    });
    this.#listening.set(subscription, listening);
  }

  /** By subscription, not by inbox: a resumed durable has a new inbox while the old one still listens. */
  #unlisten(subscription: Subscription): void {
    const listening = this.#listening.get(subscription);
    if (listening !== undefined && this.#listening.delete(subscription)) this.#obsolete.push(listening);
  }

  #unsubscribeObsolete(): void {
    if (this.#obsolete.length > 0) void doInSlices(this.#unsubscribeSome, this.clock);
  }

  readonly #unsubscribeSome = (): boolean => {
    for (const listening of this.#obsolete.splice(-UNSUBSCRIBED_AT_ONCE)) listening.unsubscribe();
    return this.#obsolete.length > 0;
  };
}

/** Returns the work of a leader's effect, in the items of a {@link StepBudget}. */
function costOf(effect: Effect): number {
  return EFFECT_COST + (effect.kind === "deliver" ? effect.sequences.length : 0);
}
