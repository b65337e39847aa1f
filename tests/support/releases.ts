/** Runs earlier releases from the repository's history, and unpacks the data that they stored. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { nameOf, type Release } from "../../scripts/releases.ts";
import { unpack } from "./archives.ts";
import type { Scenario } from "./scenario.ts";
import { reportSkip } from "./skips.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

function succeeds(program: string, ...args: string[]): boolean {
  try {
    return new Deno.Command(program, { args, cwd: root }).outputSync().success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** A shallow clone or a source archive lacks the commit, which is reported. */
export function hasRelease(release: Release): boolean {
  if (succeeds("git", "cat-file", "-e", `${release.commit}^{commit}`)) return true;
  const remedy = existsSync(`${root}.git`) ? "run git fetch --unshallow" : "use a full git clone";
  reportSkip(`these sources lack the commit ${release.commit} of ${nameOf(release)}; ${remedy}`);
  return false;
}

/** Returns the command that runs the release. `more` are further files to unpack. */
export function unpackRelease({ folder }: Pick<Scenario, "folder">, { commit }: Release, ...more: string[]): string[] {
  const files = ["src", "cli.ts", "mod.ts", "deno.json", "deno.lock", "package.json", ...more];
  assert.ok(succeeds("git", "archive", "--prefix=release/", "-o", `${folder}/release.tar`, commit, ...files));
  assert.ok(succeeds("tar", "-xf", `${folder}/release.tar`, "-C", folder));
  const release = `${folder}/release`;
  return [Deno.execPath(), "run", "-qA", "--no-check", "--config", `${release}/deno.json`, `${release}/cli.ts`];
}

export function unpackSample({ commit }: Release, folder: string, ...members: string[]): void {
  unpack(`released/${commit}`, folder, ...members);
}
