/**
 * Reads and writes the archives of `nats stream backup`: the tar of nats-server 2.9 to 2.14, and the format of 2.15.
 * Knows the containers and the files of a stream in them.
 * Must not know channels, connections or the file system: a name in an archive is never a path.
 */
export { BadArchive } from "./archive_input.ts";
export { readArchive } from "./archive_reader.ts";
export { ArchiveWriter, compressed, uncompressed } from "./archive_writer.ts";
