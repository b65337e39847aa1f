/** Runs inside `deno test`. It records which tests reach which mutants, or runs a selection of tests in a given order. */
import { cpuUsage } from "node:process";
import { pathToFileURL } from "node:url";

export interface TestCase {
  readonly file: string;
  readonly name: string;
  /** CPU time in milliseconds. */
  readonly cost: number;
  /** The mutants whose code it has run, by their place in the sample. */
  readonly reached: readonly number[];
}

export const COVERAGE_FILE = "coverage.jsonl";
/** Longer than any wait of a passing test. Unlike a limit on the duration, it does not depend on the machine's load. */
const IDLE_SECONDS_MAX = 12;
/** A process that uses less CPU time in a second, in microseconds, is idle. */
const IDLE_USAGE = 5_000;

type Definition = Deno.TestDefinition & { readonly file: string };

async function definitionsIn(files: Iterable<string>): Promise<Definition[]> {
  const { test } = Deno;
  const found: Definition[] = [];
  for (const file of files) {
    const partOf = (part: unknown) =>
      typeof part === "string" ? { name: part } : typeof part === "function" ? { fn: part } : part;
    Reflect.set(Deno, "test", (...parts: unknown[]) => found.push(Object.assign({ file }, ...parts.map(partOf))));
    await import(pathToFileURL(file).href);
  }
  Reflect.set(Deno, "test", test);
  return found;
}

/** A test that fails without a change is not recorded. */
export async function recordCoverage(files: readonly string[]): Promise<void> {
  let reached = new Set<number>();
  Reflect.set(globalThis, "reachMutant", (index: number) => reached.add(index));
  const definitions = await definitionsIn(files);
  const atImport = reached;
  for (const { file, fn, ...options } of definitions) {
    Deno.test(options, async (context) => {
      reached = new Set(atImport);
      const before = cpuUsage();
      await fn(context);
      const { user, system } = cpuUsage(before);
      const record: TestCase = { file, name: options.name, cost: (user + system) / 1_000, reached: [...reached] };
      Deno.writeTextFileSync(COVERAGE_FILE, `${JSON.stringify(record)}\n`, { append: true });
    });
  }
}

function exitWhenIdle(): void {
  let [before, idleSeconds] = [cpuUsage(), 0];
  Deno.unrefTimer(setInterval(() => {
    const { user, system } = cpuUsage(before);
    before = cpuUsage();
    idleSeconds = user + system < IDLE_USAGE ? idleSeconds + 1 : 0;
    if (idleSeconds > IDLE_SECONDS_MAX) Deno.kill(Deno.pid, "SIGALRM");
  }, 1_000));
}

export async function runCases(cases: readonly TestCase[]): Promise<void> {
  exitWhenIdle();
  const definitions = await definitionsIn(new Set(cases.map(({ file }) => file)));
  const byName = Map.groupBy(definitions, ({ name }) => name);
  for (const name of new Set(cases.map(({ name }) => name))) for (const each of byName.get(name) ?? []) Deno.test(each);
}
