/**
 * The transport of Raft messages: their encoding, subjects and chunking. It uses the message bus and each peer's
 * maximum payload, and does not interpret messages.
 */
export { ByteReader, ByteWriter } from "./bytes.ts";
export { checksumOf, crc32c, payloadChecksum } from "./checksums.ts";
export { MAX_ENTRY_BYTES } from "./chunks.ts";
export { type ReadFrame, ReadKind } from "./read_frames.ts";
export { SignedBus } from "./signed_bus.ts";
export {
  addSubject,
  bootstrapSubject,
  discoverySubject,
  joinSubject,
  nodeSubject,
  nodeToken,
  removeSubject,
} from "./subjects.ts";
export { type LinkedProcess, Transport } from "./transport.ts";
export { entryFrom, entryKind, entryPayload, kindNumber, readMark, writeMark } from "./wire_format.ts";
