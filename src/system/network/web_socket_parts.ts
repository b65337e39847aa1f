/**
 * Passes on the parts of an uncompressed message as they arrive. The package would buffer it whole and uncounted, and
 * nats-server sends up to 64 MB as one. The protocols inside do not depend on the boundaries of messages.
 */
import type { FrameReceiver } from "./web_socket_library.ts";

/** The package may buffer an incomplete message of this size, which the memory of a connection includes. */
export const UNCOUNTED_MESSAGE = 1024;
/** The receiver's state while it waits for a frame's payload. */
const GET_DATA = 4;
const TEXT = 1, BINARY = 2;
const MASK_SIZE = 4;

/**
 * Call it between two writes to the receiver. What remains of the message becomes a shorter binary one. Returns whether
 * it has passed on any part.
 */
export function passOnParts(receiver: FrameReceiver): boolean {
  if (receiver._compressed || receiver._totalPayloadLength <= UNCOUNTED_MESSAGE) return false;
  const isInData = receiver._state === GET_DATA && receiver._opcode <= BINARY;
  const isText = (isInData ? receiver._opcode : receiver._fragmented) === TEXT;
  const parts = receiver._fragments.splice(0);
  // The rest of the payload must begin at the mask's first byte.
  const size = isInData ? receiver._bufferedBytes - receiver._bufferedBytes % MASK_SIZE : 0;
  if (size > 0) parts.push(takePayload(receiver, size));
  if (parts.length === 0) return false;
  receiver._totalPayloadLength -= receiver._messageLength + size;
  receiver._messageLength = 0;
  if (isInData) receiver._opcode = BINARY;
  if (receiver._fragmented !== 0) receiver._fragmented = BINARY;
  for (const part of parts) receiver.emit("message", part, !isText);
  return true;
}

function takePayload(receiver: FrameReceiver, size: number): Uint8Array {
  const part = receiver.consume(size);
  receiver.flushConsumedBuffers();
  receiver._payloadLength -= size;
  const mask = receiver._mask;
  for (let i = 0; mask !== undefined && i < size; i++) part[i] = (part[i] ?? 0) ^ (mask[i % MASK_SIZE] ?? 0);
  return part;
}
