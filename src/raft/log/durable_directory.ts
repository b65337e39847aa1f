/** Creates directories that survive a power loss. */
import type { Files } from "../../ports/files.ts";

/** Creates `path` and its parents and syncs their entries. Does nothing if it exists. */
export function makeDurableDirectory(files: Files, path: string): void {
  if (files.exists(path)) return;
  files.makeDirectory(path);
  for (let at = path.lastIndexOf("/"); at >= 0; at = path.lastIndexOf("/", at - 1)) {
    files.syncDirectory(at === 0 ? "/" : path.slice(0, at));
    if (at === 0) return;
  }
  files.syncDirectory(".");
}
