/** Read-only access to the files of one stream. */
import { FileFailed, type Files } from "../../ports/files.ts";
import { BLOCK_MAX } from "./block.ts";
import { CorruptFile } from "./fields.ts";

/** Paths are relative to the stream's folder, with forward slashes. */
export interface StreamFolder {
  /** Returns the names in a directory; none if it does not exist. */
  list(directory: string): readonly string[];
  /** Returns `undefined` if the file does not exist. The result may be the array that `allocate` returns. */
  read(path: string, allocate?: (size: number) => Uint8Array): Uint8Array | undefined;
}

/** The index of a stream with millions of subjects is the largest file. */
const FILE_MAX = 8 * BLOCK_MAX;

/** Its methods throw FileFailed and CorruptFile. */
export function directoryFolder(files: Files, root: string): StreamFolder {
  return {
    list: (directory) => unlessMissing(() => files.list(`${root}/${directory}`).map(({ name }) => name)) ?? [],
    read(path, allocate = (size) => new Uint8Array(size)) {
      const file = unlessMissing(() => files.open(`${root}/${path}`, { mode: "read" }));
      if (file === undefined) return undefined;
      try {
        const size = file.size();
        if (size > FILE_MAX) throw new CorruptFile(`it has ${size} bytes`);
        const bytes = allocate(size);
        return bytes.subarray(0, file.readAt(bytes, 0));
      } finally {
        file.close();
      }
    },
  };
}

function unlessMissing<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch (error) {
    if (error instanceof FileFailed && error.code === "not-found") return undefined;
    throw error;
  }
}
