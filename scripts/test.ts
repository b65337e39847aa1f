/**
 * Runs a suite of tests: `deno run -A scripts/test.ts <quick|all|long|ci|record> [options of deno test]`. `record` runs all
 * files with their few rounds, and rewrites `tests/durations.json`.
 */
import { fileURLToPath } from "node:url";
import { readDurations, writeDurations } from "./test_durations.ts";
import { filesOf, INTEGRATION_FOLDERS, INTEROP_FILES, runtimesOf, SUITES, UNIT_FOLDERS } from "./test_selection.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Yields all test files below a folder, as paths from the root. */
function* testFilesIn(folder: string): Generator<string> {
  for (const { name, isDirectory } of Deno.readDirSync(root + folder)) {
    if (isDirectory) yield* testFilesIn(`${folder}/${name}`);
    else if (name.endsWith("_test.ts")) yield `${folder}/${name}`;
  }
}

/** Returns a module that declares the tests of these files. With `log`, it measures each file. */
function moduleOf(files: readonly string[], log: string | undefined): string {
  const urlOf = (file: string) => JSON.stringify(new URL(`../${file}`, import.meta.url).href);
  if (log === undefined) return files.map((file) => `import ${urlOf(file)};\n`).join("");
  return `import { measure } from ${urlOf("scripts/test_durations.ts")};\n` +
    `for (const file of ${JSON.stringify(files)}) await measure(file, ${JSON.stringify(log)});\n`;
}

async function main(): Promise<number> {
  const [name, ...options] = Deno.args;
  const suite = SUITES.find((each) => each === name);
  if (suite === undefined) {
    console.error(`usage: test.ts <${SUITES.join("|")}> [options of deno test]`);
    return 2;
  }
  const durations = readDurations();
  const found = [...UNIT_FOLDERS, ...INTEGRATION_FOLDERS].flatMap((each) => [...testFilesIn(each)]);
  const scales = (file: string) => /\/series\.ts";$/m.test(Deno.readTextFileSync(root + file));
  const files = filesOf(suite, [...found, ...INTEROP_FILES], durations, scales);
  Deno.mkdirSync(`${root}dist`, { recursive: true });
  const folder = Deno.makeTempDirSync({ dir: `${root}dist`, prefix: "tests-" });
  try {
    const log = suite === "record" ? `${folder}/durations` : undefined;
    // The names keep the order, and tell which files a runtime begins with.
    for (const [index, group] of runtimesOf(files, durations).entries()) {
      const name = `${String(index).padStart(3, "0")}.${group[0]?.replaceAll("/", ".")}`;
      Deno.writeTextFileSync(`${folder}/${name}`, moduleOf(group, log));
    }
    const skips = Deno.env.get("TEST_SKIPS") ?? `${folder}/skips`;
    Deno.writeTextFileSync(skips, "", { append: true });
    const { code } = await new Deno.Command(Deno.execPath(), {
      args: ["test", "-A", "--no-check", "--parallel", ...options, folder],
      env: {
        // Many tests spend part of their time waiting for processes.
        DENO_JOBS: Deno.env.get("DENO_JOBS") ?? `${2 * navigator.hardwareConcurrency}`,
        TEST_SKIPS: skips,
        ...(suite === "long" ? { TEST_SERIES: suite } : {}),
      },
      cwd: root,
    }).spawn().status;
    for (const reason of new Set(Deno.readTextFileSync(skips).match(/.+/g))) console.log(reason);
    if (log !== undefined) writeDurations(Deno.readTextFileSync(log));
    return code;
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

if (import.meta.main) Deno.exit(await main());
