/**
 * A JetStream reply has a stored message in Base64, and nats-server sends it even if that exceeds `max_payload`. A leaf
 * connection must outlast that, because mirrors, sources and any client can request such a reply.
 */
import { textOf } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";

const BEGINNING = '{"type":"io.nats.jetstream.api.v1.stream_msg_get_response"';
/** For the subject and the other fields, in bytes. */
const ENVELOPE = 8_192;

export function largestReply(maxPayload: number): number {
  return Math.ceil(maxPayload * 4 / 3) + ENVELOPE;
}

/** Its subject may be any, because a copy gets its replies below its deliver prefix. */
export function isStoredMessageReply({ payload, payloadStart, payloadEnd }: Message): boolean {
  return textOf(payload, payloadStart, Math.min(payloadEnd, payloadStart + BEGINNING.length)) === BEGINNING;
}
