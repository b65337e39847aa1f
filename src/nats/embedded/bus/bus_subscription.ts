/** A subscription of an in-process bus. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Handler, StoringStream } from "../../../ports/message_bus.ts";
import { CALLOUT_SUBJECT, NatsSubscription, type Target } from "../subjects/mod.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { isInboxAt } from "../../../protocol/provenance.ts";
import type { Account } from "../delivery/mod.ts";
import type { BusHost } from "./bus_host.ts";
import { latin1Bytes, quoted, readable } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";

export class BusSubscription extends NatsSubscription {
  readonly handler: Handler;
  readonly stream: StoringStream | undefined;
  constructor(bus: Target, subject: ByteText, sid: ByteText, handler: Handler, stream?: StoringStream) {
    super(bus, subject, undefined, sid);
    this.handler = handler;
    this.stream = stream;
  }
}

const CALLOUT = latin1Bytes(CALLOUT_SUBJECT);

/** Whether the server may act on the message. The log reports what a user would miss. */
export function admits({ stream }: BusSubscription, message: Message, host: BusHost, account: Account): boolean {
  const { violations, delivery, clock } = host;
  const { buffer, subjectStart, subjectEnd, provenance } = message;
  // No stream may store the credentials in an auth callout request.
  if (sameBytes(CALLOUT, 0, CALLOUT.length, buffer, subjectStart, subjectEnd)) return false;
  if (provenance === undefined) return true;
  if (provenance.kind === "muted") {
    violations.error(() =>
      `Not replying on ${readable(quoted(message.replyText))}: the publisher has no permission for that subject`
    );
  }
  if (stream === undefined || !message.isServerReply) return true;
  if (isInboxAt(buffer, subjectStart, subjectEnd)) return false;
  const name = stream();
  if (name !== undefined) delivery.withheld.count(message, account.name, name, clock.now());
  violations.error(() =>
    `Not storing a message on ${readable(quoted(message.subjectText))}: it is a reply of the server, or the user who ` +
    "configured that destination may not publish to it"
  );
  return false;
}
