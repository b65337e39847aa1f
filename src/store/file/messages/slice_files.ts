/** Removes or quarantines the files of a channel's slices, whatever their state. */
import { QUARANTINE_FOLDER, removeFolderNow } from "../channel_folder.ts";
import { type FileContext, join } from "../context.ts";

/** Removes all slice files, including archived ones; durably if syncing is enabled. Throws FileFailed. */
export function removeSliceFiles(directory: string, { ports: { files }, options }: FileContext): void {
  // Indexes go first, because recovery reports an orphaned index as data loss.
  for (const name of namesIn(directory, files).toReversed()) files.remove(join(directory, name));
  if (options.sync) files.syncDirectory(directory);
}

/**
 * Durably moves the channel's files `names` into a quarantine directory, replacing its earlier contents. Returns that
 * directory. Throws FileFailed.
 */
export function setFilesAside(directory: string, names: readonly string[], { ports: { files } }: FileContext): string {
  const aside = join(directory, QUARANTINE_FOLDER);
  removeFolderNow(files, aside);
  files.makeDirectory(aside);
  files.syncDirectory(directory);
  for (const name of names) files.rename(join(directory, name), join(aside, name));
  files.syncDirectory(aside);
  files.syncDirectory(directory);
  return aside;
}

/** The files of all slices but those with the numbers in `kept`. Throws FileFailed. */
export function sliceFiles(directory: string, kept: ReadonlySet<number>, { ports: { files } }: FileContext): string[] {
  return namesIn(directory, files).filter((name) => {
    const number = /^msgs\.(\d+)\.(dat|idx)$/.exec(name)?.[1];
    return number === undefined ? !name.endsWith(".bak") : !kept.has(Number(number));
  });
}

function namesIn(directory: string, files: FileContext["ports"]["files"]): string[] {
  return files.list(directory).flatMap(({ name, isFile }) =>
    isFile && /^msgs\..+\.(dat|idx)(\.(new|bak))?$/.test(name) ? [name] : []
  );
}
