/** Creates the consumer of a mirror or source, and checks that its origin is still the stream that was copied. */
import { type ApiError, SECOND, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import type { Micros } from "../../../streaming/mod.ts";
import {
  apiSubject,
  consumerIn,
  type ConsumerRequest,
  countIn,
  errorIn,
  failure,
  historyInInfo,
  isAbsent,
  isNameConflict,
  lastInInfo,
  objectIn,
  type OriginConsumer,
  originFilters,
  rejectsSourcing,
  type Reply,
  timeIn,
} from "./mirror_protocol.ts";
import {
  CHECK_TIMEOUT,
  type ClientDependencies,
  type ConsumerIdentity,
  inboxOf,
  NO_CONSUMER,
  OriginClient,
  type WantedConsumer,
} from "./origin_client.ts";
import {
  type CopiedTime,
  holdsOnlyNewMessages,
  isBeforeCopied,
  isOtherMessage,
  isOtherStream,
  isRecreated,
  isSameMessage,
} from "./origin_history.ts";
import { surveyOrigin, surveyRequest, type Verdict } from "./origin_survey.ts";
import { Predecessors } from "./predecessors.ts";

const NO_MESSAGE_FOUND = 10037;
/** For this long after a durable consumer was lost and created again, every connection reports that it may skip messages. */
const DOUBT_TIME: Nanos = BigInt(3_600 * SECOND);

/** The consumer that a configuration names has another ack policy than `flow_control`. */
export const NOT_FLOW_CONTROLLED = failure("the consumer's ack policy is not flow_control");

export interface OriginDependencies extends ClientDependencies {
  /** The consumer of an earlier stream of this name was deleted on the origin. */
  replaced(consumer: string): void;
}

/** How far a stream has copied its origin. */
export interface CopyProgress extends Pick<ConsumerRequest, "position" | "wasRestarted"> {
  /** The latest origin time of the copied messages; 0 if that is not known. */
  readonly time: Micros;
  readonly atPosition: CopiedTime;
  readonly isMirror: boolean;
  /** The creation time of the stream that the position refers to; 0 if that is not known. */
  readonly created: Micros;
}

export interface CheckedConsumer extends OriginConsumer {
  /** The origin was recreated, so its sequences up to the position are not those that were copied. */
  readonly isOfNewStream?: boolean;
  /** The origin was restored, so any message that the consumer delivers up to the position may be a new one. */
  readonly isRestored?: boolean;
  /** Nothing shows whether the origin was recreated, and it may hold messages up to this sequence. 0 if none. */
  readonly unverified?: Sequence;
}

interface Lookup {
  /** When the origin stored the message; `undefined` if it lacks the message, or does not show it. */
  readonly time: Nanos | undefined;
  readonly isMissing: boolean;
}

export class OriginApi {
  readonly #deps: OriginDependencies;
  readonly #origin: StreamSource;
  readonly #identity: ConsumerIdentity;
  readonly #client: OriginClient;
  /** The consumer that retains the origin's messages after {@link discardConsumer}. */
  #holder: string | undefined;
  readonly predecessors: Predecessors;

  constructor(deps: OriginDependencies, origin: StreamSource, identity: ConsumerIdentity) {
    this.#deps = deps;
    this.#origin = origin;
    this.#identity = identity;
    this.#client = new OriginClient(deps, origin, identity);
    const request = (subject: string, body?: object) => this.#client.attempt(subject, body);
    const own = { clock: deps.clock, request, deleted: deps.replaced };
    this.predecessors = new Predecessors(own, origin, identity.name, identity.metadata);
  }

  get client(): Pick<OriginClient, "deleteConsumer" | "whenDrained" | "abandon"> {
    return this.#client;
  }

  /** Creates or resets a consumer whose next delivery has the consumer sequence 1. */
  async createConsumer(progress: CopyProgress, inbox: string): Promise<CheckedConsumer | ApiError> {
    const { position, time } = progress;
    const own = this.#origin.consumer;
    const made = await (own === undefined ? this.#createAfter(progress, inbox) : this.#reset(own.name));
    if ("err_code" in made) return made;
    if (this.#holder !== undefined) void this.#client.deleteConsumer(this.#holder);
    this.#holder = undefined;
    // Only this server, since 1.6.0, describes the stream in its reply.
    // The origin need not export its stream info. It is read last, so that it is not of an earlier stream.
    const info = made.originLast === undefined ? await this.#info() : {};
    const history = historyInInfo(info) ?? made.history;
    const consumer = { ...made, history };
    if (position === 0) return consumer;
    if (history === undefined) return this.#checkWithoutInfo(consumer, progress);
    if (isRecreated(history, position, time, progress.created)) return { ...consumer, isOfNewStream: true };
    const last = consumer.originLast ?? lastInInfo(info) ?? position;
    const lookUp = async (): Promise<Lookup> =>
      consumer.originLast !== undefined || history.first > position || last < position
        ? { time: consumer.previousTime, isMissing: consumer.previousTime === undefined }
        : await this.#lookUp(position);
    if (history.first <= position && isOtherStream(history, progress.created)) {
      // A restore under a clock that is behind looks like a new stream.
      return { ...consumer, isOfNewStream: !isSameMessage((await lookUp()).time, progress.atPosition) };
    }
    const skips = consumer.start > position;
    if (!skips && !redelivers(consumer, position)) return consumer;
    if (last < position) {
      // A mirror gets the same messages again.
      if (!skips && own === undefined) return { ...consumer, isRestored: history.created > 0n };
      // An interest stream drops the messages that the consumer skips, so they cannot wait for an operator.
      return own === undefined && consumer.isDurable && holdsOnlyNewMessages(history, last)
        ? { ...consumer, isOfNewStream: true }
        : replaced(`the origin ends at sequence ${last}, but ${position} is already stored here`);
    }
    const { time: held, isMissing } = await lookUp();
    const isOther = isOtherMessage(held, progress.atPosition, skips && consumer.isDurable);
    if (skips) return isOther || (own === undefined && consumer.wasCreatedBeyond) ? reused(position) : consumer;
    if (history.first > position || isSameMessage(held, progress.atPosition)) return consumer;
    if (isOther || isBeforeCopied(consumer.now, progress.atPosition)) return { ...consumer, isRestored: true };
    if (held === undefined && !isMissing) return { ...consumer, unverified: position };
    // A restored origin may have given the position to a subject that the copy does not retain.
    if (!isMissing || (own === undefined && originFilters(this.#origin).length === 0)) return consumer;
    // The message may also have been deleted. Then a source only repeats messages, but a mirror would stop for good.
    return progress.isMirror ? { ...consumer, unverified: position } : { ...consumer, isRestored: true };
  }

  /**
   * Deletes the durable consumer, which would keep its start sequence. Returns whether the origin has decided.
   * An interest stream would drop the messages that only this consumer retains, so another one holds them meanwhile.
   */
  async discardConsumer(): Promise<boolean> {
    const holder = await this.#client.hold();
    if (!("err_code" in holder)) this.#holder = holder.name;
    else if (holder.err_code === 0) return false;
    return this.#client.deleteConsumer();
  }

  async #checkWithoutInfo(consumer: OriginConsumer, progress: CopyProgress): Promise<CheckedConsumer | ApiError> {
    const { position, atPosition: copied } = progress;
    const { start, isDurable, created, now } = consumer;
    const isOwn = this.#origin.consumer !== undefined;
    if (start <= position && !redelivers(consumer, position)) {
      const wasLost = !isOwn && isDurable && start > (this.#origin.opt_start_seq ?? 1);
      return { ...consumer, unverified: wasLost && now > 0n && now - created < DOUBT_TIME ? start - 1 : 0 };
    }
    const verdict: Verdict = isOwn
      ? "unverified"
      : await surveyOrigin({ position, copied, isDurable }, (at) => this.#client.sight(at));
    const unverified = verdict === "unverified" ? position : 0;
    if (start <= position) {
      const isRestored = verdict === "unverified" ? isBeforeCopied(now, copied) : verdict !== "verified";
      return { ...consumer, isRestored, unverified };
    }
    if (verdict === "reused" || (verdict !== "new stream" && !isOwn && consumer.wasCreatedBeyond)) {
      return reused(position);
    }
    return { ...consumer, isOfNewStream: verdict === "new stream", unverified };
  }

  #info(): Promise<Reply> {
    return this.#client.request(apiSubject(this.#origin, "STREAM.INFO"), undefined, CHECK_TIMEOUT);
  }

  /** A consumer shows the message if the origin does not export it. */
  async #lookUp(seq: Sequence): Promise<Lookup> {
    const reply = await this.#client.request(apiSubject(this.#origin, "STREAM.MSG.GET"), { seq }, CHECK_TIMEOUT);
    const time = timeIn(objectIn(reply.message).time) || undefined;
    const isMissing = errorIn(reply)?.err_code === NO_MESSAGE_FOUND;
    if (time !== undefined || isMissing || this.#origin.consumer !== undefined) return { time, isMissing };
    const sighting = await this.#client.sight(seq);
    return sighting?.next?.sequence === seq
      ? { time: sighting.next.time, isMissing: false }
      : { time: undefined, isMissing: sighting !== undefined };
  }

  async #createAfter({ position, wasRestarted }: CopyProgress, inbox: string): Promise<OriginConsumer | ApiError> {
    const request = { ...this.#identity, origin: this.#origin, position, wasRestarted, inbox, sourcing: true };
    const named = await this.#startAtBeginning(request) ?? await this.#client.create(request);
    if ("err_code" in named) this.predecessors.refused(named);
    else if (named.isDurable) this.predecessors.connected();
    if (!("err_code" in named)) {
      return named.isDurable || named.number === 0 ? named : this.#client.create({ ...request, name: undefined });
    }
    if (rejectsSourcing(named)) return this.#client.create({ ...request, name: undefined, sourcing: false });
    return isNameConflict(named) ? this.#client.create({ ...request, name: undefined }) : named;
  }

  /**
   * Creates the durable consumer at the beginning of an interest stream that has lost it. An existing one keeps its start.
   * nats-server can delete the messages before a consumer's start although other consumers need them, and the whole
   * stream if that start is beyond its end.
   *
   * Returns an error if the origin is absent, because it may have a new stream a moment later.
   */
  async #startAtBeginning(request: WantedConsumer): Promise<ApiError | undefined> {
    // An origin without `external` is on this server.
    if (request.position === 0 || this.#origin.external === undefined) return undefined;
    const { config } = await this.#info();
    // Nobody subscribes to this subject.
    const unread = { ...request, inbox: inboxOf(this.#origin, this.#deps.nuid) };
    if (config === undefined) {
      // A work queue refuses this consumer.
      const atEnd = await this.#client.create({ ...unread, name: undefined }, (each) => surveyRequest("end", each));
      if ("err_code" in atEnd) return isAbsent(atEnd) ? atEnd : undefined;
    } else if (objectIn(config).retention !== "interest") return undefined;
    const { opt_start_time: _time, ...origin } = this.#origin;
    const made = await this.#client.create({ ...unread, origin, position: 0, wasRestarted: true });
    return "err_code" in made && isAbsent(made) ? made : undefined;
  }

  /** Returns the first matching sequence from `from` on that the origin has; Infinity if it has none. */
  async nextSequence(from: Sequence): Promise<Sequence | ApiError> {
    const filters = originFilters(this.#origin);
    let next = Infinity;
    for (const filter of filters.length === 0 ? [">"] : filters) {
      const subject = apiSubject(this.#origin, "STREAM.MSG.GET");
      const reply = await this.#client.request(subject, { seq: from, next_by_subj: filter });
      const error = errorIn(reply);
      if (error === undefined) next = Math.min(next, countIn(objectIn(reply.message).seq));
      else if (error.err_code !== NO_MESSAGE_FOUND) return error;
    }
    return next;
  }

  /** Restarts the user's consumer after its last ack. It is checked first, so that a worker's consumer is not reset. */
  async #reset(name: string): Promise<OriginConsumer | ApiError> {
    const subjectOf = (operation: string) => `${apiSubject(this.#origin, operation)}.${name}`;
    // The origin may export only the reset, so this request may fail.
    const present = consumerIn(await this.#client.request(subjectOf("CONSUMER.INFO"), undefined, CHECK_TIMEOUT), name);
    if (present?.isDurable === false) return NOT_FLOW_CONTROLLED;
    const reply = await this.#client.request(subjectOf("CONSUMER.RESET"));
    const consumer = errorIn(reply) ?? consumerIn(reply, name) ?? NO_CONSUMER;
    return "err_code" in consumer || consumer.isDurable ? consumer : NOT_FLOW_CONTROLLED;
  }
}

/** The origin lacks the acks for some copied messages, or has other messages under their sequences. */
function redelivers({ isDurable, sequence }: OriginConsumer, position: Sequence): boolean {
  return isDurable && sequence < position;
}

function reused(position: Sequence): ApiError {
  return replaced(`the origin's message ${position} is not the one that is stored here`);
}

function replaced(problem: string): ApiError {
  return failure(`${problem}: the origin stream was recreated or restored`);
}
