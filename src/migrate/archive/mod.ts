/**
 * Writes the archives from which NATS servers restore streams, with the numbers and times that messages have elsewhere.
 * Knows the files of a stream and what they are packed in.
 * Must not know channels, connections or requests.
 */
export { StreamArchive } from "./stream_archive.ts";
