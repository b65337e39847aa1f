/**
 * Runs the benchmarks one after another, each in its own process. Usage: `deno task bench [part of a name] [arguments]`.
 * A benchmark's first comment describes its arguments.
 */
import { fileURLToPath } from "node:url";
import { RUNTIME_ENVIRONMENT } from "./engine_flags.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

async function main(): Promise<void> {
  const [part = "", ...rest] = Deno.args;
  const names = [...Deno.readDirSync(`${root}tests/bench`)].map(({ name }) => name)
    .filter((name) => name.endsWith("_bench.ts") && name.includes(part)).sort();
  if (names.length === 0) {
    console.error(`no benchmark's name contains "${part}"`);
    Deno.exit(1);
  }
  let failed = false;
  for (const name of names) {
    console.log(`\n=== ${name}`);
    const args = ["run", "--quiet", "-A", "--no-check", `tests/bench/${name}`, ...rest];
    // The servers that a benchmark starts inherit this environment.
    const options = { args, cwd: root, env: RUNTIME_ENVIRONMENT, stdin: "null" } as const;
    const { success } = await new Deno.Command(Deno.execPath(), options).spawn().status;
    failed ||= !success;
  }
  if (failed) Deno.exit(1);
}

if (import.meta.main) await main();
