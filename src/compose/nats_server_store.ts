/** Finds the streams that a nats-server left in a directory. This server cannot read them, and must say so. */
import { FileFailed, type Files } from "../ports/files.ts";

/** A line names this many streams. */
const NAMES_MAX = 10;

/**
 * Returns a sentence about `<storeDir>/jetstream`, or `undefined` if that holds no stream. nats-server keeps each stream
 * in `jetstream/<account>/streams/<name>`.
 */
export function unreadNatsServerStore(files: Files, storeDir: string): string | undefined {
  const root = `${storeDir.replace(/\/+$/, "")}/jetstream`;
  const names = directoriesIn(files, root).flatMap((account) => directoriesIn(files, `${root}/${account}/streams`));
  if (names.length === 0) return undefined;
  const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  const count = names.length === 1 ? "1 stream" : `${names.length} streams`;
  return `${root} holds ${count} of a nats-server (${names.sort().slice(0, NAMES_MAX).join(", ")}${more}). ` +
    "This server does not read or change that directory, so clients do not see these streams. Run nats-server on it " +
    "and copy them with a mirror or source, or move the directory away";
}

function directoriesIn(files: Files, path: string): string[] {
  try {
    return files.list(path).filter(({ isDirectory, name }) => isDirectory && !name.startsWith(".")).map(({ name }) =>
      name
    );
  } catch (error) {
    if (error instanceof FileFailed) return [];
    throw error;
  }
}
