/** Sends requests to the JetStream API of an origin, which may be local, remote, or a nats-server. */
import type { Cancel } from "../../../ports/clock.ts";
import type { BusReply, FurtherReplies, MessageBus } from "../../../ports/message_bus.ts";
import { parseClientJson } from "../../../protocol/json/client_json.ts";
import type { ApiError, StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import type { Millis } from "../../../protocol/units.ts";
import { type ProbeDependencies, type Probes, REPLY_DELAY_MAX, sendProbes } from "./mirror_probes.ts";
import {
  apiSubject,
  consumerIn,
  type ConsumerRequest,
  createRequest,
  createSubjects,
  deliveryIn,
  errorIn,
  failure,
  objectIn,
  type OriginConsumer,
  type Reply,
} from "./mirror_protocol.ts";
import { holdRequest, type Sighting, surveyRequest, type SurveyStart, type TemporaryRequest } from "./origin_survey.ts";
import { identityHeaders } from "./stream_identity.ts";
import { PUBLISH } from "../../../protocol/provenance.ts";

/** The time that an origin has to handle a request, without the time on the link. */
const TIMEOUT: Millis = 5_000;
/** For a request whose failure does not stop the copy. */
export const CHECK_TIMEOUT: Millis = 2_000;
/** A second server may have a much slower link than the first. */
const OTHER_REPLIES_TIME: Millis = 120_000;
const OTHER_REPLIES_MAX = 8;
/** It expects no identity, because a restored stream with a new one may have all the copied messages. */
const ASKS_IDENTITY = identityHeaders("");
const NO_CONSUMER = failure("the origin's reply names no consumer");
const encoder = new TextEncoder();
const decoder = new TextDecoder();
/** It names no stream, so it creates no consumer. */
const CREATE_PROBE = encoder.encode("{}");
/** Its sequence is not a number, so it resets no consumer. */
const RESET_PROBE = encoder.encode('{"seq":"probe"}');

export interface ConsumerIdentity {
  /** Stable across restarts and leader changes, and unique to the mirror or source. */
  readonly name: string;
  readonly metadata: ConsumerRequest["metadata"];
}

export interface ClientDependencies extends ProbeDependencies {
  readonly bus: MessageBus;
  readonly nuid: Nuid;
  /** A request has had no reply for its timeout. It stays open, because the link may be slow. */
  overdue(error: ApiError): void;
  /** A second server has created or reset the consumer too. Its deliveries would look like those of the first. */
  duplicated(): void;
}

export type WantedConsumer = Omit<ConsumerRequest, "roundTrip">;

export class OriginClient {
  readonly #deps: ClientDependencies;
  readonly #origin: StreamSource;
  readonly #identity: ConsumerIdentity;
  /** Each ends the wait for one reply. */
  readonly #waits = new Set<Cancel>();
  readonly #probes = new Set<Probes>();
  /** Which of the {@link createSubjects} is tried first. */
  #form = 0;
  #roundTrip: Millis = 0;
  /** When the same reply last arrived twice. */
  #repeatedAt: Millis = -Infinity;

  constructor(deps: ClientDependencies, origin: StreamSource, identity: ConsumerIdentity) {
    this.#deps = deps;
    this.#origin = origin;
    this.#identity = identity;
  }

  /** One server with two links to this cluster executes each request twice, and each reply arrives twice. */
  get hasTwoLinks(): boolean {
    return this.#deps.clock.now() - this.#repeatedAt < OTHER_REPLIES_TIME;
  }

  /** Waits for as long as the link may be slow: see `mirror_probes.ts`. */
  async request(subject: string, body?: object, timeout = TIMEOUT): Promise<Reply> {
    const sent = this.#send(subject, payloadOf(body), REPLY_DELAY_MAX);
    return parsed(subject, await this.#await(subject, sent, timeout));
  }

  /** Fails after a fixed time, whatever the state of the link. */
  async attempt(subject: string, body?: object): Promise<Reply> {
    return parsed(subject, await this.#send(subject, payloadOf(body), TIMEOUT));
  }

  async create(wanted: WantedConsumer): Promise<OriginConsumer | ApiError> {
    // The subject with the filter needs a name.
    const name = wanted.name ?? this.#deps.nuid.next();
    const forms = createSubjects(this.#origin, name);
    for (let left = forms.length;; this.#form = (this.#form + 1) % forms.length) {
      const subject = forms[this.#form] ?? "";
      const body = createRequest({ ...wanted, ...(this.#form > 0 && { name }), roundTrip: this.#roundTrip });
      const sentAt = this.#deps.clock.now();
      const received = await this.#attach(subject, body);
      this.#roundTrip = received.kind === "reply" ? this.#deps.clock.now() - sentAt : 0;
      if (received.kind === "no responders" && --left > 0) continue;
      if (received.kind === "no responders") this.#form = 0;
      return this.#consumerIn(received.kind === "no responders" ? forms.join(" or ") : subject, received);
    }
  }

  /** Resets the user's consumer. */
  async reset(subject: string): Promise<OriginConsumer | ApiError> {
    return this.#consumerIn(subject, await this.#attach(subject));
  }

  /** Creates a consumer that makes an interest stream retain all its messages. It expires by itself. */
  async hold(): Promise<OriginConsumer | ApiError> {
    const { subject, request } = this.#temporary();
    const reply = await this.attempt(subject, holdRequest(request));
    return errorIn(reply) ?? consumerIn(reply, this.#identity.name) ?? NO_CONSUMER;
  }

  /** Creates a consumer that expires by itself, and reads its first delivery. */
  async sight(start: SurveyStart): Promise<Sighting | undefined> {
    const { bus, clock } = this.#deps;
    const { subject, request } = this.#temporary();
    const consumer = consumerIn(await this.request(subject, surveyRequest(start, request)), this.#identity.name);
    if (consumer === undefined) return undefined;
    const before = consumer.sequence;
    if (start === "end" || consumer.pending === 0) return { before };
    const { promise, resolve } = Promise.withResolvers<Sighting | undefined>();
    const subscription = bus.subscribe(request.inbox, ({ buffer, replyStart, replyEnd }) => {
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

  /** Returns whether the origin has decided: the consumer is gone, or it cannot be deleted. */
  async deleteConsumer(name = this.#identity.name): Promise<boolean> {
    return errorIn(await this.attempt(`${apiSubject(this.#origin, "CONSUMER.DELETE")}.${name}`))?.code !== 503;
  }

  /** Calls back once all that the origin has sent so far has arrived or is lost: see `mirror_probes.ts`. */
  whenDrained(callback: (roundTrip: Millis) => void): Cancel {
    const { forms, payload } = this.#probe;
    const first = this.#form;
    const subjects = [...forms.slice(first), ...forms.slice(0, first)];
    const send = (subject: string, timeout: Millis) => this.#send(subject, payload, timeout);
    const probes = sendProbes(this.#deps, { subjects, send }, (index, roundTrip) => {
      this.#probes.delete(probes);
      // A permission drops a request without a reply.
      this.#form = (first + index) % forms.length;
      callback(roundTrip);
    });
    this.#probes.add(probes);
    return () => {
      this.#probes.delete(probes);
      probes.cancel();
    };
  }

  /** Sends one probe, and returns whether the origin has replied. */
  async ping(): Promise<boolean> {
    const { forms, payload } = this.#probe;
    return (await this.#send(forms[this.#form % forms.length] ?? "", payload, TIMEOUT)).kind === "reply";
  }

  get #probe(): { readonly forms: readonly string[]; readonly payload: Uint8Array } {
    const { consumer } = this.#origin;
    return consumer === undefined
      ? { forms: createSubjects(this.#origin, this.#identity.name), payload: CREATE_PROBE }
      : { forms: [`${apiSubject(this.#origin, "CONSUMER.RESET")}.${consumer.name}`], payload: RESET_PROBE };
  }

  /** Repeats the open probes, which a former link may have lost. */
  probeNow(): void {
    for (const probes of this.#probes) probes.sendNow();
  }

  /** Stops waiting for replies. The calls in progress never return. */
  abandon(): void {
    for (const cancel of this.#waits) cancel();
  }

  #send(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    headers?: string,
  ): Promise<BusReply> {
    return this.#deps.bus.request(subject, payload, timeout, further, PUBLISH, headers, replyPrefixOf(this.#origin));
  }

  #consumerIn(subject: string, received: BusReply): OriginConsumer | ApiError {
    const reply = parsed(subject, received);
    const headers = received.kind === "reply" ? received.headers : undefined;
    return errorIn(reply) ?? consumerIn(reply, this.#identity.name, headers) ?? NO_CONSUMER;
  }

  /**
   * Sends the request that begins a session, and watches for further replies. A server's reply precedes its first flow
   * control request, so it arrives before anything is acknowledged there.
   */
  #attach(subject: string, body?: object): Promise<BusReply> {
    const seen = new Set<string>();
    const compare = (first: BusReply, payload: Uint8Array) => {
      if ("err_code" in this.#consumerIn(subject, { kind: "reply", payload })) return;
      if (first.kind === "reply") seen.add(decoder.decode(first.payload));
      const text = decoder.decode(payload);
      if (seen.has(text)) this.#repeatedAt = this.#deps.clock.now();
      if (this.hasTwoLinks || seen.size >= OTHER_REPLIES_MAX) return;
      seen.add(text);
      this.#deps.duplicated();
    };
    const receive = (payload: Uint8Array) => void sent.then((first) => compare(first, payload));
    const further: FurtherReplies = { duration: OTHER_REPLIES_TIME, receive };
    const sent = this.#send(subject, payloadOf(body), REPLY_DELAY_MAX, further, ASKS_IDENTITY);
    return this.#await(subject, sent, TIMEOUT);
  }

  #temporary(): { readonly subject: string; readonly request: TemporaryRequest } {
    const { nuid } = this.#deps;
    const [origin, name] = [this.#origin, nuid.next()];
    const common = { ...this.#identity, origin, inbox: inboxOf(origin, nuid), roundTrip: this.#roundTrip };
    const request = { ...common, name: this.#form > 0 ? name : undefined };
    return { subject: createSubjects(origin, name)[this.#form] ?? "", request };
  }

  /** A request times out only after the origin has answered a later probe. */
  #await(subject: string, sent: Promise<BusReply>, timeout: Millis): Promise<BusReply> {
    const { clock, overdue } = this.#deps;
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
    void sent.then(settle);
    return promise;
  }
}

/** Returns a new subject for a consumer's deliveries. */
export function inboxOf({ external }: StreamSource, nuid: Nuid): string {
  return `${external?.deliver ?? "_INBOX"}.${nuid.next()}`;
}

/**
 * Replies take the same way as deliveries, so a copy with a deliver prefix needs no permission for a shared inbox. A user's
 * own consumer may deliver elsewhere, and nothing shows then that the prefix is permitted.
 */
function replyPrefixOf({ external, consumer }: StreamSource): string | undefined {
  const prefix = external?.deliver;
  return prefix && (consumer === undefined || consumer.deliver_subject.startsWith(`${prefix}.`)) ? prefix : undefined;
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
