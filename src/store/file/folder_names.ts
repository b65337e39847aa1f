/**
 * Maps the names under which channels and streams are stored to directory names, and back. A directory has its
 * channel's name unchanged, as with the Go server, unless the file system cannot hold that name. It then has an escaped
 * name, which every file system holds. Escaped names contain an empty token, so none is the name of a channel.
 */
import { createHash } from "node:crypto";

/** The file name limit of common file systems. */
export const MAX_NAME_BYTES = 255;

const ESCAPED = "escaped..";
const HASHED = "hashed..";
const HASHED_FOLDER = /^hashed\.\.[0-9a-f]{64}$/;
/** Capitals are escaped because of case-insensitive file systems, a final dot because Windows drops it. */
const UNSAFE = /[^a-z0-9_$@.-]|\.$/g;
const ESCAPE = /%(?:u([0-9a-f]{4})|([0-9a-f]{2}))/g;
/** The temporary files that replace the store's own files in its root. A directory there would prevent that. */
const TEMPORARY_FILE = /^(server|clients)\.dat\.new$/i;

/** Returns the escaped directory name of a channel. Stored directories depend on this result. */
export function escapedFolder(channel: string): string {
  const folder = ESCAPED + channel.replace(UNSAFE, (char) => {
    const code = char.charCodeAt(0);
    return code < 0x80 ? `%${code.toString(16).padStart(2, "0")}` : `%u${code.toString(16).padStart(4, "0")}`;
  });
  return folder.length <= MAX_NAME_BYTES ? folder : HASHED + createHash("sha256").update(folder).digest("hex");
}

/** Whether the escaped name was too long and has been replaced by its hash. A file then holds the channel's name. */
export function isHashedFolder(folder: string): boolean {
  return HASHED_FOLDER.test(folder);
}

/** Returns the channel of a directory whose name is not hashed. */
export function channelOfFolder(folder: string): string {
  if (!folder.startsWith(ESCAPED)) return folder;
  const channel = folder.slice(ESCAPED.length)
    .replace(ESCAPE, (_, wide?: string, narrow?: string) => String.fromCharCode(parseInt(wide ?? narrow ?? "", 16)));
  return escapedFolder(channel) === folder ? channel : folder;
}

/** Whether the store would read a directory of this name back as this channel, if the file system holds the name. */
export function mayStayUnescaped(channel: string): boolean {
  // A decoder drops a leading byte order mark from the paths in the write-ahead log.
  return refusalOfName(channel) === undefined && channel.isWellFormed() && !/^[.\ufeff]/.test(channel) &&
    !channel.startsWith(ESCAPED) && !channel.startsWith(HASHED) && !TEMPORARY_FILE.test(channel);
}

/**
 * Returns why no new channel may have this name, or `undefined`. The rule is the same on all platforms. It is that of
 * released builds on Linux, which may be nodes of the same cluster.
 */
export function refusalOfName(channel: string): string | undefined {
  if (channel === "" || channel === "." || channel === ".." || /[/\0]/.test(channel)) {
    return "no folder can have that name";
  }
  const { length } = new TextEncoder().encode(channel);
  return length > MAX_NAME_BYTES ? `its name has ${length} bytes, a folder's at most ${MAX_NAME_BYTES}` : undefined;
}
