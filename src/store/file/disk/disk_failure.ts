/** Maps file errors to store errors, with advice for the operator. */
import { FileFailed, type FileFailure } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";

/**
 * Recoverable errors that do not affect other files, each with its remedy. Writes to the affected file are refused
 * until the cause is fixed.
 */
const RECOVERABLE: ReadonlyMap<FileFailure, string> = new Map([
  ["full", ""],
  ["too-many-open", ": raise the limit of open files of this process"],
  ["denied", ": let the user of this server write there"],
  ["not-found", ": it was removed while the server runs. Put it back, or start the server again"],
]);

/**
 * An I/O error on one file while the disk still accepts other writes. The file is not written again until a restart.
 */
export class FileLost extends StoreFailed {
  constructor(error: FileFailed) {
    super("full", `${error.message}: nothing more is written there before this server is started again`, {
      cause: error,
    });
  }
}

/** Converts FileFailed to StoreFailed: `full` if it is recoverable, otherwise `io`. Returns other errors unchanged. */
export function diskFailure(error: unknown): unknown {
  if (!(error instanceof FileFailed)) return error;
  const remedy = RECOVERABLE.get(error.code);
  if (remedy === undefined) return new StoreFailed("io", error.message, { cause: error });
  return new StoreFailed("full", error.message + remedy, { cause: error });
}
