/**
 * Receives the deliveries of one consumer on the origin, from its creation or reset until the first failure.
 * `session_rules.ts` decides on each, and this class performs the decisions.
 *
 * Invariants:
 * - Messages are passed on in ascending order, and a sequence is skipped only if the origin has no matching message there.
 * - A flow control reply is sent only after all earlier messages are stored. It is the backpressure on the origin, and
 *   for a durable consumer it is the ack that lets the origin delete those messages.
 * - A delivery up to the copy's position is acknowledged only if it, or a later one, is the message that was copied
 *   under its sequence. A restored origin can have new messages there, with any time.
 * - A session never ends because its link is slow: see `mirror_probes.ts`.
 */
import { type StampClocks, stampClocksIn } from "../../../protocol/carried_ages.ts";
import { crc32 } from "node:zlib";
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../../ports/message_bus.ts";
import { assert, required } from "../../../protocol/assert.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import { shellWord } from "../../../protocol/shell_word.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { type CopyProgress, microsFromNanos } from "../../../streaming/mod.ts";
import { verdictOfMessages } from "./copy_evidence.ts";
import type { MessageSink, OriginMessage } from "./message_sink.ts";
import type { Connection, OriginApi } from "./mirror_origin.ts";
import {
  ackHeaders,
  apiSubject,
  deliveryIn,
  failure,
  HEARTBEAT,
  type OriginConsumer,
  pauseIn,
  type Status,
  statusIn,
} from "./mirror_protocol.ts";
import { type HeldMessage, isSameMessage } from "./origin_history.ts";
import type { RecentCopies } from "./recent_copies.ts";
import { DoubledDeliveries } from "./doubled_deliveries.ts";
import { decideDelivery, decideRepeats, decideStatus, nextSequence, type SessionState } from "./session_rules.ts";
import { PUBLISH } from "../../../protocol/provenance.ts";

const SILENCE_MAX: Millis = 3 * HEARTBEAT;
/** The bus reports a link that has returned within this time after its first message. */
const LINK_NOTICE: Millis = 250;
/** A message that is this old, and follows a pause of this length, may have waited for a link. */
const OUTAGE_MIN: Millis = 1_000;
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
  /** The time after that contact which does not count as silence: see `idle_copies.ts`. */
  pause?: Millis;
  /** The matching messages that the origin had not delivered yet at the last contact. */
  pending: number;
  /** Why nothing is being read. */
  error: ApiError | undefined;
  /** Why the last repeated deliveries were not acknowledged. It is reported until a session gets past them. */
  objection: ApiError | undefined;
  /** The consecutive sessions that have missed a delivery, with no new message since. */
  misses: number;
  /** No message up to this sequence is left to copy; `undefined` before the origin has been checked. */
  passed: Sequence | undefined;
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
  readonly #state: SessionState;
  /** For the messages that the origin had when the session began. Its clock may step before any later one. */
  readonly #stampClocks: StampClocks | undefined;
  /** The deliveries up to the position that have no evidence yet. The consumer's `max_ack_pending` bounds their number. */
  #repeats: HeldMessage[] = [];
  /** The sequence in the last ack. */
  #acked: Sequence = 0;
  /** The flow control request whose reply waits for the sink. */
  #openFlowSubject: string | undefined;
  /** Set while only heartbeats repeat the last request. `isDrained`: the reply has had the time to reach the origin. */
  #stall: { readonly cancel: Cancel; isDrained: boolean } | undefined;
  /** The origin is being probed, and the session ends unless something arrives before the reply. */
  #cancelProbe: Cancel | undefined;
  #cancelWatch: Cancel;
  /** When the consumer has last sent something, plus the pause that it has announced. */
  #silentFrom: Millis;
  #isAsking = false;
  /** What has arrived in the phase `checking`. */
  readonly #held: Event[] = [];
  /** What has arrived just after a pause, while {@link linkReturned} may still end the session. */
  #early: { readonly events: Event[]; readonly cancel: Cancel } | undefined;
  #doubled: DoubledDeliveries | undefined;

  constructor(deps: SessionDependencies, { consumer, inbox }: Connection, progress: CopyProgress, isVerified: boolean) {
    const { status } = this.#deps = deps;
    this.#consumer = consumer;
    this.#progress = progress;
    this.#stampClocks = deps.sink.isMirror ? stampClocksIn(consumer.ages ?? "", deps.clock.now()) : undefined;
    const last = { sequence: 0, number: 0, pending: consumer.pending };
    this.#state = { consumer, position: progress.position, isVerified, phase: "copying", last, flowSubject: undefined };
    if (status.error !== NO_FLOW_CONTROL && status.error !== WITHHELD) status.error = undefined;
    if (isVerified) status.objection = undefined;
    deps.recent.forgetBefore(consumer.sequence);
    status.pending = consumer.pending;
    this.#silentFrom = status.heardAt = deps.clock.now();
    status.pause = 0;
    this.#cancelWatch = this.#watch();
    // Deliveries start with the subscription, so none arrives before the reply has told how to treat it.
    this.#subscription = deps.bus.subscribe(inbox, (message) => this.#receive(message));
  }

  get isDurable(): boolean {
    return this.#consumer.isDurable;
  }

  close(): void {
    this.#state.phase = "closed";
    this.#cancelWatch();
    this.#cancelProbe?.();
    this.#early?.cancel();
    this.#endStall();
    this.#subscription.unsubscribe();
  }

  /** The origin tells the ages of what it has stored during the outage only to a new session. */
  linkReturned(): void {
    if (this.#needsAges) this.#deps.reconnect();
    else this.probe();
  }

  /** Finds out whether the consumer still delivers, without waiting for a heartbeat. */
  probe(error?: ApiError): void {
    const { api, reconnect } = this.#deps;
    this.#cancelProbe ??= api.client.whenDrained(() => reconnect(error));
  }

  get #needsAges(): boolean {
    return this.#stampClocks !== undefined && this.#deps.sink.hasLifetimes === true;
  }

  /** A wrong clock only causes a needless wait. */
  #isLate(time: Nanos): boolean {
    return Math.abs(millisFromNanos(this.#deps.clock.wall() - time)) > OUTAGE_MIN;
  }

  #awaitLinkNotice(): void {
    if (this.#early !== undefined) return;
    const { clock } = this.#deps;
    const events: Event[] = [];
    const cancel = clock.wakeAt(clock.now() + LINK_NOTICE, () => {
      this.#early = undefined;
      for (const event of events) this.#handle(event);
    });
    this.#early = { events, cancel };
  }

  /** Ends the pause for an operator who wants to know now. A reply proves the origin, but not the consumer. */
  async ask(): Promise<void> {
    const { api, clock, status } = this.#deps;
    const age = clock.now() - (status.heardAt ?? 0);
    if (this.#isAsking || age < HEARTBEAT || (status.pause ?? 0) <= age) return;
    this.#isAsking = true;
    status.pause = age;
    const isThere = await api.client.ping();
    this.#isAsking = false;
    if (!isThere || this.#isClosed) return;
    status.heardAt = clock.now();
    status.pause = Math.max(0, this.#silentFrom - status.heardAt);
  }

  get #isClosed(): boolean {
    return this.#state.phase === "closed";
  }

  #watch(): Cancel {
    const { clock, status } = this.#deps;
    const deadline = () => this.#silentFrom + SILENCE_MAX;
    return clock.wakeAt(deadline(), () => {
      if (clock.now() < deadline()) this.#cancelWatch = this.#watch();
      else this.probe(status.error = SILENT);
    });
  }

  #receive(message: Inbound): void {
    const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    const { clock, status, reconnect, api: { client } } = this.#deps;
    if (this.#isClosed) return;
    const pause = clock.now() - (status.heardAt ?? 0);
    const reply = decoder.decode(buffer.subarray(replyStart, replyEnd));
    const statusText = reply.startsWith("$JS.ACK.")
      ? undefined
      : decoder.decode(buffer.subarray(headersStart, payloadStart));
    status.heardAt = clock.now();
    status.pause = statusText === undefined ? 0 : pauseIn(statusText);
    this.#silentFrom = status.heardAt + status.pause;
    if (this.#cancelProbe !== undefined) {
      this.#cancelProbe();
      this.#cancelProbe = undefined;
      status.error = undefined;
      this.#cancelWatch();
      this.#cancelWatch = this.#watch();
    }
    if (statusText !== undefined) return this.#handle(statusIn(statusText, reply));
    const info = deliveryIn(reply);
    if (info === undefined) return reconnect(failure("the origin sent a malformed ack subject"));
    if (client.hasTwoLinks) {
      this.#doubled ??= new DoubledDeliveries(this.#consumer, (name) => void client.deleteConsumer(name));
    }
    if (this.#doubled?.isSurplus(reply, info.consumer) === true) return;
    const { stream, consumer, sequence, number, time, pending } = info;
    const isTold = sequence <= (this.#consumer.originLast ?? 0);
    if (!isTold && pause > OUTAGE_MIN && this.#needsAges && this.#isLate(time)) this.#awaitLinkNotice();
    this.#handle({
      stream,
      consumer,
      sequence,
      number,
      time,
      pending,
      subject: buffer.slice(subjectStart, subjectEnd),
      payload: buffer.slice(headersStart, payloadEnd),
      data: payloadStart - headersStart,
      stampClock: isTold ? this.#stampClocks?.(sequence, time) : undefined,
    });
  }

  #handle(event: Event): void {
    if (this.#isClosed) return;
    if (this.#early !== undefined) this.#early.events.push(event);
    else if (this.#state.phase === "checking") this.#held.push(event);
    else if ("sequence" in event) this.#handleDelivery(event);
    else this.#handleStatus(event);
  }

  #release(): void {
    assert(this.#state.phase === "checking", "only a check holds events back");
    this.#state.phase = "copying";
    if (this.#early !== undefined) this.#early.events.unshift(...this.#held.splice(0));
    for (const event of this.#held.splice(0)) this.#handle(event);
  }

  #handleDelivery(message: OriginMessage): void {
    const { recent, reconnect, sink } = this.#deps;
    this.#endStall();
    switch (decideDelivery(this.#state, message, recent.timeOf(message.sequence) ?? 0)) {
      case "store":
        return sink.admits(message) ? this.#store(message) : reconnect();
      case "skip":
        return this.#accept(message);
      case "repeat":
        return this.#addRepeat(message);
      case "check repeats":
        this.#held.push(message);
        return void this.#checkRepeats(true);
      case "check gap":
        return void this.#checkGap(message);
      case "lost":
        return this.#missedDelivery();
      case "origin ends early": {
        const problem =
          `the origin delivers sequence ${message.sequence}, but ${this.#state.position} is already stored here`;
        return reconnect(failure(`${problem}: the origin stream was recreated or restored`));
      }
      case "reconnect":
        return reconnect();
    }
  }

  #addRepeat(message: OriginMessage): void {
    const { sequence, time, subject } = message;
    this.#accept(message);
    this.#state.phase = "repeating";
    const checksum = crc32(message.payload.subarray(message.data));
    this.#repeats.push({ sequence, time, subject: decodeText(subject, 0, subject.length), checksum });
    if (sequence === this.#state.position) void this.#checkRepeats(true);
  }

  /** Looks for evidence that the last of the repeats was copied. For `isComplete` see {@link decideRepeats}. */
  async #checkRepeats(isComplete: boolean): Promise<void> {
    const { origin, sink, status, recent, reconnect, restored } = this.#deps;
    const { position, atPosition } = this.#progress;
    this.#state.phase = "checking";
    const [first, last] = [required(this.#repeats[0], "a repeat"), required(this.#repeats.at(-1), "a repeat")];
    const known = last.sequence === position ? atPosition.time : recent.timeOf(last.sequence) ?? 0;
    // The search for the earlier ones can be long.
    const compared = isSameMessage(last.time, { time: known }) ? [last] : this.#repeats;
    const stored = await sink.findCopies(compared.map(({ sequence }) => sequence));
    if (this.#isClosed) return;
    if (stored === undefined) return reconnect(UNREADABLE);
    const verdict = verdictOfMessages(compared, { known, stored, isMirror: sink.isMirror }, this.#progress);
    const decision = decideRepeats(verdict, isComplete, sink.isMirror);
    if (decision === "continue") {
      this.#repeats = [];
      status.objection = undefined;
      return this.#release();
    }
    if (decision === "restored") {
      return restored(
        verdict === "reused" ? `and has reused sequences up to ${last.sequence}` : `to before message ${position}`,
      );
    }
    const reset = `${apiSubject(origin, "CONSUMER.RESET")}.${this.#consumer.name}`;
    status.objection = failure(
      `nothing shows that the origin's messages ${first.sequence} to ${position} are the copied ones. Unless the origin ` +
        `stream was restored, skip them there, where they stay until a purge: ` +
        `nats request ${shellWord(reset)} '{"seq":${position + 1}}'`,
    );
    reconnect();
  }

  /** Accepts the message if the origin confirms that it has no matching message in the gap before it. */
  async #checkGap(message: OriginMessage): Promise<void> {
    const { api, status, reconnect } = this.#deps;
    this.#state.phase = "checking";
    const next = await api.nextSequence(nextSequence(this.#state));
    if (this.#isClosed) return;
    if (typeof next !== "number") return reconnect(next);
    if (next < message.sequence) {
      return reconnect(failure(`the origin has message ${next} but does not deliver it: upgrade its server`));
    }
    if (this.#cancelProbe === undefined) status.error = undefined;
    this.#store(message);
    this.#release();
  }

  #accept({ sequence, number, pending }: OriginMessage): void {
    const { last } = this.#state;
    assert(number === last.number + 1, "no delivery is left out");
    this.#state.last = sequence > last.sequence ? { sequence, number, pending } : { ...last, number };
    if (sequence > last.sequence) this.#deps.status.pending = pending;
  }

  #store(message: OriginMessage): void {
    const { sink, recent } = this.#deps;
    const { sequence } = message;
    assert(sequence > this.#state.position, "only a message after the position is stored");
    assert(this.#repeats.length === 0, "a new message follows only verified ones");
    this.#accept(message);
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

  #handleStatus(received: Status): void {
    const { status, reconnect } = this.#deps;
    const { flowSubject, lastNumber } = received;
    const decision = decideStatus(this.#state, received);
    if (decision === "ignore") return;
    if (decision === "reconnect") return reconnect();
    if (decision === "lost") return this.#missedDelivery();
    if (flowSubject !== (this.#state.flowSubject ?? flowSubject) || flowSubject === undefined) {
      this.#endStall();
      if (status.error === NO_FLOW_CONTROL) status.error = undefined;
    }
    if (decision === "check repeats") return void this.#checkRepeats(this.#state.last.pending === 0);
    if (decision === "idle") {
      status.pending = 0;
      status.passed = Math.max(status.passed ?? 0, received.lastSequence ?? 0);
      return this.#missesNothing();
    }
    this.#reply(required(flowSubject, "a flow control subject"), lastNumber !== undefined, decision === "acknowledge");
  }

  #reply(flowSubject: string, isHeartbeat: boolean, acks: boolean): void {
    const { bus, api, sink, status, recent, reconnect } = this.#deps;
    const { isDurable } = this.#consumer;
    if (flowSubject === this.#openFlowSubject) return;
    if (this.#stall?.isDrained === true) {
      // A new consumer starts with an open window. A durable one needs the replies as its acks.
      if (!isDurable) return reconnect(NO_FLOW_CONTROL);
      status.error = NO_FLOW_CONTROL;
    }
    // The origin makes a new request only after it has got the previous reply.
    if (flowSubject !== this.#state.flowSubject) recent.forgetBefore(this.#acked);
    this.#state.flowSubject = this.#openFlowSubject = flowSubject;
    const last = this.#state.last;
    assert(!acks || this.#repeats.length === 0, "no unverified message is acknowledged");
    sink.whenStored(() => {
      if (this.#isClosed) return;
      if (this.#openFlowSubject === flowSubject) this.#openFlowSubject = undefined;
      const to = encoder.encode(flowSubject);
      if (acks) {
        const headers = encoder.encode(ackHeaders(last));
        this.#acked = last.sequence;
        assert(bus.publishAs !== undefined, "JetStream runs on a bus with headers");
        bus.publishAs(to, to, NONE, headers, 0, headers.length, headers.length, PUBLISH);
      } else bus.publish(to, NONE, 0, 0, PUBLISH);
      const isStillStalled = isHeartbeat && this.#state.last === last && this.#state.flowSubject === flowSubject;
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
