/** The JetStream API of the origin of a mirror or source. The origin may be local, remote, or a nats-server. */
import type { Cancel } from "../../../ports/clock.ts";
import type { BusReply } from "../../../ports/message_bus.ts";
import { parseClientJson } from "../../../protocol/json/client_json.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Millis, Nanos, Sequence } from "../../../protocol/units.ts";
import type { Micros } from "../../../streaming/mod.ts";
import { type ProbeDependencies, REPLY_DELAY_MAX, sendProbes } from "./mirror_probes.ts";
import {
  apiSubject,
  consumerIn,
  type ConsumerRequest,
  countIn,
  createRequest,
  createSubjects,
  deliveryIn,
  endInInfo,
  errorIn,
  historyInInfo,
  isMissingStream,
  isNameConflict,
  objectIn,
  type OriginConsumer,
  originFilters,
  rejectsSourcing,
  type Reply,
  timeIn,
} from "./mirror_protocol.ts";
import {
  type CopiedTime,
  holdsOnlyNewMessages,
  isOtherMessage,
  isOtherStream,
  isRecreated,
  isSameMessage,
} from "./origin_history.ts";
import { type Sighting, surveyOrigin, surveyRequest, type SurveyStart } from "./origin_survey.ts";
import { Predecessors } from "./predecessors.ts";
import { mustStartEarly } from "./purging_origins.ts";

/** The time that an origin has to handle a request, without the time on the link. */
const TIMEOUT: Millis = 5_000;
/** For a request whose failure does not stop the copy. */
const CHECK_TIMEOUT: Millis = 2_000;
const NO_MESSAGE_FOUND = 10037;
const encoder = new TextEncoder();
const decoder = new TextDecoder();
/** It names no stream, so it creates no consumer. */
const CREATE_PROBE = encoder.encode("{}");
/** Its sequence is not a number, so it resets no consumer. */
const RESET_PROBE = encoder.encode('{"seq":"probe"}');

/** A failure without an API error of the origin has the error code 0. */
export function failure(description: string): ApiError {
  return { code: 503, err_code: 0, description };
}

/** The consumer that a configuration names has another ack policy than `flow_control`. */
export const NOT_FLOW_CONTROLLED = failure("the consumer's ack policy is not flow_control");

const NO_CONSUMER = failure("the origin's reply names no consumer");

export interface ConsumerIdentity {
  /** Stable across restarts and leader changes, and unique to the mirror or source. */
  readonly name: string;
  readonly metadata: ConsumerRequest["metadata"];
}

export interface OriginDependencies extends ProbeDependencies {
  readonly nuid: Nuid;
  /** A request has had no reply for its timeout. It stays open, because the link may be slow. */
  overdue(error: ApiError): void;
  /** The consumer of an earlier stream of this name was deleted on the origin. */
  replaced(consumer: string): void;
}

/** How far a stream has copied its origin. */
export interface CopyProgress extends Pick<ConsumerRequest, "position" | "wasRestarted"> {
  /** The latest origin time of the copied messages; 0 if that is not known. */
  readonly time: Micros;
  readonly atPosition: CopiedTime;
  /** The creation time of the stream that the position refers to; 0 if that is not known. */
  readonly created: Micros;
}

export interface CheckedConsumer extends OriginConsumer {
  /** The origin was recreated, so its sequences up to the position are not those that were copied. */
  readonly isOfNewStream: boolean;
  /** Nothing shows whether the origin was recreated, and it may hold messages up to the position. */
  readonly isUnverified?: boolean;
}

type WantedConsumer = Omit<ConsumerRequest, "roundTrip">;

export class OriginApi {
  readonly #deps: OriginDependencies;
  readonly #origin: StreamSource;
  readonly #identity: ConsumerIdentity;
  /** Each ends the wait for one reply. */
  readonly #waits = new Set<Cancel>();
  /** Which of the {@link createSubjects} is tried first. */
  #form = 0;
  #roundTrip: Millis = 0;
  readonly predecessors: Predecessors;

  constructor(deps: OriginDependencies, origin: StreamSource, identity: ConsumerIdentity) {
    this.#deps = deps;
    this.#origin = origin;
    this.#identity = identity;
    const request = async (subject: string, body?: object) =>
      parsed(subject, await deps.bus.request(subject, payloadOf(body), TIMEOUT));
    const own = { clock: deps.clock, request, deleted: deps.replaced };
    this.predecessors = new Predecessors(own, origin, identity.name, identity.metadata);
  }

  /** Creates or resets a consumer whose next delivery has the consumer sequence 1. */
  async createConsumer(progress: CopyProgress, inbox: string): Promise<CheckedConsumer | ApiError> {
    const { position, time } = progress;
    const own = this.#origin.consumer;
    const made = await (own === undefined ? this.#createAfter(progress, inbox) : this.#reset(own.name));
    if ("err_code" in made) return made;
    const isBehind = own !== undefined && made.sequence < position;
    // Only this server, since 1.6.0, describes the stream in its reply.
    // The origin need not export its stream info. It is read last, so that it is not of an earlier stream.
    const info = made.originLast === undefined
      ? await this.#request(apiSubject(this.#origin, "STREAM.INFO"), undefined, CHECK_TIMEOUT)
      : {};
    const history = historyInInfo(info) ?? made.history;
    const consumer = { ...made, history };
    const skips = (consumer.start > position || consumer.startsEarly) && position > 0;
    if (history === undefined && skips && own === undefined) return this.#checkBySurvey(consumer, progress);
    if (isRecreated(history, position, time)) return { ...consumer, isOfNewStream: true };
    if (
      history !== undefined && position > 0 && history.first <= position && isOtherStream(history, progress.created)
    ) {
      // A restore under a clock that is behind looks like a new stream.
      const held = consumer.originLast === undefined ? await this.#timeOf(position) : consumer.previousTime;
      return { ...consumer, isOfNewStream: !isSameMessage(held, progress.atPosition) };
    }
    // Deliveries up to `position` would be acknowledged as duplicates, which they are not if the origin was restored.
    // A consumer that begins after `position` would skip them.
    const end = endInInfo(info)?.last;
    const last = (isBehind ? end : undefined) ?? (skips ? consumer.originLast ?? end : undefined) ?? position;
    if (last < position) {
      // An interest stream drops the messages that the consumer skips, so they cannot wait for an operator.
      const isFollowed = own === undefined && consumer.isDurable &&
        holdsOnlyNewMessages(consumer.originLast === undefined ? historyInInfo(info) : history, last);
      return isFollowed
        ? { ...consumer, isOfNewStream: true }
        : replaced(`the origin ends at sequence ${last}, but ${position} is already stored here`);
    }
    if (!skips) return { ...consumer, isOfNewStream: false, isUnverified: history === undefined && isBehind };
    const mayAsk = consumer.originLast === undefined && end !== undefined && (history?.first ?? 0) <= position;
    const held = mayAsk ? await this.#timeOf(position) : consumer.previousTime;
    const isReused = (own === undefined && consumer.wasCreatedBeyond) ||
      isOtherMessage(held, progress.atPosition, consumer.isDurable);
    return isReused
      ? replaced(`the origin's message ${position} is not the one that is stored here`)
      : { ...consumer, isOfNewStream: false, isUnverified: history === undefined };
  }

  async #checkBySurvey(consumer: OriginConsumer, progress: CopyProgress): Promise<CheckedConsumer | ApiError> {
    const { position, atPosition: copied } = progress;
    const verdict = await surveyOrigin({ position, copied, isDurable: consumer.isDurable }, (at) => this.#sight(at));
    if (verdict === "reused" || (verdict !== "new stream" && consumer.wasCreatedBeyond)) {
      return replaced(`the origin's message ${position} is not the one that is stored here`);
    }
    return { ...consumer, isOfNewStream: verdict === "new stream", isUnverified: verdict === "unverified" };
  }

  /** The consumer expires by itself. */
  async #sight(start: SurveyStart): Promise<Sighting | undefined> {
    const { bus, clock, nuid } = this.#deps;
    const [name, inbox] = [nuid.next(), inboxOf(this.#origin, nuid)];
    const request = { ...this.#identity, origin: this.#origin, inbox, roundTrip: this.#roundTrip };
    const body = surveyRequest(start, { ...request, name: this.#form > 0 ? name : undefined });
    const subject = createSubjects(this.#origin, name)[this.#form] ?? "";
    const consumer = consumerIn(await this.#request(subject, body), name);
    if (consumer === undefined) return undefined;
    const before = consumer.sequence;
    if (start === "end" || consumer.pending === 0) return { before };
    const { promise, resolve } = Promise.withResolvers<Sighting | undefined>();
    const subscription = bus.subscribe(inbox, ({ buffer, replyStart, replyEnd }) => {
      const next = deliveryIn(decoder.decode(buffer.subarray(replyStart, replyEnd)));
      if (next !== undefined && end()) resolve(next.number === 1 ? { before, next } : undefined);
    });
    const cancel = clock.wakeAt(clock.now() + CHECK_TIMEOUT + 2 * this.#roundTrip, () => end() && resolve(undefined));
    const end = (): boolean => {
      cancel();
      subscription.unsubscribe();
      return this.#waits.delete(end);
    };
    this.#waits.add(end);
    return promise;
  }

  /** Returns `undefined` if the origin lacks the message, or does not export it. */
  async #timeOf(seq: Sequence): Promise<Nanos | undefined> {
    const { message } = await this.#request(apiSubject(this.#origin, "STREAM.MSG.GET"), { seq }, CHECK_TIMEOUT);
    return timeIn(objectIn(message).time) || undefined;
  }

  async #createAfter({ position, wasRestarted }: CopyProgress, inbox: string): Promise<OriginConsumer | ApiError> {
    const request = { ...this.#identity, origin: this.#origin, position, wasRestarted, inbox, sourcing: true };
    const startsEarly = await this.#mustStartEarly(request);
    const named = typeof startsEarly === "boolean" ? await this.#create({ ...request, startsEarly }) : startsEarly;
    if ("err_code" in named) this.predecessors.refused(named);
    else if (named.isDurable) this.predecessors.connected();
    if (!("err_code" in named)) {
      return named.isDurable || named.number === 0 ? named : this.#create({ ...request, name: undefined });
    }
    if (rejectsSourcing(named)) return this.#create({ ...request, name: undefined, sourcing: false });
    return isNameConflict(named) ? this.#create({ ...request, name: undefined }) : named;
  }

  /** Returns an error if the origin is unreachable or lacks the stream, because it may have a new one a moment later. */
  async #mustStartEarly(request: WantedConsumer): Promise<boolean | ApiError> {
    const { position } = request;
    // An origin without `external` is on this server.
    if (position === 0 || this.#origin.external === undefined) return false;
    const info = await this.#request(apiSubject(this.#origin, "STREAM.INFO"), undefined, CHECK_TIMEOUT);
    const end = endInInfo(info);
    if (end !== undefined) return mustStartEarly(end, position);
    const inbox = inboxOf(this.#origin, this.#deps.nuid);
    const atEnd = await this.#create({ ...request, name: undefined, inbox }, (each) => surveyRequest("end", each));
    if ("err_code" in atEnd) return atEnd.err_code === 0 || isMissingStream(atEnd) ? atEnd : false;
    return mustStartEarly({ last: atEnd.sequence, version: atEnd.version }, position);
  }

  /** Returns whether the origin has decided: the consumer is gone, or it cannot be deleted. */
  async deleteConsumer(name = this.#identity.name): Promise<boolean> {
    const subject = `${apiSubject(this.#origin, "CONSUMER.DELETE")}.${name}`;
    return errorIn(parsed(subject, await this.#deps.bus.request(subject, payloadOf(), TIMEOUT)))?.code !== 503;
  }

  /** Calls back once all that the origin has sent so far has arrived or is lost: see `mirror_probes.ts`. */
  whenDrained(callback: (roundTrip: Millis) => void): Cancel {
    const { consumer } = this.#origin;
    const forms = consumer === undefined
      ? createSubjects(this.#origin, this.#identity.name)
      : [`${apiSubject(this.#origin, "CONSUMER.RESET")}.${consumer.name}`];
    const first = this.#form;
    const subjects = [...forms.slice(first), ...forms.slice(0, first)];
    const payload = consumer === undefined ? CREATE_PROBE : RESET_PROBE;
    return sendProbes(this.#deps, { subjects, payload }, (index, roundTrip) => {
      // A permission drops a request without a reply.
      this.#form = (first + index) % forms.length;
      callback(roundTrip);
    });
  }

  /** Stops waiting for replies. The calls in progress never return. */
  abandon(): void {
    for (const cancel of this.#waits) cancel();
  }

  /** Returns the first matching sequence from `from` on that the origin has; Infinity if it has none. */
  async nextSequence(from: Sequence): Promise<Sequence | ApiError> {
    const filters = originFilters(this.#origin);
    let next = Infinity;
    for (const filter of filters.length === 0 ? [">"] : filters) {
      const subject = apiSubject(this.#origin, "STREAM.MSG.GET");
      const reply = await this.#request(subject, { seq: from, next_by_subj: filter });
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
    const present = consumerIn(await this.#request(subjectOf("CONSUMER.INFO"), undefined, CHECK_TIMEOUT), name);
    if (present?.isDurable === false) return NOT_FLOW_CONTROLLED;
    const reply = await this.#request(subjectOf("CONSUMER.RESET"));
    const consumer = errorIn(reply) ?? consumerIn(reply, name) ?? NO_CONSUMER;
    return "err_code" in consumer || consumer.isDurable ? consumer : NOT_FLOW_CONTROLLED;
  }

  async #create(
    wanted: WantedConsumer,
    bodyOf: (request: ConsumerRequest) => object = createRequest,
  ): Promise<OriginConsumer | ApiError> {
    // The subject with the filter needs a name.
    const name = wanted.name ?? this.#deps.nuid.next();
    const forms = createSubjects(this.#origin, name);
    for (let left = forms.length;; this.#form = (this.#form + 1) % forms.length) {
      const subject = forms[this.#form] ?? "";
      const body = bodyOf({ ...wanted, ...(this.#form > 0 && { name }), roundTrip: this.#roundTrip });
      const sentAt = this.#deps.clock.now();
      const received = await this.#exchange(subject, body, TIMEOUT);
      this.#roundTrip = received.kind === "reply" ? this.#deps.clock.now() - sentAt : 0;
      if (received.kind === "no responders" && --left > 0) continue;
      if (received.kind === "no responders") this.#form = 0;
      const reply = parsed(received.kind === "no responders" ? forms.join(" or ") : subject, received);
      return errorIn(reply) ?? consumerIn(reply, this.#identity.name) ?? NO_CONSUMER;
    }
  }

  async #request(subject: string, body?: object, timeout = TIMEOUT): Promise<Reply> {
    return parsed(subject, await this.#exchange(subject, body, timeout));
  }

  /** A request times out only after the origin has answered a later probe. */
  #exchange(subject: string, body: object | undefined, timeout: Millis): Promise<BusReply> {
    const { bus, clock, overdue } = this.#deps;
    const { promise, resolve } = Promise.withResolvers<BusReply>();
    const end = () => {
      cancel();
      return this.#waits.delete(end);
    };
    const settle = (reply: BusReply) => {
      if (!end()) return;
      resolve(reply);
    };
    let cancel = clock.wakeAt(clock.now() + timeout, () => {
      overdue(failure(`timeout: ${subject}`));
      cancel = this.whenDrained((roundTrip) => {
        // The request may have reached the origin only just before the probe.
        cancel = clock.wakeAt(clock.now() + Math.min(roundTrip, timeout), () => settle({ kind: "timeout" }));
      });
    });
    this.#waits.add(end);
    void bus.request(subject, payloadOf(body), REPLY_DELAY_MAX).then(settle);
    return promise;
  }
}

/** Returns a new subject for a consumer's deliveries. */
export function inboxOf({ external }: StreamSource, nuid: Nuid): string {
  return `${external?.deliver ?? "_INBOX"}.${nuid.next()}`;
}

function replaced(problem: string): ApiError {
  return failure(`${problem}: the origin stream was recreated or restored`);
}

function payloadOf(body?: object): Uint8Array {
  return encoder.encode(body === undefined ? "" : JSON.stringify(body));
}

function parsed(subject: string, reply: BusReply): Reply {
  if (reply.kind !== "reply") return { error: failure(`${reply.kind}: ${subject}`) };
  try {
    return objectIn(parseClientJson(decoder.decode(reply.payload), reply.payload.length));
  } catch {
    return { error: failure(`the reply to ${subject} is not JSON`) };
  }
}
