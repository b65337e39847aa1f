/**
 * Reads the files in which nats-server 2.9 to 2.15 stores a stream, from its directory or from a backup.
 * Knows message blocks, their indexes, meta files, consumer states, compression and encryption.
 * Must not know channels, the journal, or where the files are: it reads them through {@link StreamFolder}.
 */
export * from "./formats.ts";
export { directoryFolder, type StreamFolder } from "./stream_folder.ts";
export { openStream, type StoredConsumer, type StoredStream } from "./stored_stream.ts";
