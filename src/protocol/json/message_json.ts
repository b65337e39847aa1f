/** The JSON form of a message in command output and on monitoring pages. */
import { base64Of } from "../bytes/bytes.ts";
import type { MsgWithHeaders } from "../messages/client_messages.ts";
import { type Letter, readLetter } from "../messages/letter_headers.ts";

export interface MessageJson {
  readonly channel: string;
  readonly sequence: number;
  /** RFC 3339. */
  readonly time: string;
  /** Data that is not text is in `data_base64` instead. */
  readonly data?: string;
  readonly data_base64?: string;
  readonly redelivered?: true;
  /** The header lines, without the version line. */
  readonly headers?: readonly string[];
  /** Set for a dead letter. */
  readonly dead_letter?: {
    readonly channel: string;
    readonly sequence: number;
    readonly deliveries: number;
    readonly client_id?: string;
    readonly durable_name?: string;
    readonly queue_name?: string;
  };
}

export function jsonOf({ subject, sequence, timestamp, data, redelivered, headers }: MsgWithHeaders): MessageJson {
  const letter = readLetter(headers);
  const lines = new TextDecoder().decode(headers).split("\r\n").slice(1).filter((line) => line !== "");
  return {
    channel: subject,
    sequence,
    time: new Date(Number(timestamp / 1_000_000n)).toISOString(),
    ...contentOf(data),
    ...(redelivered ? { redelivered } : {}),
    ...(lines.length === 0 ? {} : { headers: lines }),
    ...(letter === undefined ? {} : { dead_letter: letterJson(letter) }),
  };
}

/** The most bytes of a message that a page receives. */
const SHOWN_MAX = 32 * 1024;

/** Returns the JSON for the status page, which formats the bytes itself. Large messages are truncated. */
export function shownJson(message: MsgWithHeaders): object {
  const { data } = message;
  const { data: _data, data_base64: _bytes, ...rest } = jsonOf(message);
  return { ...rest, size: data.length, bytes: base64Of(data.subarray(0, SHOWN_MAX)) };
}

function letterJson({ clientId, durableName, queueGroup, ...letter }: Letter): NonNullable<MessageJson["dead_letter"]> {
  return {
    ...letter,
    ...(clientId === "" ? {} : { client_id: clientId }),
    ...(durableName === "" ? {} : { durable_name: durableName }),
    ...(queueGroup === "" ? {} : { queue_name: queueGroup }),
  };
}

function contentOf(data: Uint8Array): { readonly data: string } | { readonly data_base64: string } {
  try {
    return { data: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data) };
  } catch {
    return { data_base64: base64Of(data) };
  }
}
