/** Reads messages through an admin command, without a subscription or acks. */
import type { ChannelView } from "../../protocol/administration.ts";
import { hexOf } from "../../protocol/bytes/bytes.ts";
import { MsgWithHeaders } from "../../protocol/messages/client_messages.ts";
import { messagesIn } from "../../protocol/messages/copied_messages.ts";
import { readLetter } from "../../protocol/messages/letter_headers.ts";
import type { Sequence } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import type { Invocation } from "./operator_command.ts";
import { shown, table } from "./table.ts";

/** The number of payload characters in a table row. */
const PREVIEW = 60;

/** Reads up to `count` messages from a sequence on. Rejects with CommandFailed. */
export async function readMessages(
  { admin }: Invocation,
  { name: channel, incarnation, last_seq }: ChannelView,
  first: Sequence,
  count: number,
): Promise<readonly MsgWithHeaders[]> {
  const found: MsgWithHeaders[] = [];
  // Each request spans further for the removed messages so far, so that a long gap takes few requests.
  let removed = 0;
  for (let from = Math.max(first, 1); from <= last_seq && found.length < count;) {
    const to = Math.min(last_seq, from + count - found.length - 1 + removed);
    const request = { channel, incarnation, last_seq, from, to };
    const { gone, next, bytes } = await admin.ask<{ next: Sequence }>("channel.messages", request);
    if (gone === true) throw new CommandFailed(`channel ${shown(channel)} was removed meanwhile`);
    for (const message of messagesIn(bytes ?? new Uint8Array(0))) {
      if (message.length === 0) removed++;
      else if (found.length < count) found.push(MsgWithHeaders.decode(message));
    }
    from = Math.max(next, from + 1);
  }
  return found;
}

export function messageTable(messages: readonly MsgWithHeaders[]): string {
  const letters = messages.map(({ headers }) => readLetter(headers));
  const hasLetters = letters.some((letter) => letter !== undefined);
  const rows = messages.map(({ sequence, timestamp, data }, i) => {
    const time = new Date(Number(timestamp / 1_000_000n)).toISOString();
    const letter = letters[i];
    const origin = letter === undefined ? "" : `${letter.channel} ${letter.sequence}, ${letter.deliveries} deliveries`;
    return [sequence, time, data.length, ...hasLetters ? [origin] : [], preview(data)];
  });
  return table(["SEQUENCE", "TIME", "BYTES", ...hasLetters ? ["DEAD LETTER OF"] : [], "DATA"], rows);
}

/** Returns the start of a payload as text, or in hexadecimal if it is not UTF-8. */
function preview(data: Uint8Array): string {
  // A character has at most four bytes, and the last one may be cut off.
  const begin = data.subarray(0, 4 * (PREVIEW + 1));
  let text: string;
  try {
    text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(begin, { stream: true });
  } catch {
    text = `0x${hexOf(begin)}`;
  }
  const characters = [...text];
  return characters.length <= PREVIEW ? text : `${characters.slice(0, PREVIEW).join("")}…`;
}
