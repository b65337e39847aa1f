/** Logs a client's protocol lines at trace level, without secrets. */
import type { Log } from "../../../ports/log.ts";
import type { FrameParser } from "../../wire/parser.ts";
import type { Message } from "../messages/message.ts";
import { CALLOUT_INBOX, type NatsSubscription } from "../subjects/mod.ts";
import { textOf } from "../../wire/frames.ts";
import { Verb } from "../../wire/verbs.ts";

export interface Traced {
  readonly server: {
    readonly log: Log;
    readonly limits: { readonly maxTracedMsgLen: number };
    readonly options: { readonly traceHeaders?: boolean };
  };
  /** Whether the client accepts headers. */
  readonly headers: boolean;
}

const names = new Map<number, string>([
  [Verb.Connect, "CONNECT"],
  [Verb.Publish, "PUB"],
  [Verb.HeaderPublish, "HPUB"],
  [Verb.Subscribe, "SUB"],
  [Verb.Unsubscribe, "UNSUB"],
  [Verb.Ping, "PING"],
  [Verb.Pong, "PONG"],
  [Verb.Info, "INFO"],
  [Verb.Ok, "+OK"],
  [Verb.Error, "-ERR"],
]);

/** The bytes of a server line that are logged. */
const MAX_SHOWN_BYTES = 1_024;
const secrets = /("(?:pass|auth_token|jwt|sig)"\s*:\s*")(?:[^"\\]|\\.)*"/gi;

/** Logs a command from the client. */
export function traceCommand(client: Traced, parser: FrameParser): void {
  const { verb, buffer } = parser;
  const name = names.get(verb) ?? "";
  const bare = verb === Verb.Ping || verb === Verb.Pong || verb === Verb.Ok;
  const text = bare ? "" : textOf(buffer, parser.argumentsStart, parser.argumentsEnd).replace(secrets, '$1[REDACTED]"');
  client.server.log.trace(`${client} - <<- [${text === "" ? name : `${name} ${text}`}]`);
  if (verb !== Verb.Publish && verb !== Verb.HeaderPublish) return;
  const { limits, options } = client.server;
  const most = options.traceHeaders === true ? parser.headerSize : Infinity;
  if (most === 0) return;
  const end = Math.min(parser.payloadEnd, parser.payloadStart + Math.min(most, limits.maxTracedMsgLen || Infinity));
  // The response of a callout service contains a JWT.
  const shown = text.startsWith(CALLOUT_INBOX)
    ? "[REDACTED]"
    : textOf(buffer, parser.payloadStart, end) + (end < parser.payloadEnd ? "..." : "");
  client.server.log.trace(`${client} - <<- MSG_PAYLOAD: [${JSON.stringify(shown)}]`);
}

/** Logs a message to the client. */
export function traceMessage(client: Traced, subscription: NatsSubscription, message: Message): void {
  const reply = message.hasReply ? ` ${message.replyText}` : "";
  const withHeader = message.headerSize > 0 && client.headers;
  const size = withHeader ? `${message.headerSize} ${message.size}` : message.size - message.headerSize;
  const text = `${withHeader ? "HMSG" : "MSG"} ${message.subjectText} ${subscription.sid}${reply} ${size}`;
  client.server.log.trace(`${client} - ->> [${text}]`);
}

/** Logs a short line to the client, such as PONG. */
export function traceReply(client: Traced, bytes: Uint8Array): void {
  client.server.log.trace(`${client} - ->> [${textOf(bytes, 0, Math.min(bytes.length, MAX_SHOWN_BYTES)).trimEnd()}]`);
}
