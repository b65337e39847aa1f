/** Creates the consumer of a mirror or source, and gathers the evidence that `origin_check.ts` decides on. */
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { verdictOfMessages } from "./copy_evidence.ts";
import type { MessageSink } from "./message_sink.ts";
import {
  apiSubject,
  consumerIn,
  countIn,
  errorIn,
  failure,
  historyInInfo,
  isNameConflict,
  lastInInfo,
  objectIn,
  type OriginConsumer,
  originFilters,
  rejectsSourcing,
  type Reply,
  timeIn,
} from "./mirror_protocol.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import {
  acksOtherSubjects,
  beginsTooEarly,
  type Continuation,
  continuationOf,
  droppedCount,
  durableStart,
  type Lookup,
  overlaps,
  type Verdict,
  verdictOfIdentity,
  verdictOfInfo,
} from "./origin_check.ts";
import {
  CHECK_TIMEOUT,
  type ClientDependencies,
  type ConsumerIdentity,
  inboxOf,
  OriginClient,
  type WantedConsumer,
} from "./origin_client.ts";
import { type HeldMessage, isOtherStream, isRecreated } from "./origin_history.ts";
import { surveyOrigin, type SurveyStart } from "./origin_survey.ts";
import { Predecessors } from "./predecessors.ts";
import { lastSequenceIn } from "./sequence_search.ts";

const NO_MESSAGE_FOUND = 10037;
/** JetStream is unavailable, and the stream is offline. */
const PASSING = [10008, 10118];
const MISSING: Lookup = { time: undefined, isMissing: true };

/** The consumer that a configuration names has another ack policy than `flow_control`. */
export const NOT_FLOW_CONTROLLED = failure("the consumer's ack policy is not flow_control");

export interface OriginDependencies extends ClientDependencies {
  /** The consumer of an earlier stream of this name was deleted on the origin. */
  replaced(consumer: string): void;
  readonly sink: Pick<MessageSink, "isMirror" | "findCopies">;
}

/** A consumer whose next delivery has the consumer sequence 1. */
interface Attachment {
  readonly consumer: OriginConsumer;
  /** Its deliver subject. */
  readonly inbox: string;
}

export interface Connection extends Attachment {
  readonly continuation: Continuation;
  /** See {@link droppedCount}. */
  readonly dropped: number;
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

  get client(): Pick<OriginClient, "deleteConsumer" | "whenDrained" | "probeNow" | "ping" | "abandon" | "hasTwoLinks"> {
    return this.#client;
  }

  /** Creates or resets the consumer, and checks that the origin is still the stream that was copied. */
  async connect(progress: CopyProgress): Promise<Connection | ApiError> {
    const origin = this.#origin;
    const own = origin.consumer;
    // The origin need not export its stream info.
    const before = own === undefined && progress.position > 0 ? await this.#info() : {};
    const { retention } = objectIn(before.config);
    const made = await (own === undefined ? this.#create(progress, retention) : this.#reset(own));
    if ("err_code" in made) return made;
    if (this.#holder !== undefined) void this.#client.deleteConsumer(this.#holder);
    this.#holder = undefined;
    // Only this server, since 1.6.0, describes the stream in its reply. Info from before could be of an earlier stream.
    const info = made.consumer.originLast === undefined ? await this.#info() : {};
    const refusal = passingErrorIn(info);
    if (refusal !== undefined) return refusal;
    const history = historyInInfo(info) ?? made.consumer.history;
    const consumer = { ...made.consumer, history, originLast: made.consumer.originLast ?? lastInInfo(info) };
    const previous = made.consumer.originLast === undefined || consumer.isDurable
      ? undefined
      : { time: consumer.previousTime, isMissing: consumer.previousTime === undefined };
    const verdict = progress.position === 0 ? "verified" : await this.#check(consumer, progress, previous);
    if (typeof verdict !== "string") return verdict;
    const situation = {
      origin,
      consumer,
      progress,
      config: objectIn(info.config),
      isInterest: [retention, objectIn(info.config).retention].includes("interest"),
    };
    // A work queue refuses this consumer.
    if (situation.config.retention === undefined && (beginsTooEarly(situation) || acksOtherSubjects(situation))) {
      situation.isInterest = await this.#client.sight("end") !== undefined;
    }
    const continuation = continuationOf(verdict, situation);
    return {
      consumer,
      inbox: made.inbox,
      continuation,
      dropped: droppedCount(consumer, progress.position),
    };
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

  /** Returns the first matching sequence from `from` on that the origin has; Infinity if it has none. */
  async nextSequence(from: Sequence): Promise<Sequence | ApiError> {
    const filters = originFilters(this.#origin);
    let next = Infinity;
    for (const filter of filters.length === 0 ? [">"] : filters) {
      const reply = await this.#get({ seq: from, next_by_subj: filter });
      const error = errorIn(reply);
      if (error === undefined) next = Math.min(next, countIn(objectIn(reply.message).seq));
      else if (error.err_code !== NO_MESSAGE_FOUND) return error;
    }
    return next;
  }

  /** `previous` is the message at the position, if the reply has described it. */
  async #check(
    consumer: OriginConsumer,
    progress: CopyProgress,
    previous: Lookup | undefined,
  ): Promise<Verdict | ApiError> {
    const { position, atPosition, time, created } = progress;
    const { history, originLast: last = position } = consumer;
    const isOverlapping = overlaps(consumer, position);
    if (history === undefined) {
      if (!isOverlapping) return "incomparable";
      const sight = (start: SurveyStart) => this.#client.sight(start);
      const surveyed = this.#origin.consumer === undefined
        ? await surveyOrigin(position, atPosition, sight)
        : "unverified";
      return verdictOfIdentity(surveyed, consumer, progress);
    }
    if (isRecreated(history, position, time, created)) return "new stream";
    if (history.first > position) return "verified";
    // A clustered nats-server can reply before it has reset the consumer, so the session still checks any repeats.
    if (!isOverlapping && !isOtherStream(history, created)) return "incomparable";
    const held = previous ?? (last < position ? MISSING : await this.#lookUp(position));
    if ("err_code" in held) return held;
    const verdict = verdictOfInfo({ history, last, held }, progress);
    // The clock of an earlier release can repeat a time.
    if (verdict === "verified" && held.message !== undefined) return await this.#compare(held.message, progress);
    return verdict === "incomparable" && consumer.start > position
      ? this.#compareLast(history.first, progress)
      : verdict;
  }

  /** A consumer shows the message if the origin does not export it. */
  async #lookUp(seq: Sequence): Promise<Lookup | ApiError> {
    const reply = await this.#get({ seq });
    const refusal = passingErrorIn(reply);
    if (refusal !== undefined) return refusal;
    const message = messageIn(reply);
    const isMissing = errorIn(reply)?.err_code === NO_MESSAGE_FOUND;
    if (message !== undefined || isMissing || this.#origin.consumer !== undefined) {
      return { time: message?.time, isMissing, message };
    }
    const sighting = await this.#client.sight(seq);
    return sighting?.next?.sequence === seq
      ? { time: sighting.next.time, isMissing: false }
      : { time: undefined, isMissing: sighting !== undefined };
  }

  /** Compares the origin's last message up to the position with its copy. */
  async #compareLast(first: Sequence, progress: CopyProgress): Promise<Verdict> {
    const start = progress.wasRestarted ? 0 : this.#origin.opt_start_seq ?? 0;
    const sequence = await lastSequenceIn(Math.max(1, first, start), progress.position, async (from) => {
      const next = await this.nextSequence(from);
      return typeof next === "number" ? next : undefined;
    });
    if (sequence === 0) return "verified";
    const held = sequence === undefined ? undefined : messageIn(await this.#get({ seq: sequence }));
    return held === undefined ? "incomparable" : this.#compare(held, progress);
  }

  async #compare(held: HeldMessage, progress: CopyProgress): Promise<Verdict> {
    const { sink } = this.#deps;
    const known = held.sequence === progress.position ? progress.atPosition.time : 0;
    const stored = await sink.findCopies([held.sequence]);
    return stored === undefined
      ? "unverified"
      : verdictOfMessages([held], { known, stored, isMirror: sink.isMirror }, progress);
  }

  async #create(progress: CopyProgress, retention: unknown): Promise<Attachment | ApiError> {
    const { position, wasRestarted } = progress;
    const request = { ...this.#identity, origin: this.#origin, position, wasRestarted, sourcing: true };
    const start = position === 0 ? undefined : durableStart(this.#origin, progress, retention);
    if (start !== undefined) {
      const made = await this.#attach({ ...request, ...start });
      if ("err_code" in made ? !rejectsSourcing(made) && !isNameConflict(made) : made.consumer.isDurable) return made;
      // An ephemeral consumer is left to expire. In the first release it excludes all others from a work queue.
      if ("consumer" in made && made.consumer.mayReorder) await this.#client.deleteConsumer(made.consumer.name);
    }
    const named = await this.#attach(request);
    const unnamed = { ...request, name: undefined };
    if ("consumer" in named) {
      return named.consumer.isDurable || named.consumer.number === 0 ? named : this.#attach(unnamed);
    }
    if (rejectsSourcing(named)) return this.#attach({ ...unnamed, sourcing: false });
    return isNameConflict(named) ? this.#attach(unnamed) : named;
  }

  async #attach(request: Omit<WantedConsumer, "inbox">): Promise<Attachment | ApiError> {
    const inbox = inboxOf(this.#origin, this.#deps.nuid);
    const consumer = await this.#client.create({ ...request, inbox });
    if ("err_code" in consumer) {
      this.predecessors.refused(consumer);
      return consumer;
    }
    if (consumer.isDurable) this.predecessors.connected();
    return { consumer, inbox };
  }

  /** Restarts the user's consumer after its last ack. It is checked first, so that a worker's consumer is not reset. */
  async #reset(
    { name, deliver_subject: inbox }: NonNullable<StreamSource["consumer"]>,
  ): Promise<Attachment | ApiError> {
    const subjectOf = (operation: string) => `${apiSubject(this.#origin, operation)}.${name}`;
    // The origin may export only the reset, so this request may fail.
    const present = consumerIn(await this.#client.request(subjectOf("CONSUMER.INFO"), undefined, CHECK_TIMEOUT), name);
    if (present?.isDurable === false) return NOT_FLOW_CONTROLLED;
    const consumer = await this.#client.reset(subjectOf("CONSUMER.RESET"));
    if ("err_code" in consumer) return consumer;
    return consumer.isDurable ? { consumer, inbox } : NOT_FLOW_CONTROLLED;
  }

  #info(): Promise<Reply> {
    return this.#client.request(apiSubject(this.#origin, "STREAM.INFO"), undefined, CHECK_TIMEOUT);
  }

  #get(request: object): Promise<Reply> {
    return this.#client.request(apiSubject(this.#origin, "STREAM.MSG.GET"), request, CHECK_TIMEOUT);
  }
}

/** A denied request gets no reply, and will not get one later. A missing leader is worth another attempt. */
function passingErrorIn(reply: Reply): ApiError | undefined {
  const error = errorIn(reply);
  return error !== undefined && PASSING.includes(error.err_code) ? error : undefined;
}

/** Returns `undefined` unless the reply is a message. */
function messageIn({ message }: Reply): HeldMessage | undefined {
  const { seq, time: text, subject, data = "" } = objectIn(message);
  const [sequence, time] = [countIn(seq), timeIn(text)];
  if (sequence === 0 || time === 0n || typeof data !== "string") return undefined;
  return { sequence, time, subject: String(subject), checksum: crc32(Buffer.from(data, "base64")) };
}
