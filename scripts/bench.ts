/**
 * Runs the benchmarks one after another, each in its own process. Usage: `deno task bench [part of a name]`. A
 * benchmark can also be run directly, with the arguments that its first comment describes.
 */
import { RUNTIME_ENVIRONMENT } from "./engine_flags.ts";

const root = decodeURIComponent(new URL("..", import.meta.url).pathname);

async function main(): Promise<void> {
  const [part = ""] = Deno.args;
  const names = [...Deno.readDirSync(`${root}tests/bench`)].map(({ name }) => name)
    .filter((name) => name.endsWith("_bench.ts") && name.includes(part)).sort();
  if (names.length === 0) {
    console.error(`no benchmark's name contains "${part}"`);
    Deno.exit(1);
  }
  let failed = false;
  for (const name of names) {
    console.log(`\n=== ${name}`);
    const args = ["run", "--quiet", "-A", "--no-check", `tests/bench/${name}`];
    // The servers that a benchmark starts inherit this environment.
    const options = { args, cwd: root, env: RUNTIME_ENVIRONMENT, stdin: "null" } as const;
    const { success } = await new Deno.Command(Deno.execPath(), options).spawn().status;
    failed ||= !success;
  }
  if (failed) Deno.exit(1);
}

if (import.meta.main) await main();
