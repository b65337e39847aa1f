/**
 * Performs the machine's effects, and says what this server has to say. What must be remembered is always done; what is
 * said is said only while this server leads, and what it says by itself only while it has its lease.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { BusSubscription, MessageBus } from "../../ports/message_bus.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { PackedMessages } from "../../protocol/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type Effect, redeliveriesKey, type StreamEffect, type Subscription } from "../../streaming/mod.ts";
import { LeaseQueue } from "./lease_queue.ts";
import type { Recorder } from "./recorder.ts";
import type { Timers } from "./timers.ts";

/** Whoever carries out an effect that is more than a line here. */
export interface Performers {
  /** Reads and publishes what the machine chose. */
  deliver(effect: Extract<Effect, { kind: "deliver" }>): void;
  /** A delivery round for this channel, once the input at hand is handled. */
  more(channel: string): void;
  /** An ack arrived on a subscription's ack inbox: `buffer[start, end)`. */
  acknowledged(subscription: Subscription, buffer: Uint8Array, start: number, end: number): void;
  /** Acknowledges publishes to their publishers. */
  acknowledge(messages: PackedMessages): void;
  heartbeat(clientId: string): void;
  evictClient(clientId: string): void;
  deleteChannel(effect: Extract<Effect, { kind: "delete channel" }>): void;
  deadLetter(effect: Extract<Effect, { kind: "dead letter" }>): void;
  /** What matters to JetStream clients only. */
  onStreams(effect: StreamEffect): void;
  wake(key: string): void;
  storeClient(effect: Extract<Effect, { kind: "store client" }>): void;
  forgetClient(clientId: string): void;
}

/** A subscription's record that the store refused. */
export interface RefusedRecord {
  readonly channel: string;
  readonly subscriptionId: number;
  readonly text: string;
}

const NONE: readonly Sequence[] = [];

export class Outbound {
  readonly #bus: MessageBus;
  readonly #journal: Journal;
  readonly #recorder: Recorder;
  readonly #timers: Timers;
  readonly #log: Log;
  readonly #listening = new Map<Subscription, BusSubscription>();
  #performers: Performers | undefined;
  #leading = false;
  #leaderEpoch = 0;
  readonly #leaseQueue: LeaseQueue;
  /** Subscription records that the store did not take since {@link takeRefused}. */
  #refused: RefusedRecord[] = [];

  constructor(
    parts: { bus: MessageBus; journal: Journal; recorder: Recorder; timers: Timers; clock: Clock; log: Log },
  ) {
    this.#bus = parts.bus;
    this.#journal = parts.journal;
    this.#recorder = parts.recorder;
    this.#timers = parts.timers;
    this.#log = parts.log;
    this.#leaseQueue = new LeaseQueue(this, parts.clock);
  }

  /** Says who carries out the larger effects; once, while the server is put together. */
  connect(performers: Performers): void {
    this.#performers = performers;
  }

  /**
   * Whether this server leads. Enough to answer what was agreed on: the agreement itself proved that no other server led.
   */
  get leading(): boolean {
    return this.#leading;
  }

  /**
   * Whether what the server says without agreement, such as deliveries and heartbeats, may go out. May be so again a moment
   * later.
   */
  get holdsLease(): boolean {
    return this.#leading && this.#journal.mayServe;
  }

  /** Grows whenever this server begins or ends to lead: tells whether others may have led meanwhile. */
  get leaderEpoch(): number {
    return this.#leaderEpoch;
  }

  /** Calls `act` now, or as soon as this server may speak; never when it ceases to lead first. */
  whenLeased(act: () => void): void {
    this.#leaseQueue.run(act);
  }

  /** As {@link whenLeased}, for an answer without agreement: another server may lead, and know better. */
  replyWhenLeased(answer: () => void): void {
    this.#leaseQueue.answer(answer);
  }

  /** Answers a client what was agreed upon, where it waits for an answer. */
  answer(reply: Uint8Array | undefined, payload: Uint8Array): void {
    if (reply !== undefined && this.#leading) this.#bus.publish(reply, payload);
  }

  /** From now on effects are performed in full. */
  activate(): void {
    this.#leading = true;
    this.#leaderEpoch++;
  }

  /** Falls silent: ends all listening and every deadline. */
  deactivate(): void {
    this.#leading = false;
    this.#leaderEpoch++;
    for (const listening of this.#listening.values()) listening.unsubscribe();
    this.#listening.clear();
    this.#timers.clear();
    this.#leaseQueue.clear();
  }

  perform(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (!this.#remember(effect) && this.#leading) this.#say(effect);
    }
  }

  /** Performs an effect of memory; `false` when it is none. */
  #remember(effect: Effect): boolean {
    switch (effect.kind) {
      case "store client":
        this.#performers!.storeClient(effect);
        return true;
      case "forget client":
        this.#performers!.forgetClient(effect.clientId);
        return true;
      case "store subscription":
        this.#attempt(effect.channel, effect.state.id, () => {
          this.#recorder.storeSubscription(effect.how, effect.channel, effect.state);
        });
        return true;
      case "sent":
        this.#attempt(effect.subscription.channel.name, 0, () => {
          this.#recorder.sent(effect.subscription, effect.sequences);
        });
        this.#report(effect.subscription, effect.sequences, NONE);
        return true;
      case "acked":
        this.#attempt(effect.subscription.channel.name, 0, () => {
          this.#recorder.acked(effect.subscription, effect.sequences);
        });
        this.#report(effect.subscription, NONE, effect.sequences);
        return true;
      case "note":
        this.#attempt(effect.channel, 0, () => this.#recorder.note(effect.channel, effect.key, effect.text));
        return true;
      case "trim":
        this.#recorder.trim(effect.channel, effect.first, effect.ordered);
        return true;
      case "repeated":
        this.#noteRepeated(effect);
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
      this.#performers!.onStreams(effect);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#log.error(`The stream in channel "${effect.channel}" cannot be served: ${reason}. Update or delete it`);
    }
  }

  #noteRepeated({ subscription, counts }: Extract<Effect, { kind: "repeated" }>): void {
    const { name: channel } = subscription.channel;
    for (let i = 0; i < counts.length; i += 2) {
      const count = counts[i + 1]!;
      const text = count === 0 ? undefined : String(count);
      this.#attempt(channel, 0, () => this.#recorder.note(channel, redeliveriesKey(subscription, counts[i]!), text));
    }
    this.#report(subscription, NONE, NONE, counts);
  }

  /** Tells followers at once what they have not been told. */
  reportNow(): void {
    if (this.#leading) this.#journal.flushReports();
  }

  /** Records of subscriptions that could not be written; who asked for them must hear of it. */
  takeRefused(): readonly RefusedRecord[] {
    const refused = this.#refused;
    if (refused.length > 0) this.#refused = [];
    return refused;
  }

  /** A delivery or an ack that is not noted is delivered again, nothing worse: the server goes on. */
  #attempt(channel: string, subscriptionId: number, write: () => void): void {
    try {
      write();
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      this.#log.error(`Unable to store subscription state of channel "${channel}": ${error.message}`);
      if (subscriptionId > 0) this.#refused.push({ channel, subscriptionId, text: error.message });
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

  #say(effect: Effect): void {
    const performers = this.#performers!;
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
      case "acknowledge":
        performers.acknowledge(effect.messages);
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
      case "consumer changed":
      case "consumer deleted":
      case "dispatch":
      case "removed unacknowledged":
      case "done with":
      case "exhausted":
        performers.onStreams(effect);
        break;
    }
  }

  #listen(subscription: Subscription): void {
    this.#unlisten(subscription);
    const performers = this.#performers!;
    const listening = this.#bus.subscribe(subscription.ackInbox, (message) => {
      performers.acknowledged(subscription, message.buffer, message.payloadStart, message.payloadEnd);
    });
    this.#listening.set(subscription, listening);
  }

  /** By subscription, not by inbox: a resumed durable has a new inbox while the old one still listens. */
  #unlisten(subscription: Subscription): void {
    this.#listening.get(subscription)?.unsubscribe();
    this.#listening.delete(subscription);
  }
}
