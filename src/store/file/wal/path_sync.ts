/** Fsyncs store files by path. For a file that was removed, the removal is made durable instead. */
import { FileFailed, type Files, type OpenFile } from "../../../ports/files.ts";

/** The maximum number of concurrent fsyncs. Each needs a file descriptor, and competes with commits for the disk. */
const AT_ONCE = 4;

/** An fsync failed. The kernel may have dropped the data, so another fsync would prove nothing. */
export class SyncFailed extends FileFailed {
  constructor(error: FileFailed) {
    super("other", error.path, error.message, { cause: error });
  }
}

/** Throws SyncFailed, or FileFailed if the call may be repeated. */
export function syncPathNow(files: Files, path: string): void {
  const file = openIfThere(files, path);
  if (file === undefined) return files.syncDirectory(existingParent(files, path));
  try {
    file.syncNow();
  } catch (error) {
    throw error instanceof FileFailed ? new SyncFailed(error) : error;
  } finally {
    file.close();
  }
}

/** As {@link syncPathNow} for each path, without blocking. No call is in flight when the result settles. */
export async function syncPaths(files: Files, paths: readonly string[]): Promise<void> {
  const directories = new Set<string>();
  const failures: unknown[] = [];
  let next = 0;
  const work = async () => {
    while (next < paths.length && failures.length === 0) {
      const path = paths[next++]!;
      const file = openIfThere(files, path);
      if (file === undefined) directories.add(existingParent(files, path));
      else await syncAndClose(file);
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, () => work().catch((error) => failures.push(error))));
  if (failures.length > 0) throw failures.find((each) => each instanceof SyncFailed) ?? failures[0];
  for (const path of directories) {
    await files.syncDirectoryBeside(files.exists(path) ? path : existingParent(files, path));
  }
}

async function syncAndClose(file: OpenFile): Promise<void> {
  try {
    await file.sync();
  } catch (error) {
    throw error instanceof FileFailed ? new SyncFailed(error) : error;
  } finally {
    file.close();
  }
}

/** Opens a file for writing. Throws FileFailed. */
export function openIfThere(files: Files, path: string): OpenFile | undefined {
  try {
    return files.open(path, { mode: "existing" });
  } catch (error) {
    if (error instanceof FileFailed && error.code === "not-found") return undefined;
    throw error;
  }
}

function existingParent(files: Files, path: string): string {
  const cut = path.lastIndexOf("/");
  if (cut <= 0) return cut < 0 ? "." : "/";
  const parent = path.slice(0, cut);
  return files.exists(parent) ? parent : existingParent(files, parent);
}
