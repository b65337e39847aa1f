/** Runs every static check and lists the failed ones at the end. Usage: `deno task check`. */
import { fileURLToPath } from "node:url";
import { cycleViolations } from "./check_cycles.ts";
import { oversized } from "./lint/check_sizes.ts";
import { entryPointViolations, mapViolations } from "./check_entry_points.ts";
import { isCheckoutOf, versionViolations } from "./check_version.ts";
import { wordViolations } from "./check_words.ts";
import { flagTypesPath, flagTypesViolations } from "./flag_types.ts";
import { configurationDocPath, configurationDocViolations } from "./configuration_doc.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

async function main(): Promise<void> {
  const failed: string[] = [];
  // Layers and purity are rules of the linter: see "lint" in deno.json.
  const tools: readonly [name: string, ...args: string[]][] = [
    ["format", "fmt", "--check", "--quiet"],
    ["lint, layers, purity, lookups, paths", "lint", "--quiet"],
    ["types", "check", "--quiet", "."],
  ];
  for (const [name, ...args] of tools) {
    const { success } = await new Deno.Command(Deno.execPath(), { args, cwd: root, stdin: "null" }).spawn().status;
    report(name, success, failed);
  }
  report("types under Deno's default options", await checksWithDefaultOptions(), failed);
  const files = await trackedFiles();
  const checks: readonly [name: string, violations: string[]][] = [
    ["entry points", entryPointViolations(files)],
    ["import cycles", cycleViolations(files)],
    ["maps", mapViolations(files)],
    ["words", wordViolations(files)],
    ["version", versionViolations(files, (release) => isCheckoutOf(root, release))],
    ["types of the library's options", flagTypesViolations(files.get(flagTypesPath))],
    ["configuration document", configurationDocViolations(files.get(configurationDocPath))],
  ];
  for (const [name, violations] of checks) {
    for (const violation of violations) console.error(violation);
    report(name, violations.length === 0, failed);
  }
  const long = await oversized(root);
  for (const place of long) console.warn(`${place}: split it by responsibility, or give the reason: // long: …`);
  console.log(`${long.length === 0 ? "ok    " : "note  "} sizes`);
  if (failed.length > 0) {
    console.error(`check failed: ${failed.join("; ")}`);
    Deno.exit(1);
  }
}

/** A program that imports the library by path type-checks it with its own compiler options, not with ours. */
async function checksWithDefaultOptions(): Promise<boolean> {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/program.ts`, `export * from "${new URL("../mod.ts", import.meta.url)}";\n`);
    const args = ["check", "--quiet", "program.ts"];
    return (await new Deno.Command(Deno.execPath(), { args, cwd: folder, stdin: "null" }).spawn().status).success;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function report(name: string, success: boolean, failed: string[]): void {
  console.log(`${success ? "ok    " : "FAILED"} ${name}`);
  if (!success) failed.push(name);
}

const folders = ["src", "scripts", "tests", "docs", ".ci"];
const skipped = ["tests/golden/", "node_modules/"];

/** Returns file contents by path from the root. Walks the folders because a source archive has no git metadata. */
async function trackedFiles(): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  const walk = async (folder: string): Promise<void> => {
    for await (const entry of Deno.readDir(root + folder)) {
      const path = folder === "" ? entry.name : `${folder}/${entry.name}`;
      if (skipped.some((place) => `${path}/`.startsWith(place))) continue;
      if (entry.isDirectory && (folder !== "" || folders.includes(entry.name))) await walk(path);
      else if (entry.isFile && /(\.(ts|md|json|txt)|\/run)$/.test(path)) {
        files.set(path, await Deno.readTextFile(root + path));
      }
    }
  };
  await walk("");
  return files;
}

if (import.meta.main) await main();
