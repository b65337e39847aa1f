/** Compresses a reply or a report as the `Accept-Encoding` header of its request asks. Loaded on first use. */
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { encodeChunks, STREAM_IDENTIFIER } from "../../../protocol/bytes/s2_stream.ts";

/** Returns the value of `Content-Encoding`, and the body. */
export function encoded(body: Uint8Array, accepted: string): readonly [encoding: string, body: Uint8Array] {
  if (/snappy|s2/i.test(accepted)) return ["snappy", Buffer.concat([STREAM_IDENTIFIER, encodeChunks(body, true)])];
  // A page can have many megabytes, and no client is served meanwhile.
  return /gzip/i.test(accepted) ? ["gzip", gzipSync(body, { level: 1 })] : ["identity", body];
}
