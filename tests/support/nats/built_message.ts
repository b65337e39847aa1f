/** Builds the embedded server's messages for unit tests. */
import { Message } from "../../../src/nats/embedded/messages/message.ts";

/** `shown` is the stored subject of a consumer's delivery. All texts are ASCII. */
export function builtMessage(subject: string, { reply = "", shown = "", header = "", body = "" } = {}): Message {
  const headers = header && `NATS/1.0\r\n${header}\r\n\r\n`;
  const message = new Message();
  message.buffer = new TextEncoder().encode(subject + reply + shown);
  message.subjectEnd = message.replyStart = subject.length;
  message.replyEnd = message.shownStart = subject.length + reply.length;
  message.shownEnd = message.buffer.length;
  message.payload = new TextEncoder().encode(headers + body);
  message.payloadEnd = message.payload.length;
  message.headerSize = headers.length;
  return message;
}
