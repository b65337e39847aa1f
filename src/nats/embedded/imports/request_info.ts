/** The header that describes the requester to a service in another account. */
import { parseClientJson } from "../../../protocol/client_json.ts";
import { isObject } from "../../../protocol/unchecked_fields.ts";
import { latin1Bytes, readable, textOf, utf8 } from "../../wire/frames.ts";
import type { Message } from "../message.ts";

const NAME = "Nats-Request-Info";
/** A header of this name from a client is not trusted, and is removed. */
const EARLIER = new RegExp(`^${NAME}:.*\r\n`, "gim");

const HEADER = new RegExp(`^${NAME}: (.*)\r\n`, "im");

/** Returns the requester that the sending server has put into the header, if any. */
export function requestInfoIn({ payload, payloadStart, headerSize }: Message): object | undefined {
  const line = headerSize === 0
    ? undefined
    : HEADER.exec(readable(textOf(payload, payloadStart, payloadStart + headerSize)));
  try {
    const info = line && parseClientJson(line[1]!);
    return isObject(info) ? info : undefined;
  } catch {
    return undefined;
  }
}

/** Adds the header. The message must not be shared. */
export function addRequestInfo(message: Message, requester: object): void {
  const { buffer, payload, payloadStart, payloadEnd, headerSize } = message;
  const before = headerSize === 0
    ? "NATS/1.0\r\n"
    : textOf(payload, payloadStart, payloadStart + headerSize - 2).replace(EARLIER, "");
  const header = latin1Bytes(`${before}${NAME}: ${utf8(JSON.stringify(requester))}\r\n\r\n`);
  const body = payload.subarray(payloadStart + headerSize, payloadEnd);
  const size = header.length + body.length;
  const sizes = latin1Bytes(`${header.length}${size}`);
  message.buffer = new Uint8Array(buffer.length + sizes.length);
  message.buffer.set(buffer);
  message.buffer.set(sizes, buffer.length);
  message.headerSizeStart = buffer.length;
  message.headerSizeEnd = message.sizeStart = buffer.length + String(header.length).length;
  message.sizeEnd = message.buffer.length;
  message.headerSize = header.length;
  message.payload = new Uint8Array(size);
  message.payload.set(header);
  message.payload.set(body, header.length);
  message.payloadStart = 0;
  message.payloadEnd = size;
}
