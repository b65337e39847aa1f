/** One consumer while this server leads: its receivers, its dispatch passes and its timer. */
import { type ClusterClock, nextMultiple } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import { type Audience, type MessageBus, readPaced } from "../../../ports/message_bus.ts";
import { MILLISECOND, pauseLeft } from "../../../protocol/jetstream/mod.ts";
import {
  type Awaitable,
  isLater,
  type Millis,
  millisFromNanos,
  type Offset,
  type Sequence,
} from "../../../protocol/units.ts";
import { ackCapacity, type Consumer, DELIVERY_BATCH, hasDeliveries } from "../../../streaming/mod.ts";
import { PAUSED_DELIVERY_RETRY, type Recorder, type Timers } from "../../replica/mod.ts";
import type { CommitDependencies } from "../../publish/mod.ts";
import type { Deliverer } from "../../stan/mod.ts";
import { DispatchPass, type PassDependencies, type PassEnd } from "./dispatch_pass.ts";
import { KeyCommits } from "./key_commits.ts";
import { type Envelope, envelopeOf, type OutgoingMessage } from "./outgoing_message.ts";
import { isPaced, Pacer } from "./pacer.ts";
import type { Receivers } from "./receivers.ts";
import { SentTimestamps } from "./sent_timestamps.ts";
import type { AckProposer } from "./ack_proposer.ts";

export interface ServiceDependencies extends PassDependencies, CommitDependencies {
  readonly recorder: Recorder;
  readonly ackProposer: AckProposer;
  readonly deliverer: Deliverer;
  readonly timers: Timers;
  readonly bus: MessageBus;
  readonly clock: ClusterClock;
  readonly log: Log;
  /** The bytes after which a pass yields to other work. */
  readonly maxBytes: number;
  /** The JetStream domain; empty if there is none. */
  readonly domain: string;
  /** Shared by all consumers: only one message is sent at a time. */
  readonly message: OutgoingMessage;
  /** Runs {@link ConsumerService.dispatch} at the end of the turn, once this server holds its lease. */
  readonly schedule: (service: ConsumerService) => void;
  /** The consumer has been inactive for its `inactive_threshold`. */
  readonly abandoned: (consumer: Consumer) => void;
  /** The consumer's pause has run out. A request that ends a pause does not count. */
  readonly resumed: (consumer: Consumer) => void;
}

/** The wait before a failed read is repeated. */
const READ_RETRY: Millis = 1_000;
/** The deliveries of a stream with no more bytes do not wait for the output of other clients. */
const SMALL_STREAM = 4 * 1024;
/** A paused consumer follows a step of the time within this interval. */
const PAUSE_CHECK_INTERVAL: Millis = 5_000;
/** Waiting pulls are checked for their clients this often per inactive threshold, and at most at this interval. */
const CHECKS_PER_THRESHOLD = 4, ACTIVITY_CHECK_MIN: Millis = 10;

export class ConsumerService {
  readonly consumer: Consumer;
  readonly receivers: Receivers;
  /** Present in a domain, where the acks of another server's consumer of the same name can arrive. */
  readonly timestamps: SentTimestamps | undefined;
  /** When the consumer was last known to be active. */
  activeAt: Millis;
  sentAt: Millis | undefined;
  ackedAt: Millis | undefined;
  readonly #deps: ServiceDependencies;
  readonly #envelope: Envelope;
  readonly #pacer: Pacer;
  readonly #keyCommits: KeyCommits;
  /** A pass waits for room, the store or a slow receiver. Invariant: at most one pass runs at a time. */
  #isBusy = false;
  #smallAudience: Audience | undefined;
  /** No pass runs before this time: the next message is paced, or could not be read. */
  #notBefore: Millis = -Infinity;
  /** The time that the timer is set to. */
  #wakeAt: Millis = Infinity;
  /** The time of the next check for inactivity. It has its own timer, because it needs no dispatch pass. */
  #checkAt: Millis = Infinity;
  /** The `pause_until` of the pause that the timer is set for. */
  #pausedUntil: string | undefined;
  /** Invariant: a client counts as present until its departure is noticed, so no consumer is deleted early. */
  #hadClients = false;
  #isClosed = false;

  constructor(deps: ServiceDependencies, consumer: Consumer, receivers: Receivers) {
    const { channel } = consumer.sub;
    const { max_msg_size: largest } = channel.stream.config;
    this.#deps = deps;
    this.consumer = consumer;
    this.receivers = receivers;
    this.timestamps = deps.domain === "" ? undefined : new SentTimestamps();
    this.activeAt = deps.clock.now();
    this.#envelope = envelopeOf(consumer);
    this.#keyCommits = new KeyCommits(deps, consumer, () => deps.schedule(this));
    this.#pacer = new Pacer(channel.last, largest > 0 ? largest : deps.bus.maxPayload);
  }

  close(): void {
    this.#isClosed = true;
    this.receivers.close?.();
    if (this.#wakeAt < Infinity) this.#deps.timers.cancel(this.#timerKey);
    if (this.#checkAt < Infinity) this.#deps.timers.cancel(`inactive/${this.#timerKey}`);
  }

  /** Sends what the receivers can take now. */
  dispatch(): void {
    const { bus, clock } = this.#deps;
    if (this.#isClosed) return;
    // Heartbeats and expiries go on while a pass waits.
    if (this.#isBusy) return this.#arm(clock.now());
    this.#isBusy = true;
    // A pass without messages only sends statuses, which need no room.
    const hasMessages = this.#demand(clock.now()) > 0 && hasDeliveries(this.consumer);
    const pass = hasMessages ? readPaced(bus, this.#audience, this.#pass) : this.#pass(Infinity);
    if (isLater(pass)) this.#arm(clock.now());
  }

  get #audience(): Audience {
    const { receivers } = this;
    const { isComplete, bytes } = this.consumer.sub.channel.stream.contents;
    if (!isComplete || bytes > SMALL_STREAM) return receivers;
    return this.#smallAudience ??= {
      get nextSubject() {
        return receivers.nextSubject;
      },
      subjects: () => receivers.subjects?.() ?? (receivers.nextSubject === undefined ? [] : [receivers.nextSubject]),
      isSmall: true,
    };
  }

  /** The messages are chosen only now, because anything may have changed during a wait for room. */
  readonly #pass = (maxBytes: number): Awaitable<void> => {
    const { machine, recorder, outbound, clock } = this.#deps;
    const log = recorder.channels.get(this.consumer.sub.channel.name)?.messages;
    this.#isBusy = false;
    if (this.#isClosed || log === undefined) return;
    if (!outbound.holdsLease) return this.#deps.schedule(this);
    if (!recorder.policy.mayDeliver(this.consumer.sub.channel.name)) {
      this.#notBefore = Math.max(this.#notBefore, clock.now() + PAUSED_DELIVERY_RETRY);
    }
    const limit = Math.min(this.#demand(clock.now()), DELIVERY_BATCH);
    const sequences = machine.nextDeliveries(this.consumer, limit, log.first);
    const offer = (sequence: Sequence, prior: number, stored: Uint8Array, start: Offset, end: Offset) => {
      this.#deps.message.set(this.#envelope, sequence, stored, start, end, prior, log);
      return this.#offer(end - start, pass.now);
    };
    const pass: DispatchPass = new DispatchPass(
      this.#deps,
      this.consumer,
      sequences,
      offer,
      Math.min(maxBytes, this.#deps.maxBytes),
    );
    const end = pass.run();
    const isCutShort = sequences.length === limit && limit > 0;
    if (!isLater(end)) return this.#endPass(end, pass.bytes, isCutShort);
    this.#isBusy = true;
    // Requests that arrived during the read have not been served yet.
    return end.then((result) => this.#endPass(result, pass.bytes, sequences.length > 0));
  };

  #demand(now: Millis): number {
    return now < this.#notBefore || this.#pauseLeft() > 0 ? 0 : this.receivers.demand;
  }

  #offer(storedSize: number, recently: Millis): boolean {
    const { machine, deliverer, message, clock } = this.#deps;
    const { consumer } = this;
    const paced = isPaced(consumer.config);
    const now = paced ? clock.now() : recently;
    if (paced && (this.#notBefore = this.#pacer.dueAt(consumer.config, message)) > now) return false;
    if (!this.receivers.send(message, now)) return false;
    machine.markSent(consumer, message.sequence, now);
    if (paced) this.#pacer.sent(consumer.config, message, now);
    this.timestamps?.add(message.sequence, message.timestamp, consumer.sub.pending);
    deliverer.countSent(consumer.sub, message.sequence, storedSize);
    this.activeAt = this.sentAt = now;
    return true;
  }

  /** `mayHaveMore`: more messages may be waiting than the pass was given. */
  #endPass(end: PassEnd, bytes: number, mayHaveMore: boolean): void {
    const { machine, outbound, bus, clock, log, schedule, maxBytes, message } = this.#deps;
    this.#isBusy = false;
    message.release();
    if (this.#isClosed) return outbound.perform(machine.takeEffects());
    const now = clock.now();
    if (end.kind === "failed") {
      log.error(`Error looking up message ${this.consumer.sub.channel.name}:${end.sequence} (${end.error.message})`);
      this.#notBefore = now + READ_RETRY;
    }
    const demand = this.#demand(now);
    machine.endDispatch(this.consumer, demand, now);
    outbound.perform(machine.takeEffects());
    this.#keyCommits.start();
    const isWaiting = hasDeliveries(this.consumer);
    // As on nats-server, a pause ends no-wait requests, and `max_ack_pending` keeps them waiting.
    this.receivers.passEnded(this.#pauseLeft() > 0 || (!isWaiting && ackCapacity(this.consumer) > 0), now);
    this.#arm(now);
    const { lastSubject } = this.receivers;
    // Backpressure: a receiver that is sent more than it reads would be dropped as a slow consumer.
    const caughtUp = bytes >= maxBytes / 4 && lastSubject !== undefined ? bus.caughtUp?.(lastSubject) : undefined;
    if (caughtUp !== undefined) this.#continueAfter(caughtUp);
    else if (isWaiting && demand > 0 && (end.kind !== "complete" || mayHaveMore)) schedule(this);
  }

  #continueAfter(ready: Promise<void>): void {
    this.#isBusy = true;
    void ready.then(() => {
      this.#isBusy = false;
      this.#deps.schedule(this);
    });
  }

  #pauseLeft(): Millis {
    const { config } = this.consumer;
    return config.pause_until === undefined ? 0 : millisFromNanos(pauseLeft(config, this.#deps.clock.earliest()));
  }

  #arm(now: Millis): void {
    const [left, until] = [this.#pauseLeft(), this.consumer.config.pause_until];
    if (left <= 0 && until !== undefined && until === this.#pausedUntil) this.#deps.resumed(this.consumer);
    this.#pausedUntil = left > 0 ? until : undefined;
    this.#noteClients(now);
    this.#armCheck(now);
    const resumeAt = Math.max(this.#notBefore, now + Math.min(left, PAUSE_CHECK_INTERVAL));
    const at = Math.min(this.receivers.wakeAt, resumeAt > now ? resumeAt : Infinity);
    // A timer that fires early finds nothing to do.
    if (at >= this.#wakeAt) return;
    this.#wakeAt = at;
    this.#deps.timers.set(this.#timerKey, at, () => {
      this.#wakeAt = Infinity;
      this.wake();
    });
  }

  #armCheck(now: Millis): void {
    const at = this.#activityCheckAt(now);
    if (at >= this.#checkAt || this.#isClosed) return;
    this.#checkAt = at;
    this.#deps.timers.set(`inactive/${this.#timerKey}`, at, () => {
      const now = this.#deps.clock.now();
      this.#checkAt = Infinity;
      this.#checkActivity(now);
      this.#armCheck(now);
    });
  }

  /** Called by the timer, and when subscribers have changed. */
  wake(): void {
    const now = this.#deps.clock.now();
    this.#checkActivity(now);
    this.receivers.wake(now);
    this.#deps.schedule(this);
    this.#arm(now);
  }

  #noteClients(now: Millis): void {
    const { hasClients } = this.receivers;
    if (hasClients || this.#hadClients) this.activeAt = now;
    this.#hadClients = hasClients;
  }

  #activityCheckAt(now: Millis): Millis {
    const threshold = this.#inactiveThreshold;
    if (!this.#hadClients) return this.activeAt + threshold;
    if (this.receivers.reportsDepartures || threshold === Infinity) return Infinity;
    return nextMultiple(now, Math.max(ACTIVITY_CHECK_MIN, Math.floor(threshold / CHECKS_PER_THRESHOLD)));
  }

  #checkActivity(now: Millis): void {
    const threshold = this.#inactiveThreshold;
    if (threshold === Infinity) return;
    this.receivers.isActive();
    this.#noteClients(now);
    if (now < this.activeAt + threshold) return;
    // A worker that has pulled a message counts as active for the whole ack wait.
    const { config, sub } = this.consumer;
    for (const deadline of config.deliver_subject === undefined ? sub.pending.values() : []) {
      this.activeAt = Math.max(this.activeAt, Math.min(deadline, now));
    }
    if (now < this.activeAt + threshold) return;
    // If the deletion fails, it is proposed again after another threshold.
    this.activeAt = now;
    this.#deps.abandoned(this.consumer);
  }

  get #inactiveThreshold(): Millis {
    const { inactive_threshold: threshold = 0 } = this.consumer.config;
    return threshold > 0 ? Math.max(threshold / MILLISECOND, ACTIVITY_CHECK_MIN) : Infinity;
  }

  get #timerKey(): string {
    return `consumer/${this.consumer.sub.channel.name}/${this.consumer.name}`;
  }
}
