/** Sends a stored message with further header lines, for direct gets and republishing. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { encodeText } from "../../../protocol/bytes/text.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { Provenance } from "../../../protocol/provenance.ts";

const NONE = new Uint8Array(0);
const EMPTY_HEADERS = new TextEncoder().encode("NATS/1.0\r\n\r\n");
const CRLF_LENGTH = 2;
/** Holds the messages that fit. The bus copies a payload before it returns, and calls no handler of this server. */
const scratch = new Uint8Array(8 * 1024);

/** Returns a buffer for `size` bytes and an empty header block. It is valid until the next call. */
export function payloadBuffer(size: number): Uint8Array {
  const needed = size + EMPTY_HEADERS.length;
  return needed <= scratch.length ? scratch : new Uint8Array(needed);
}

/** Writes the header block `bytes[start, end)`, which may be empty, up to where further lines go. Returns that offset. */
export function beginHeaders(bytes: Uint8Array, start: Offset, end: Offset, into: Uint8Array): Offset {
  if (start === end) return copyBytes(EMPTY_HEADERS, 0, EMPTY_HEADERS.length - CRLF_LENGTH, into, 0);
  return copyBytes(bytes, start, end - CRLF_LENGTH, into, 0);
}

/** `headers` is the message's own header block, which may be empty. Each of `lines` ends in CRLF. */
export function sendWithAddedHeaders(
  bus: Pick<MessageBus, "publishAs">,
  to: Uint8Array,
  headers: Uint8Array,
  lines: string,
  data: Uint8Array,
  provenance: Provenance,
): void {
  // UTF-8 needs at most three bytes per UTF-16 unit.
  const payload = payloadBuffer(headers.length + 3 * lines.length + data.length);
  const dataStart = encodeText(`${lines}\r\n`, payload, beginHeaders(headers, 0, headers.length, payload));
  bus.publishAs!(to, to, NONE, payload, 0, dataStart, copyBytes(data, 0, data.length, payload, dataStart), provenance);
}
