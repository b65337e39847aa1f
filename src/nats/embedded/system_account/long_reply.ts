/** Converts a long monitoring page to a system reply in slices. Parsing or encoding all of it at once would stall. */
import type { Clock } from "../../../ports/clock.ts";
import { joined } from "../../../protocol/bytes/bytes.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** In an indented page, this ends an element of a top-level list. */
const ELEMENT_END = "\n    }";

const encoder = new TextEncoder();

/** Tools expect one line per reply. JSON strings contain no line breaks. */
export function inOneLine(json: string): string {
  return json.replace(/\n */g, "");
}

/**
 * Returns `head`, the page in one line, and a closing brace. With `list`, only the first object in that top-level list
 * stands for the page. No part may end within a line's indentation or before a closing brace that follows it.
 */
export async function longReply(
  head: string,
  parts: readonly string[],
  list: string | undefined,
  clock: Clock,
): Promise<Uint8Array> {
  const pauses = new Pauses(clock);
  const encoded = [encoder.encode(head)];
  for (const part of list === undefined ? parts : firstElement(parts, list)) {
    encoded.push(encoder.encode(inOneLine(part)));
    await pauses.pause();
  }
  return joined([...encoded, encoder.encode("}")]);
}

/** The list is what makes the page long, so it begins in the first part. */
function* firstElement([first = "", ...rest]: readonly string[], list: string): Generator<string> {
  const start = `\n  "${list}": [`;
  for (const part of [first.slice(first.indexOf(start) + start.length), ...rest]) {
    const end = part.indexOf(ELEMENT_END);
    if (end >= 0) return yield part.slice(0, end + ELEMENT_END.length);
    yield part;
  }
}
