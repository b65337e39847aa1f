/** Reads the small text files that options name (keys, certificates, credentials), and formats listen errors. */
import { FileFailed, type Files } from "../../ports/files.ts";
import type { NetworkFailed } from "../../ports/network.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { savedText } from "../../protocol/bytes/saved_text.ts";

/** A larger file is a mistake in the configuration. */
const MAX_SIZE = 16 * 1024 * 1024;

/** Throws StartFailed with the file's path and purpose. */
export function readTextFile(files: Files, path: string, purpose: string): string {
  try {
    const file = files.open(path, { mode: "read" });
    try {
      const size = file.size();
      if (size > MAX_SIZE) throw new StartFailed(`${purpose} file "${path}" is larger than ${MAX_SIZE} bytes`);
      const bytes = new Uint8Array(size);
      return savedText(bytes.subarray(0, file.readAt(bytes, 0)));
    } finally {
      file.close();
    }
  } catch (error) {
    if (error instanceof FileFailed) {
      throw new StartFailed(`unable to read ${purpose} file "${path}": ${error.message}`);
    }
    throw error;
  }
}

/** Like {@link readTextFile}, but returns `undefined` for an empty path. */
export function optionalTextFile(files: Files, path: string, purpose: string): string | undefined {
  return path === "" ? undefined : readTextFile(files, path, purpose);
}

/** Returns the Go server's text for a listen error. `port` is as configured; -1 means any. */
export function listenFailure(host: string, port: number, error: NetworkFailed): string {
  const reasons = new Map<string, string>([
    ["EADDRINUSE", "bind: address already in use"],
    ["EACCES", "bind: permission denied"],
    ["EADDRNOTAVAIL", "bind: cannot assign requested address"],
  ]);
  return `listen tcp ${hostPort(host, Math.max(0, port))}: ${reasons.get(error.code) ?? error.message}`;
}
