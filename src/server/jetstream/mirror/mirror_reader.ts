/**
 * Reads the origin of a mirror or source through a push consumer, and reconnects after every failure.
 *
 * Invariants:
 * - Messages are passed on in ascending order, and a sequence is skipped only if the origin has no matching message there.
 * - A flow control reply is sent only after all earlier messages are stored. It is the backpressure on the origin, and
 *   for a durable consumer it is the ack that lets the origin delete those messages.
 * - A session never ends because its link is slow: see `mirror_probes.ts`.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../../ports/message_bus.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import { refusalOfExternalApi } from "../../../protocol/jetstream/streams/sources.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { microsFromNanos } from "../../../streaming/mod.ts";
import type { MessageSink, OriginMessage } from "./message_sink.ts";
import { OriginApi } from "./mirror_origin.ts";
import {
  ackHeaders,
  deliveryIn,
  type DeliveryInfo,
  failure,
  HEARTBEAT,
  NEW_MIRROR,
  type OriginConsumer,
  originFilters,
  type Status,
  statusIn,
} from "./mirror_protocol.ts";
import { type ConsumerIdentity, inboxOf } from "./origin_client.ts";
import { type CopiedTime, missedCount } from "./origin_history.ts";
import type { RequestThrottle } from "./request_throttle.ts";

const SILENCE_MAX: Millis = 3 * HEARTBEAT;
const RETRY_FIRST: Millis = 250;
const RETRY_LAST: Millis = 10_000;
/** How long the deletion of the consumer is retried while the origin is unreachable. */
const REMOVAL_TIMEOUT: Millis = 3_600_000;
const HEARTBEAT_OR_FLOW_CONTROL = 100;
const SILENT = failure(`timeout: no heartbeat from the origin for ${SILENCE_MAX / 1_000} s`);
const NO_FLOW_CONTROL = failure("flow control replies do not reach the origin: import or allow $JS.FC.>");
const NOT_IDENTIFIED = failure("the origin's creation time could not be stored");
const WITHHELD = failure(
  "the origin's next message does not arrive: a deny list such as deny_exports, or a lower max_payload, may withhold " +
    "it. See the logs of the servers on its way, and filter its subject out or allow it",
);

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const NONE = new Uint8Array(0);

export interface ReaderDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly nuid: Nuid;
}

/** What a reader reads. */
export interface ReadOrigin {
  readonly origin: StreamSource;
  readonly identity: ConsumerIdentity;
  /** Shared by the readers of a stream, which often fail together. */
  readonly throttle: RequestThrottle;
}

/** One consumer on the origin, from its creation or reset until the first failure. */
interface Session {
  readonly consumer: OriginConsumer;
  /** The sink's position when the session began. */
  readonly position: Sequence;
  /** The last delivery that was accepted. Its `sequence` never decreases. */
  last: Pick<DeliveryInfo, "sequence" | "number" | "pending">;
  /** The subject of the last flow control request. */
  lastFlowSubject: string | undefined;
  /** Set while only heartbeats repeat that request. `isDrained`: the reply has had the time to reach the origin. */
  stall: { readonly cancel: Cancel; isDrained: boolean } | undefined;
  /** Heartbeats are overdue, and the origin is being probed. */
  isSilent: boolean;
  /** The flow control request whose reply waits for the sink. */
  openFlowSubject: string | undefined;
  /** What has arrived while a gap is being verified. */
  held: (OriginMessage | Status)[] | undefined;
}

export class MirrorReader {
  readonly #deps: ReaderDependencies;
  readonly #origin: StreamSource;
  readonly #api: OriginApi;
  readonly #throttle: RequestThrottle;
  readonly #sink: MessageSink;
  #subscription: BusSubscription | undefined;
  #session: Session | undefined;
  /** The ephemeral consumer of the previous session, if it could block the next one. */
  #staleConsumer: string | undefined;
  #timer: Cancel | undefined;
  /** Incremented by `stop`, so that replies and callbacks of earlier sessions are ignored. */
  #epoch = 0;
  #retryAfter = RETRY_FIRST;
  #lastPosition: Sequence = 0;
  /** The consecutive sessions that have missed a delivery, with no new message since. */
  #misses = 0;
  /** After the position was reset for a restored origin: its earlier messages were copied before. */
  #firstNew: Sequence = 0;
  /** The last message that the sink was given. */
  #pushed: Pick<DeliveryInfo, "sequence" | "time"> | undefined;
  /** The time of the last contact with the origin; `undefined` before the first. */
  heardAt: Millis | undefined;
  /** The matching messages that the origin had not delivered yet at the last contact. */
  pending = 0;
  /** Why nothing is being read. */
  error: ApiError | undefined;
  /** At the last connection, the origin did not tell which stream it is. */
  isUnidentified = false;

  constructor(deps: ReaderDependencies, { origin, identity, throttle }: ReadOrigin, sink: MessageSink) {
    this.#deps = deps;
    this.#origin = origin;
    const { bus, clock, nuid } = deps;
    const overdue = (error: ApiError) => void (this.error = error);
    this.#api = new OriginApi(
      { bus, clock, nuid, throttle, overdue, replaced: (name) => sink.replaced(name) },
      origin,
      identity,
    );
    this.#throttle = throttle;
    this.#sink = sink;
  }

  /** Starts a session after the sink's position. */
  start(): void {
    this.#throttled(() => void this.#connect());
  }

  async #connect(): Promise<void> {
    this.stop();
    // The first release stored prefixes without validating them.
    this.error = refusalOfExternalApi(this.#origin.external ?? {}) ?? this.error;
    if (!this.#isAddressable) return;
    const epoch = this.#epoch;
    const { bus, clock, nuid } = this.#deps;
    const position = this.#lastPosition = this.#sink.position;
    if (this.#staleConsumer !== undefined) await this.#api.client.deleteConsumer(this.#staleConsumer);
    this.#staleConsumer = undefined;
    if (epoch !== this.#epoch) return;
    const inbox = this.#origin.consumer?.deliver_subject ?? inboxOf(this.#origin, nuid);
    const { originTime: time, originCreated: created, wasRestarted, isMirror } = this.#sink;
    const progress = { position, time, created, wasRestarted, isMirror, atPosition: this.#timeAt(position) };
    const consumer = await this.#api.createConsumer(progress, inbox);
    if (epoch !== this.#epoch) return;
    if ("err_code" in consumer) return this.reconnect(consumer);
    if (consumer.isOfNewStream === true) return this.#followNewStream(consumer, epoch);
    if (consumer.isRestored === true) return this.#followRestoredStream(`to before message ${position}`, 0);
    // On that release a consumer excludes all others from a work queue until it is deleted.
    if (consumer.mayReorder) this.#staleConsumer = consumer.name;
    const { history, unverified = 0 } = consumer;
    this.isUnidentified = history === undefined;
    if (unverified > 0) this.#sink.unverified(unverified);
    if (history !== undefined) {
      // The removed messages need not have matched a filter.
      const isWhole = this.#origin.consumer === undefined && originFilters(this.#origin).every((each) => each === ">");
      if (isWhole) this.#sink.missed(missedCount(history, position, created));
      const found = microsFromNanos(history.created);
      const isRecorded = found === created || await this.#sink.identify(found);
      if (epoch !== this.#epoch) return;
      if (!isRecorded) return this.reconnect(NOT_IDENTIFIED);
    }
    const session: Session = this.#session = {
      consumer,
      position,
      last: { sequence: 0, number: 0, pending: consumer.pending },
      lastFlowSubject: undefined,
      stall: undefined,
      isSilent: false,
      openFlowSubject: undefined,
      held: undefined,
    };
    if (this.error !== NO_FLOW_CONTROL && this.error !== WITHHELD) this.error = undefined;
    this.pending = consumer.pending;
    this.heardAt = clock.now();
    this.#watch(session);
    // Deliveries start with the subscription, so none arrives before the reply has told how to treat it.
    this.#subscription = bus.subscribe(inbox, (message) => this.#receive(session, message));
  }

  #timeAt(position: Sequence): CopiedTime {
    if (this.#pushed?.sequence === position) return { time: microsFromNanos(this.#pushed.time), kind: "exact" };
    const { originTime: time, isOriginTimeExact, isTimeOfPosition } = this.#sink;
    return { time, kind: !isOriginTimeExact ? "lower bound" : isTimeOfPosition ? "exact" : "latest" };
  }

  /** The origin was recreated. A source copies it from its beginning, but a mirror has used those sequences. */
  async #followNewStream(consumer: OriginConsumer, epoch: number): Promise<void> {
    const problem = `the origin stream was recreated after message ${this.#sink.position}`;
    if (this.#sink.isMirror) return this.reconnect(failure(`${problem}: ${NEW_MIRROR}`));
    const isKept = consumer.isDurable && this.#origin.consumer === undefined && !await this.#api.discardConsumer();
    if (epoch !== this.#epoch) return;
    if (isKept) {
      return this.reconnect(failure(`${problem}: let this stream delete its consumer ${consumer.name} there`));
    }
    await this.#restartAt(0, problem, epoch);
  }

  /** The origin was restored, and may have new messages from `firstNew` on. A durable consumer waits for their acks. */
  #followRestoredStream(how: string, firstNew: Sequence): void {
    const problem = `the origin stream was restored ${how}`;
    if (this.#sink.isMirror) return this.reconnect(failure(`${problem}: ${NEW_MIRROR}`));
    this.stop();
    void this.#restartAt(firstNew, problem, this.#epoch);
  }

  async #restartAt(firstNew: Sequence, problem: string, epoch: number): Promise<void> {
    await this.#sink.restart();
    if (epoch !== this.#epoch) return;
    if (this.#sink.position === 0) this.#firstNew = firstNew;
    this.reconnect(this.#sink.position === 0 ? undefined : failure(problem));
  }

  /** Copies the origin from its beginning. Returns why that is not possible now. */
  async startOver(): Promise<string | undefined> {
    this.stop();
    this.#retryAfter = RETRY_FIRST;
    const epoch = this.#epoch;
    const isReached = this.#origin.consumer !== undefined || await this.#api.discardConsumer();
    if (epoch !== this.#epoch) return "the stream has changed meanwhile: try again";
    const problem = isReached ? "the position was not reset: try again" : "the origin does not reply: connect it first";
    if (isReached) await this.#restartAt(0, problem, epoch);
    else this.reconnect(this.error);
    return isReached && this.#sink.position === 0 ? undefined : problem;
  }

  #startAfter(delay: Millis): void {
    const { clock } = this.#deps;
    this.#timer = clock.wakeAt(clock.now() + delay, () => this.start());
  }

  /** Runs `act` within the stream's rate limit, unless `stop` is called first. */
  #throttled(act: () => void): void {
    const epoch = this.#epoch;
    this.#throttle.run(() => {
      if (epoch !== this.#epoch) return false;
      act();
      return true;
    });
  }

  /** Stops permanently. */
  close(): void {
    this.stop();
    this.#api.predecessors.stop();
  }

  stop(): void {
    this.#epoch++;
    this.#timer?.();
    this.#api.client.abandon();
    if (this.#session !== undefined) endStall(this.#session);
    this.#subscription?.unsubscribe();
    this.#subscription = this.#session = undefined;
  }

  /** Ends the session, and starts another one once the sink is drained. Backs off unless the session made progress. */
  reconnect(error?: ApiError): void {
    this.stop();
    this.error = error;
    const epoch = this.#epoch;
    this.#sink.whenStored(() => {
      if (epoch !== this.#epoch) return;
      const hasProgressed = this.#sink.position > this.#lastPosition;
      const delay = hasProgressed ? 0 : this.#retryAfter;
      this.#retryAfter = hasProgressed ? RETRY_FIRST : Math.min(2 * delay, RETRY_LAST);
      this.#startAfter(delay);
    });
  }

  /**
   * Stops permanently, and deletes the durable consumer, which would make the origin retain messages, unless the user
   * created it. `stop` cancels the deletion.
   */
  retire(done: () => void): void {
    const isEphemeral = this.#session?.consumer.isDurable === false;
    this.close();
    if (isEphemeral || this.#origin.consumer !== undefined || !this.#isAddressable) done();
    else this.#throttled(() => this.#deleteConsumer(done));
  }

  #deleteConsumer(done: () => void): void {
    const epoch = this.#epoch;
    const { clock } = this.#deps;
    const deadline = clock.now() + REMOVAL_TIMEOUT;
    const attempt = async () => {
      const isDecided = await this.#api.client.deleteConsumer();
      if (epoch !== this.#epoch) return;
      if (isDecided || clock.now() > deadline) return done();
      this.#timer = clock.wakeAt(clock.now() + RETRY_LAST, () => void attempt());
    };
    void attempt();
  }

  get #isAddressable(): boolean {
    return refusalOfExternalApi(this.#origin.external ?? {}) === undefined;
  }

  #watch(session: Session): void {
    const { clock } = this.#deps;
    const deadline = () => (this.heardAt ?? 0) + SILENCE_MAX;
    this.#timer = clock.wakeAt(deadline(), () => {
      if (clock.now() < deadline()) return this.#watch(session);
      session.isSilent = true;
      this.error = SILENT;
      this.#timer = this.#api.client.whenDrained(() => this.reconnect(SILENT));
    });
  }

  #receive(session: Session, message: Inbound): void {
    const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    this.heardAt = this.#deps.clock.now();
    if (session.isSilent) {
      session.isSilent = false;
      this.error = undefined;
      this.#timer?.();
      this.#watch(session);
    }
    const reply = decoder.decode(buffer.subarray(replyStart, replyEnd));
    if (!reply.startsWith("$JS.ACK.")) {
      return this.#handle(session, statusIn(decoder.decode(buffer.subarray(headersStart, payloadStart)), reply));
    }
    const info = deliveryIn(reply);
    if (info === undefined) return this.reconnect(failure("the origin sent a malformed ack subject"));
    this.#handle(session, {
      ...info,
      subject: buffer.slice(subjectStart, subjectEnd),
      payload: buffer.slice(headersStart, payloadEnd),
      data: payloadStart - headersStart,
    });
  }

  #handle(session: Session, event: OriginMessage | Status): void {
    if (session !== this.#session) return;
    if (session.held !== undefined) session.held.push(event);
    else if ("sequence" in event) this.#handleDelivery(session, event);
    else this.#handleStatus(session, event);
  }

  #handleDelivery(session: Session, message: OriginMessage): void {
    const { consumer, position, last } = session;
    endStall(session);
    // A delivery was lost in transit, or the origin has a new leader.
    if (message.number !== last.number + 1) return this.#missedDelivery();
    // Treating these as duplicates would acknowledge messages that were never stored.
    if (message.sequence < consumer.start && message.sequence <= position) {
      const problem = `the origin delivers sequence ${message.sequence}, but ${position} is already stored here`;
      return this.reconnect(failure(`${problem}: the origin stream was recreated or restored`));
    }
    const originTime = message.sequence <= position && this.#sink.isOriginTimeExact ? this.#sink.originTime : 0;
    if (originTime > 0 && microsFromNanos(message.time) > originTime) {
      return this.#followRestoredStream(`and has reused sequence ${message.sequence}`, message.sequence);
    }
    const expected = Math.max(last.sequence, position || consumer.sequence) + 1;
    if (!consumer.mayReorder || message.sequence <= expected) return this.#accept(session, message);
    // Such an origin reorders once flow control has stalled it, and a new consumer starts with an open window.
    if (session.lastFlowSubject !== undefined) return this.reconnect();
    // Before that it skips only messages that it cannot send, which makes the pending count drop by more than one.
    if (message.pending === last.pending - 1) return this.#accept(session, message);
    void this.#verifyGap(session, expected, message);
  }

  /** Accepts the message if the origin confirms that it has no matching message from `from` up to this one. */
  async #verifyGap(session: Session, from: Sequence, message: OriginMessage): Promise<void> {
    const held = session.held = [];
    const next = await this.#api.nextSequence(from);
    if (session !== this.#session) return;
    if (typeof next !== "number") return this.reconnect(next);
    if (next < message.sequence) {
      return this.reconnect(failure(`the origin has message ${next} but does not deliver it: upgrade its server`));
    }
    session.held = undefined;
    if (!session.isSilent) this.error = undefined;
    this.#accept(session, message);
    for (const event of held) this.#handle(session, event);
  }

  #accept(session: Session, message: OriginMessage): void {
    const { sequence, number, pending } = message;
    const { last } = session;
    if (sequence <= last.sequence) {
      session.last = { ...last, number };
      return;
    }
    session.last = { sequence, number, pending };
    this.pending = pending;
    // An origin that has not reached the start sequence yet delivers from its end.
    if (sequence <= session.position || sequence < session.consumer.start) return;
    if (sequence < this.#firstNew) return;
    this.#firstNew = 0;
    this.#missesNothing();
    this.#pushed = { sequence, time: message.time };
    this.#sink.push(message);
  }

  /** One miss is an accident. The origin cannot tell that a server on the way drops a delivery, but that repeats. */
  #missedDelivery(): void {
    this.reconnect(++this.#misses > 1 ? WITHHELD : undefined);
  }

  #missesNothing(): void {
    this.#misses = 0;
    if (this.error === WITHHELD) this.error = undefined;
  }

  #handleStatus(session: Session, { code, lastNumber, flowSubject }: Status): void {
    if (code === 0) return;
    const { last } = session;
    if (code !== HEARTBEAT_OR_FLOW_CONTROL) return this.reconnect();
    if ((lastNumber ?? last.number) !== last.number) return this.#missedDelivery();
    if (flowSubject !== (session.lastFlowSubject ?? flowSubject) || flowSubject === undefined) {
      endStall(session);
      if (this.error === NO_FLOW_CONTROL) this.error = undefined;
    }
    if (flowSubject === undefined) {
      // The origin is idle and not stalled, so whatever was pending has left it.
      if (lastNumber === undefined) return;
      this.pending = 0;
      return this.#missesNothing();
    }
    if (flowSubject === session.openFlowSubject) return;
    if (session.stall?.isDrained === true) {
      // A new consumer starts with an open window. A durable one needs the replies as its acks.
      if (!session.consumer.isDurable) return this.reconnect(NO_FLOW_CONTROL);
      this.error = NO_FLOW_CONTROL;
    }
    session.lastFlowSubject = session.openFlowSubject = flowSubject;
    this.#sink.whenStored(() => {
      if (session !== this.#session) return;
      if (session.openFlowSubject === flowSubject) session.openFlowSubject = undefined;
      const { bus } = this.#deps;
      const to = encoder.encode(flowSubject);
      if (session.consumer.isDurable && last.sequence > 0) {
        const headers = encoder.encode(ackHeaders(last));
        bus.publishAs!(to, to, NONE, headers, 0, headers.length, headers.length);
      } else bus.publish(to, NONE);
      const isStillStalled = lastNumber !== undefined && session.last === last &&
        session.lastFlowSubject === flowSubject;
      if (!isStillStalled || session.stall !== undefined) return;
      // The probe follows the reply, so a heartbeat that arrives after its answer was sent in spite of the reply.
      const stall: NonNullable<Session["stall"]> = {
        isDrained: false,
        cancel: this.#api.client.whenDrained(() => stall.isDrained = true),
      };
      session.stall = stall;
    });
  }
}

function endStall(session: Session): void {
  session.stall?.cancel();
  session.stall = undefined;
}
