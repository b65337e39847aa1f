/**
 * Moves a node's unusable state to `damaged/` for the operator to inspect. Only the newest such state is kept. An
 * interrupted move can be resumed, provided that the caller recorded its start before calling {@link quarantineState}.
 */
import type { Files } from "../../ports/files.ts";
import { makeDurableDirectory } from "../log/mod.ts";

/** The files that belong to one incarnation. */
export const STATE_FILES = ["vote", "log", "snapshots"] as const;

/** Creates an empty quarantine directory, deleting any earlier one. */
export function emptyQuarantine(files: Files, directory: string): void {
  const quarantine = quarantinePath(directory);
  files.removeTree(quarantine);
  makeDurableDirectory(files, quarantine);
  files.syncDirectory(directory);
}

/** Keeps a copy of the member file, which is about to be replaced. */
export function copyMemberFile(files: Files, directory: string): void {
  const path = `${directory}/member`;
  if (!files.exists(path)) return;
  const from = files.open(path, { mode: "read" });
  const to = files.open(`${quarantinePath(directory)}/member`, { mode: "empty" });
  try {
    const bytes = new Uint8Array(from.size());
    to.writeAt(bytes.subarray(0, from.readAt(bytes, 0)), 0);
  } finally {
    from.close();
    to.close();
  }
}

/** Moves the log, vote and snapshots into quarantine, durably. Skips what has already been moved. */
export function quarantineState(files: Files, directory: string): void {
  const quarantine = quarantinePath(directory);
  makeDurableDirectory(files, quarantine);
  for (const name of STATE_FILES) {
    if (!files.exists(`${directory}/${name}`)) continue;
    // After a power loss, a renamed entry may exist in both directories.
    if (files.exists(`${quarantine}/${name}`)) files.removeTree(`${directory}/${name}`);
    else files.rename(`${directory}/${name}`, `${quarantine}/${name}`);
  }
  files.syncDirectory(quarantine);
  files.syncDirectory(directory);
}

export function quarantinePath(directory: string): string {
  return `${directory}/damaged`;
}
