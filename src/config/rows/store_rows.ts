/** Rows of the file store and the SQL store. */
import { type OptionRow, SECOND } from "./option_row.ts";

const FILE = { group: "streaming.file_options", section: "Streaming Server File Store Options" } as const;
const SLICES = "slice max values must be positive numbers";

const compactionRows: readonly OptionRow[] = [
  {
    ...FILE,
    field: "streaming.file.compact",
    default: true,
    kind: "bool",
    flags: ["file_compact_enabled"],
    keys: ["compact", "compact_enabled"],
    help: "Compact the subscription and client files",
  },
  {
    ...FILE,
    field: "streaming.file.compactFragmentation",
    default: 50,
    kind: "int",
    flags: ["file_compact_frag"],
    keys: ["compact_fragmentation", "compact_frag"],
    help: "Percentage of obsolete records that triggers compaction",
    check: (value: number) => value < 1 ? "compact fragmentation value must at least be 1" : undefined,
  },
  {
    ...FILE,
    field: "streaming.file.compactInterval",
    default: 300,
    kind: "int",
    flags: ["file_compact_interval"],
    keys: ["compact_interval"],
    help: "Minimum number of seconds between compactions of a file; a subscription file above 4 MB need not wait",
    check: (value: number) => value < 1 ? "compact interval value must at least be 1 seconds" : undefined,
  },
  {
    ...FILE,
    field: "streaming.file.compactMinSize",
    default: 1024 * 1024,
    kind: "size",
    flags: ["file_compact_min_size"],
    keys: ["compact_min_size"],
    help: "Minimum file size for compaction",
    check: atLeastZero("compact minimum file size value must be a positive number"),
  },
];

const bufferRows: readonly OptionRow[] = [
  {
    ...FILE,
    field: "streaming.file.bufferSize",
    default: 2 * 1024 * 1024,
    kind: "size",
    flags: ["file_buffer_size"],
    keys: ["buffer_size"],
    help: "Size of the write buffer",
    check: atLeastZero("buffer size value must be a positive number"),
  },
  {
    ...FILE,
    field: "streaming.file.crc",
    default: true,
    kind: "bool",
    flags: ["file_crc"],
    keys: ["crc", "do_crc"],
    help: "Verify record checksums",
  },
  {
    ...FILE,
    field: "streaming.file.crcPolynomial",
    default: 3988292384,
    kind: "int",
    flags: ["file_crc_poly"],
    keys: ["crc_poly"],
    help: "Polynomial of the CRC-32 checksums",
    check: (value: number) =>
      value < 1 || value > 4294967295 ? "crc polynomial should be between 1 and 4294967295" : undefined,
  },
  {
    ...FILE,
    field: "streaming.file.syncOnFlush",
    default: true,
    kind: "bool",
    flags: ["file_sync"],
    keys: ["sync_on_flush", "sync", "do_sync"],
    help: "Fsync on every flush, before acknowledging",
    more: "In a cluster `cluster_sync` applies instead.",
  },
];

const sliceRows: readonly OptionRow[] = [
  {
    ...FILE,
    field: "streaming.file.sliceMaxMessages",
    default: 0,
    kind: "int",
    flags: ["file_slice_max_msgs"],
    keys: ["slice_max_msgs", "slice_max_count", "slice_msgs", "slice_count"],
    help: "Maximum number of messages per slice file; 0 derives it from the channel's limits",
    check: atLeastZero(SLICES),
  },
  {
    ...FILE,
    field: "streaming.file.sliceMaxBytes",
    default: 64 * 1024 * 1024,
    kind: "size",
    flags: ["file_slice_max_bytes"],
    keys: ["slice_max_bytes", "slice_max_size", "slice_bytes", "slice_size"],
    help: "Maximum size of a slice file, including its index",
    check: atLeastZero(SLICES),
  },
  {
    ...FILE,
    field: "streaming.file.sliceMaxAge",
    default: 0n,
    kind: "age",
    flags: ["file_slice_max_age"],
    keys: ["slice_max_age", "slice_age", "slice_max_time", "slice_time_limit"],
    help: "Maximum time span of a slice file; 0s derives it from the channel's limits",
    check: (value: bigint) => value < 0n ? SLICES : undefined,
  },
  {
    ...FILE,
    field: "streaming.file.sliceArchiveScript",
    default: "",
    kind: "string",
    flags: ["file_slice_archive_script"],
    keys: ["slice_archive_script", "slice_archive", "slice_script"],
    help: "Program that archives a slice file instead of its being deleted",
  },
];

const resourceRows: readonly OptionRow[] = [
  {
    ...FILE,
    field: "streaming.file.fileDescriptorsLimit",
    default: 0,
    kind: "int",
    flags: ["file_fds_limit"],
    keys: ["file_descriptors_limit", "fds_limit"],
    help: "Maximum number of open files; 0 is half of the process's limit",
    check: atLeastZero("file descriptor limit must be a positive number"),
  },
  {
    ...FILE,
    field: "streaming.file.parallelRecovery",
    default: 1,
    kind: "int",
    flags: ["file_parallel_recovery"],
    keys: ["parallel_recovery"],
    help: "Number of channels recovered in parallel at start-up",
    check: (value: number) => value < 1 ? "parallel recovery value must be at least 1" : undefined,
  },
  {
    field: "streaming.file.truncateUnexpectedEof",
    default: false,
    section: "Streaming Server File Store Options",
    kind: "bool",
    flags: ["file_truncate_bad_eof"],
    help: "Truncate files that end in a partial record; may lose messages",
    more: "Valid for one start; a second consecutive start with it is refused.",
  },
  {
    ...FILE,
    field: "streaming.file.readBufferSize",
    default: 2 * 1024 * 1024,
    kind: "size",
    flags: ["file_read_buffer_size"],
    keys: ["read_buffer_size", "file_read_buffer_size"],
    help: "Size of the read-ahead buffer; 0 disables it",
    check: atLeastZero("read buffer size value must be a positive number"),
  },
  {
    ...FILE,
    field: "streaming.file.autoSync",
    default: 60 * SECOND,
    kind: "duration",
    flags: ["file_auto_sync"],
    keys: ["auto_sync", "file_auto_sync"],
    help: "Interval between background flushes and fsyncs; zero or negative disables them",
  },
];

export const fileStoreRows: readonly OptionRow[] = [...compactionRows, ...bufferRows, ...sliceRows, ...resourceRows];

const SQL = { group: "streaming.sql_options", section: "Streaming Server SQL Store Options" } as const;

export const sqlStoreRows: readonly OptionRow[] = [
  {
    ...SQL,
    field: "streaming.sql.driver",
    default: "",
    kind: "string",
    flags: ["sql_driver"],
    keys: ["driver"],
    help: "Database driver: mysql or postgres",
  },
  {
    ...SQL,
    field: "streaming.sql.source",
    default: "",
    kind: "string",
    flags: ["sql_source"],
    keys: ["source"],
    help: "Data source name, in the Go driver's format",
    more: "See [Databases](databases.md).",
  },
  {
    ...SQL,
    field: "streaming.sql.noCaching",
    default: false,
    kind: "bool",
    flags: ["sql_no_caching"],
    keys: ["no_caching"],
    help: "Write every subscription change immediately",
    more: "Otherwise changes are written with the next messages, or within a second.",
  },
  {
    ...SQL,
    field: "streaming.sql.maxOpenConnections",
    default: 0,
    kind: "int",
    flags: ["sql_max_open_conns"],
    keys: ["max_open_conns", "max_conns"],
    help: "Maximum number of database connections; 0 means 10",
  },
  {
    ...SQL,
    field: "streaming.sql.bulkInsertLimit",
    default: 0,
    kind: "int",
    flags: ["sql_bulk_insert_limit"],
    keys: ["bulk_insert_limit"],
    help: "messages are always inserted in batches",
    idle: true,
  },
];

function atLeastZero(text: string): (value: number) => string | undefined {
  return (value) => value < 0 ? text : undefined;
}
