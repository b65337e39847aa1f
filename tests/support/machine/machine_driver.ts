/** The requests that tests make of a machine, as STAN and JetStream clients would. */
import { StartPosition } from "../../../src/protocol/messages/client_messages.ts";
import {
  type ConsumerConfig,
  readConsumerConfig,
  readStreamConfig,
  type StreamConfig,
} from "../../../src/protocol/jetstream/mod.ts";
import { DEFAULT_LIMITS, type DeliveryLimits } from "../../../src/protocol/limits.ts";
import type { Subscribe } from "../../../src/protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../../src/protocol/operations/outcomes.ts";
import {
  admitSubscribe,
  type Channel,
  type Consumer,
  consumerGroup,
  startTime,
  type Subscription,
} from "../../../src/streaming/mod.ts";
import { inboxOf, MachineHost } from "./machine_host.ts";
import { sequenceAt } from "./machine_store.ts";

export { type Delivery, inboxOf } from "./machine_host.ts";

/** The fields of a subscribe request. All have defaults. */
export interface SubscribeOptions {
  readonly client?: string;
  readonly channel?: string;
  readonly group?: string;
  readonly durable?: string;
  readonly inbox?: string;
  readonly inFlight?: number;
  /** Milliseconds. Clients request whole seconds, and a snapshot can store only those. */
  readonly ackWait?: number;
  readonly position?: number;
  readonly sequence?: number;
  /** Nanoseconds. */
  readonly delta?: bigint;
  readonly replaceDurable?: boolean;
  /** Whether the client gets the reply. If not, {@link Machine.started} is not called. */
  readonly start?: boolean;
}

const ONE_SERVER = { replicas: 1 };

export class MachineDriver extends MachineHost {
  #inboxes = 0;

  connect(clientId = "me", more: { replace?: boolean; connId?: string; protocol?: number } = {}): Outcome {
    return this.commit({
      kind: "connect",
      clientId,
      heartbeatInbox: `hb.${clientId}`,
      connId: new TextEncoder().encode(more.connId ?? `conn-${clientId}`),
      protocol: more.protocol ?? 1,
      pingInterval: 5,
      pingMaxOut: 3,
      replace: more.replace ?? false,
    });
  }

  disconnect(clientId = "me"): Outcome {
    return this.commit({ kind: "disconnect", clientId });
  }

  create(channel = "foo"): Outcome {
    return this.commit({ kind: "create channel", channel });
  }

  publish(count = 1, channel = "foo"): Outcome {
    if (!this.machine.state.channels.has(channel)) {
      const created = this.create(channel);
      if (isRefusal(created)) return created;
    }
    const bounds = new Int32Array(0);
    const messages = { count, bytes: new Uint8Array(0), bounds };
    return this.commit({ kind: "publish", channel, time: this.wall, messages });
  }

  /** Stores a copy of each message that is to become a dead letter; returns their sequences. */
  bury(): number[] {
    const letters = this.letters;
    this.letters = [];
    for (const { subscription: { id, channel }, sequence } of letters) {
      const { name, incarnation, limits } = channel;
      const to = limits.deadLetter!;
      this.create(to);
      const messages = { count: 1, bytes: new Uint8Array(0), bounds: new Int32Array(0) };
      const original = { channel: name, incarnation, sequence, subscriptionId: id };
      this.commit({ kind: "publish", channel: to, time: this.wall, messages, original });
    }
    return letters.map(({ sequence }) => sequence);
  }

  /** Sets these delivery limits on every channel, in addition to the default limits. */
  limitDeliveries(limits: DeliveryLimits): Outcome {
    const [usual] = DEFAULT_LIMITS.channels;
    return this.commit({ kind: "set limits", maxChannels: 100, channels: [{ ...usual!, ...limits }] });
  }

  /** Runs a subscribe request from admission to start. Returns the subscription or the refusal's text. */
  subscribe(options: SubscribeOptions = {}): Subscription | string {
    const operation = this.admit(options);
    if (typeof operation === "string") return operation;
    const created = this.applyOnly({ kind: "create channel", channel: operation.channel });
    if (isRefusal(created)) return created.text;
    const outcome = this.applyOnly(operation);
    if (isRefusal(outcome)) {
      this.settle();
      return outcome.text;
    }
    if (outcome.kind !== "subscribed") throw new Error(outcome.kind);
    const subscription = this.channel(operation.channel).subscriptions.get(outcome.subscriptionId)!;
    if (options.start !== false) this.machine.started(subscription, this.now);
    this.settle();
    return subscription;
  }

  /** As {@link subscribe}, where a refusal is not expected. */
  sub(options: SubscribeOptions = {}): Subscription {
    const subscription = this.subscribe(options);
    if (typeof subscription === "string") throw new Error(subscription);
    return subscription;
  }

  admit(options: SubscribeOptions): Subscribe | string {
    const channel = options.channel ?? "foo";
    const stored = this.channels.get(channel);
    const number = ++this.#inboxes;
    const request = {
      clientId: options.client ?? "me",
      subject: channel,
      queueGroup: options.group ?? "",
      inbox: options.inbox ?? `in.${number}`,
      maxInFlight: options.inFlight ?? 1024,
      ackWaitInSecs: 1,
      durableName: options.durable ?? "",
      startPosition: options.position ?? StartPosition.newOnly,
      startSequence: options.sequence ?? 0,
      startTimeDelta: options.delta ?? 0n,
    };
    const time = startTime(request, this.wall);
    const admitted = admitSubscribe(this.machine.state, request, {
      first: this.firstOf(channel),
      sequenceAtTime: time === undefined || stored === undefined ? 0 : sequenceAt(stored, time),
      ackInbox: `ack.${number}`,
      replaceDurable: options.replaceDurable ?? false,
    });
    if (isRefusal(admitted)) return admitted.text;
    return { ...admitted, ackWaitInSecs: (options.ackWait ?? 30_000) / 1_000 };
  }

  unsubscribe(subscription: Subscription, remove = true, inbox = subscription.ackInbox): Outcome {
    const { clientId, channel } = subscription;
    return this.commit({ kind: "unsubscribe", clientId, channel: channel.name, inbox, remove });
  }

  close(subscription: Subscription): Outcome {
    return this.unsubscribe(subscription, false);
  }

  /** Makes the channel a stream of the same name. */
  stream(config: Partial<StreamConfig> = {}, channel = "foo"): Outcome {
    this.create(channel);
    const read = readStreamConfig({ name: channel.replaceAll(".", "_"), subjects: [channel], ...config }, ONE_SERVER);
    if ("err_code" in read) throw new Error(read.description);
    return this.commit({ kind: "set stream", channel, config: JSON.stringify(read), created: this.wall });
  }

  /** Adds a consumer to the channel's group, starting at the first message. */
  consumer(
    name: string,
    config: Partial<ConsumerConfig> = {},
    group = consumerGroup(name, true),
    channel = "foo",
  ): Consumer {
    const { stream } = this.channel(channel);
    const read = readConsumerConfig({ durable_name: name, ack_policy: "explicit", ...config }, stream!.config);
    if ("err_code" in read) throw new Error(read.description);
    const outcome = this.commit({
      kind: "set consumer",
      channel,
      consumer: name,
      group,
      start: { kind: "sequence", sequence: 1 },
      config: JSON.stringify(read),
      created: this.wall,
    });
    if (isRefusal(outcome)) throw new Error(outcome.text);
    return this.channel(channel).consumers.get(name)!;
  }

  /** Pulls `count` messages as a JetStream client, and returns those that are delivered at once. */
  pull(consumer: Consumer, count: number): (number | string)[] {
    this.demand(consumer, count);
    return this.received(inboxOf(consumer));
  }

  ack(subscription: Subscription, ...sequences: number[]): void {
    for (const sequence of sequences) this.machine.acknowledge(subscription, sequence);
    this.machine.ageAcks();
    this.settle();
  }

  /** Reports whether a client replied to its heartbeat. */
  heartbeat(clientId: string, replied: boolean): void {
    this.machine.heartbeat(clientId, replied, this.now);
    this.settle();
  }

  /** Removes the messages below `first` from the store. */
  evict(first: number, channel = "foo"): void {
    this.storeOf(channel).first = first;
  }

  /** Removes one message from the store. */
  drop(sequence: number, channel = "foo"): void {
    this.storeOf(channel).gone.add(sequence);
  }

  channel(name = "foo"): Channel {
    return this.machine.state.channels.get(name)!;
  }

  /**
   * The sequences that reached an inbox, or all inboxes, since the last call; redeliveries with their count as `3#1`.
   */
  received(inbox?: string): (number | string)[] {
    const taken = this.deliveries.filter((each) => inbox === undefined || each.inbox === inbox);
    const left = this.deliveries.filter((each) => !taken.includes(each));
    this.deliveries.splice(0, this.deliveries.length, ...left);
    return taken.map(({ sequence, count }) => count === 0 ? sequence : `${sequence}#${count}`);
  }
}
