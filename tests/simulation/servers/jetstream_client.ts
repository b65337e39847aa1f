/** A JetStream client on the in-memory net. It retries every request until it gets a reply. */
import type { Inbound } from "../../../src/ports/message_bus.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import type { MemoryBus, MemoryNet } from "../../support/virtual/memory_bus.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";

const TIMEOUT: Millis = 500;
const RETRY: Millis = 50;
const NANOS = 1_000_000;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface Taken {
  readonly sequence: Sequence;
  readonly text: string;
  readonly ackSubject: string;
}

export interface Pull {
  readonly stream: string;
  readonly consumer: string;
  readonly batch: number;
  readonly expires: Millis;
}

export class JetStreamClient {
  readonly #bus: MemoryBus;
  readonly #clock: VirtualClock;
  #asked = 0;

  constructor(readonly name: string, net: MemoryNet, clock: VirtualClock) {
    this.#bus = net.connect(name);
    this.#clock = clock;
  }

  /** Repeats an API request until it gets a reply. Rejects with the server's refusal. */
  async api(what: string, request: object): Promise<void> {
    const { error } = JSON.parse(await this.#insist(`$JS.API.${what}`, JSON.stringify(request)));
    if (error !== undefined) throw new Error(`${what}: ${error.description}`);
  }

  /** Publishes under an id, with more `lines` of headers, until it is acknowledged. Returns the sequence. */
  async publish(subject: string, id: string, text: string, lines: readonly string[] = []): Promise<Sequence> {
    const headers = ["NATS/1.0", `Nats-Msg-Id: ${id}`, ...lines, "", ""].join("\r\n");
    const { seq, error } = JSON.parse(await this.#insist(subject, text, headers));
    if (error !== undefined) throw new Error(`${id}: ${error.description}`);
    return seq;
  }

  /** Acknowledges until that is confirmed. */
  async ack({ ackSubject }: Taken): Promise<void> {
    await this.#insist(ackSubject, "+ACK");
  }

  /** Asks for messages once. Resolves when no more will come. */
  pull({ stream, consumer, batch, expires }: Pull, received: (message: Taken) => void): Promise<void> {
    const inbox = this.#newInbox();
    return new Promise((resolve) => {
      let left = batch;
      const end = () => {
        cancel();
        subscription.unsubscribe();
        resolve();
      };
      const subscription = this.#bus.subscribe(inbox, (message) => {
        const taken = takenOf(message);
        if (taken === undefined) return end();
        received(taken);
        if (--left === 0) end();
      });
      const cancel = this.#clock.wakeAt(this.#clock.now() + expires + TIMEOUT, end);
      const request = JSON.stringify({ batch, expires: expires * NANOS });
      this.#send(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, inbox, request);
    });
  }

  /** Subscribes to a push consumer's deliver subject. */
  listen(subject: string, received: (message: Taken) => void): void {
    this.#bus.subscribe(subject, (message) => {
      const taken = takenOf(message);
      if (taken !== undefined) received(taken);
    });
  }

  pause(time: Millis): Promise<void> {
    return new Promise((resolve) => void this.#clock.wakeAt(this.#clock.now() + time, resolve));
  }

  async #insist(subject: string, text: string, headers = ""): Promise<string> {
    for (;;) {
      const response = await this.#ask(subject, text, headers);
      if (response !== undefined) return response;
      await this.pause(RETRY);
    }
  }

  /** Returns `undefined` after a timeout, or if there are no responders. */
  #ask(subject: string, text: string, headers = ""): Promise<string | undefined> {
    const inbox = this.#newInbox();
    return new Promise((resolve) => {
      const settle = (response: string | undefined) => {
        cancel();
        subscription.unsubscribe();
        resolve(response);
      };
      const subscription = this.#bus.subscribe(inbox, (message) => {
        const isStatus = message.noResponders || message.payloadStart > message.headersStart;
        settle(isStatus ? undefined : textOf(message));
      });
      const cancel = this.#clock.wakeAt(this.#clock.now() + TIMEOUT, () => settle(undefined));
      this.#send(subject, inbox, text, headers);
    });
  }

  #newInbox(): string {
    return `_INBOX.${this.name}.${++this.#asked}`;
  }

  #send(subject: string, reply: string, text: string, headers = ""): void {
    const to = encoder.encode(subject);
    const payload = encoder.encode(headers + text);
    this.#bus.publishAs(to, to, encoder.encode(reply), payload, 0, headers.length, payload.length);
  }
}

/** Returns `undefined` for a status message. */
function takenOf(message: Inbound): Taken | undefined {
  const ackSubject = decoder.decode(message.buffer.subarray(message.replyStart, message.replyEnd));
  if (ackSubject === "") return undefined;
  return { sequence: Number(ackSubject.split(".").at(-4)), text: textOf(message), ackSubject };
}

function textOf({ buffer, payloadStart, payloadEnd }: Inbound): string {
  return decoder.decode(buffer.subarray(payloadStart, payloadEnd));
}
