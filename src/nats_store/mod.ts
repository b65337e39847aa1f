/**
 * Reads the files in which nats-server 2.9 to 2.15 stores a stream, from its directory or from a backup.
 * Knows message blocks, their indexes, meta files, consumer states, compression and encryption.
 * Must not know channels, the journal, or where the files are: it reads them through {@link StreamFolder}.
 */
export { BLOCK_MAX, BlockReader, decompressBlock, type StoredMessage } from "./block.ts";
export { checksumKey, checksumOf, metaSum } from "./checksum.ts";
export { type ConsumerState, readConsumerState, type SequencePair } from "./consumer_state.ts";
export { CorruptFile } from "./fields.ts";
export { type IndexedBlock, readBlockIndex, readStreamIndex, type StreamIndex } from "./indexes.ts";
export { type Meta, readMeta } from "./meta.ts";
export { directoryFolder, type StreamFolder } from "./stream_folder.ts";
export { openStream, type OpenStreamOptions, type StoredConsumer, type StoredStream } from "./stored_stream.ts";
export { SequenceSet } from "./sequence_set.ts";
