/** Publishes in an account without a connection, and therefore without mappings and permissions. */
import { joined } from "../../../protocol/bytes/bytes.ts";
import type { NatsParts } from "../../../protocol/mqtt/mod.ts";
import type { Account, Delivery, Interested } from "../delivery/mod.ts";
import { Message } from "../messages/message.ts";

/** In a header block, a status follows `NATS/1.0` after a space. */
const encoder = new TextEncoder();

export interface Sender {
  readonly account: Account;
  readonly delivery: Delivery;
}

export function publishRaw(
  sender: Sender,
  subject: Uint8Array,
  body: Uint8Array,
  { reply, headers, provenance }: NatsParts,
  recipients: Interested = sender.account.cache.find(subject, 0, subject.length),
): void {
  const message = new Message();
  const payload = headers.length === 0 ? body : joined([headers, body]);
  const [size, headerSize] = [String(payload.length), headers.length === 0 ? "" : String(headers.length)];
  const head = message.buffer = joined([subject, encoder.encode(reply + size + headerSize)]);
  message.subjectEnd = message.replyStart = subject.length;
  message.headerSizeEnd = head.length;
  message.sizeEnd = message.headerSizeStart = head.length - headerSize.length;
  message.replyEnd = message.sizeStart = message.sizeEnd - size.length;
  message.headerSize = headers.length;
  message.payload = payload;
  message.payloadEnd = payload.length;
  message.provenance = provenance;
  message.origin = sender;
  sender.delivery.fromClient(sender.account.name, recipients, message);
}
