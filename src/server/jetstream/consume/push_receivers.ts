/** The subscribers of a push consumer's deliver subject. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { MILLISECOND, provenanceOf } from "../../../protocol/jetstream/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { ackCapacity, type Consumer } from "../../../streaming/mod.ts";
import { FlowWindow } from "./flow_window.ts";
import type { OutgoingMessage } from "./outgoing_message.ts";
import type { Receivers } from "./receivers.ts";
import { heartbeatOf, sendStatus } from "../statuses.ts";

/** The bounds of the interval at which interest is polled. A subscriber usually appears right after its consumer. */
const POLL_MIN: Millis = 1;
const POLL_MAX: Millis = 100;

export const FLOW_SUBJECTS = "$JS.FC.>";

const encoder = new TextEncoder();

/**
 * A mirror holds a window of messages in memory, where a small one takes far more than its bytes, so each counts at least
 * this much. A mirror on this server needs no window for latency, and handles all of it in a few turns.
 */
const REMOTE_MIRROR_WEIGHT = 2_048;
const LOCAL_MIRROR_WEIGHT = 32_768;

export class PushReceivers implements Receivers {
  readonly #bus: MessageBus;
  readonly #consumer: Consumer;
  readonly #uniqueId: () => string;
  #subject = "";
  #subjectBytes = new Uint8Array(0);
  #hasInterest = false;
  #pollInterval = POLL_MIN;
  #window = new FlowWindow();
  /** The reply subject of the open flow-control request; empty if there is none. */
  #flowRequest = "";
  /** The consumer sequence at the last flow-control request. */
  #flowRequestedAt = -1;
  /** When a message or a heartbeat was last sent, or interest was last polled. */
  #sentAt: Millis;

  constructor(bus: MessageBus, consumer: Consumer, uniqueId: () => string, now: Millis) {
    this.#bus = bus;
    this.#consumer = consumer;
    this.#uniqueId = uniqueId;
    this.#sentAt = now;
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
    if (!message.sendTo(this.lastSubject, "", provenanceOf(this.#consumer.config))) return false;
    this.#sentAt = now;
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
    if (isIdle && this.#hasInterest && this.#flowRequestedAt !== this.#consumer.delivered) this.#requestAcks();
  }

  get wakeAt(): Millis {
    return this.#sentAt + (this.#hasInterest ? this.#heartbeat : this.#pollInterval);
  }

  wake(now: Millis): void {
    if (!this.isActive()) {
      this.#sentAt = now;
      this.#pollInterval = Math.min(this.#pollInterval * 2, POLL_MAX);
      return;
    }
    if (now < this.#sentAt + this.#heartbeat) return;
    const stalled: Record<string, string> = this.#flowRequest === ""
      ? {}
      : { "Nats-Consumer-Stalled": this.#flowRequest };
    this.#sendStatus("100 Idle Heartbeat", { ...heartbeatOf(this.#consumer), ...stalled });
    this.#sentAt = now;
    this.#requestAcks();
  }

  /** Only a subscriber of the literal subject, in the deliver group, counts. A wildcard subscriber is an observer. */
  isActive(): boolean {
    const hasInterest = this.#bus.hasLiteralSubscriber?.(this.lastSubject, this.#consumer.config.deliver_group ?? "") ??
      this.#bus.isHeard!(this.lastSubject);
    // A new subscriber knows nothing of the open flow-control request.
    if (hasInterest && !this.#hasInterest) {
      this.#window = new FlowWindow();
      this.#flowRequest = "";
      this.#pollInterval = POLL_MIN;
    }
    return this.#hasInterest = hasInterest;
  }

  end(): void {}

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
    this.#flowRequest = `$JS.FC.${sub.channel.stream.config.name}.${name}.${this.#uniqueId()}`;
    this.#sendStatus("100 FlowControl Request", {}, encoder.encode(this.#flowRequest));
  }

  #sendStatus(status: string, headers: Readonly<Record<string, number | string>>, reply?: Uint8Array): void {
    sendStatus(this.#bus, this.lastSubject, status, headers, reply, provenanceOf(this.#consumer.config));
  }

  get #isStalled(): boolean {
    return this.#consumer.config.flow_control === true && this.#window.isFull;
  }

  get #heartbeat(): Millis {
    const { idle_heartbeat: interval = 0 } = this.#consumer.config;
    return interval > 0 ? interval / MILLISECOND : Infinity;
  }
}
