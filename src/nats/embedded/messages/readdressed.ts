/** Copies of a message under another subject, for imports and mappings. */
import { sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import { Message } from "./message.ts";
import { BUCKETS } from "../subjects/mod.ts";

const DOLLAR = 36;

/** Returns the same payload under another subject, and with another reply subject if `reply` is given. */
export function readdressed(from: Message, subject: Uint8Array, reply?: Uint8Array): Message {
  const { buffer, replyStart, replyEnd, shownStart, headerSizeStart, headerSizeEnd, sizeStart, sizeEnd } = from;
  // A message that showed its own destination shows the new one.
  const shownEnd = showsItself(from) ? shownStart : from.shownEnd;
  const message = new Message();
  const replySize = reply?.length ?? replyEnd - replyStart;
  const rest = shownEnd - shownStart + headerSizeEnd - headerSizeStart + sizeEnd - sizeStart;
  const head = message.buffer = new Uint8Array(subject.length + replySize + rest);
  let at = message.subjectEnd = message.replyStart = copyBytes(subject, 0, subject.length, head, 0);
  at = reply === undefined
    ? copyBytes(buffer, replyStart, replyEnd, head, at)
    : copyBytes(reply, 0, reply.length, head, at);
  message.replyEnd = message.shownStart = at;
  message.shownEnd = message.headerSizeStart = copyBytes(buffer, shownStart, shownEnd, head, at);
  message.headerSizeEnd = message.sizeStart = copyBytes(
    buffer,
    headerSizeStart,
    headerSizeEnd,
    head,
    message.headerSizeStart,
  );
  message.sizeEnd = copyBytes(buffer, sizeStart, sizeEnd, head, message.sizeStart);
  message.headerSize = from.headerSize;
  message.payload = from.payload;
  message.payloadStart = from.payloadStart;
  message.payloadEnd = from.payloadEnd;
  message.origin = from.origin;
  message.provenance = from.provenance;
  message.leafCluster = from.leafCluster;
  return message;
}

function showsItself({ buffer, subjectStart, subjectEnd, shownStart, shownEnd }: Message): boolean {
  const length = shownEnd - shownStart;
  if (length !== subjectEnd - subjectStart) return false;
  for (let i = 0; i < length; i++) if (buffer[subjectStart + i] !== buffer[shownStart + i]) return false;
  return true;
}

/** Applies the account's mappings. Returns the message itself if none applies. */
export function mapped(message: Message, { map, domainPrefix }: Pick<Account, "map" | "domainPrefix">): Message {
  if (map === undefined && (domainPrefix === "" || message.buffer[message.subjectStart] !== DOLLAR)) return message;
  const subject = message.subjectText;
  const ours = subject.startsWith(domainPrefix) && BUCKETS.test(subject.slice(domainPrefix.length))
    ? sliceBytes(subject, domainPrefix.length)
    : subject;
  const to = map?.(ours) ?? ours;
  return to === subject ? message : readdressed(message, latin1Bytes(to));
}
