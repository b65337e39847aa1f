/** How a channel metadata record shows that it is encrypted. A server without a key needs to know no more than this. */

/** Starts the text of an encrypted record. No plain record starts with it. */
export const SEALED_METADATA = "$sealed:";

/** Returns a channel's metadata records in plain text. Throws StoreFailed if it lacks the key to them. */
export type MetadataDecryptor = (metadata: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
