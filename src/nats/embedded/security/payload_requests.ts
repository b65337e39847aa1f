/**
 * The recent requests for stored messages of a connection with a deny list. If the reply is withheld, the requester gets an
 * error in its place. Only the connection knows which form that error needs, because the reply may come from any server.
 */
import { type ByteText, byteText, byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { JsonFields, parseRequest, WrongField } from "../../../protocol/jetstream/json_fields.ts";
import { REPLY } from "../../../protocol/provenance.ts";
import { overlap } from "../../../protocol/subjects/subjects.ts";
import { readable, utf8 } from "../../wire/frames.ts";
import { setHeaders } from "../messages/header_lines.ts";
import type { Message } from "../messages/message.ts";
import { textMessage } from "../messages/text_message.ts";

/** An import or a domain can give the API any prefix. */
const READS = /\.(DIRECT\.GET|STREAM\.MSG\.GET|STREAM\.SNAPSHOT|CONSUMER\.MSG\.NEXT)\./;
/** Beyond this, the oldest request is forgotten. */
const REQUESTS_MAX = 256;
const SUBJECT_MAX = 256;
const DENIED = byteText`Permissions Violation: the subject of that message is denied to this user`;

export class PayloadRequests {
  /** The form of the error, by the subject to which the payload would go. */
  readonly #forms = new Map<string, "status" | "json">();
  /** The subject of the last withheld payload that was no reply. */
  #gap: ByteText | undefined;

  /**
   * A client takes a withheld delivery of an ordered consumer for a loss, and creates the consumer again without end. Returns
   * whether a new one with these filters would meet that payload again. It says so once.
   */
  takeGap(filters: readonly ByteText[]): boolean {
    const gap = this.#gap;
    if (gap === undefined || !filters.some((filter) => overlap(filter, gap))) return false;
    this.#gap = undefined;
    return true;
  }

  add(request: Message): void {
    const read = READS.exec(request.subjectText)?.[1];
    // An inbox can serve a single pull, and then a batch.
    this.#forms.delete(request.replyText);
    const subject = read === undefined ? undefined : recipientOf(read, request);
    if (subject === undefined || subject.length > SUBJECT_MAX) return;
    this.#forms.set(subject, read === "STREAM.MSG.GET" ? "json" : "status");
    const [oldest] = this.#forms.keys();
    if (this.#forms.size > REQUESTS_MAX && oldest !== undefined) this.#forms.delete(oldest);
  }

  /**
   * Returns the error that replaces a withheld message; `undefined` unless it is the reply to such a request. The request is
   * kept, because several subscriptions of one client can match its inbox.
   */
  refusalOf({ subjectText: subject, publishedText }: Message): Message | undefined {
    const form = this.#forms.get(subject);
    if (form === undefined) return void (this.#gap = publishedText);
    if (form === "json") return refusalReply(subject, DENIED);
    const status = Object.assign(textMessage(subject, byteText``), { provenance: REPLY });
    setHeaders(status, [byteText`NATS/1.0 403 ${DENIED}`]);
    return status;
  }
}

/** Returns the reply to a refused request. It is the API's, because a client relates no `-ERR` for another subject to it. */
export function refusalReply(to: ByteText, refusal: ByteText): Message {
  const error = { code: 403, err_code: 10003, description: readable(refusal) };
  return Object.assign(textMessage(to, utf8(JSON.stringify({ error }))), { provenance: REPLY });
}

/** A pull for several messages gets no status. That would end it, and the client would drop the rest of its batch. */
function recipientOf(read: string, request: Message): ByteText | undefined {
  if (read.endsWith("GET")) return request.replyText;
  const { payload, payloadStart, headerSize, payloadEnd } = request;
  const text = decodeText(payload, payloadStart + headerSize, payloadEnd).trim();
  try {
    const fields = new JsonFields(text.startsWith("{") ? parseRequest(text) : { batch: Number(text) });
    if (read === "STREAM.SNAPSHOT") return byteTextOf(fields.text("deliver_subject") ?? "");
    return (fields.whole("batch") ?? 1) <= 1 ? request.replyText : undefined;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof WrongField) return undefined;
    throw error;
  }
}
