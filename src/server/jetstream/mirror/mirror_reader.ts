/** Reads the origin of a mirror or source in sessions, and starts another one after every failure. */
import { type Cancel, type Clock, sleep } from "../../../ports/clock.ts";
import type { MessageBus } from "../../../ports/message_bus.ts";
import { assert } from "../../../protocol/assert.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import { refusalOfExternalApi } from "../../../protocol/jetstream/streams/sources.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { type CopyProgress, microsFromNanos } from "../../../streaming/mod.ts";
import type { MessageSink } from "./message_sink.ts";
import { type Connection, OriginApi } from "./mirror_origin.ts";
import { failure, NEW_MIRROR, type OriginConsumer, originFilters } from "./mirror_protocol.ts";
import { MirrorSession, type OriginStatus, type SessionDependencies } from "./mirror_session.ts";
import { CHECK_TIMEOUT, type ConsumerIdentity } from "./origin_client.ts";
import { missedCount } from "./origin_history.ts";
import { RecentCopies } from "./recent_copies.ts";
import type { RequestThrottle } from "./request_throttle.ts";

const RETRY_FIRST: Millis = 250;
const RETRY_LAST: Millis = 10_000;
/** How long the deletion of the consumer is retried while the origin is unreachable. */
const REMOVAL_TIMEOUT: Millis = 3_600_000;
/** With the backoff, these take about two minutes. */
const CHECKS_MAX = 15;
const NO_INFO = failure("timeout: the origin does not reply to STREAM.INFO");
const NOT_IDENTIFIED = failure("the origin's creation time could not be stored");
const TWO_ORIGINS = failure("two servers reply for the origin: stop one of them, or give it another domain");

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

export class MirrorReader {
  readonly #deps: ReaderDependencies;
  readonly #origin: StreamSource;
  readonly #api: OriginApi;
  readonly #throttle: RequestThrottle;
  readonly #sink: MessageSink;
  readonly #recent = new RecentCopies();
  #session: MirrorSession | undefined;
  /** The ephemeral consumer of the previous session, if it could block the next one. */
  #staleConsumer: string | undefined;
  /** Set between two attempts. */
  #timer: Cancel | undefined;
  #unwatch: Cancel | undefined;
  /** Incremented by `stop`, so that replies and callbacks of earlier sessions are ignored. */
  #epoch = 0;
  #isClosed = false;
  /** The consecutive connections that have ended because the origin could not be checked. */
  #inconclusive = 0;
  #retryAfter = RETRY_FIRST;
  #lastPosition: Sequence = 0;
  readonly status: OriginStatus = {
    heardAt: undefined,
    pending: 0,
    error: undefined,
    objection: undefined,
    misses: 0,
    passed: undefined,
  };
  /** At the last connection, the origin did not tell which stream it is. */
  isUnidentified = false;

  constructor(deps: ReaderDependencies, { origin, identity, throttle }: ReadOrigin, sink: MessageSink) {
    this.#deps = deps;
    this.#origin = origin;
    const { bus, clock, nuid } = deps;
    const overdue = (error: ApiError) => void (this.status.error = error);
    this.#api = new OriginApi(
      {
        bus,
        clock,
        nuid,
        throttle,
        sink,
        overdue,
        duplicated: () => this.#refuseTwoOrigins(),
        replaced: (name) => sink.replaced(name),
      },
      origin,
      identity,
    );
    this.#throttle = throttle;
    this.#sink = sink;
  }

  /** Why nothing is being read, or not reliably. */
  get problem(): ApiError | undefined {
    const { error, objection } = this.status;
    // The second reply of one server with two links can arrive before a reply is repeated.
    return error ?? (objection === TWO_ORIGINS && this.#api.client.hasTwoLinks ? undefined : objection);
  }

  /** Starts a session after the sink's position. */
  start(): void {
    const epoch = this.#epoch;
    const { external } = this.#origin;
    this.#unwatch = external &&
      this.#deps.bus.onRemoteInterest?.(external.api, (isSole) => this.#originReturned(isSole));
    // The messages of a former reader may still be waiting.
    this.#sink.whenStored(() => epoch === this.#epoch && this.#throttled(() => void this.#connect()));
  }

  askOrigin(): void {
    void this.#session?.ask();
  }

  /** A link to the origin has come up, so no backoff, heartbeat or probe is waited for. */
  #originReturned(isSole: boolean): void {
    if (this.#isClosed) return;
    this.#retryAfter = RETRY_FIRST;
    if (this.#timer !== undefined) this.#startAfter(0);
    this.#api.client.probeNow();
    // A further link may lead to a second server with the origin's domain, which must not end a session that works.
    if (isSole) this.#session?.linkReturned();
  }

  async #connect(): Promise<void> {
    this.stop();
    // The first release stored prefixes without validating them.
    this.status.error = refusalOfExternalApi(this.#origin.external ?? {}) ?? this.status.error;
    if (!this.#isAddressable) return;
    const epoch = this.#epoch;
    const progress = this.#progress;
    const position = this.#lastPosition = progress.position;
    if (this.#staleConsumer !== undefined) await this.#api.client.deleteConsumer(this.#staleConsumer);
    this.#staleConsumer = undefined;
    if (epoch !== this.#epoch) return;
    const connection = await this.#api.connect(progress);
    if (epoch !== this.#epoch) return;
    if ("err_code" in connection) return this.reconnect(connection);
    const { consumer, continuation } = connection;
    const isReplaced = continuation.kind === "new stream" || continuation.kind === "restored";
    // The reply of a second server may still be on its way.
    const awaitsSecondReply = (isReplaced && this.#origin.external !== undefined) ||
      this.status.objection === TWO_ORIGINS;
    if (awaitsSecondReply) await sleep(this.#deps.clock, CHECK_TIMEOUT);
    if (epoch !== this.#epoch) return;
    if (continuation.kind === "stop") return this.reconnect(continuation.error);
    if (continuation.kind === "new stream") return this.#followNewStream(consumer, epoch);
    if (continuation.kind === "restored") return this.#followRestoredStream(`to before message ${position}`);
    // An origin that has shown its info before may only lack a leader now.
    const mayPass = continuation.warns && consumer.history === undefined && progress.created > 0;
    if (mayPass && ++this.#inconclusive < CHECKS_MAX) return this.reconnect(NO_INFO);
    this.#inconclusive = 0;
    // On that release a consumer excludes all others from a work queue until it is deleted.
    if (consumer.mayReorder) this.#staleConsumer = consumer.name;
    this.isUnidentified = consumer.history === undefined && consumer.identity === 0;
    if (continuation.warns) this.#sink.unverified(position);
    const isRecorded = await this.#record(connection, progress);
    if (epoch !== this.#epoch) return;
    if (!isRecorded) return this.reconnect(NOT_IDENTIFIED);
    assert(this.#session === undefined, "an origin has one session at a time");
    this.#session = new MirrorSession(this.#sessionDependencies, connection, progress, continuation.isVerified);
  }

  #refuseTwoOrigins(): void {
    if (this.#isClosed) return;
    this.status.objection = TWO_ORIGINS;
    this.reconnect();
  }

  get #progress(): CopyProgress {
    const { progress } = this.#sink;
    // A stream with the rules of an earlier release does not record the exact time.
    const time = this.#recent.timeOf(progress.position);
    return time === undefined ? progress : { ...progress, atPosition: { time, kind: "exact" } };
  }

  get #sessionDependencies(): SessionDependencies {
    return {
      ...{ bus: this.#deps.bus, clock: this.#deps.clock, origin: this.#origin, api: this.#api },
      ...{ sink: this.#sink, status: this.status, recent: this.#recent },
      reconnect: (error) => this.reconnect(error),
      restored: (how) => this.#followRestoredStream(how),
    };
  }

  /** Reports the messages that the origin has removed, and stores its identity. Returns false if that has failed. */
  async #record({ consumer, dropped }: Connection, { position, created }: CopyProgress): Promise<boolean> {
    const { history, identity } = consumer;
    if (history === undefined) return this.#sink.identify({ created, identity });
    const isWhole = this.#origin.consumer === undefined && originFilters(this.#origin).every((each) => each === ">");
    if (isWhole) this.#sink.missed(Math.max(dropped, missedCount(history, position, created)));
    // The origin counts what a durable consumer misses, and other consumers' acks remove messages there.
    else if (!consumer.isDurable) {
      const { passed } = this.status;
      this.#sink.unread(missedCount(history, Math.max(position, passed ?? 0), created), passed !== undefined);
      this.status.passed = Math.max(passed ?? 0, history.first - 1);
    }
    return this.#sink.identify({ created: microsFromNanos(history.created), identity });
  }

  /** The origin was recreated. A source copies it from its beginning, but a mirror has used those sequences. */
  async #followNewStream(consumer: OriginConsumer, epoch: number): Promise<void> {
    const problem = `the origin stream was recreated after message ${this.#sink.progress.position}`;
    if (this.#sink.isMirror) return this.reconnect(failure(`${problem}: ${NEW_MIRROR}`));
    const startsLate = consumer.isDurable && consumer.start > 1 && this.#origin.consumer === undefined;
    const isKept = startsLate && !await this.#api.discardConsumer();
    if (epoch !== this.#epoch) return;
    if (isKept) {
      return this.reconnect(failure(`${problem}: let this stream delete its consumer ${consumer.name} there`));
    }
    await this.#restart(problem, epoch);
  }

  /** The origin was restored. A source copies all that its durable consumer has not acknowledged. */
  #followRestoredStream(how: string): void {
    const problem = `the origin stream was restored ${how}`;
    if (this.#sink.isMirror) {
      this.status.objection = failure(`${problem}: ${NEW_MIRROR}`);
      return this.reconnect();
    }
    this.stop();
    void this.#restart(problem, this.#epoch);
  }

  async #restart(problem: string, epoch: number): Promise<void> {
    this.#recent.forgetBefore(Infinity);
    this.status.passed = undefined;
    await this.#sink.restart();
    if (epoch !== this.#epoch) return;
    this.status.objection = undefined;
    this.reconnect(this.#sink.progress.position === 0 ? undefined : failure(problem));
  }

  /** Copies the origin from its beginning. Returns why that is not possible now. */
  async startOver(): Promise<string | undefined> {
    this.stop();
    this.#retryAfter = RETRY_FIRST;
    const epoch = this.#epoch;
    const isReached = this.#origin.consumer !== undefined || await this.#api.discardConsumer();
    if (epoch !== this.#epoch) return "the stream has changed meanwhile: try again";
    const problem = isReached ? "the position was not reset: try again" : "the origin does not reply: connect it first";
    if (isReached) await this.#restart(problem, epoch);
    else this.reconnect(this.status.error);
    return isReached && this.#sink.progress.position === 0 ? undefined : problem;
  }

  #startAfter(delay: Millis): void {
    const { clock } = this.#deps;
    this.#timer?.();
    this.#timer = clock.wakeAt(clock.now() + delay, () => this.#throttled(() => void this.#connect()));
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
    this.#isClosed = true;
    this.#unwatch?.();
    this.stop();
    this.#api.predecessors.stop();
  }

  stop(): void {
    this.#epoch++;
    this.#timer?.();
    this.#timer = undefined;
    this.#api.client.abandon();
    this.#session?.close();
    this.#session = undefined;
  }

  /** Ends the session, and starts another one once the sink is drained. Backs off unless the session made progress. */
  reconnect(error?: ApiError): void {
    this.stop();
    this.status.error = error;
    const epoch = this.#epoch;
    this.#sink.whenStored(() => {
      if (epoch !== this.#epoch) return;
      const hasProgressed = this.#sink.progress.position > this.#lastPosition;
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
    const isEphemeral = this.#session?.isDurable === false;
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
}
