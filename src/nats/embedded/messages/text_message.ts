/** Builds a message from the server itself. */
import { type ByteText, byteText } from "../../../protocol/bytes/byte_text.ts";
import { latin1Bytes } from "../../wire/frames.ts";
import { Message } from "./message.ts";

export function textMessage(subject: ByteText, text: ByteText): Message {
  const message = new Message();
  message.buffer = latin1Bytes(byteText`${subject}${text.length}`);
  message.subjectEnd =
    message.replyStart =
    message.replyEnd =
    message.sizeStart =
      subject.length;
  message.headerSizeStart =
    message.headerSizeEnd =
    message.shownStart =
    message.shownEnd =
      subject.length;
  message.sizeEnd = message.buffer.length;
  message.payload = latin1Bytes(text);
  message.payloadEnd = text.length;
  message.origin = message;
  return message;
}
