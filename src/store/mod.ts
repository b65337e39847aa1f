/**
 * What survives a restart: messages, subscriptions, clients, the server's identity; in memory, in files, encrypted.
 * Knows the store port, files and the clock as ports, and the bytes on disk.
 * Must not know NATS, Raft, or what a message means to a client.
 */
export { committedLimits, type ConfiguredLimits, type StoreLimits } from "./limits.ts";
export { openMemoryStore } from "./memory/mod.ts";
export { encrypted, goLogOpener, logSeal } from "./encryption/mod.ts";
export { messagesOnly } from "./messages_only_store.ts";
export { openFileStore, type OpenFileStoreOptions } from "./file/mod.ts";
export { hasWriteAheadLog, inspectNode, inspectServer, listChannels } from "./file/inspect.ts";
export {
  type Dialect,
  mysqlDialect,
  openSqlStore,
  parseMysqlSource,
  parsePostgresSource,
  postgresDialect,
  prepareTables,
  type SqlStorePorts,
} from "./sql/mod.ts";
