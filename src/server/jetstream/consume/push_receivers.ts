/** The subscribers of a push consumer's deliver subject. */
import { type Cancel, type Clock, nextMultiple } from "../../../ports/clock.ts";
import type { MessageBus } from "../../../ports/message_bus.ts";
import { MILLISECOND, provenanceOf } from "../../../protocol/jetstream/mod.ts";
import { PAUSE, PAUSE_HEADER, QUIET_AFTER, TAKES_PAUSES } from "../../../protocol/jetstream/idle_copies.ts";
import type { Provenance } from "../../../protocol/provenance.ts";
import type { Millis } from "../../../protocol/units.ts";
import { ackCapacity, type Consumer } from "../../../streaming/mod.ts";
import { FlowWindow } from "./flow_window.ts";
import type { OutgoingMessage } from "./outgoing_message.ts";
import type { Receivers } from "./receivers.ts";
import { heartbeatOf, sendStatus } from "../statuses.ts";

/** Heartbeats with a long interval are late by up to one step, so that idle watchers and copies share their wake-ups. */
const SHARED_FROM: Millis = 5_000, HEARTBEAT_STEP: Millis = 200;

export const FLOW_SUBJECTS = "$JS.FC.>";

const encoder = new TextEncoder();

/**
 * A mirror holds a window of messages in memory, where a small one takes far more than its bytes, so each counts at least
 * this much. A mirror on this server needs no window for latency, and handles all of it in a few turns.
 */
const REMOTE_MIRROR_WEIGHT = 2_048;
const LOCAL_MIRROR_WEIGHT = 32_768;

export interface PushDependencies {
  readonly bus: MessageBus;
  readonly clock: Pick<Clock, "now">;
  readonly consumer: Consumer;
  readonly uniqueId: () => string;
  /** The deliver subject has gained or lost a subscriber. */
  readonly subscribersChanged: () => void;
}

export class PushReceivers implements Receivers {
  readonly reportsDepartures = true;
  readonly #deps: PushDependencies;
  readonly #bus: MessageBus;
  readonly #consumer: Consumer;
  #subject = "";
  #subjectBytes = new Uint8Array(0);
  #hasInterest = false;
  #stopWatching: Cancel | undefined;
  #isClosed = false;
  #window = new FlowWindow();
  /** The reply subject of the open flow-control request; empty if there is none. */
  #flowRequest = "";
  /** The consumer sequence at the last flow-control request. */
  #flowRequestedAt = -1;
  /** When a message or a heartbeat was last sent, or the subscriber appeared. */
  #sentAt: Millis = 0;
  /** The figures of the last heartbeat, and since when they are the same. */
  #unchanged: { readonly figures: string; readonly since: Millis } | undefined;
  /** What the last heartbeat has added to the interval. */
  #pause: Millis = 0;
  /** An update replaces the configuration. */
  #recent: { readonly config: Consumer["config"]; readonly provenance: Provenance } | undefined;

  constructor(deps: PushDependencies) {
    this.#deps = deps;
    this.#bus = deps.bus;
    this.#consumer = deps.consumer;
    // The heartbeat interval begins now, although a new leader's first pass waits for its lease.
    this.isActive();
  }

  get demand(): number {
    return this.isActive() && !this.#isStalled ? Infinity : 0;
  }

  /** An update can change the deliver subject. */
  get lastSubject(): Uint8Array {
    const { deliver_subject: subject = "" } = this.#consumer.config;
    if (subject !== this.#subject) {
      this.#subject = subject;
      this.#subjectBytes = encoder.encode(subject);
      this.#stopWatching?.();
      if (!this.#isClosed) {
        this.#stopWatching = this.#bus.onSubscribers?.(this.#subjectBytes, this.#deps.subscribersChanged);
      }
    }
    return this.#subjectBytes;
  }

  get nextSubject(): Uint8Array {
    return this.lastSubject;
  }

  /** Whether flow-control replies are the consumer's acks, as they are for a mirror or source of a work queue. */
  get acksByFlowControl(): boolean {
    return this.#consumer.config.ack_policy === "flow_control";
  }

  send(message: OutgoingMessage, now: Millis): boolean {
    if (!this.isActive() || this.#isStalled) return false;
    if (!message.sendTo(this.lastSubject, "", this.#provenance)) return false;
    this.#sentAt = now;
    this.#pause = 0;
    if (this.#consumer.config.flow_control !== true) return true;
    if (this.#window.sent(Math.max(message.size, this.#leastWeight))) this.#requestFlowReply();
    return true;
  }

  get #leastWeight(): number {
    const { direct, sourcing } = this.#consumer.config;
    if (direct !== true && sourcing !== true) return 0;
    return this.#bus.isHeardAfar?.(this.lastSubject) === false ? LOCAL_MIRROR_WEIGHT : REMOTE_MIRROR_WEIGHT;
  }

  /** Asks for acks once no more messages can follow. Without a new delivery it asks again only at the next heartbeat. */
  passEnded(isDrained: boolean): void {
    const isIdle = isDrained || ackCapacity(this.#consumer) <= 0;
    // The pass of a paused consumer has not looked for a subscriber yet.
    if (this.isActive() && isIdle && this.#flowRequestedAt !== this.#consumer.delivered) this.#requestAcks();
  }

  get wakeAt(): Millis {
    if (!this.#hasInterest) return Infinity;
    const due = this.#sentAt + this.#heartbeat;
    return this.#heartbeat < SHARED_FROM ? due : nextMultiple(due, HEARTBEAT_STEP);
  }

  wake(now: Millis): void {
    if (!this.isActive() || now < this.#sentAt + this.#heartbeat) return;
    const stalled: Record<string, string> = this.#flowRequest === ""
      ? {}
      : { "Nats-Consumer-Stalled": this.#flowRequest };
    const figures = heartbeatOf(this.#consumer);
    this.#pause = this.#pauseAfter(figures, now);
    this.#sendStatus("100 Idle Heartbeat", {
      ...figures,
      ...stalled,
      ...this.#pause > 0 && { [PAUSE_HEADER]: this.#pause },
    });
    this.#sentAt = now;
    this.#requestAcks();
  }

  /** A heartbeat also repeats a request for acks, so there is no pause while one is open. */
  #pauseAfter(heartbeat: Readonly<Record<string, number>>, now: Millis): Millis {
    const { config, sub } = this.#consumer;
    if (config.metadata?.[TAKES_PAUSES] === undefined) return 0;
    const figures = Object.values(heartbeat).join();
    if (this.#unchanged?.figures !== figures) this.#unchanged = { figures, since: now };
    return now - this.#unchanged.since >= QUIET_AFTER && this.#flowRequest === "" && sub.pending.size === 0 ? PAUSE : 0;
  }

  /** Only a subscriber of the literal subject, in the deliver group, counts. A wildcard subscriber is an observer. */
  isActive(): boolean {
    const hasInterest = this.#bus.hasLiteralSubscriber?.(this.lastSubject, this.#consumer.config.deliver_group ?? "") ??
      this.#bus.isHeard!(this.lastSubject);
    // A new subscriber knows nothing of the open flow-control request.
    if (hasInterest && !this.#hasInterest) {
      this.#window = new FlowWindow();
      this.#flowRequest = "";
      this.#unchanged = undefined;
      this.#pause = 0;
      this.#sentAt = this.#deps.clock.now();
    }
    return this.#hasInterest = hasInterest;
  }

  get hasClients(): boolean {
    return this.#hasInterest;
  }

  end(): void {}

  close(): void {
    this.#isClosed = true;
    this.#stopWatching?.();
  }

  /** Returns whether `subject` is the reply subject of the open flow-control request. */
  flowReplied(subject: string): boolean {
    if (subject !== this.#flowRequest || subject === "") return false;
    this.#flowRequest = "";
    this.#window.replied();
    return true;
  }

  #requestAcks(): void {
    if (!this.acksByFlowControl || this.#flowRequest !== "" || this.#consumer.sub.pending.size === 0) return;
    this.#window.ask();
    this.#flowRequestedAt = this.#consumer.delivered;
    this.#requestFlowReply();
  }

  #requestFlowReply(): void {
    const { name, sub } = this.#consumer;
    this.#flowRequest = `$JS.FC.${sub.channel.stream.config.name}.${name}.${this.#deps.uniqueId()}`;
    this.#sendStatus("100 FlowControl Request", {}, encoder.encode(this.#flowRequest));
  }

  #sendStatus(status: string, headers: Readonly<Record<string, number | string>>, reply?: Uint8Array): void {
    sendStatus(this.#bus, this.lastSubject, status, headers, reply, this.#provenance);
  }

  get #provenance(): Provenance {
    const { config, name, sub: { channel } } = this.#consumer;
    if (this.#recent?.config !== config) {
      this.#recent = { config, provenance: provenanceOf(config, channel.name, channel.stream.config.name, name) };
    }
    return this.#recent.provenance;
  }

  get #isStalled(): boolean {
    return this.#consumer.config.flow_control === true && this.#window.isFull;
  }

  get #heartbeat(): Millis {
    const { idle_heartbeat: interval = 0 } = this.#consumer.config;
    return interval > 0 ? interval / MILLISECOND + this.#pause : Infinity;
  }
}
