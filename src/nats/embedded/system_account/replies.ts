/** Sends the replies to a request in the system account. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { textOf } from "../../wire/frames.ts";
import type { InProcessBus } from "../bus/in_process_bus.ts";
import { REPLY } from "../../../protocol/provenance.ts";

/** One message: JSON, which is encoded already if it is long. */
export type Reply = string | Uint8Array;

const NONE = new Uint8Array(0);
const ACCEPTED = /\r\nAccept-Encoding: *([^\r\n]+)/;
const encoder = new TextEncoder();

/** Returns the function that replies, which may be called after the request's buffer has been reused. */
export function replierOf(bus: InProcessBus, request: Inbound): (replies: Reply | readonly Reply[]) => void {
  const to = request.buffer.slice(request.replyStart, request.replyEnd);
  const accepted = ACCEPTED.exec(textOf(request.buffer, request.headersStart, request.payloadStart))?.[1];
  return (replies) => {
    if (to.length === 0) return;
    if (accepted !== undefined && !Array.isArray(replies)) {
      return void sendCompressed(bus, to, bytesOf(replies as Reply), accepted);
    }
    for (const bytes of [replies].flat().map(bytesOf)) {
      // A page may exceed `max_payload`. nats-server sends such replies too.
      if (bytes.length <= bus.maxPayload) bus.publish(to, bytes, 0, bytes.length, REPLY);
      else bus.publishAs(to, to, NONE, bytes, 0, 0, bytes.length, REPLY);
    }
  };
}

function bytesOf(reply: Reply): Uint8Array {
  return typeof reply === "string" ? encoder.encode(reply) : reply;
}

async function sendCompressed(bus: InProcessBus, to: Uint8Array, reply: Uint8Array, accepted: string): Promise<void> {
  const { encoded } = await import("../messages/content_encoding.ts");
  const [encoding, body] = encoded(reply, accepted);
  const headers = encoder.encode(`NATS/1.0\r\nContent-Encoding: ${encoding}\r\n\r\n`);
  const message = new Uint8Array(headers.length + body.length);
  message.set(headers);
  message.set(body, headers.length);
  bus.publishAs(to, to, NONE, message, 0, headers.length, message.length, REPLY);
}
