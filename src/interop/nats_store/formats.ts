/** The formats of a stream's unencrypted files. Unlike `mod.ts`, this entry point loads no ciphers, which takes 35 ms. */
export { BLOCK_MAX, BlockReader, decompressBlock, mayBeCompressed, type StoredMessage } from "./block.ts";
export { checksumKey, checksumOf, metaSum } from "./checksum.ts";
export { type ConsumerState, readConsumerState, type SequencePair } from "./consumer_state.ts";
export { CorruptFile } from "./fields.ts";
export { type IndexedBlock, readBlockIndex, readStreamIndex, type StreamIndex } from "./indexes.ts";
export { type Meta, readMeta } from "./meta.ts";
export { SequenceSet } from "./sequence_set.ts";
export { encodeSourcesState, readSourcesState, SOURCES_FILE } from "./sources_file.ts";
