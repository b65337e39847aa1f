/**
 * Writes the archives from which nats-server restores a stream, preserving sequences and timestamps.
 * Knows a stream's files and their container.
 * Must not know channels, connections or requests.
 */
export { StreamArchive } from "./stream_archive.ts";
