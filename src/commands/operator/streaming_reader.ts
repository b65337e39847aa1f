/** Reads a channel as an ordinary STAN subscriber, and acknowledges each message after it is handled. */
import type { System } from "../../compose/mod.ts";
import type { Options } from "../../config/mod.ts";
import type { Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound } from "../../ports/message_bus.ts";
import {
  Ack,
  MsgWithHeaders,
  type StartPosition,
  SubscriptionRequest,
  SubscriptionResponse,
} from "../../protocol/messages/client_messages.ts";
import type { Millis, Nanos, Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { NO_REPLY } from "./admin_client.ts";
import { StreamingSession } from "./streaming_session.ts";

const SUBSCRIBE_TIMEOUT: Millis = 30_000;
/** The server redelivers a message that is unacknowledged for this long. */
const ACK_WAIT_SECONDS = 30;
/** The maximum number of messages in flight. */
const IN_FLIGHT = 1024;

/** The channel to read and the start position. */
export interface Reading {
  readonly channel: string;
  /** Empty: the subscription is not durable. */
  readonly durableName: string;
  readonly queueGroup: string;
  readonly startPosition: (typeof StartPosition)[keyof typeof StartPosition];
  readonly startSequence?: Sequence;
  /** The age of the first message to deliver. */
  readonly startTimeDelta?: Nanos;
  /** The maximum number of messages to read. */
  readonly most: number;
}

export class StreamingReader {
  readonly #session: StreamingSession;
  readonly #clock: Clock;
  readonly #waiting: MsgWithHeaders[] = [];
  #listening: BusSubscription | undefined;
  #ackInbox = new Uint8Array(0);
  #wake = () => {};
  #hasEnough = false;

  /** Rejects with CommandFailed, also if the client ID is in use. */
  static async connect(options: Options, system: System, clientId: string): Promise<StreamingReader> {
    return new StreamingReader(await StreamingSession.connect(options, system, clientId), system.clock);
  }

  private constructor(session: StreamingSession, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
    session.bus.onConnection(() => this.#wake());
  }

  /** Rejects with CommandFailed if the server refuses. */
  async subscribe({ channel, most, ...reading }: Reading): Promise<void> {
    const { bus, clientId, nuid, requests, subjects } = this.#session;
    const inbox = `_INBOX.${nuid.next()}`;
    this.#listening = bus.subscribe(inbox, (message) => this.#hear(message));
    const request = SubscriptionRequest.encode({
      ...reading,
      clientId,
      subject: channel,
      inbox,
      maxInFlight: Math.min(most, IN_FLIGHT),
      ackWaitInSecs: ACK_WAIT_SECONDS,
    });
    const response = await requests.send(subjects.subRequests, request, SUBSCRIBE_TIMEOUT);
    if (response.kind !== "reply") throw new CommandFailed("no streaming server replies", false, NO_REPLY);
    const { error, ackInbox } = SubscriptionResponse.decode(response.payload);
    if (error !== "") throw new CommandFailed(error);
    this.#ackInbox = new TextEncoder().encode(ackInbox);
  }

  #hear({ buffer, payloadStart, payloadEnd }: Inbound): void {
    this.#waiting.push(MsgWithHeaders.decode(buffer.slice(payloadStart, payloadEnd)));
    this.#wake();
  }

  /** Returns the next message, or `undefined` after `timeout`. Rejects with CommandFailed if the connection is lost. */
  async next(timeout: Millis): Promise<MsgWithHeaders | undefined> {
    const end = this.#clock.now() + timeout;
    while (this.#waiting.length === 0 || this.#hasEnough) {
      if (this.#hasEnough) return undefined;
      if (!this.#session.bus.connected) throw new CommandFailed("the connection to NATS is lost", false, NO_REPLY);
      if (this.#clock.now() >= end) return undefined;
      await this.#news(end);
    }
    return this.#waiting.shift();
  }

  /** Resolves on a message, on a change of state, or at `end`. */
  async #news(end: Millis): Promise<void> {
    let cancel = () => {};
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      if (end < Infinity) cancel = this.#clock.wakeAt(end, resolve);
    });
    cancel();
  }

  /** Makes {@link next} return `undefined`. */
  stop(): void {
    this.#hasEnough = true;
    this.#wake();
  }

  acknowledge({ subject, sequence }: MsgWithHeaders): void {
    this.#session.bus.publish(this.#ackInbox, Ack.encode({ subject, sequence }));
  }

  /** A durable keeps its position. */
  async close(): Promise<void> {
    this.#listening?.unsubscribe();
    await this.#session.close();
  }
}
