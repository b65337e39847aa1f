/** The file `.ft_owner`: a short text that names the server using the store. It is read and replaced as a whole. */
import type { Files } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { join } from "./context.ts";

const NAME = ".ft_owner";
/** Reads are cut to this length. This server never writes more. */
const MAX_SIZE = 4096;

/** Returns the text, or "" if the file is missing. Throws FileFailed. */
export function readOwnerFile(files: Files, directory: string): string {
  const path = join(directory, NAME);
  if (!files.exists(path)) return "";
  const file = files.open(path, { mode: "read" });
  try {
    const bytes = new Uint8Array(Math.min(file.size(), MAX_SIZE));
    return new TextDecoder().decode(bytes.subarray(0, file.readAt(bytes, 0)));
  } finally {
    file.close();
  }
}

/** Replaces the text. Durable on return. Throws FileFailed. */
export function writeOwnerFile(files: Files, directory: string, text: string): void {
  files.makeDirectory(directory);
  replaceFile(files, join(directory, NAME), (file) => file.writeAt(new TextEncoder().encode(text), 0));
}
