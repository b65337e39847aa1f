/** Runs earlier releases from the repository's history. */
import assert from "node:assert/strict";
import type { Scenario } from "./scenario.ts";

const root = decodeURIComponent(new URL("../..", import.meta.url).pathname);

function succeeds(program: string, ...args: string[]): boolean {
  try {
    return new Deno.Command(program, { args, cwd: root }).outputSync().success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** A shallow clone or a source archive lacks the commit. */
export function hasRelease(commit: string): boolean {
  return succeeds("git", "cat-file", "-e", `${commit}^{commit}`);
}

/** Returns the command that runs the release. */
export function unpackRelease({ folder }: Scenario, commit: string): string[] {
  const files = ["src", "cli.ts", "mod.ts", "deno.json", "deno.lock", "package.json"];
  assert.ok(succeeds("git", "archive", "--prefix=release/", "-o", `${folder}/release.tar`, commit, ...files));
  assert.ok(succeeds("tar", "-xf", `${folder}/release.tar`, "-C", folder));
  const release = `${folder}/release`;
  return [Deno.execPath(), "run", "-qA", "--no-check", "--config", `${release}/deno.json`, `${release}/cli.ts`];
}
