/**
 * The file store, which reads and writes the Go server's directory format.
 * Knows the bytes of every file, recovery after a crash, and the Files port.
 * Must not know clients, deliveries, or which limits are configured where.
 */
export { type FileStorePorts } from "./context.ts";
export { openFileStore, type OpenFileStoreOptions } from "./file_store.ts";
export { checkFileStoreOptions, defaultFileStoreOptions, type FileStoreOptions } from "./file_store_options.ts";
