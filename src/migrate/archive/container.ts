/** Writes a tar archive in Snappy framing, without compression: the format of nats-server's stream restore. */
import { crcByTables, crcTables } from "../../protocol/crc_tables.ts";

/** The maximum content of a frame, and the size of its header: kind, length and checksum. */
const FRAME_BYTES = 65_536;
const FRAME_HEAD = 8;
const STREAM_HEAD = new Uint8Array([0xff, 6, 0, 0, ...new TextEncoder().encode("sNaPpY")]);
const UNCOMPRESSED = 1;
const CHECKSUM_BYTES = 4;
/** CRC-32C. */
const tables = crcTables(0x82f63b78);
const TAR_BLOCK = 512;
const encoder = new TextEncoder();

/** Returns the stream identifier that starts an archive. */
export function beginning(): Uint8Array {
  return STREAM_HEAD;
}

/** Returns the two empty blocks that end an archive. */
export function ending(): Uint8Array {
  return framed([new Uint8Array(2 * TAR_BLOCK)]);
}

export function file(name: string, content: Uint8Array): Uint8Array {
  const rest = content.length % TAR_BLOCK;
  return framed([tarHead(name, content.length), content, new Uint8Array(rest === 0 ? 0 : TAR_BLOCK - rest)]);
}

/** Concatenates `parts` and splits them into frames. */
function framed(parts: readonly Uint8Array[]): Uint8Array {
  const size = parts.reduce((sum, part) => sum + part.length, 0);
  const frames = new Uint8Array(size + Math.ceil(size / FRAME_BYTES) * FRAME_HEAD);
  let at = 0;
  let left = 0;
  let start = 0;
  const close = () => {
    if (at > start) writeHead(frames, start, at);
  };
  for (const part of parts) {
    for (let from = 0; from < part.length;) {
      if (left === 0) {
        close();
        start = at;
        at += FRAME_HEAD;
        left = FRAME_BYTES;
      }
      const count = Math.min(left, part.length - from);
      frames.set(part.subarray(from, from + count), at);
      at += count;
      from += count;
      left -= count;
    }
  }
  close();
  return frames;
}

function writeHead(frames: Uint8Array, start: number, end: number): void {
  const view = new DataView(frames.buffer, start);
  view.setUint32(0, (end - start - FRAME_HEAD + CHECKSUM_BYTES) * 256 + UNCOMPRESSED, true);
  const checksum = crcByTables(tables, frames, start + FRAME_HEAD, end);
  // The format masks checksums, because a CRC is weak over data that contains CRCs.
  view.setUint32(4, (((checksum >>> 15) | (checksum << 17)) + 0xa282ead8) >>> 0, true);
}

function tarHead(name: string, size: number): Uint8Array {
  const head = new Uint8Array(TAR_BLOCK);
  const put = (at: number, text: string) => head.set(encoder.encode(text), at);
  const octal = (value: number, digits: number) => `${value.toString(8).padStart(digits, "0")}\0`;
  put(0, name);
  put(100, octal(0o600, 7));
  put(108, octal(0, 7));
  put(116, octal(0, 7));
  put(124, octal(size, 11));
  put(136, octal(0, 11));
  put(148, " ".repeat(8));
  put(156, "0");
  put(257, "ustar\x0000");
  put(148, `${octal(head.reduce((sum, byte) => sum + byte, 0), 6)} `);
  return head;
}
