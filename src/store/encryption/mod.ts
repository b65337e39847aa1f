/**
 * Encryption at rest: a wrapper around any store, and a seal for the Raft log and snapshots.
 * Knows ciphers, keys and the fields of a stored message.
 * Must not know how the store keeps what it is given.
 */
export { encrypted, type EncryptionOptions, metadataDecryptor } from "./encrypted_store.ts";
export { goLogOpener, logSeal } from "./log_seal.ts";
