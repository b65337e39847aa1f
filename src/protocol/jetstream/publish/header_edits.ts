/** Removes and adds lines of a header block. All other lines are kept byte for byte. */
import { joined } from "../../bytes/bytes.ts";

const CR = 0x0d;
const LF = 0x0a;
const LINE_END = 2;
const NONE = new Uint8Array(0);
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const NO_HEADERS = encoder.encode("NATS/1.0\r\n\r\n");

/**
 * Returns the block without the lines that begin with one of `dropped`, and with the lines `added`, which end in CRLF.
 * Returns `headers` itself if nothing changes, and an empty block if only the version line would be left.
 */
export function editHeaders(headers: Uint8Array, dropped: readonly string[], added = ""): Uint8Array {
  if (headers.length === 0 && added === "") return headers;
  const text = decoder.decode(headers);
  if (added === "" && !dropped.some((prefix) => text.includes(`\n${prefix}`))) return headers;
  const block = headers.length === 0 ? NO_HEADERS : headers;
  const lines: Uint8Array[] = [];
  for (let start = 0, i = 1; i < block.length - LINE_END; i++) {
    if (block[i] !== LF || block[i - 1] !== CR) continue;
    const line = block.subarray(start, i + 1);
    start = i + 1;
    const name = decoder.decode(line);
    if (!dropped.some((prefix) => name.startsWith(prefix))) lines.push(line);
  }
  return lines.length <= 1 && added === "" ? NONE : joined([...lines, encoder.encode(`${added}\r\n`)]);
}
