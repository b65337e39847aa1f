/**
 * A STAN client on the in-memory net. It uses this project's encodings but none of its logic. It can close or vanish,
 * and reconnect with the same id.
 */
import type { Inbound, MessageBus } from "../../../src/ports/message_bus.ts";
import {
  Ack,
  CloseRequest,
  ConnectRequest,
  ConnectResponse,
  MsgProto,
  Ping,
  PingResponse,
  PubAck,
  PubMsg,
  SubscriptionRequest,
  SubscriptionResponse,
  UnsubscribeRequest,
} from "../../../src/protocol/messages/client_messages.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import type { MemoryBus } from "../../support/virtual/memory_bus.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { CLUSTER } from "./simulated_node.ts";

const EMPTY = new Uint8Array(0);
const RETRY: Millis = 60;
const REQUEST: Millis = 600;
const ENDED = new Set(["", "stan: invalid subscription", "stan: unknown clientID", "stan: unknown channel"]);
const UNKNOWN_CLIENT = "stan: unknown clientID";
const ALREADY_REGISTERED = "stan: clientID already registered";
const text = new TextEncoder();
const decoder = new TextDecoder();

/** The outcome of one publish. After a timeout it is unknown whether the message was stored. */
export type PublishResult = "acked" | "refused" | "timeout";

export interface Subscribing {
  readonly channel: string;
  readonly durable: string;
  readonly queue: string;
  readonly maxInFlight: number;
  readonly ackWaitInSecs: number;
  /** As in the protocol: 0 new only, 1 last received, 4 first. */
  readonly startPosition: number;
}

export interface HeldSubscription extends Subscribing {
  readonly inbox: string;
  readonly ackInbox: string;
}

/** Returns whether to ack a message, and after what delay. */
export type Receiver = (sequence: Sequence, payload: string, redelivered: boolean) => Millis | undefined;

/** The client closed or vanished while one of its requests was in flight. */
export class Gone extends Error {
  override readonly name = "Gone";
}

/** The servers have evicted this client. */
export class Forgotten extends Error {
  override readonly name = "Forgotten";
}

/** What a client needs of its connection. */
export interface ClientBus extends Pick<MessageBus, "subscribe" | "publish" | "close"> {
  publishRequest(subject: Uint8Array, reply: Uint8Array, payload: Uint8Array): boolean;
  request(subject: string, payload: Uint8Array, timeout: number): ReturnType<MessageBus["request"]>;
}

/** Where clients connect. */
export interface ClientNet<Bus extends ClientBus> {
  connect(clientId: string): Bus;
}

export class SimulatedClient<Bus extends ClientBus = MemoryBus> {
  readonly #net: ClientNet<Bus>;
  readonly #clock: VirtualClock;
  readonly #told: (text: string) => void;
  #bus: Bus;
  /** Counts connections under this id. */
  #life = 0;
  #count = 0;
  #inbox = "";
  readonly #waiting = new Map<string, (result: PublishResult) => void>();
  /** Whether the client ignores heartbeats, while it continues with everything else. */
  deaf = false;
  requestTimeout: Millis = REQUEST;
  /** The time of the last connect. */
  connectedAt: Millis = 0;

  constructor(readonly id: string, net: ClientNet<Bus>, clock: VirtualClock, told: (text: string) => void) {
    this.#told = told;
    this.#net = net;
    this.#clock = clock;
    this.#bus = net.connect(id);
  }

  get bus(): Bus {
    return this.#bus;
  }

  /** Opens a new connection, retrying until it succeeds. Rejects with Gone. */
  async connect(): Promise<void> {
    const life = ++this.#life;
    this.#bus = this.#net.connect(this.id);
    this.#inbox = `_INBOX.c.${this.id}.${life}`;
    this.#bus.subscribe(`${this.#inbox}.hb`, (message) => this.#reply(message));
    this.#bus.subscribe(`${this.#inbox}.acks`, (message) => this.#acknowledged(message));
    const request = ConnectRequest.encode({
      clientId: this.id,
      heartbeatInbox: `${this.#inbox}.hb`,
      protocol: 1,
      connId: this.#connId,
      pingInterval: 5,
      pingMaxOut: 3,
    });
    for (;;) {
      const reply = await this.#request(life, `_STAN.discover.${CLUSTER}`, request);
      // An earlier attempt of this connection may have been registered although its reply was lost.
      const error = reply === undefined ? "none" : ConnectResponse.decode(reply).error;
      if (error === "" || (error === ALREADY_REGISTERED && await this.#isRegistered(life))) {
        this.connectedAt = this.#clock.now();
        return;
      }
      this.#told(`${this.#inbox}: ${error}`);
      await this.#pause(life);
    }
  }

  /** Returns whether the servers know this connection. */
  async #isRegistered(life: number): Promise<boolean> {
    const reply = await this.#request(life, `_STAN.discover.${CLUSTER}.pings`, Ping.encode({ connId: this.#connId }));
    return reply !== undefined && (reply.length === 0 || PingResponse.decode(reply).error === "");
  }

  /** Returns whether the servers report this connection as unknown. Rejects with Gone. */
  async isForgotten(): Promise<boolean> {
    const payload = Ping.encode({ connId: this.#connId });
    const reply = await this.#request(this.#life, `_STAN.discover.${CLUSTER}.pings`, payload);
    return reply !== undefined && reply.length > 0 && PingResponse.decode(reply).error !== "";
  }

  /** Sends one close request. */
  async close(): Promise<void> {
    await this.#request(this.#life, `_STAN.close.${CLUSTER}`, CloseRequest.encode({ clientId: this.id }));
    this.vanish();
  }

  /** Disconnects without a close request. */
  vanish(): void {
    this.#life++;
    void this.#bus.close();
    for (const settle of [...this.#waiting.values()]) settle("timeout");
  }

  newGuid(): string {
    return `${this.id}-${++this.#count}`;
  }

  /** Publishes once and waits for the acknowledgement. */
  publish(channel: string, payload: string, guid: string, timeoutMs: Millis): Promise<PublishResult> {
    const data = text.encode(payload);
    const message = PubMsg.encode({ clientId: this.id, guid, subject: channel, data, connId: this.#connId });
    return new Promise((resolve) => {
      const cancel = this.#clock.wakeAt(this.#clock.now() + timeoutMs, () => {
        this.#waiting.delete(guid);
        resolve("timeout");
      });
      this.#waiting.set(guid, (result) => {
        cancel();
        this.#waiting.delete(guid);
        resolve(result);
      });
      const subject = text.encode(`_STAN.pub.${CLUSTER}.${channel}`);
      this.#bus.publishRequest(subject, text.encode(`${this.#inbox}.acks`), message);
    });
  }

  /**
   * Subscribes, retrying until it succeeds. Rejects with Gone, or with Forgotten if the servers do not know this client
   * or their state of it may be stale (`isOutdated`).
   */
  async subscribe(wanted: Subscribing, received: Receiver, isOutdated = () => false): Promise<HeldSubscription> {
    const life = this.#life;
    const unwanted: string[] = [];
    for (;;) {
      const inbox = `${this.#inbox}.s.${++this.#count}`;
      const held = { ...wanted, inbox, ackInbox: "" };
      const listening = this.#bus.subscribe(inbox, (message) => this.#received(life, held, message, received));
      const request = SubscriptionRequest.encode({
        clientId: this.id,
        subject: wanted.channel,
        queueGroup: wanted.queue,
        inbox,
        maxInFlight: wanted.maxInFlight,
        ackWaitInSecs: wanted.ackWaitInSecs,
        durableName: wanted.durable,
        startPosition: wanted.startPosition,
      });
      const reply = await this.#request(life, `_STAN.sub.${CLUSTER}`, request);
      const response = reply === undefined ? undefined : SubscriptionResponse.decode(reply);
      if (response?.error === "") {
        held.ackInbox = response.ackInbox;
        return held;
      }
      this.#told(`${inbox}: ${response?.error ?? "no reply"}`);
      if (response?.error === UNKNOWN_CLIENT || isOutdated()) throw new Forgotten();
      listening.unsubscribe();
      // Like the Go client, abandon this subscription whatever the outcome of the request was.
      unwanted.push(inbox);
      // A request that seemed lost may have succeeded since.
      for (const each of response === undefined ? [inbox] : unwanted) {
        await this.#end(life, "subclose", wanted.channel, each);
      }
      await this.#pause(life);
    }
  }

  /** `unsub` deletes a durable, and `subclose` keeps it. Retries until it succeeds. Rejects with Gone. */
  async end(how: "unsub" | "subclose", held: HeldSubscription): Promise<void> {
    const life = this.#life;
    while (!await this.#end(life, how, held.channel, held.ackInbox)) await this.#pause(life);
  }

  async #end(life: number, how: string, subject: string, inbox: string): Promise<boolean> {
    const request = UnsubscribeRequest.encode({ clientId: this.id, subject, inbox });
    const reply = await this.#request(life, `_STAN.${how}.${CLUSTER}`, request);
    // An unknown subscription counts as success.
    return reply !== undefined && ENDED.has(SubscriptionResponse.decode(reply).error);
  }

  get #connId(): Uint8Array {
    return text.encode(`${this.id}/${this.#life}`);
  }

  async #request(life: number, subject: string, payload: Uint8Array): Promise<Uint8Array | undefined> {
    const reply = await this.#bus.request(subject, payload, this.requestTimeout);
    if (this.#life !== life) throw new Gone();
    return reply.kind === "reply" ? reply.payload : undefined;
  }

  #received(life: number, held: { channel: string; ackInbox: string }, message: Inbound, received: Receiver): void {
    const { sequence, data, redelivered } = MsgProto.decode(message.buffer, message.payloadStart, message.payloadEnd);
    const delay = received(sequence, decoder.decode(data), redelivered);
    if (delay === undefined) return;
    const ack = () => {
      if (this.#life !== life || held.ackInbox === "") return;
      this.#bus.publish(text.encode(held.ackInbox), Ack.encode({ subject: held.channel, sequence }));
    };
    if (delay === 0) ack();
    else this.#clock.wakeAt(this.#clock.now() + delay, ack);
  }

  #reply(message: Inbound): void {
    if (this.deaf || message.replyEnd === message.replyStart) return;
    this.#bus.publish(message.buffer.slice(message.replyStart, message.replyEnd), EMPTY);
  }

  #acknowledged(message: Inbound): void {
    if (message.noResponders) return;
    const { guid, error } = PubAck.decode(message.buffer, message.payloadStart, message.payloadEnd);
    // The outcome is unknown, as after this client's own timeout.
    if (error === "stan: publish ack timeout") return;
    if (error !== "") this.#told(`${guid} refused: ${error}`);
    this.#waiting.get(guid)?.(error === "" ? "acked" : "refused");
  }

  async #pause(life: number): Promise<void> {
    await new Promise<void>((resolve) => void this.#clock.wakeAt(this.#clock.now() + RETRY, resolve));
    if (this.#life !== life) throw new Gone();
  }
}
