/** The JSON in which the status page sends and receives NATS messages. */
import { base64Of } from "../protocol/bytes/bytes.ts";
import { parseClientJson } from "../protocol/json/client_json.ts";
import { type UserMessage, UserRefused } from "../protocol/user_messages.ts";

export type Asked = Readonly<Record<string, unknown>>;

const REPLIES_MAX = 64;

export function objectIn(text: string | undefined): Asked | undefined {
  try {
    const value: unknown = parseClientJson(text ?? "");
    return typeof value === "object" && value !== null ? value as Asked : undefined;
  } catch {
    return undefined;
  }
}

/** `replies` is 0 for a plain publish. Throws UserRefused. */
export function messageIn({ subject, data = "", headers = [], replies = 0 }: Asked): UserMessage & { replies: number } {
  if (typeof subject !== "string" || typeof data !== "string") {
    throw new UserRefused("invalid", '"subject" and "data" must be strings');
  }
  if (typeof replies !== "number" || !Number.isInteger(replies) || replies < 0 || replies > REPLIES_MAX) {
    throw new UserRefused("invalid", `"replies" must be a whole number up to ${REPLIES_MAX}`);
  }
  return { subject, data: new TextEncoder().encode(data), headers: stringsIn(headers, "headers", 256), replies };
}

/** Throws UserRefused. */
export function stringsIn(value: unknown, name: string, most: number): readonly string[] {
  if (Array.isArray(value) && value.length <= most && value.every((each) => typeof each === "string")) return value;
  throw new UserRefused("invalid", `"${name}" must be a list of up to ${most} strings`);
}

/** The fields are named as those of a stored message. */
export function receivedJson({ subject, reply, headers, data, size }: UserMessage): object {
  return { channel: subject, reply, headers, size, bytes: base64Of(data) };
}
