/** Checks that the sources state one version, and that no release has it unless they are that release's sources. */
import { type Release, RELEASES } from "./releases.ts";

const FIELDS: readonly (readonly [path: string, pattern: RegExp])[] = [
  ["src/config/version.ts", /RELEASE = "(.*)"/],
  ["deno.json", /"version": "(.*)"/],
  ["package.json", /"version": "(.*)"/],
];

/** `files` maps paths from the repository root to their text. Returns one message per violation, with the remedy. */
export function versionViolations(
  files: ReadonlyMap<string, string>,
  hasSourcesOf: (release: Release) => boolean,
): string[] {
  const stated = FIELDS.map(([path, pattern]) => ({ path, version: pattern.exec(files.get(path) ?? "")?.[1] }));
  const [version, ...others] = new Set(stated.map(({ version }) => version));
  if (version === undefined || others.length > 0) {
    return [`the versions must be equal: ${stated.map(({ path, version }) => `${path} has ${version}`).join(", ")}`];
  }
  const release = RELEASES.find((each) => each.version === version);
  if (release === undefined || hasSourcesOf(release)) return [];
  const paths = FIELDS.map(([path]) => path).join(", ");
  return [`${version} is released as ${release.commit}, and the sources differ from it: raise the version in ${paths}`];
}

/** Without git or the commit, the sources count as changed. */
export function isCheckoutOf(root: string, { commit }: Release): boolean {
  const args = ["diff", "--quiet", commit, "--", "src", "cli.ts", "mod.ts"];
  try {
    return new Deno.Command("git", { args, cwd: root }).outputSync().success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}
