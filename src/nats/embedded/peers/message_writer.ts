/** Writes a message to another server. */
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import type { Message } from "../messages/message.ts";
import { writeSizeAndPayload } from "../messages/message_output.ts";
import type { Outbox } from "../output/mod.ts";

const SPACE = 32;
const PLUS = 43;
const BAR = 124;
const AT = 64;
const ZERO = 48;
const LINE_END = new Uint8Array([13, 10]);
/** Space for the indicator, sizes, separators and line ends. */
const EXTRA_BYTES = 64;

/** The prefixes of message frames to another server: the verb, the account if needed, and a space. */
export interface MessageVerbs {
  readonly plain: Uint8Array;
  readonly withHeader: Uint8Array;
  /** Whether the header size is written even if it is 0. */
  readonly isExplicit?: boolean;
}

/**
 * Queues one message. `queues` are its queue groups; `headers` tells whether the peer accepts headers. With `isShared`, the data
 * is held once for all outboxes.
 */
export function writePeerMessage(
  outbox: Outbox,
  verbs: MessageVerbs,
  message: Message,
  queues: readonly string[],
  headers: boolean,
  isShared = false,
): void {
  const withHeader = message.headerSize > 0 && headers;
  const replySize = message.replyEnd - message.replyStart;
  // Receivers split `reply@subject` only for ack subjects, so a status with another reply subject must not get the suffix.
  const shownSize = message.isRenamed ? message.shownEnd - message.shownStart : 0;
  const verb = withHeader ? verbs.withHeader : verbs.plain;
  let names = verb.length + message.subjectEnd - message.subjectStart + replySize + shownSize;
  for (let i = 0; i < queues.length; i++) names += queues[i]!.length + 1;
  const copiedEnd = isShared ? message.payloadStart + message.headerSize : message.payloadEnd;
  const isVerbatim = !isShared && queues.length === 0 && message.tailStart >= 0 &&
    (withHeader || (message.headerSize === 0 && verbs.isExplicit !== true));
  outbox.reserve(names + copiedEnd - message.payloadStart + EXTRA_BYTES);
  const out = outbox.buffer;
  let at = copyBytes(verb, 0, verb.length, out, outbox.length);
  at = copyBytes(message.buffer, message.subjectStart, message.subjectEnd, out, at);
  out[at++] = SPACE;
  if (isVerbatim) {
    // The rest is copied as the publisher wrote it.
    outbox.length = copyBytes(message.buffer, message.tailStart, message.tailEnd, out, at);
    return;
  }
  if (queues.length > 0) {
    out[at++] = replySize > 0 ? PLUS : BAR;
    out[at++] = SPACE;
  }
  if (replySize > 0) {
    at = copyBytes(message.buffer, message.replyStart, message.replyEnd, out, at);
    if (shownSize > 0) {
      out[at++] = AT;
      at = copyBytes(message.buffer, message.shownStart, message.shownEnd, out, at);
    }
    out[at++] = SPACE;
  }
  for (let i = 0; i < queues.length; i++) {
    const name = queues[i]!;
    for (let c = 0; c < name.length; c++) out[at++] = name.charCodeAt(c);
    out[at++] = SPACE;
  }
  if (verbs.isExplicit === true && !withHeader) {
    out[at++] = ZERO;
    out[at++] = SPACE;
  }
  outbox.length = writeSizeAndPayload(message, withHeader, out, at, copiedEnd);
  if (!isShared) return;
  outbox.length -= LINE_END.length;
  outbox.share(message.payload.subarray(copiedEnd, message.payloadEnd));
  outbox.endFrame(LINE_END);
}
