/**
 * `deno task mutate <target or folder> [--count 40] [--seed 1] [--only 3,17]` applies a sample of small changes to a copy
 * of the tree, one at a time, and lists those that the tests do not notice. A first run finds the tests that reach each
 * change. Of those, `--seconds 10` of CPU time run against it.
 */
import { cpSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { crc32 } from "node:zlib";
import { readDurations } from "../test_durations.ts";
import { COVERAGE_FILE, type TestCase } from "./harness.ts";
import { applied, chosenTests, instrumented, type Mutant, sampleOf } from "./mutants.ts";
import { type Target, TARGETS } from "./targets.ts";

type Result = "caught" | "timed out" | "survived" | "not reached";

interface Options {
  readonly count: string;
  readonly seed: string;
  readonly seconds: string;
  readonly only?: string;
}

const COPIED = ["src", "tests", "scripts", "docs", "cli.ts", "mod.ts", "deno.json", "deno.lock", "package.json"];
/** For a test that waits for ever. An endless loop meets a limit on CPU time, which a busy machine does not distort. */
const TIMEOUT = 180_000;
const START_SECONDS = 8;
/** The CPU time of the tests that run first, in milliseconds. They catch most changes, and load few files. */
const FIRST_RUN = 500;

function testsIn(path: string): string[] {
  if (!Deno.statSync(path).isDirectory) return path.endsWith("_test.ts") ? [path] : [];
  return [...Deno.readDirSync(path)].flatMap(({ name }) => testsIn(`${path}/${name}`)).sort();
}

async function mutantsOf({ sources }: Target): Promise<Mutant[]> {
  const args = ["lint", "--json", "--config", "scripts/mutation/mutants_lint.json", ...sources];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args }).output();
  const { diagnostics }: { diagnostics: { code: string; message: string }[] } = JSON.parse(
    new TextDecoder().decode(stdout),
  );
  return diagnostics.filter(({ code }) => code === "mutation/mutants")
    .map(({ message }): Mutant => JSON.parse(message))
    .map((mutant) => ({ ...mutant, file: relative(".", mutant.file) }))
    .filter(({ file }) => !file.endsWith("_test.ts"));
}

/** Calls a function of the harness in one `deno test`. */
async function run(call: string, argument: unknown, cpuSeconds?: number): Promise<Result> {
  const module = `import { ${call} } from "./scripts/mutation/harness.ts";\nawait ${call}(${
    JSON.stringify(argument)
  });`;
  Deno.writeTextFileSync("all_test.js", module);
  const test = 'exec "$0" test -A --no-check all_test.js';
  const script = cpuSeconds === undefined ? test : `ulimit -t ${cpuSeconds}; ${test} --fail-fast`;
  const signal = cpuSeconds === undefined ? new AbortController().signal : AbortSignal.timeout(TIMEOUT);
  const { success, signal: cause } = await new Deno.Command("sh", {
    args: ["-c", script, Deno.execPath()],
    signal,
    stdout: "null",
    stderr: "null",
  }).spawn().status;
  return success ? "survived" : signal.aborted || cause === "SIGALRM" ? "timed out" : "caught";
}

async function withChanges<T>(
  files: Iterable<string>,
  change: (source: string, file: string) => string,
  act: () => Promise<T>,
): Promise<T> {
  const sources = new Map([...files].map((file) => [file, Deno.readTextFileSync(file)]));
  for (const [file, source] of sources) Deno.writeTextFileSync(file, change(source, file));
  const result = await act();
  for (const [file, source] of sources) Deno.writeTextFileSync(file, source);
  return result;
}

/** Longer test files take no part. */
const FILE_SECONDS = 10;

async function coverageOf(target: Target, sample: readonly Mutant[]): Promise<TestCase[]> {
  const durations = readDurations();
  const tests = [...target.sources, ...target.tests].flatMap(testsIn).filter((file) =>
    (durations[file] ?? 0) <= FILE_SECONDS
  );
  const change = (source: string, file: string) => instrumented(source, file, sample);
  Deno.writeTextFileSync(COVERAGE_FILE, "");
  const result = await withChanges(sample.map(({ file }) => file), change, () => run("recordCoverage", tests));
  if (result !== "survived") console.log("some tests fail without a change, and are left out");
  return (Deno.readTextFileSync(COVERAGE_FILE).match(/.+/g) ?? []).map((line) => JSON.parse(line));
}

/** Unit tests have a run of their own, because they load much less code. */
async function resultOf(cases: readonly TestCase[], file: string, seconds: number): Promise<Result> {
  for (const folder of ["src/", "tests/"]) {
    const chosen = chosenTests(cases.filter((each) => each.file.startsWith(folder)), file, 1_000 * seconds);
    const first = chosenTests(chosen, file, FIRST_RUN);
    for (const part of [first, chosen.slice(first.length)].filter(({ length }) => length > 0)) {
      const limit = START_SECONDS + Math.ceil(3 * part.reduce((sum, { cost }) => sum + cost, 0) / 1_000);
      const result = await run("runCases", part, limit);
      if (result !== "survived") return result;
    }
  }
  return cases.length === 0 ? "not reached" : "survived";
}

async function measure(target: Target, { count, seed, seconds, only }: Options): Promise<void> {
  const mutants = await mutantsOf(target);
  const sample = sampleOf(mutants, Number(count), seed);
  const cases = await coverageOf(target, sample);
  const cost = Math.ceil(cases.reduce((sum, { cost }) => sum + cost, 0) / 1_000);
  console.log(`${mutants.length} possible changes; ${cases.length} tests pass in ${cost} s of CPU time`);
  const totals: Record<Result, number> = { "caught": 0, "timed out": 0, "survived": 0, "not reached": 0 };
  const brief = (text: string) => text.replace(/\s+/g, " ").slice(0, 100);
  for (const [i, mutant] of sample.entries()) {
    if (only?.split(",").includes(`${i + 1}`) === false) continue;
    const { file, line, before, after } = mutant;
    const test = () => resultOf(cases.filter(({ reached }) => reached.includes(i)), file, Number(seconds));
    const result = await withChanges([file], (source) => applied(source, mutant), test);
    totals[result]++;
    console.log(`${i + 1} ${result} ${file}:${line}  ${brief(before)}  →  ${brief(after)}`);
  }
  console.log(Object.entries(totals).map(([result, total]) => `${total} ${result}`).join(", "));
}

const { values, positionals: [name] } = parseArgs({
  args: Deno.args,
  allowPositionals: true,
  options: {
    count: { type: "string", default: "40" },
    seed: { type: "string", default: "1" },
    seconds: { type: "string", default: "10" },
    only: { type: "string" },
  },
});
if (name === undefined || !(Number(values.count) > 0 && Number(values.seconds) > 0)) {
  console.error(
    `usage: deno task mutate <${[...TARGETS.keys()].join("|")}|folder> [--count N] [--seed S] [--only N,N]`,
  );
  Deno.exit(2);
}
const root = fileURLToPath(new URL("../..", import.meta.url));
const target = TARGETS.get(name) ?? { sources: [relative(root, name)], tests: [] };
if (!target.sources.every((source) => source.startsWith("src"))) throw new Error(`${name} is not in src/`);
// Deno caches compiled modules by their path, so a checkout has one copy, and one run at a time.
const copy = `${tmpdir()}/mutation-${crc32(root)}`;
rmSync(copy, { recursive: true, force: true });
Deno.mkdirSync(copy, { mode: 0o700 });
try {
  for (const path of COPIED) cpSync(root + path, `${copy}/${path}`, { recursive: true });
  Deno.chdir(copy);
  await measure(target, values);
} finally {
  Deno.chdir(root);
  Deno.removeSync(copy, { recursive: true });
}
