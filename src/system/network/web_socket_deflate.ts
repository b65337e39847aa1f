/**
 * Compresses and inflates each WebSocket message in one synchronous call, in place of the streams of `ws`. Those report
 * corrupt input in events that can follow their close, and take 300 KB for each connection. The handshake rules out any
 * context between messages, so all connections share one state. The runtime's synchronous zlib ignores a limit on its
 * output before Deno 2.9.
 */
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers";
// The version is here and not in the import map, which is not read when the server is run from a web address.
// deno-lint-ignore no-import-prefix
import * as zlib from "npm:pako@3.0.3";
import { assert } from "../../protocol/assert.ts";
import type { DeflateExtension } from "./web_socket_library.ts";

/** The end of a flushed block, which RFC 7692 leaves out. */
const TRAILER = Uint8Array.of(0x00, 0x00, 0xff, 0xff);
const NOTHING = Buffer.alloc(0);
/** Higher levels take twice the CPU time and save little. */
const LEVEL = 3;
const MEMORY_LEVEL = 8;
const DEFLATED = 8;
/** zlib has no smaller window, and never refers to more than 250 bytes of this one. */
const WINDOW_BITS_MIN = 9;
const WINDOW_BITS_MAX = 15;

const piece = new Uint8Array(64 * 1024);
/** By their window bits. */
const deflaters = new Map<number, zlib.ZStream>();
const inflater = new zlib.ZStream();
zlib.zlibInflateInit2(inflater, -WINDOW_BITS_MAX);

/** `side` is this end of the connection. `ws` expects each callback in a later turn. */
export function useStatelessDeflate(extension: DeflateExtension, side: "client" | "server"): void {
  const agreed = extension.params[`${side}_max_window_bits`];
  const windowBits = typeof agreed === "number" ? Math.max(agreed, WINDOW_BITS_MIN) : WINDOW_BITS_MAX;
  // The receiver limits their number and their total size. Each is a copy, because a view would keep a whole read.
  const fragments: Uint8Array[] = [];
  extension.decompress = (data, isLast, done) => {
    fragments.push(isLast ? data : new Uint8Array(data));
    const result = isLast ? inflated(fragments.splice(0), extension._maxPayload) : NOTHING;
    setImmediate(() => result instanceof Error ? done(result) : done(null, result));
  };
  extension.compress = (data, _isLast, done) => void setImmediate(done, null, deflated(data, windowBits));
}

function inflated(fragments: readonly Uint8Array[], most: number): Uint8Array | Error {
  const output: Uint8Array[] = [];
  let status: number = zlib.Z_OK;
  zlib.zlibInflateReset(inflater);
  for (const input of [...fragments, TRAILER]) {
    if (status !== zlib.Z_OK && status !== zlib.Z_BUF_ERROR) break;
    status = convert(inflater, zlib.zlibInflate, input, output, most);
    if (inflater.total_out > most) return new RangeError("Max payload size exceeded");
  }
  const isValid = status === zlib.Z_OK || status === zlib.Z_BUF_ERROR || status === zlib.Z_STREAM_END;
  return isValid ? Buffer.concat(output) : new Error(`invalid compressed message: ${inflater.msg}`);
}

function deflated(data: Uint8Array, windowBits: number): Uint8Array {
  const deflater = deflaters.get(windowBits) ?? new zlib.ZStream();
  if (deflaters.has(windowBits)) zlib.zlibDeflateReset(deflater);
  else zlib.zlibDeflateInit2(deflater, LEVEL, DEFLATED, -windowBits, MEMORY_LEVEL, zlib.Z_DEFAULT_STRATEGY);
  deflaters.set(windowBits, deflater);
  const output: Uint8Array[] = [];
  const status = convert(deflater, zlib.zlibDeflate, data, output, Infinity);
  assert(status === zlib.Z_OK || status === zlib.Z_BUF_ERROR, "zlib compresses any input");
  return Buffer.concat(output).subarray(0, -TRAILER.length);
}

/** Adds all that the input yields to `output`, or stops soon after `most` bytes. Returns zlib's status. */
function convert(
  stream: zlib.ZStream,
  step: (stream: zlib.ZStream, flush: typeof zlib.Z_SYNC_FLUSH) => number,
  input: Uint8Array,
  output: Uint8Array[],
  most: number,
): number {
  Object.assign(stream, { input, next_in: 0, avail_in: input.length });
  let status: number;
  do {
    Object.assign(stream, { output: piece, next_out: 0, avail_out: piece.length });
    status = step(stream, zlib.Z_SYNC_FLUSH);
    output.push(piece.slice(0, stream.next_out));
  } while (status === zlib.Z_OK && stream.avail_out === 0 && stream.total_out <= most);
  stream.input = NOTHING;
  return status;
}
