/**
 * On Windows, releases up to 1.4.0 stored the channel `plant\line1` in the subdirectory `line1` of `plant`, where no
 * later start found it. Such directories are moved to their escaped names.
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import type { Log } from "../../ports/log.ts";
import { holdsChannel, QUARANTINE_FOLDER, writeNameFile } from "./channel_folder.ts";
import { join } from "./context.ts";
import { escapedFolder, MAX_NAME_BYTES } from "./folder_names.ts";

/** A message's subject is within this many bytes of the start of its record. */
const SUBJECT_RANGE = 64 + MAX_NAME_BYTES;

/** Must run after the write-ahead log has been replayed, because that names the old paths. Throws FileFailed. */
export function moveNestedChannels(files: Files, root: string, log: Log): void {
  if (files.acceptsName?.("a\\b") ?? true) return;
  for (const parts of subdirectories(files, root).flatMap((name) => nestedChannels(files, root, [name]))) {
    const channel = parts.join("\\");
    const [from, to] = [join(root, parts.join("/")), join(root, escapedFolder(channel))];
    if (files.exists(to)) {
      log.warn(`Folder "${from}" holds earlier messages of the channel in "${to}", and is not used: move it away`);
      continue;
    }
    writeNameFile(files, from, channel);
    files.rename(from, to);
    log.notice(`Channel ${JSON.stringify(channel)} was moved from "${from}" to "${to}"`);
  }
}

/** Returns the path components of the channels at and below `parts`, the deepest first. */
function nestedChannels(files: Files, root: string, parts: readonly string[]): (readonly string[])[] {
  const path = join(root, parts.join("/"));
  try {
    const isChannel = holdsChannel(files, path);
    // The store put no files into the directories between its root and a channel.
    if (!isChannel && files.list(path).some(({ isFile }) => isFile)) return [];
    const below = subdirectories(files, path).filter((name) => !isChannel || name !== QUARANTINE_FOLDER)
      .flatMap((name) => nestedChannels(files, root, [...parts, name]));
    return parts.length > 1 && isChannel && hasSubject(files, path, parts.join("\\")) ? [...below, parts] : below;
  } catch (error) {
    if (error instanceof FileFailed && error.code === "denied") return [];
    throw error;
  }
}

function subdirectories(files: Files, path: string): string[] {
  return files.list(path).filter(({ name, isDirectory }) => isDirectory && !name.startsWith("."))
    .map(({ name }) => name);
}

/** Whether a slice begins with a message of this channel, which a copy of another channel's directory does not. */
function hasSubject(files: Files, directory: string, channel: string): boolean {
  return files.list(directory).filter(({ name, isFile }) => isFile && /^msgs\.\d+\.dat$/.test(name)).some(
    ({ name }) => {
      const file = files.open(join(directory, name), { mode: "read" });
      try {
        const start = new Uint8Array(SUBJECT_RANGE);
        return new TextDecoder().decode(start.subarray(0, file.readAt(start, 0))).includes(channel);
      } finally {
        file.close();
      }
    },
  );
}
