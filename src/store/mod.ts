/**
 * What survives a restart: messages, subscriptions, clients, the server's identity; in memory, in files, encrypted.
 * Knows the store port, files and the clock as ports, and the bytes on disk.
 * Must not know NATS, Raft, or what a message means to a client.
 */
export {
  checkLimits,
  committedLimits,
  type ConfiguredLimits,
  defaultLimits,
  type ResolvedLimits,
  resolveLimits,
  type StoreLimits,
} from "./limits.ts";
export { type MemoryStoreOptions, openMemoryStore } from "./memory/mod.ts";
export { encrypted, type EncryptionOptions, goLogOpener, logSeal } from "./encryption/mod.ts";
export { messagesOnly } from "./messages_only_store.ts";
export {
  checkFileStoreOptions,
  defaultFileStoreOptions,
  type FileStoreOptions,
  type FileStorePorts,
  openFileStore,
  type OpenFileStoreOptions,
} from "./file/mod.ts";
export {
  type Corruption,
  hasWriteAheadLog,
  type Inspection,
  inspectNode,
  inspectServer,
  listChannels,
} from "./file/inspect.ts";
export {
  type DatabaseSource,
  type Dialect,
  mysqlDialect,
  openSqlStore,
  parseMysqlSource,
  parsePostgresSource,
  postgresDialect,
  prepareTables,
  type SqlStorePorts,
  type TlsSource,
} from "./sql/mod.ts";
