/** The log lines for refused requests. They have the Go server's wording, because scripts match them. */
import type {
  CloseRequest,
  ConnectRequest,
  SubscriptionRequest,
  UnsubscribeRequest,
} from "../../protocol/messages/client_messages.ts";
import { Text } from "../../protocol/errors.ts";

/** `error` is the text that the client receives. */
export function refusedConnect(request: ConnectRequest | undefined, error: string): string {
  const { clientId = "", heartbeatInbox = "" } = request ?? {};
  if (error === Text.invalidConnectRequest) {
    const reason = request === undefined ? "malformed" : "<nil>";
    return `[Client:?] Invalid conn request: ClientID=${clientId}, Inbox=${heartbeatInbox}, err=${reason}`;
  }
  if (error !== Text.invalidClientId) return `[Client:${clientId}] Connect failed: ${error}`;
  return `[Client:${clientId}] Invalid ClientID, only alphanumeric and \`-\` or \`_\` characters allowed`;
}

/** `subject` is the subject of the request. */
export function refusedSubscribe(
  request: SubscriptionRequest | undefined,
  error: string,
  subject: string,
): readonly string[] {
  if (request === undefined) return [`Invalid Subscription request from ${subject}: malformed`];
  const field = wrongField(request, error);
  if (field !== undefined) return [`${field} in subscription request from ${subject}`];
  const { subject: channel } = request;
  return [...causes(request, error), `Unable to create subscription on "${channel}": ${error}`];
}

function wrongField(request: SubscriptionRequest, error: string): string | undefined {
  const client = `[Client:${request.clientId}]`;
  switch (error) {
    case Text.clientIdMissing:
      return "Missing ClientID";
    case Text.invalidAckWait:
      return `${client} Invalid AckWait (${request.ackWaitInSecs})`;
    case Text.invalidMaxInFlight:
      return `${client} Invalid MaxInflight (${request.maxInFlight})`;
    case Text.invalidStartPosition:
      return `${client} Invalid StartPosition (${request.startPosition})`;
    case Text.invalidSubject:
      return `${client} Invalid channel "${request.subject}"`;
  }
}

function causes({ clientId, subject: channel, inbox, durableName }: SubscriptionRequest, error: string): string[] {
  switch (error) {
    case Text.durableNameWithColon:
      return [`[Client:${clientId}] Invalid DurableName ("${durableName}") for queue subscriber from ${channel}`];
    case Text.duplicateDurable:
      return [`[Client:${clientId}] Duplicate durable subscription registration`];
    case Text.tooManyChannels:
      return [noChannel(channel, error)];
    case Text.tooManySubscriptions:
      return [
        `Unable to store subscription [${clientId}:${inbox}] on [${channel}]: ${error}`,
        `Unable to add subscription for ${channel}: ${error}`,
      ];
    default:
      return [];
  }
}

function noChannel(channel: string, error: string): string {
  return `Creating channel "${channel}" failed: ${error}`;
}

/** `remove` is true for an unsubscribe and false for a close. `subject` is the subject of the request. */
export function refusedUnsubscribe(
  request: UnsubscribeRequest | undefined,
  error: string,
  { remove, subject }: { remove: boolean; subject: string },
): string {
  const what = `${remove ? "unsub" : "sub close"} request`;
  if (request === undefined) return `Invalid ${what} from ${subject}`;
  const reasons = new Map<string, string>([
    [Text.unknownChannel, `for unknown channel ${request.subject}`],
    [Text.invalidSubscription, `for unknown inbox ${request.inbox}`],
    [Text.unknownClientId, "for unknown client"],
  ]);
  return `[Client:${request.clientId}] ${what} ${reasons.get(error) ?? `failed: ${error}`}`;
}

/** `subject` is the subject of the request. */
export function refusedClose(request: CloseRequest | undefined, subject: string): string {
  if (request === undefined) return `Received invalid close request, subject=${subject}`;
  return `Unknown client ${JSON.stringify(request.clientId)} in close request`;
}

/** The fields of a refused publish. */
export interface RefusedMessage {
  readonly clientId: string;
  readonly guid: string;
  readonly channel: string;
}

/** The line omits the payload, and the connection id, with which another client could publish as this one. */
export function invalidPublish({ clientId, guid, channel }: RefusedMessage): string {
  const fields = Object.entries({ clientID: clientId, guid, subject: channel });
  const shown = fields.filter(([, value]) => value !== "").map(([name, value]) => `${name}:${JSON.stringify(value)}`);
  return `Received invalid client publish message ${shown.join(" ")}`;
}

/** `prefix` is the prefix of the publish subjects. */
export function refusedPublish(
  { clientId, channel }: Pick<RefusedMessage, "clientId" | "channel">,
  error: string,
  prefix: string,
): readonly string[] {
  const line = `[Client:${clientId}] Error processing message for subject "${prefix}.${channel}": ${error}`;
  return error === Text.tooManyChannels ? [noChannel(channel, error), line] : [line];
}
