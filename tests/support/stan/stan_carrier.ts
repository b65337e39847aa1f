/** The transport and the clock of raw STAN clients, either real or simulated. */
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { MessageBus } from "../../../src/ports/message_bus.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { TEST_TIMEOUT } from "../deadline.ts";
import type { VirtualClock } from "../virtual/virtual_clock.ts";

export interface StanCarrier {
  /** Returns the raw reply, or `undefined` on timeout. */
  request(subject: string, payload: Uint8Array, timeout?: Millis): Promise<Uint8Array | undefined>;
  publish(subject: string, payload: Uint8Array, reply?: string): void;
  /** The handler owns the payload. */
  subscribe(subject: string, handler: (payload: Uint8Array, reply: string) => void): void;
  pause(time: Millis): Promise<void>;
  /** Milliseconds since 1970. */
  now(): Millis;
  close(): Promise<void>;
}

/** Uses the official NATS client. */
export function libraryCarrier(nats: NatsConnection): StanCarrier {
  return {
    async request(subject, payload, timeout = TEST_TIMEOUT) {
      try {
        return Uint8Array.from((await nats.request(subject, payload, { timeout })).data);
      } catch {
        return undefined;
      }
    },
    publish: (subject, payload, reply) => nats.publish(subject, payload, reply === undefined ? {} : { reply }),
    subscribe(subject, handler) {
      nats.subscribe(subject, {
        callback: (_error, message) => handler(Uint8Array.from(message.data), message.reply ?? ""),
      });
    },
    pause: (time) => new Promise((resolve) => setTimeout(resolve, time)),
    now: () => Date.now(),
    close: () => nats.close(),
  };
}

export async function carrierTo(url: string): Promise<StanCarrier> {
  return libraryCarrier(await connect({ servers: url, reconnect: false }));
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Uses an in-memory bus. */
export function virtualCarrier(bus: MessageBus, clock: VirtualClock): StanCarrier {
  return {
    async request(subject, payload, timeout = TEST_TIMEOUT) {
      const response = await bus.request(subject, payload, timeout);
      return response.kind === "reply" ? response.payload : undefined;
    },
    publish(subject, payload, reply) {
      if (reply === undefined) bus.publish(encoder.encode(subject), payload);
      else bus.publishRequest(encoder.encode(subject), encoder.encode(reply), payload);
    },
    subscribe(subject, handler) {
      bus.subscribe(subject, ({ buffer, payloadStart, payloadEnd, replyStart, replyEnd }) => {
        handler(buffer.slice(payloadStart, payloadEnd), decoder.decode(buffer.slice(replyStart, replyEnd)));
      });
    },
    pause: (time) => new Promise((resolve) => clock.wakeAt(clock.now() + time, resolve)),
    now: () => Number(clock.wall() / 1_000_000n),
    close: () => bus.close(),
  };
}
