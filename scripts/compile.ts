/**
 * Compiles `dist/nats-streaming-server` for this platform. Usage: `deno task compile`. The bundles (`bundle.ts`) are
 * compiled in a temporary folder, because the compiler would embed unrelated files. If `deno compile` cannot download
 * its runtime, set DENORT_BIN to one of the same version.
 */
import { fileURLToPath } from "node:url";
import { DRIVERS, makeBundles, THREADS } from "./bundle.ts";
import { ENGINE_FLAGS } from "./engine_flags.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** The binary of this platform. */
export const BINARY = `${root}dist/nats-streaming-server${Deno.build.os === "windows" ? ".exe" : ""}`;

/**
 * The binary's default environment. It makes V8 size its heap by the container's memory limit, not the host's memory.
 */
const ENVIRONMENT = { file: "binary.env", text: "DENO_USE_CGROUPS=1\n" } as const;

/** Returns the compiler's command line, to be run in the bundles' folder. `target` defaults to this platform. */
export function compileCommand(output: string, target?: string): string[] {
  return [
    Deno.execPath(),
    "compile",
    "--no-check",
    "--no-prompt",
    "--unstable-net",
    ...ENGINE_FLAGS,
    `--env-file=${ENVIRONMENT.file}`,
    // Narrower permissions deny devices, /proc and /dev/shm, which are used for logs, process names and stores.
    "--allow-all",
    ...[...THREADS, ...DRIVERS].flatMap((name) => ["--include", name]),
    ...(target === undefined ? [] : ["--target", target]),
    "--output",
    output,
    "cli.js",
  ];
}

/** Calls `use` with a folder of fresh bundles. */
export async function withBundles(use: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "compile-" });
  try {
    await makeBundles(folder);
    await Deno.writeTextFile(`${folder}/${ENVIRONMENT.file}`, ENVIRONMENT.text);
    await use(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Compiles the bundles in `folder` into a binary. */
export async function compile(folder: string, output: string, target?: string): Promise<void> {
  const [program, ...args] = compileCommand(output, target);
  const { success } = await new Deno.Command(program!, { args, cwd: folder, stdin: "null" }).spawn().status;
  if (!success) throw new Error(`deno ${args.join(" ")} failed`);
  console.log(`${output}: ${Math.round((await Deno.stat(output)).size / 2 ** 20)} MiB`);
}

if (import.meta.main) {
  await Deno.mkdir(`${root}dist`, { recursive: true });
  await withBundles((folder) => compile(folder, BINARY));
}
