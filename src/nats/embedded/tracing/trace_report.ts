/** One server's report on one message, in nats-server's format. Strings have one character per byte. */
import { encoded } from "../messages/content_encoding.ts";
import { type ByteText, byteText } from "../../../protocol/bytes/byte_text.ts";
import type { Clock } from "../../../ports/clock.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { timeText } from "../pages/mod.ts";
import { textMessage } from "../messages/text_message.ts";
import type { TraceRequest } from "./trace_request.ts";
import { setHeaders } from "../messages/header_lines.ts";

/** Later events are left out. */
const MAX_EVENTS = 4_096;

/** The kinds of connection. */
export const Kind = { client: 0, route: 1, leaf: 4 } as const;

/** A connection, as a report names it. */
export interface TracedEnd {
  readonly kind: number;
  readonly cid: number;
  readonly name: string | undefined;
}

type Maybe = string | undefined;

/** Ingress, subject mapping, stream export, service import, JetStream, and egress. */
export type TraceEvent =
  | { type: "in"; acc: string; subj: string; error?: Maybe } & TracedEnd
  | { type: "sm"; to: string }
  | { type: "se"; acc: string; to: string }
  | { type: "si"; acc: string; from: string; to: string }
  | { type: "js"; stream: string; subject: string }
  | { type: "eg"; acc?: Maybe; sub?: string; queue?: Maybe; hop?: Maybe; error?: Maybe } & TracedEnd;

export class TraceReport {
  readonly request: TraceRequest;
  /** The account that the message has arrived in, and that gets the report. */
  readonly account: Account;
  readonly #size: number;
  readonly #clock: Clock;
  readonly #events: object[] = [];
  /** The number of servers that have been sent the message and will report too. */
  #hops = 0;

  constructor(request: TraceRequest, account: Account, size: number, clock: Clock) {
    this.request = request;
    this.account = account;
    this.#size = size;
    this.#clock = clock;
  }

  /** The path of the next server that will report. */
  get nextHop(): ByteText {
    const { hop } = this.request;
    return hop === "" ? byteText`${this.#hops + 1}` : byteText`${hop}.${this.#hops + 1}`;
  }

  add(event: TraceEvent): void {
    if (event.type === "eg" && event.hop !== undefined) this.#hops++;
    if (this.#events.length < MAX_EVENTS) this.#events.push({ ...event, ts: timeText(this.#clock.wall()) });
  }

  /** `server` describes this server. */
  toMessage(destination: ByteText, server: object): Message {
    const request = JSON.stringify({ header: Object.fromEntries(this.request.headers), msgsize: this.#size });
    const hops = this.#hops === 0 ? "" : `"hops":${this.#hops},`;
    const events = JSON.stringify(this.#events);
    const text = `{"server":${
      utf8(JSON.stringify(server))
    },"request":${request},${hops}"events":${events}}` as ByteText;
    if (this.request.encoding === "") return textMessage(destination, text);
    const [encoding, body] = encoded(latin1Bytes(text), this.request.encoding);
    const message = textMessage(destination, textOf(body, 0, body.length));
    setHeaders(message, ["NATS/1.0", `Content-Encoding: ${encoding}`].map(utf8));
    return message;
  }
}
