/** The archives of recorded data in `tests/golden`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { brotliDecompressSync, crc32 } from "node:zlib";

const archiveOf = (name: string) => Deno.readFileSync(new URL(`../golden/${name}.tar.br`, import.meta.url));

/** Unpacks the named members, or all, into a folder that exists. */
export function unpack(name: string, folder: string, ...members: string[]): void {
  const input = brotliDecompressSync(archiveOf(name));
  const { status, stderr, error } = spawnSync("tar", ["-xf", "-", ...members], { cwd: folder, input });
  assert.equal(status, 0, `${name} cannot be unpacked: ${error ?? stderr}`);
}

/** Returns a folder with the archive's files, which tests share and must not change. */
export function unpacked(name: string): URL {
  const folder = new URL(`../../dist/golden/${name}-${crc32(archiveOf(name))}/`, import.meta.url);
  if (exists(folder)) return folder;
  const parent = fileURLToPath(new URL("..", folder));
  Deno.mkdirSync(parent, { recursive: true });
  // Test processes run in parallel, so the folder appears in one step.
  const own = Deno.makeTempDirSync({ dir: parent });
  unpack(name, own);
  try {
    Deno.renameSync(own, folder);
  } catch (error) {
    Deno.removeSync(own, { recursive: true });
    if (!exists(folder)) throw error;
  }
  return folder;
}

function exists(folder: URL): boolean {
  try {
    return Deno.statSync(folder).isDirectory;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** Returns the names of a folder's subfolders, sorted. */
export function foldersIn(folder: URL): string[] {
  return [...Deno.readDirSync(folder)].filter(({ isDirectory }) => isDirectory).map(({ name }) => name).sort();
}
