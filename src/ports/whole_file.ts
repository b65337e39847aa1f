/** Operations on a file as a whole: atomic replacement, and its size. */
import type { Files, OpenFile, OpenOptions } from "./files.ts";

/**
 * Calls `write` on a new file, which then durably replaces the old one. Throws FileFailed, which leaves the old file in
 * place.
 */
export function replaceFile(
  files: Files,
  path: string,
  write: (file: OpenFile) => void,
  options: Pick<OpenOptions, "permissions"> = {},
): void {
  const fresh = `${path}.new`;
  const file = files.open(fresh, { ...options, mode: "empty" });
  try {
    write(file);
    file.syncNow();
  } finally {
    file.close();
  }
  files.rename(fresh, path);
  files.syncDirectory(path.slice(0, path.lastIndexOf("/")));
}

/** Returns the size of a file. Throws FileFailed. */
export function fileSize(files: Files, path: string): number {
  const file = files.open(path, { mode: "read" });
  try {
    return file.size();
  } finally {
    file.close();
  }
}
