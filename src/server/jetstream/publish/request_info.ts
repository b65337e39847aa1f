/** A service import describes the requester in a header. A stream does not store it: it is not the publisher's data. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { joined } from "../../../protocol/bytes/bytes.ts";
import { editHeaders } from "../../../protocol/jetstream/mod.ts";
import { copyOf } from "../../publish/mod.ts";

const NAME = "Nats-Request-Info:";
export const REQUEST_INFO: Uint8Array = new TextEncoder().encode(NAME);

export function withoutRequestInfo(message: Inbound): Inbound {
  const { buffer, headersStart, payloadStart, payloadEnd } = message;
  const headers = editHeaders(buffer.subarray(headersStart, payloadStart), [NAME]);
  const head = copyOf({ ...message, payloadStart: headersStart, payloadEnd: headersStart });
  const edited = joined([head.buffer, headers, buffer.subarray(payloadStart, payloadEnd)]);
  const start = head.buffer.length;
  return {
    ...head,
    buffer: edited,
    headersStart: start,
    payloadStart: start + headers.length,
    payloadEnd: edited.length,
  };
}
