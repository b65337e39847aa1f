/**
 * The pending requests of a bus. One wildcard subscription receives the replies, and the last token identifies the request.
 * A request with a reply prefix has a subscription of its own, because the prefix may be permitted with one token only.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { BusReply, BusSubscription, FurtherReplies, Inbound, MessageBus } from "../../../ports/message_bus.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Provenance } from "../../../protocol/provenance.ts";

const encoder = new TextEncoder();

interface RequestingBus extends Pick<MessageBus, "connected" | "subscribe"> {
  sendRequest(
    subject: Uint8Array,
    reply: Uint8Array,
    payload: Uint8Array,
    provenance?: Provenance,
    headers?: string,
  ): boolean;
}

export class BusRequests {
  readonly #bus: RequestingBus;
  readonly #clock: Clock;
  readonly #inbox: string;
  readonly #inboxSize: number;
  readonly #waiting = new Map<string, (response: BusReply) => void>();
  #subscription: BusSubscription | undefined;
  #lastToken = 0;
  /** The subscriptions of the requests with a reply prefix, by token. */
  readonly #own = new Map<string, BusSubscription>();
  readonly #id: string;

  /** `inboxes` begins the reply subjects, and `id` is unique. */
  constructor(bus: RequestingBus, clock: Clock, inboxes: string, id: string) {
    this.#bus = bus;
    this.#clock = clock;
    this.#id = id;
    this.#inbox = `${inboxes}${id}.`;
    this.#inboxSize = encoder.encode(this.#inbox).length;
  }

  /** As {@link MessageBus.request}. */
  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance?: Provenance,
    headers?: string,
    replyPrefix?: string,
  ): Promise<BusReply> {
    if (!this.#bus.connected) return Promise.resolve({ kind: "disconnected" });
    const token = (++this.#lastToken).toString(36);
    const reply = encoder.encode(this.#subscribe(token, replyPrefix));
    return new Promise((resolve) => {
      const cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => settle({ kind: "timeout" }));
      const settle = (response: BusReply) => {
        cancel();
        if (further !== undefined && response.kind === "reply") this.#listen(token, further);
        else this.#end(token);
        resolve(response);
      };
      this.#waiting.set(token, settle);
      if (!this.#bus.sendRequest(encoder.encode(subject), reply, payload, provenance, headers)) {
        settle({ kind: "no responders" });
      }
    });
  }

  /** Ends all pending requests, because the bus has closed. */
  abandon(): void {
    for (const settle of [...this.#waiting.values()]) settle({ kind: "disconnected" });
  }

  /** Returns the reply subject. */
  #subscribe(token: string, prefix: string | undefined): string {
    if (prefix === undefined) {
      this.#subscription ??= this.#bus.subscribe(`${this.#inbox}*`, (each) => this.#replied(this.#tokenOf(each), each));
      return this.#inbox + token;
    }
    const subject = `${prefix}.${this.#id}${token}`;
    this.#own.set(token, this.#bus.subscribe(subject, (message) => this.#replied(token, message)));
    return subject;
  }

  #end(token: string): void {
    this.#waiting.delete(token);
    this.#own.get(token)?.unsubscribe();
    this.#own.delete(token);
  }

  #listen(token: string, further: FurtherReplies): void {
    const cancel = this.#clock.wakeAt(this.#clock.now() + further.duration, () => this.#end(token));
    this.#waiting.set(token, (response) => {
      if (response.kind === "reply") return further.receive(response.payload);
      if (response.kind !== "disconnected") return;
      this.#end(token);
      cancel();
    });
  }

  #tokenOf(message: Inbound): string {
    const from = message.subjectStart + this.#inboxSize;
    let token = "";
    for (let i = from; i < message.subjectEnd; i++) token += String.fromCharCode(message.buffer[i]!);
    return token;
  }

  #replied(token: string, message: Inbound): void {
    const settle = this.#waiting.get(token);
    if (settle === undefined) return;
    if (message.noResponders) return settle({ kind: "no responders" });
    const { buffer, headersStart, payloadStart, payloadEnd } = message;
    const headers = headersStart < payloadStart && { headers: decodeText(buffer, headersStart, payloadStart) };
    settle({ kind: "reply", payload: buffer.slice(payloadStart, payloadEnd), ...headers });
  }
}
