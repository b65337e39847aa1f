/** The JetStream API of the origin of a mirror or source. The origin may be local, remote, or a nats-server. */
import type { MessageBus } from "../../ports/message_bus.ts";
import { parseClientJson } from "../../protocol/client_json.ts";
import type { ApiError, StreamSource } from "../../protocol/jetstream/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  apiSubject,
  consumerIn,
  type ConsumerRequest,
  countIn,
  createRequest,
  errorIn,
  isNameConflict,
  objectIn,
  type OriginConsumer,
  originFilters,
  rejectsSourcing,
  type Reply,
} from "./mirror_protocol.ts";

const TIMEOUT: Millis = 5_000;
/** For a request whose failure does not stop the copy. */
const CHECK_TIMEOUT: Millis = 2_000;
const NO_MESSAGE_FOUND = 10037;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A failure without an API error of the origin has the error code 0. */
export function failure(description: string): ApiError {
  return { code: 503, err_code: 0, description };
}

/** The consumer that a configuration names has another ack policy than `flow_control`. */
export const NOT_FLOW_CONTROLLED = failure("the consumer's ack policy is not flow_control");

export interface ConsumerIdentity {
  /** Stable across restarts and leader changes, and unique to the mirror or source. */
  readonly name: string;
  readonly metadata: ConsumerRequest["metadata"];
}

export class OriginApi {
  readonly #bus: MessageBus;
  readonly #origin: StreamSource;
  readonly #identity: ConsumerIdentity;

  constructor(bus: MessageBus, origin: StreamSource, identity: ConsumerIdentity) {
    this.#bus = bus;
    this.#origin = origin;
    this.#identity = identity;
  }

  /** Creates or resets a consumer whose next delivery has the consumer sequence 1. */
  async createConsumer(position: Sequence, inbox: string): Promise<OriginConsumer | ApiError> {
    if (this.#origin.consumer !== undefined) return this.#reset(this.#origin.consumer.name, position);
    const request = { ...this.#identity, origin: this.#origin, position, inbox, sourcing: true };
    const named = await this.#create(request);
    if (!("err_code" in named)) {
      return named.isDurable || named.number === 0 ? named : this.#create({ ...request, name: undefined });
    }
    if (rejectsSourcing(named)) return this.#create({ ...request, name: undefined, sourcing: false });
    return isNameConflict(named) ? this.#create({ ...request, name: undefined }) : named;
  }

  /** Returns whether the origin has decided: the consumer is gone, or it cannot be deleted. */
  async deleteConsumer(name = this.#identity.name): Promise<boolean> {
    const reply = await this.#request(`${apiSubject(this.#origin, "CONSUMER.DELETE")}.${name}`);
    return errorIn(reply)?.code !== 503;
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
  async #reset(name: string, position: Sequence): Promise<OriginConsumer | ApiError> {
    const subjectOf = (operation: string) => `${apiSubject(this.#origin, operation)}.${name}`;
    // The origin may export only the reset, so the other two requests may fail.
    const present = consumerIn(await this.#request(subjectOf("CONSUMER.INFO"), undefined, CHECK_TIMEOUT), name);
    if (present?.isDurable === false) return NOT_FLOW_CONTROLLED;
    const reply = await this.#request(subjectOf("CONSUMER.RESET"));
    const consumer = errorIn(reply) ?? consumerIn(reply, name) ?? failure("the origin's reply names no consumer");
    if ("err_code" in consumer) return consumer;
    if (!consumer.isDurable) return NOT_FLOW_CONTROLLED;
    if (consumer.sequence >= position) return consumer;
    // Deliveries up to `position` will be acknowledged as duplicates, which they are not if the origin was recreated.
    const { state } = await this.#request(apiSubject(this.#origin, "STREAM.INFO"), undefined, CHECK_TIMEOUT);
    const last = state === undefined ? position : countIn(objectIn(state).last_seq);
    const problem = `the origin ends at sequence ${last}, but ${position} is already stored here`;
    return last >= position ? consumer : failure(`${problem}: the origin stream was recreated or restored`);
  }

  async #create(request: ConsumerRequest): Promise<OriginConsumer | ApiError> {
    const reply = await this.#request(apiSubject(this.#origin, "CONSUMER.CREATE"), createRequest(request));
    return errorIn(reply) ?? consumerIn(reply, this.#identity.name) ?? failure("the origin's reply names no consumer");
  }

  async #request(subject: string, body?: object, timeout = TIMEOUT): Promise<Reply> {
    const payload = encoder.encode(body === undefined ? "" : JSON.stringify(body));
    const reply = await this.#bus.request(subject, payload, timeout);
    if (reply.kind !== "reply") return { error: failure(`${reply.kind}: ${subject}`) };
    try {
      return objectIn(parseClientJson(decoder.decode(reply.payload), reply.payload.length));
    } catch {
      return { error: failure(`the reply to ${subject} is not JSON`) };
    }
  }
}
