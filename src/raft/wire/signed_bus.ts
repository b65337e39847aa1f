/**
 * A NATS connection that authenticates every message with the cluster's secret, by appending the first 16 bytes of the
 * payload's HMAC-SHA256. Other messages are dropped, so a client that may publish anywhere cannot impersonate a node.
 * It neither encrypts nor prevents replays, which Raft tolerates.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { BusWrapper } from "../../ports/bus_wrapper.ts";
import type { BusReply, BusSubscription, Handler, Inbound, MessageBus, SubjectBytes } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";

/** The length of the authentication code. */
export const CODE_BYTES = 16;

export class SignedBus extends BusWrapper {
  readonly #key: Uint8Array;
  readonly #refused: () => void;

  /** `refused` is called for each message without a valid code. */
  constructor(bus: MessageBus, secret: string, clusterId: string, refused: () => void) {
    super(bus);
    this.#refused = refused;
    this.#key = createHmac("sha256", secret).update(`nats-streaming raft ${clusterId}`).digest();
    this.adopt({
      // These would send without a code.
      publishAs: "omit",
      inAccount: "omit",
      serverId: "forward",
      way: "forward",
      isHeard: "forward",
      isHeardAfar: "forward",
      isHeardOverRoute: "forward",
      hasLiteralSubscriber: "forward",
      isMember: "forward",
      push: "forward",
      relax: "forward",
      caughtUp: "forward",
      paced: "forward",
      holdBack: "forward",
      claim: "forward",
      requester: "forward",
      onTopology: "forward",
      onRemoteInterest: "forward",
      onSubscribers: "forward",
    });
  }

  override get maxPayload(): number {
    return this.inner.maxPayload - CODE_BYTES;
  }

  subscribe(subject: string, handler: Handler): BusSubscription {
    return this.inner.subscribe(subject, (message) => this.#verified(message, handler));
  }

  publish(subject: SubjectBytes, payload: Uint8Array, start = 0, end = payload.length): boolean {
    return this.inner.publish(subject, this.#signed(payload.subarray(start, end)));
  }

  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array): boolean {
    return this.inner.publishRequest(subject, reply, this.#signed(payload));
  }

  /** A reply without a valid code is ignored. */
  async request(subject: string, payload: Uint8Array, timeout: Millis): Promise<BusReply> {
    const response = await this.inner.request(subject, this.#signed(payload), timeout);
    if (response.kind !== "reply" || response.payload.length === 0) return response;
    const end = response.payload.length - CODE_BYTES;
    if (this.#isSigned(response.payload, 0, end)) return { kind: "reply", payload: response.payload.subarray(0, end) };
    this.#refused();
    return { kind: "timeout" };
  }

  /** Empty messages stay unsigned, because they only probe for a subscriber. */
  #signed(payload: Uint8Array): Uint8Array {
    if (payload.length === 0) return payload;
    const signed = new Uint8Array(payload.length + CODE_BYTES);
    signed.set(payload);
    signed.set(this.#code(payload), payload.length);
    return signed;
  }

  #verified(message: Inbound, handler: Handler): void {
    const { buffer, payloadStart, payloadEnd } = message;
    if (payloadStart === payloadEnd) return handler(message);
    const end = payloadEnd - CODE_BYTES;
    if (!this.#isSigned(buffer, payloadStart, end)) return this.#refused();
    message.payloadEnd = end;
    try {
      handler(message);
    } finally {
      message.payloadEnd = payloadEnd;
    }
  }

  #isSigned(bytes: Uint8Array, start: number, end: number): boolean {
    if (end <= start) return false;
    return timingSafeEqual(this.#code(bytes.subarray(start, end)), bytes.subarray(end, end + CODE_BYTES));
  }

  #code(payload: Uint8Array): Uint8Array {
    return createHmac("sha256", this.#key).update(payload).digest().subarray(0, CODE_BYTES);
  }
}
