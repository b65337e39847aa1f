/**
 * A low-level STAN client: the test sets every field of a request and sees the raw replies. It covers what the client
 * libraries do not send or expose.
 */
import {
  Ack,
  CloseRequest,
  CloseResponse,
  ConnectRequest,
  ConnectResponse,
  MsgProto,
  PubAck,
  PubMsg,
  StartPosition,
  SubscriptionRequest,
  SubscriptionResponse,
  UnsubscribeRequest,
} from "../../../src/protocol/messages/client_messages.ts";
import { Arrivals } from "../arrivals.ts";
import { carrierTo, type StanCarrier } from "./stan_carrier.ts";

const CLUSTER = "test-cluster";

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** A NATS connection that can act as any number of STAN clients. */
export class RawStan {
  readonly #carrier: StanCarrier;
  readonly #clusterId: string;
  /** Heartbeat inboxes that do not respond at the moment. */
  readonly deaf = new Set<string>();
  #inboxes = 0;
  readonly #prefix = `raw.${crypto.randomUUID().slice(0, 8)}`;

  constructor(carrier: StanCarrier, clusterId: string = CLUSTER) {
    this.#carrier = carrier;
    this.#clusterId = clusterId;
  }

  static async open(url: string): Promise<RawStan> {
    return new RawStan(await carrierTo(url));
  }

  async end(): Promise<void> {
    await this.#carrier.close();
  }

  inbox(): string {
    return `${this.#prefix}.${++this.#inboxes}`;
  }

  /** Returns the raw reply, or `undefined` on timeout. */
  request(subject: string, payload: Uint8Array, timeout?: number): Promise<Uint8Array | undefined> {
    return this.#carrier.request(subject, payload, timeout);
  }

  send(subject: string, payload: Uint8Array, reply?: string): void {
    this.#carrier.publish(subject, payload, reply);
  }

  /** Everything that arrives on `inbox` from now on, in order. */
  collect(inbox: string): Arrivals<Uint8Array> {
    const payloads = new Arrivals<Uint8Array>(`messages on ${inbox}`);
    this.#carrier.subscribe(inbox, (payload) => payloads.push(payload));
    return payloads;
  }

  /** The default is long enough for all immediate deliveries to arrive. */
  pause(millis = 300): Promise<void> {
    return this.#carrier.pause(millis);
  }

  /** Milliseconds since 1970. */
  now(): number {
    return this.#carrier.now();
  }

  /**
   * Registers a client whose heartbeat inbox replies unless it is {@link deaf}. If `isThere` is false, the inbox has no
   * subscriber.
   */
  async connect(
    clientId: string,
    fields: Partial<ConnectRequest> = {},
    { isThere = true, timeout }: { isThere?: boolean; timeout?: number } = {},
  ): Promise<ConnectResponse> {
    const heartbeatInbox = fields.heartbeatInbox ?? this.inbox();
    if (isThere) {
      this.#carrier.subscribe(heartbeatInbox, (_ping, reply) => {
        if (!this.deaf.has(heartbeatInbox)) this.#carrier.publish(reply, new Uint8Array(0));
      });
    }
    const request = { clientId, heartbeatInbox, protocol: 1, connId: bytesOf(`conn-${clientId}`), ...fields };
    const response = await this.request(`_STAN.discover.${this.#clusterId}`, ConnectRequest.encode(request), timeout);
    if (response === undefined) throw new Error(`no reply to the connect request of ${clientId}`);
    return ConnectResponse.decode(response);
  }

  /** The error text; empty when stored. */
  async publish(clientId: string, channel: string, text = "x", fields: Partial<PubMsg> = {}): Promise<string> {
    const message = { clientId, guid: crypto.randomUUID(), subject: channel, data: bytesOf(text), ...fields };
    const response = await this.request(`_STAN.pub.${this.#clusterId}.${channel}`, PubMsg.encode(message));
    if (response === undefined) return "no reply";
    return PubAck.decode(response).error;
  }

  async publishMany(clientId: string, channel: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.publish(clientId, channel, `${i}`);
  }

  /** A subscription, or the text of its refusal. */
  async subscribe(
    clientId: string,
    channel: string,
    fields: Partial<SubscriptionRequest> = {},
  ): Promise<RawSubscription | string> {
    const inbox = fields.inbox ?? this.inbox();
    const subscription = new RawSubscription(this, clientId, channel, inbox);
    this.#carrier.subscribe(inbox, (payload) => subscription.arrived(MsgProto.decode(payload)));
    const request = { clientId, subject: channel, inbox, maxInFlight: 1024, ackWaitInSecs: 30, ...fields };
    const response = await this.request(`_STAN.sub.${this.#clusterId}`, SubscriptionRequest.encode(request));
    if (response === undefined) return "no reply";
    const { error, ackInbox } = SubscriptionResponse.decode(response);
    subscription.ackInbox = ackInbox;
    return error === "" ? subscription : error;
  }

  /** As {@link subscribe} from the first message, where a refusal is not expected. */
  async sub(
    clientId: string,
    channel: string,
    fields: Partial<SubscriptionRequest> = {},
  ): Promise<RawSubscription> {
    const subscription = await this.subscribe(clientId, channel, { startPosition: StartPosition.first, ...fields });
    if (typeof subscription === "string") throw new Error(subscription);
    return subscription;
  }

  /** Sends an unsubscribe or a subscription close request, and returns its error text. */
  async leave(how: "unsub" | "subclose", request: Partial<UnsubscribeRequest>): Promise<string> {
    const response = await this.request(`_STAN.${how}.${this.#clusterId}`, UnsubscribeRequest.encode(request));
    return response === undefined ? "no reply" : SubscriptionResponse.decode(response).error;
  }

  async close(clientId: string): Promise<string> {
    const response = await this.request(`_STAN.close.${this.#clusterId}`, CloseRequest.encode({ clientId }));
    return response === undefined ? "no reply" : CloseResponse.decode(response).error;
  }
}

export class RawSubscription {
  readonly #arrivals: Arrivals<MsgProto>;
  ackInbox = "";

  constructor(
    readonly stan: RawStan,
    readonly clientId: string,
    readonly channel: string,
    readonly inbox: string,
  ) {
    this.#arrivals = new Arrivals(`messages of ${channel}`);
  }

  /** The messages received since the last take. */
  get messages(): readonly MsgProto[] {
    return this.#arrivals.all;
  }

  arrived(message: MsgProto): void {
    this.#arrivals.push(message);
  }

  ack(...sequences: number[]): void {
    for (const sequence of sequences) this.stan.send(this.ackInbox, Ack.encode({ subject: this.channel, sequence }));
  }

  unsubscribe(): Promise<string> {
    return this.stan.leave("unsub", { clientId: this.clientId, subject: this.channel, inbox: this.ackInbox });
  }

  close(): Promise<string> {
    return this.stan.leave("subclose", { clientId: this.clientId, subject: this.channel, inbox: this.ackInbox });
  }

  /** Waits until `count` messages have arrived since the last take. */
  atLeast(count: number): Promise<void> {
    return this.#arrivals.atLeast(count);
  }

  /** As {@link take}, after `count` messages and a pause in which unexpected ones would arrive. */
  async takeJust(count: number): Promise<string> {
    await this.atLeast(count);
    await this.stan.pause();
    return this.take();
  }

  /** As {@link take}, after `count` messages have arrived. */
  async takeAtLeast(count: number): Promise<string> {
    await this.atLeast(count);
    return this.take();
  }

  /** Returns the sequences received since the last call; redeliveries with their count, as `3#1`. */
  take(): string {
    return this.#arrivals.all.splice(0).map(({ sequence, redelivered, redeliveryCount }) =>
      redelivered ? `${sequence}#${redeliveryCount}` : `${sequence}`
    ).join(" ");
  }
}
