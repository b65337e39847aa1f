/**
 * Runs a machine without I/O: keeps messages and subscription records in memory, performs effects and controls time.
 * {@link MachineHost.deliveries} records what reached each inbox.
 */
import type { DeliveryNews } from "../../../src/ports/journal.ts";
import { DEFAULT_LIMITS, type ResolvedLimits } from "../../../src/protocol/limits.ts";
import type { DeliveryFact, Operation } from "../../../src/protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../../src/protocol/operations/outcomes.ts";
import { runAtOnce, type Steps } from "../../../src/protocol/steps.ts";
import type { ClientInfo } from "../../../src/protocol/messages/stored_records.ts";
import {
  type Consumer,
  DELIVERY_BATCH,
  type Effect,
  Machine,
  type MachineSettings,
  priorDeliveries,
  recoverState,
  redeliveriesKey,
  type Subscription,
} from "../../../src/streaming/mod.ts";
import {
  applyRepair,
  asRecovered,
  emptyChannel,
  holds,
  record,
  recordPending,
  type StoredChannel,
} from "./machine_store.ts";

export interface Delivery {
  readonly inbox: string;
  readonly sequence: number;
  /** Redelivery count; 0 on a first delivery. */
  readonly count: number;
  readonly at: number;
  /** The subscription's pending count at that time, including this message, and its limit. */
  readonly pending: number;
  readonly inFlight: number;
  /** The consumer sequence that JetStream clients see; 0 for other clients. */
  readonly number: number;
}

/** Returns the inbox under which a consumer's deliveries are recorded. */
export function inboxOf({ name }: Consumer): string {
  return `consumer ${name}`;
}

const SETTINGS: MachineSettings = { heartbeatInterval: 30_000, heartbeatTimeout: 10_000, heartbeatFailCount: 10 };

export class MachineHost {
  machine: Machine;
  now = 0;
  readonly deliveries: Delivery[] = [];
  readonly logs: string[] = [];
  /** The delivery facts in order, and the same facts with their subscriptions. */
  readonly facts: DeliveryFact[] = [];
  readonly news: (readonly [Subscription, DeliveryNews])[] = [];
  /** Messages that were delivered as often as their consumers allow. */
  readonly exhausted: number[] = [];
  /** The dead letters that the machine has asked for and that are not stored yet. */
  letters: Extract<Effect, { kind: "dead letter" }>[] = [];
  readonly heartbeats: string[] = [];
  readonly evictions: string[] = [];
  readonly deletions: { channel: string; incarnation: number; last: number }[] = [];
  /** Inboxes to which nothing can be published. */
  readonly broken = new Set<string>();
  /** Channels whose messages cannot be read. */
  readonly unreadable = new Set<string>();
  /** Records of messages, subscriptions and clients, as a store keeps them. */
  readonly channels = new Map<string, StoredChannel>();
  readonly clients = new Map<string, ClientInfo>();
  readonly #settings: MachineSettings;
  readonly #timers = new Map<string, number>();
  /** Keyed by subscription, not by inbox: a resumed durable has a new inbox while the old one is still subscribed. */
  readonly #listening = new Map<Subscription, string>();
  readonly #more = new Set<string>();
  readonly #dispatchDue = new Set<Consumer>();
  readonly #receivers = new WeakMap<Consumer, { count: number; refuses: (sequence: number) => boolean }>();
  #index = 0;

  constructor(settings: Partial<MachineSettings> = {}, lead = true) {
    this.#settings = { ...SETTINGS, ...settings };
    this.machine = new Machine(this.#settings);
    if (lead) this.lead();
  }

  get wall(): bigint {
    return 1_700_000_000_000_000_000n + BigInt(Math.round(this.now * 1e6));
  }

  /** The ack inboxes that are subscribed. */
  get listening(): ReadonlySet<string> {
    return new Set(this.#listening.values());
  }

  get wakeUps(): readonly string[] {
    return [...this.#timers.keys()];
  }

  /** `unfinished` means that the previous leader's last deliveries may be lost. */
  lead(unfinished = false): void {
    runAtOnce(this.leadInSteps(unfinished));
  }

  *leadInSteps(unfinished = false): Steps {
    const timeOf = (name: string, sequence: number) => {
      const channel = this.channels.get(name);
      return channel === undefined || !holds(channel, sequence) ? 0n : channel.times[sequence - 1]!;
    };
    yield* this.machine.lead({ now: this.now, wall: this.wall, timestampOf: timeOf, unfinished });
    this.machine.beginServing(this.now);
    this.perform();
  }

  follow(): void {
    this.machine.follow();
    this.machine.takeEffects();
    this.#timers.clear();
    this.#listening.clear();
    this.#more.clear();
  }

  /** Stores the operation's data, applies it, and performs the resulting effects and delivery rounds. */
  commit(operation: Operation, index = ++this.#index): Outcome {
    const outcome = this.applyOnly(operation, index);
    this.settle();
    return outcome;
  }

  applyOnly(operation: Operation, index = ++this.#index): Outcome {
    this.#index = Math.max(this.#index, index);
    if (operation.kind === "create channel" && !isRefusal(this.machine.mayCreate(operation.channel))) {
      this.storeOf(operation.channel);
    }
    if (operation.kind === "publish") this.#append(operation.channel, operation.time, operation.messages.count);
    const outcome = this.machine.apply(operation, index, this.now);
    if (outcome.kind === "channel deleted" && operation.kind === "delete channel") {
      this.channels.delete(operation.channel);
    }
    if (operation.kind === "publish") this.#more.add(operation.channel);
    this.perform();
    return outcome;
  }

  /**
   * From now on the consumer's receivers take `count` more messages. They refuse every message for which `refuses`
   * holds.
   */
  demand(consumer: Consumer, count: number, refuses: (sequence: number) => boolean = () => false): void {
    this.#receivers.set(consumer, { count, refuses });
    this.#dispatchDue.add(consumer);
    this.settle();
  }

  /** One dispatch pass, as the server runs it. */
  #dispatch(consumer: Consumer): void {
    const { machine } = this;
    const { name, consumers } = consumer.sub.channel;
    if (consumers.get(consumer.name) !== consumer || machine.state.channels.get(name) !== consumer.sub.channel) {
      return;
    }
    const receivers = this.#receivers.get(consumer) ?? { count: 0, refuses: () => true };
    const sequences = machine.nextDeliveries(consumer, Math.min(receivers.count, DELIVERY_BATCH), this.firstOf(name));
    for (const sequence of sequences) {
      const count = priorDeliveries(consumer, sequence);
      if (count === undefined) continue;
      if (!holds(this.storeOf(name), sequence)) machine.skipMissing(consumer, sequence);
      else if (receivers.refuses(sequence)) receivers.count = 0;
      else {
        receivers.count--;
        machine.markSent(consumer, sequence, this.now);
        const { pending, maxInFlight } = consumer.sub;
        const seen = { at: this.now, pending: pending.size, inFlight: maxInFlight, number: consumer.delivered };
        this.deliveries.push({ inbox: inboxOf(consumer), sequence, count, ...seen });
      }
      if (receivers.count === 0) break;
    }
    machine.endDispatch(consumer, receivers.count, this.now);
    if (sequences.length > 0 && receivers.count > 0) this.#dispatchDue.add(consumer);
  }

  /** Advances time and fires the due timers in order. */
  advance(millis: number): void {
    const until = this.now + millis;
    while (true) {
      let next: string | undefined;
      for (const [key, at] of this.#timers) {
        if (at <= until && (next === undefined || at < this.#timers.get(next)!)) next = key;
      }
      if (next === undefined) break;
      this.now = Math.max(this.now, this.#timers.get(next)!);
      this.#timers.delete(next);
      this.machine.wake(next, this.now);
      this.settle();
    }
    this.now = until;
  }

  /** Starts a new machine on the stored state, `later` milliseconds later. */
  restart(later = 0, limits: ResolvedLimits = DEFAULT_LIMITS): readonly string[] {
    this.machine.checkpointAckStates(this, true);
    this.perform();
    this.#timers.clear();
    this.#more.clear();
    this.#listening.clear();
    this.now += later;
    const { state, repairs, warnings } = recoverState(
      [...this.clients.values()],
      [...this.channels].map(([name, stored]) => asRecovered(name, stored)),
      limits,
    );
    for (const repair of repairs) applyRepair(this.channels.get(repair.channel)!, repair);
    this.machine = new Machine(this.#settings, state);
    this.lead();
    this.settle();
    return warnings;
  }

  /** Replaces the machine by another one with the same settings. */
  replaceMachine(): Machine {
    this.machine = new Machine(this.#settings);
    return this.machine;
  }

  /** Performs effects and rounds until nothing is left to do at this moment. */
  settle(): void {
    this.perform();
    for (let rounds = 0; this.#more.size + this.#dispatchDue.size > 0; rounds++) {
      if (rounds > 100_000) throw new Error("the machine asks for more for ever");
      for (const name of [...this.#more]) {
        this.#more.delete(name);
        this.machine.deliver(name, this.firstOf(name), this.now);
      }
      this.perform();
      for (const consumer of [...this.#dispatchDue]) {
        this.#dispatchDue.delete(consumer);
        this.#dispatch(consumer);
      }
      this.perform();
    }
  }

  perform(): void {
    for (let effects = this.machine.takeEffects(); effects.length > 0; effects = this.machine.takeEffects()) {
      for (const effect of effects) this.#perform(effect);
    }
  }

  #perform(effect: Effect): void {
    switch (effect.kind) {
      case "store client":
        this.clients.set(effect.client.id, { ...effect.client });
        break;
      case "forget client":
        this.clients.delete(effect.clientId);
        break;
      case "store subscription":
        this.#record(effect);
        break;
      case "sent":
      case "acked":
        this.#recordDelivery(effect);
        break;
      case "metadata":
        this.#keep(effect.channel, effect.key, effect.text);
        break;
      case "repeated":
        this.#recordRepeated(effect);
        break;
      case "dead letter":
        this.letters.push(effect);
        break;
      case "exhausted":
        this.exhausted.push(effect.sequence);
        break;
      case "dispatch":
        this.#dispatchDue.add(effect.consumer);
        break;
      case "consumer deleted":
        break;
      case "listen":
        this.#listening.set(effect.subscription, effect.subscription.ackInbox);
        break;
      case "unlisten":
        this.#listening.delete(effect.subscription);
        break;
      case "deliver":
        this.#deliver(effect);
        break;
      case "more":
        this.#more.add(effect.channel);
        break;
      case "wake":
        if (effect.at === Infinity) this.#timers.delete(effect.key);
        else this.#timers.set(effect.key, effect.at);
        break;
      case "heartbeat":
        this.heartbeats.push(effect.clientId);
        break;
      case "evict client":
        this.evictions.push(effect.clientId);
        break;
      case "delete channel":
        this.deletions.push({ channel: effect.channel, incarnation: effect.incarnation, last: effect.last });
        break;
      case "log":
        this.logs.push(effect.text);
        break;
    }
  }

  #record({ how, channel, state }: Extract<Effect, { kind: "store subscription" }>): void {
    record(this.storeOf(channel), how, state);
  }

  #recordDelivery(effect: Extract<Effect, { kind: "sent" | "acked" }>): void {
    const { subscription, sequences } = effect;
    const stored = this.storeOf(subscription.channel.name).subscriptions.get(subscription.id);
    if (stored !== undefined) recordPending(stored, effect.kind, sequences);
    const [sent, acknowledged] = effect.kind === "sent" ? [sequences, []] : [[], sequences];
    this.#tell(subscription, { sent: [...sent], acknowledged: [...acknowledged] });
  }

  #tell(subscription: Subscription, news: DeliveryNews): void {
    const { channel: { name, incarnation }, consumer, id } = subscription;
    const told = consumer === undefined ? news : { ...news, delivered: consumer.delivered };
    this.facts.push({ channel: name, incarnation, subscriptionId: id, ...told });
    this.news.push([subscription, told]);
  }

  #keep(channel: string, key: string, text: string | undefined): void {
    const { notes } = this.storeOf(channel);
    if (text === undefined) notes.delete(key);
    else notes.set(key, text);
  }

  #recordRepeated({ subscription, counts }: Extract<Effect, { kind: "repeated" }>): void {
    const { name } = subscription.channel;
    for (let i = 0; i < counts.length; i += 2) {
      const count = counts[i + 1]!;
      this.#keep(name, redeliveriesKey(subscription, counts[i]!), count === 0 ? undefined : String(count));
    }
    this.#tell(subscription, { sent: [], acknowledged: [], redeliveries: [...counts] });
  }

  #deliver({ subscription, sequences, counts }: Extract<Effect, { kind: "deliver" }>): void {
    const stored = this.storeOf(subscription.channel.name);
    const seen = { at: this.now, pending: subscription.pending.size, inFlight: subscription.maxInFlight };
    for (let i = 0; i < sequences.length; i++) {
      const sequence = sequences[i]!;
      if (this.unreadable.has(subscription.channel.name) || this.broken.has(subscription.inbox)) {
        return this.machine.undelivered(subscription, sequences.slice(i), this.now);
      }
      if (!subscription.pending.has(sequence)) continue;
      if (!holds(stored, sequence)) {
        this.machine.missing(subscription, sequence);
        continue;
      }
      this.deliveries.push({ inbox: subscription.inbox, sequence, count: counts?.[i] ?? 0, ...seen, number: 0 });
    }
  }

  #append(name: string, time: bigint, count: number): void {
    const channel = this.machine.state.channels.get(name);
    if (channel === undefined) return;
    const stored = this.storeOf(name);
    const at = time > channel.lastTimestamp ? time : channel.lastTimestamp;
    for (let i = 0; i < count; i++) stored.times.push(at);
  }

  /** Returns 0 if nothing was ever stored, as a message log does. */
  protected firstOf(name: string): number {
    const stored = this.channels.get(name);
    return stored === undefined || stored.times.length === 0 ? 0 : stored.first;
  }

  protected storeOf(name: string): StoredChannel {
    let stored = this.channels.get(name);
    if (stored === undefined) {
      this.channels.set(name, stored = emptyChannel());
    }
    return stored;
  }
}
