/** Sends a stored message with further header lines, for direct gets and republishing. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { copyBytes } from "../../../protocol/bytes.ts";
import { encodeText } from "../../../protocol/text.ts";

const NONE = new Uint8Array(0);
const EMPTY_HEADERS = new TextEncoder().encode("NATS/1.0\r\n\r\n");
const CRLF_LENGTH = 2;
/** Holds the messages that fit. The bus copies a payload before it returns, and calls no handler of this server. */
const scratch = new Uint8Array(8 * 1024);

/** `headers` is the message's own header block, which may be empty. Each of `lines` ends in CRLF. */
export function sendWithAddedHeaders(
  bus: Pick<MessageBus, "publishAs">,
  to: Uint8Array,
  headers: Uint8Array,
  lines: string,
  data: Uint8Array,
): void {
  const own = headers.length === 0 ? EMPTY_HEADERS : headers;
  // UTF-8 needs at most three bytes per UTF-16 unit.
  const needed = own.length + 3 * lines.length + data.length;
  const payload = needed <= scratch.length ? scratch : new Uint8Array(needed);
  const dataStart = encodeText(`${lines}\r\n`, payload, copyBytes(own, 0, own.length - CRLF_LENGTH, payload, 0));
  bus.publishAs!(to, to, NONE, payload, 0, dataStart, copyBytes(data, 0, data.length, payload, dataStart));
}
