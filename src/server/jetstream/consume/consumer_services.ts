/** The consumers that this server serves while it leads, and the order in which their dispatch passes run. */
import { AtTurnEnd } from "../../../ports/clock.ts";
import { yieldAfter } from "../../../ports/time_slices.ts";
import { bufferSizes } from "../../../protocol/buffer_sizes.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import { type Millis, type Nanos, nanosFromMillis, type Sequence } from "../../../protocol/units.ts";
import { type Channel, type Consumer, cursorOf } from "../../../streaming/mod.ts";
import type { ConsumerUse } from "../api/consumer_info.ts";
import { ConsumerService, type ServiceDependencies } from "./consumer_service.ts";
import { pendingAfter } from "../read/contents.ts";
import { OutgoingMessage } from "./outgoing_message.ts";
import type { PinChange } from "./priority_group.ts";
import { PullReceivers } from "./pull_receivers.ts";
import { PushReceivers } from "./push_receivers.ts";
import type { Receivers } from "./receivers.ts";
import { sendStatus } from "../statuses.ts";
import type { PullRequest } from "./pull_requests.ts";

export interface ServicesDependencies extends Omit<ServiceDependencies, "message" | "schedule" | "maxBytes"> {
  readonly nuid: Nuid;
  /** A client of a priority group was pinned or unpinned. */
  readonly pinChanged: (consumer: Consumer, change: PinChange) => void;
}

/** The passes of one turn yield to the network after this time. */
const TURN_MAX: Millis = 4;

export class ConsumerServices {
  readonly #deps: ServicesDependencies & ServiceDependencies;
  readonly #services = new Map<Consumer, ConsumerService>();
  /** The services whose next pass is due, in the order in which they run. */
  readonly #due = new Set<ConsumerService>();
  readonly #turnEnd: AtTurnEnd;
  #isYielding = false;
  /** The consumers whose create request has no reply yet, by channel and name. */
  readonly #starting = new Set<string>();
  /** No pass runs before this server handles acks and flow-control replies. */
  #isOpen = false;

  constructor(deps: ServicesDependencies) {
    this.#deps = {
      ...deps,
      message: new OutgoingMessage(deps.bus),
      maxBytes: bufferSizes().deliveries,
      schedule: (service) => this.#schedule(service),
    };
    this.#turnEnd = new AtTurnEnd(deps.clock, this.#runPasses);
  }

  /**
   * Runs `create` and delays the new consumer's first pass until after the turn in which it resolves. The reply is
   * written in that turn, so the client gets it before any message.
   */
  async whileCreating<T>({ name: channel, consumers }: Channel, name: string, create: () => Promise<T>): Promise<T> {
    const key = `${channel} ${name}`;
    this.#starting.add(key);
    try {
      return await create();
    } finally {
      this.#deps.clock.soon(() => {
        this.#starting.delete(key);
        const consumer = consumers.get(name);
        const service = consumer && this.#services.get(consumer);
        if (service !== undefined) this.#schedule(service);
      });
    }
  }

  /** The consumer was deleted. */
  end(consumer: Consumer): void {
    const service = this.#services.get(consumer);
    if (service === undefined) return;
    this.#services.delete(consumer);
    service.close();
    service.receivers.end("deleted");
  }

  /** Tells waiting clients that the server shuts down, and that no other server takes their requests over. */
  shutDown(): void {
    for (const { receivers } of this.#services.values()) receivers.end("shutdown");
  }

  /** This server has begun to serve clients. */
  open(): void {
    this.#isOpen = true;
    if (this.#due.size > 0) this.#turnEnd.schedule();
  }

  *waitingPulls(): Iterable<readonly [Consumer, PullRequest]> {
    for (const { consumer, receivers } of this.#services.values()) {
      if (receivers instanceof PullReceivers) { for (const request of receivers.requests) yield [consumer, request]; }
    }
  }

  /** This server no longer leads. */
  close(): void {
    this.#isOpen = false;
    for (const service of this.#services.values()) service.close();
    this.#services.clear();
    this.#due.clear();
    this.#turnEnd.cancel();
  }

  /** A pull request that arrived at `at`. Its messages and its final status go to `inbox`. */
  ask(consumer: Consumer, inbox: Uint8Array, text: string, at: Millis = this.#deps.clock.now()): void {
    const { receivers } = this.#serviceOf(consumer);
    if (!(receivers instanceof PullReceivers)) return sendStatus(this.#deps.bus, inbox, "409 Consumer is push based");
    receivers.add(inbox, text, at);
    this.changed(consumer);
  }

  /** A reply to a flow-control request. With ack policy `flow_control` it acknowledges up to `lastStored`. */
  flowReplied(consumer: Consumer, subject: string, lastStored: Sequence | undefined): void {
    const { machine, deliverer } = this.#deps;
    const { receivers } = this.#serviceOf(consumer);
    if (!(receivers instanceof PushReceivers) || !receivers.flowReplied(subject)) return;
    if (lastStored !== undefined && receivers.acksByFlowControl) {
      machine.acknowledgeUpTo(consumer, lastStored);
      this.acknowledged(consumer);
      deliverer.performSoon();
    }
    this.changed(consumer);
  }

  useOf(consumer: Consumer): ConsumerUse {
    const { receivers, sentAt, ackedAt } = this.#serviceOf(consumer);
    const times = { sentAt: this.#wallAt(sentAt), ackedAt: this.#wallAt(ackedAt) };
    if (receivers instanceof PullReceivers) {
      return { waiting: receivers.waiting, isBound: undefined, pin: receivers.pin, ...times };
    }
    return { waiting: 0, isBound: receivers.isActive(), ...times };
  }

  #wallAt(time: Millis | undefined): Nanos | undefined {
    const { clock } = this.#deps;
    return time === undefined ? undefined : clock.wall() - nanosFromMillis(clock.now() - time);
  }

  /** In a domain: the timestamp of a message that this leader has sent. */
  sentTimestamp(consumer: Consumer, sequence: Sequence): Nanos | undefined {
    return this.#serviceOf(consumer).timestamps?.get(sequence);
  }

  unpin(consumer: Consumer): void {
    const { receivers } = this.#serviceOf(consumer);
    if (receivers instanceof PullReceivers) receivers.unpin();
    this.changed(consumer);
  }

  /** A client has shown activity. */
  used(consumer: Consumer): void {
    this.#serviceOf(consumer).activeAt = this.#deps.clock.now();
  }

  acknowledged(consumer: Consumer, now: Millis = this.#deps.clock.now()): void {
    const service = this.#serviceOf(consumer);
    service.activeAt = service.ackedAt = now;
  }

  /** The consumer was reset, so it has no last delivery and no last ack. */
  restarted(consumer: Consumer): void {
    const service = this.#serviceOf(consumer);
    service.ackedAt = undefined;
    if (consumer.delivered === 0) service.sentAt = undefined;
  }

  /** An unacknowledged message has left the stream. That counts as an ack, but is no activity of a client. */
  terminated(consumer: Consumer): void {
    this.#serviceOf(consumer).ackedAt = this.#deps.clock.now();
  }

  /** The consumer is new or updated, or a client can take more messages. */
  changed(consumer: Consumer): void {
    this.used(consumer);
    this.dispatch(consumer);
  }

  /** Runs a dispatch pass at the end of the turn. */
  dispatch(consumer: Consumer): void {
    this.#schedule(this.#serviceOf(consumer));
  }

  #serviceOf(consumer: Consumer): ConsumerService {
    let service = this.#services.get(consumer);
    if (service !== undefined) return service;
    service = new ConsumerService(this.#deps, consumer, this.#receiversOf(consumer));
    this.#services.set(consumer, service);
    this.#schedule(service);
    return service;
  }

  #receiversOf(consumer: Consumer): Receivers {
    const { bus, nuid, clock, recorder, pinChanged } = this.#deps;
    const uniqueId = () => nuid.next();
    if (consumer.config.deliver_subject !== undefined) {
      const subscribersChanged = () => this.#services.get(consumer)?.wake();
      return new PushReceivers({ bus, clock, consumer, uniqueId, subscribersChanged });
    }
    return new PullReceivers({
      bus,
      consumer,
      uniqueId,
      wall: () => clock.wall(),
      undelivered: () => {
        const log = recorder.channels.get(consumer.sub.channel.name)?.messages;
        return log === undefined ? 0 : pendingAfter(consumer, log, cursorOf(consumer));
      },
      pinChanged: (change) => pinChanged(consumer, change),
    });
  }

  #schedule(service: ConsumerService): void {
    this.#due.add(service);
    this.#turnEnd.schedule();
  }

  /** Requests yield for several turns too, and would starve if each of those had passes. */
  async #yield(busy: Millis): Promise<void> {
    this.#isYielding = true;
    await yieldAfter(this.#deps.clock, busy);
    this.#isYielding = false;
    this.#runPasses();
  }

  /** A field, so that it waits for the lease only once however often it is passed. */
  readonly #runPasses = (): void => {
    const { outbound, clock } = this.#deps;
    if (!this.#isOpen || this.#isYielding) return;
    if (!outbound.holdsLease) return outbound.whenLeased(this.#runPasses);
    const begun = clock.now();
    // A service that becomes due again goes to the end, and runs in the next turn.
    let count = this.#due.size;
    for (const service of this.#due) {
      if (count-- === 0) return this.#turnEnd.schedule();
      if (clock.now() - begun > TURN_MAX) return void this.#yield(clock.now() - begun);
      this.#due.delete(service);
      const { name, sub } = service.consumer;
      if (this.#starting.size === 0 || !this.#starting.has(`${sub.channel.name} ${name}`)) service.dispatch();
    }
  };
}
