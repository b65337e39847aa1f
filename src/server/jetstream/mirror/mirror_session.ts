/**
 * Receives the deliveries of one consumer on the origin, from its creation or reset until the first failure.
 *
 * Invariants:
 * - Messages are passed on in ascending order, and a sequence is skipped only if the origin has no matching message there.
 * - A flow control reply is sent only after all earlier messages are stored. It is the backpressure on the origin, and
 *   for a durable consumer it is the ack that lets the origin delete those messages.
 * - A delivery up to the copy's position is acknowledged only if it, or a later one, is the message that was copied
 *   under its sequence. A restored origin can have new messages there, with any time.
 * - A session never ends because its link is slow: see `mirror_probes.ts`.
 */
import { crc32 } from "node:zlib";
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../../ports/message_bus.ts";
import { required } from "../../../protocol/assert.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import { shellWord } from "../../../protocol/shell_word.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { microsFromNanos } from "../../../streaming/mod.ts";
import { verdictOfMessages } from "./copy_evidence.ts";
import type { MessageSink, OriginMessage } from "./message_sink.ts";
import type { Connection, OriginApi } from "./mirror_origin.ts";
import {
  ackHeaders,
  apiSubject,
  deliveryIn,
  type DeliveryInfo,
  failure,
  HEARTBEAT,
  type OriginConsumer,
  type Status,
  statusIn,
} from "./mirror_protocol.ts";
import type { CopyProgress } from "./origin_check.ts";
import { type HeldMessage, isSameMessage } from "./origin_history.ts";
import type { RecentCopies } from "./recent_copies.ts";
import { PUBLISH } from "../../../protocol/provenance.ts";

const SILENCE_MAX: Millis = 3 * HEARTBEAT;
const HEARTBEAT_OR_FLOW_CONTROL = 100;
const SILENT = failure(`timeout: no heartbeat from the origin for ${SILENCE_MAX / 1_000} s`);
const NO_FLOW_CONTROL = failure("flow control replies do not reach the origin: import or allow $JS.FC.>");
const UNREADABLE = failure("the copies of the origin's repeated messages cannot be read");
const WITHHELD = failure(
  "the origin's next message does not arrive: a deny list such as deny_exports, or a lower max_payload, may withhold " +
    "it. See the logs of the servers on its way, and allow that message or delete it at the origin",
);

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const NONE = new Uint8Array(0);

/** What is known of an origin. It outlasts the sessions. */
export interface OriginStatus {
  /** The time of the last contact; `undefined` before the first. */
  heardAt: Millis | undefined;
  /** The matching messages that the origin had not delivered yet at the last contact. */
  pending: number;
  /** Why nothing is being read. */
  error: ApiError | undefined;
  /** Why the last repeated deliveries were not acknowledged. It is reported until a session gets past them. */
  objection: ApiError | undefined;
  /** The consecutive sessions that have missed a delivery, with no new message since. */
  misses: number;
}

export interface SessionDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly origin: StreamSource;
  readonly api: OriginApi;
  readonly sink: MessageSink;
  readonly status: OriginStatus;
  readonly recent: RecentCopies;
  /** Closes the session, and starts another. */
  reconnect(error?: ApiError): void;
  /** Closes the session: the origin has, or may have, new messages up to the position. */
  restored(how: string): void;
}

type Event = OriginMessage | Status;

export class MirrorSession {
  readonly #deps: SessionDependencies;
  readonly #consumer: OriginConsumer;
  /** The copy's progress when the session began. */
  readonly #progress: CopyProgress;
  readonly #subscription: BusSubscription;
  /** The origin's messages up to the position are the copied ones. */
  readonly #isVerified: boolean;
  /** The deliveries up to the position that have no evidence yet. The consumer's `max_ack_pending` bounds their number. */
  #repeats: HeldMessage[] = [];
  /** The last delivery that was accepted. Its `sequence` never decreases. */
  #last: Pick<DeliveryInfo, "sequence" | "number" | "pending">;
  /** The sequence in the last ack. */
  #acked: Sequence = 0;
  /** The subject of the last flow control request. */
  #lastFlowSubject: string | undefined;
  /** The flow control request whose reply waits for the sink. */
  #openFlowSubject: string | undefined;
  /** Set while only heartbeats repeat the last request. `isDrained`: the reply has had the time to reach the origin. */
  #stall: { readonly cancel: Cancel; isDrained: boolean } | undefined;
  /** Heartbeats are overdue, and the origin is being probed. */
  #isSilent = false;
  #cancelWatch: Cancel;
  /** What has arrived while a gap or the repeats are being checked. */
  #held: Event[] | undefined;
  #isClosed = false;

  constructor(deps: SessionDependencies, { consumer, inbox }: Connection, progress: CopyProgress, isVerified: boolean) {
    const { status } = this.#deps = deps;
    this.#consumer = consumer;
    this.#progress = progress;
    this.#isVerified = isVerified;
    this.#last = { sequence: 0, number: 0, pending: consumer.pending };
    if (status.error !== NO_FLOW_CONTROL && status.error !== WITHHELD) status.error = undefined;
    if (isVerified) status.objection = undefined;
    deps.recent.forgetBefore(consumer.sequence);
    status.pending = consumer.pending;
    status.heardAt = deps.clock.now();
    this.#cancelWatch = this.#watch();
    // Deliveries start with the subscription, so none arrives before the reply has told how to treat it.
    this.#subscription = deps.bus.subscribe(inbox, (message) => this.#receive(message));
  }

  get isDurable(): boolean {
    return this.#consumer.isDurable;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelWatch();
    this.#endStall();
    this.#subscription.unsubscribe();
  }

  #watch(): Cancel {
    const { clock, status, api, reconnect } = this.#deps;
    const deadline = () => (status.heardAt ?? 0) + SILENCE_MAX;
    return clock.wakeAt(deadline(), () => {
      this.#isSilent = clock.now() >= deadline();
      if (this.#isSilent) status.error = SILENT;
      this.#cancelWatch = this.#isSilent ? api.client.whenDrained(() => reconnect(SILENT)) : this.#watch();
    });
  }

  #receive(message: Inbound): void {
    const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    const { clock, status, reconnect } = this.#deps;
    if (this.#isClosed) return;
    status.heardAt = clock.now();
    if (this.#isSilent) {
      this.#isSilent = false;
      status.error = undefined;
      this.#cancelWatch();
      this.#cancelWatch = this.#watch();
    }
    const reply = decoder.decode(buffer.subarray(replyStart, replyEnd));
    if (!reply.startsWith("$JS.ACK.")) {
      return this.#handle(statusIn(decoder.decode(buffer.subarray(headersStart, payloadStart)), reply));
    }
    const info = deliveryIn(reply);
    if (info === undefined) return reconnect(failure("the origin sent a malformed ack subject"));
    this.#handle({
      ...info,
      subject: buffer.slice(subjectStart, subjectEnd),
      payload: buffer.slice(headersStart, payloadEnd),
      data: payloadStart - headersStart,
    });
  }

  #handle(event: Event): void {
    if (this.#isClosed) return;
    if (this.#held !== undefined) this.#held.push(event);
    else if ("sequence" in event) this.#handleDelivery(event);
    else this.#handleStatus(event);
  }

  #release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const event of held) this.#handle(event);
  }

  #handleDelivery(message: OriginMessage): void {
    const { recent, reconnect } = this.#deps;
    const [consumer, { position }, last] = [this.#consumer, this.#progress, this.#last];
    this.#endStall();
    // A delivery was lost in transit, or the origin has a new leader.
    if (message.number !== last.number + 1) return this.#missedDelivery();
    if (message.sequence <= last.sequence && consumer.isDurable) {
      // The origin may have been restored during this session. The next one looks for evidence.
      if (!isSameMessage(message.time, { time: recent.timeOf(message.sequence) ?? 0 })) return reconnect();
    }
    if (message.sequence <= position) return this.#handleRepeat(message);
    if (this.#repeats.length > 0) return void this.#checkRepeats(true, [message]);
    const expected = Math.max(last.sequence, position || consumer.sequence) + 1;
    if (!consumer.mayReorder || message.sequence <= expected) return this.#accept(message);
    // Such an origin reorders once flow control has stalled it, and a new consumer starts with an open window.
    if (this.#lastFlowSubject !== undefined) return reconnect();
    // Before that it skips only messages that it cannot send, which makes the pending count drop by more than one.
    if (message.pending === last.pending - 1) return this.#accept(message);
    void this.#verifyGap(expected, message);
  }

  #handleRepeat(message: OriginMessage): void {
    const { sequence, time, subject } = message;
    const { position } = this.#progress;
    // An origin that has not reached the start sequence yet delivers from its end.
    if (sequence < this.#consumer.start) {
      const problem = `the origin delivers sequence ${sequence}, but ${position} is already stored here`;
      return this.#deps.reconnect(failure(`${problem}: the origin stream was recreated or restored`));
    }
    const needsEvidence = !this.#isVerified && sequence > this.#last.sequence;
    this.#accept(message);
    if (!needsEvidence) return;
    const checksum = crc32(message.payload.subarray(message.data));
    this.#repeats.push({ sequence, time, subject: decodeText(subject, 0, subject.length), checksum });
    if (sequence === position) void this.#checkRepeats(true, []);
  }

  /**
   * Looks for evidence that the last of the repeats was copied. `isComplete`: the origin has no further message up to the
   * position. Otherwise it waits for acks, and a source would repeat any number of messages.
   */
  async #checkRepeats(isComplete: boolean, held: Event[]): Promise<void> {
    const { origin, sink, status, recent, reconnect, restored } = this.#deps;
    const { position, atPosition } = this.#progress;
    this.#held = held;
    const [first, last] = [required(this.#repeats[0], "a repeat"), required(this.#repeats.at(-1), "a repeat")];
    const known = last.sequence === position ? atPosition.time : recent.timeOf(last.sequence) ?? 0;
    // The search for the earlier ones can be long.
    const compared = isSameMessage(last.time, { time: known }) ? [last] : this.#repeats;
    const stored = await sink.findCopies(compared.map(({ sequence }) => sequence));
    if (this.#isClosed) return;
    if (stored === undefined) return reconnect(UNREADABLE);
    const verdict = verdictOfMessages(compared, { known, stored, isMirror: sink.isMirror }, this.#progress);
    if (verdict === "verified") {
      this.#repeats = [];
      status.objection = undefined;
      return this.#release();
    }
    if (verdict === "reused") return restored(`and has reused sequences up to ${last.sequence}`);
    if (isComplete && !sink.isMirror) return restored(`to before message ${position}`);
    const reset = `${apiSubject(origin, "CONSUMER.RESET")}.${this.#consumer.name}`;
    status.objection = failure(
      `nothing shows that the origin's messages ${first.sequence} to ${position} are the copied ones. Unless the origin ` +
        `stream was restored, skip them there with: nats request ${shellWord(reset)} '{"seq":${position + 1}}'`,
    );
    reconnect();
  }

  /** Accepts the message if the origin confirms that it has no matching message from `from` up to this one. */
  async #verifyGap(from: Sequence, message: OriginMessage): Promise<void> {
    const { api, status, reconnect } = this.#deps;
    this.#held = [];
    const next = await api.nextSequence(from);
    if (this.#isClosed) return;
    if (typeof next !== "number") return reconnect(next);
    if (next < message.sequence) {
      return reconnect(failure(`the origin has message ${next} but does not deliver it: upgrade its server`));
    }
    if (!this.#isSilent) status.error = undefined;
    this.#accept(message);
    this.#release();
  }

  #accept(message: OriginMessage): void {
    const { sink, status, recent } = this.#deps;
    const { sequence, number, pending } = message;
    if (sequence <= this.#last.sequence) {
      this.#last = { ...this.#last, number };
      return;
    }
    this.#last = { sequence, number, pending };
    status.pending = pending;
    if (sequence <= this.#progress.position || sequence < this.#consumer.start) return;
    this.#missesNothing();
    if (!this.#consumer.isDurable) recent.forgetBefore(sequence);
    recent.add(sequence, microsFromNanos(message.time));
    sink.push(message);
  }

  /** One miss is an accident. The origin cannot tell that a server on the way drops a delivery, but that repeats. */
  #missedDelivery(): void {
    this.#deps.reconnect(++this.#deps.status.misses > 1 ? WITHHELD : undefined);
  }

  #missesNothing(): void {
    const { status } = this.#deps;
    status.misses = 0;
    status.objection = undefined;
    if (status.error === WITHHELD) status.error = undefined;
  }

  #handleStatus({ code, lastNumber, lastSequence, flowSubject }: Status): void {
    const { status, reconnect } = this.#deps;
    if (code === 0) return;
    if (code !== HEARTBEAT_OR_FLOW_CONTROL) return reconnect();
    if ((lastNumber ?? this.#last.number) !== this.#last.number) return this.#missedDelivery();
    // The consumer of a restored origin can have the same number by chance, and an ack would move it too far.
    if (this.#consumer.isDurable && (lastSequence ?? Infinity) < this.#last.sequence) return reconnect();
    if (flowSubject !== (this.#lastFlowSubject ?? flowSubject) || flowSubject === undefined) {
      this.#endStall();
      if (status.error === NO_FLOW_CONTROL) status.error = undefined;
    }
    if (flowSubject !== undefined) return this.#handleFlowRequest(flowSubject, lastNumber !== undefined);
    if (lastNumber === undefined) return;
    if (this.#repeats.length > 0) return void this.#checkRepeats(this.#last.pending === 0, []);
    // The origin is idle and not stalled, so whatever was pending has left it.
    status.pending = 0;
    this.#missesNothing();
  }

  #handleFlowRequest(flowSubject: string, isHeartbeat: boolean): void {
    const { bus, api, sink, status, recent, reconnect } = this.#deps;
    const { isDurable } = this.#consumer;
    if (flowSubject === this.#openFlowSubject) return;
    if (this.#stall?.isDrained === true) {
      // A new consumer starts with an open window. A durable one needs the replies as its acks.
      if (!isDurable) return reconnect(NO_FLOW_CONTROL);
      status.error = NO_FLOW_CONTROL;
    }
    // The origin makes a new request only after it has got the previous reply.
    if (flowSubject !== this.#lastFlowSubject) recent.forgetBefore(this.#acked);
    this.#lastFlowSubject = this.#openFlowSubject = flowSubject;
    const last = this.#last;
    const acks = isDurable && last.sequence > 0 && this.#repeats.length === 0;
    sink.whenStored(() => {
      if (this.#isClosed) return;
      if (this.#openFlowSubject === flowSubject) this.#openFlowSubject = undefined;
      const to = encoder.encode(flowSubject);
      if (acks) {
        const headers = encoder.encode(ackHeaders(last));
        this.#acked = last.sequence;
        bus.publishAs!(to, to, NONE, headers, 0, headers.length, headers.length, PUBLISH);
      } else bus.publish(to, NONE, 0, 0, PUBLISH);
      const isStillStalled = isHeartbeat && this.#last === last && this.#lastFlowSubject === flowSubject;
      if (!isStillStalled || this.#stall !== undefined) return;
      // The probe follows the reply, so a heartbeat that arrives after its answer was sent in spite of the reply.
      const stall = { isDrained: false, cancel: api.client.whenDrained(() => void (stall.isDrained = true)) };
      this.#stall = stall;
    });
  }

  #endStall(): void {
    this.#stall?.cancel();
    this.#stall = undefined;
  }
}
