/**
 * A node's persistent Raft state: its log, term and vote. This folder defines the segment format, tells torn writes
 * from corruption, and decides when to sync. It does not know the leader, other nodes, or the meaning of entries.
 */
export { makeDurableDirectory } from "./durable_directory.ts";
export { HardStateFile } from "./hard_state.ts";
export { Reserve, RESERVE_BYTES } from "./reserve.ts";
export { LogWriter } from "./log_writer.ts";
export { identityInLog } from "./wal_identity.ts";
export { SEGMENT_BYTES, Wal, type WalEntry } from "./wal.ts";
export { RECORD_HEADER } from "./wal_format.ts";
