/** Hex-encodes bytes for a SQL literal. */
import { Buffer } from "node:buffer";

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
}
