/** Messages without data by which JetStream clients hear how their requests stand. */
import type { MessageBus } from "../../ports/message_bus.ts";
import type { Consumer } from "../../streaming/mod.ts";

const NONE = new Uint8Array(0);

/** Sends a status line, e.g. `404 No Messages`, with these headers; `reply`: where it is answered. */
export function sendStatus(
  bus: MessageBus,
  inbox: Uint8Array,
  status: string,
  headers: Readonly<Record<string, number | string>> = {},
  reply = NONE,
): undefined {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const bytes = new TextEncoder().encode(`NATS/1.0 ${status}\r\n${lines.join("")}\r\n`);
  bus.publishAs!(inbox, inbox, reply, bytes, 0, bytes.length, bytes.length);
}

/** Replies as the NATS server does when nobody is subscribed to `subject`. */
export function sendNoResponders(bus: MessageBus, inbox: Uint8Array, subject: string | undefined): undefined {
  sendStatus(bus, inbox, "503", subject === undefined ? {} : { "Nats-Subject": subject });
}

/** What clients compare with what they have got. */
export function heartbeatOf({ delivered, group }: Consumer): Readonly<Record<string, number>> {
  return { "Nats-Last-Consumer": delivered, "Nats-Last-Stream": group.lastSent };
}
