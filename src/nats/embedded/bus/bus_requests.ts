/**
 * The pending requests of a bus. One wildcard subscription receives all replies; the last token identifies the request.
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

  /** `inbox` begins the reply subjects, and is unique. */
  constructor(bus: RequestingBus, clock: Clock, inbox: string) {
    this.#bus = bus;
    this.#clock = clock;
    this.#inbox = `${inbox}.`;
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
  ): Promise<BusReply> {
    if (!this.#bus.connected) return Promise.resolve({ kind: "disconnected" });
    this.#subscription ??= this.#bus.subscribe(`${this.#inbox}*`, (message) => this.#replied(message));
    const token = (++this.#lastToken).toString(36);
    return new Promise((resolve) => {
      const cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => settle({ kind: "timeout" }));
      const settle = (response: BusReply) => {
        this.#waiting.delete(token);
        cancel();
        if (further !== undefined && response.kind === "reply") this.#listen(token, further);
        resolve(response);
      };
      this.#waiting.set(token, settle);
      const reply = encoder.encode(this.#inbox + token);
      if (!this.#bus.sendRequest(encoder.encode(subject), reply, payload, provenance, headers)) {
        settle({ kind: "no responders" });
      }
    });
  }

  /** Ends all pending requests, because the bus has closed. */
  abandon(): void {
    for (const settle of [...this.#waiting.values()]) settle({ kind: "disconnected" });
  }

  #listen(token: string, further: FurtherReplies): void {
    const cancel = this.#clock.wakeAt(this.#clock.now() + further.duration, () => this.#waiting.delete(token));
    this.#waiting.set(token, (response) => {
      if (response.kind === "reply") return further.receive(response.payload);
      if (response.kind !== "disconnected") return;
      this.#waiting.delete(token);
      cancel();
    });
  }

  #replied(message: Inbound): void {
    const from = message.subjectStart + this.#inboxSize;
    let token = "";
    for (let i = from; i < message.subjectEnd; i++) token += String.fromCharCode(message.buffer[i]!);
    const settle = this.#waiting.get(token);
    if (settle === undefined) return;
    if (message.noResponders) return settle({ kind: "no responders" });
    const { buffer, headersStart, payloadStart, payloadEnd } = message;
    const headers = headersStart < payloadStart && { headers: decodeText(buffer, headersStart, payloadStart) };
    settle({ kind: "reply", payload: buffer.slice(payloadStart, payloadEnd), ...headers });
  }
}
