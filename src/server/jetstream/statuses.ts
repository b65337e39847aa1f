/** Status messages: header-only messages that tell JetStream clients the state of their requests. */
import type { MessageBus } from "../../ports/message_bus.ts";
import { type Consumer, hasDeliveries } from "../../streaming/mod.ts";
import type { Provenance } from "../../protocol/provenance.ts";

const NONE = new Uint8Array(0);

/** Sends a status line, e.g. `404 No Messages`, with these headers and the reply subject `reply`. */
export function sendStatus(
  bus: MessageBus,
  inbox: Uint8Array,
  status: string,
  headers: Readonly<Record<string, number | string>> = {},
  reply: Uint8Array = NONE,
  provenance?: Provenance,
): undefined {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const bytes = new TextEncoder().encode(`NATS/1.0 ${status}\r\n${lines.join("")}\r\n`);
  bus.publishAs!(inbox, inbox, reply, bytes, 0, bytes.length, bytes.length, provenance);
}

/** Replies as the NATS server does when nobody is subscribed to `subject`. */
export function sendNoResponders(bus: MessageBus, inbox: Uint8Array, subject: string | undefined): undefined {
  sendStatus(bus, inbox, "503", subject === undefined ? {} : { "Nats-Subject": subject });
}

/**
 * Returns the headers of an idle heartbeat, by which clients detect missed deliveries. A mirror or source without acks
 * also learns that its filter matches nothing up to the stream's end, as on nats-server.
 */
export function heartbeatOf(consumer: Consumer): Readonly<Record<string, number>> {
  const { config, delivered, group, sub: { channel } } = consumer;
  const isAtEnd = config.direct === true && config.ack_policy === "none" && channel.stream.contents.knowsSequences &&
    !hasDeliveries(consumer);
  const reached = isAtEnd ? Math.max(group.lastSent, channel.last) : group.lastSent;
  return { "Nats-Last-Consumer": delivered, "Nats-Last-Stream": reached };
}
