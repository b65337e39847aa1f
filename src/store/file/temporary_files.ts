/** Removes the temporary files that a crash left. No file of another program may be taken for one. */
import { FileFailed, type Files } from "../../ports/files.ts";
import { join } from "./context.ts";
import { VERSION_SIZE, versionProblem } from "./format/mod.ts";

/** A file of a channel that was being created or compacted. */
const UNFINISHED = /^(subs\.dat|\.notes|\.first|\.gap|\.sparse|msgs\.(\d+\.(dat|idx)|summary\.idx))\.new$/;
/** A record file that was being compacted, in the store's root. The Go server uses the same names. */
const REWRITTEN = /^(subs|notes|clients\.dat)\d{1,10}$/;

/** `names`: the files in a channel's directory. */
export function removeUnfinished(files: Files, directory: string, names: Iterable<string>): void {
  for (const name of names) if (UNFINISHED.test(name)) attempt(() => files.remove(join(directory, name)));
}

/** A name such as `notes2024` is not proof enough, so the file must also begin as a store file does. Throws FileFailed. */
export function removeRewritten(files: Files, root: string): void {
  for (const { name, isFile } of files.list(root)) {
    const path = join(root, name);
    if (isFile && REWRITTEN.test(name)) attempt(() => isStoreFile(files, path) && files.remove(path));
  }
}

function isStoreFile(files: Files, path: string): boolean {
  const file = files.open(path, { mode: "read" });
  try {
    const version = new Uint8Array(VERSION_SIZE);
    return versionProblem(version, file.readAt(version, 0)) === undefined;
  } finally {
    file.close();
  }
}

/** A file that stays only takes space, and must not prevent the start. */
function attempt(remove: () => unknown): void {
  try {
    remove();
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
  }
}
