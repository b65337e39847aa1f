/** The reply to a direct get: a stored message, with headers that say where it comes from. */
import type { MessageBus } from "../../../ports/message_bus.ts";
import { copyBytes, writeDecimal } from "../../../protocol/bytes/bytes.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { encodeText } from "../../../protocol/bytes/text.ts";
import { VarintReader } from "../../../protocol/bytes/varint.ts";
import { beginHeaders, payloadBuffer } from "./added_headers.ts";
import { API_TIME_BYTES, type StoredUse, writeApiTime } from "./stored_copy.ts";
import { replyFrom } from "../../../protocol/provenance.ts";
import { byteTextIn } from "../../../protocol/bytes/byte_text.ts";

const NONE = new Uint8Array(0);
const [STREAM, SUBJECT, SEQUENCE, TIME] = [
  "Nats-Stream: ",
  "\r\nNats-Subject: ",
  "\r\nNats-Sequence: ",
  "\r\nNats-Time-Stamp: ",
];
const CRLF = "\r\n";
/** The added headers without the stream's name and the subject. A sequence has at most 16 digits. */
const FIXED_BYTES = (STREAM + SUBJECT + SEQUENCE + TIME + CRLF + CRLF).length + 16 + API_TIME_BYTES;

const parts = new MessageParts();
const varints = new VarintReader();

/**
 * Returns what sends a message from the store's buffer, and then returns the size of its subject, headers and data.
 * `lines`: further header lines; `undefined` sends the message without any headers.
 */
export function replyingWithMessage(
  bus: Pick<MessageBus, "publishAs">,
  to: Uint8Array,
  stream: string,
  lines: string | undefined,
): StoredUse<number> {
  return (sequence, stored, start, end) => {
    parts.find(stored, start, end);
    const { subjectStart, subjectEnd, headersStart, headersEnd, dataStart, dataEnd, timeStart } = parts;
    const size = subjectEnd - subjectStart + headersEnd - headersStart + dataEnd - dataStart;
    const provenance = replyFrom(stream, byteTextIn(stored, subjectStart, subjectEnd));
    if (lines === undefined) {
      bus.publishAs!(to, to, NONE, stored, dataStart, dataStart, dataEnd, provenance);
      return size;
    }
    varints.reset(stored, timeStart, end);
    const into = payloadBuffer(size + FIXED_BYTES + 3 * (stream.length + lines.length));
    let at = encodeText(STREAM, into, beginHeaders(stored, headersStart, headersEnd, into));
    at = encodeText(SUBJECT, into, encodeText(stream, into, at));
    at = encodeText(SEQUENCE, into, copyBytes(stored, subjectStart, subjectEnd, into, at));
    at = encodeText(TIME, into, writeDecimal(sequence, into, at));
    at = encodeText(CRLF, into, writeApiTime(timeStart === 0 ? 0n : varints.readInt64(), into, at));
    at = encodeText(lines + CRLF, into, at);
    bus.publishAs!(to, to, NONE, into, 0, at, copyBytes(stored, dataStart, dataEnd, into, at), provenance);
    return size;
  };
}
