/**
 * Runs the tests that depend on the platform: `deno task test:platforms [native|windows|arm64 …] [--smoke]`. `native` is
 * this machine. The others need a command that is Deno for that platform, under Wine or qemu-user, and are skipped
 * without one. `--smoke` runs only the smoke test. The last line counts the tests.
 */
import { fileURLToPath } from "node:url";
import { ENGINE_FLAGS } from "./engine_flags.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

const EMULATED = new Map([
  ["windows", { variable: "DENO_WINDOWS", needs: "deno.exe (npm: @deno/win32-x64) under Wine 10 or later" }],
  ["arm64", { variable: "DENO_ARM64", needs: "Deno for arm64 (npm: @deno/linux-arm64-glibc) under qemu-user" }],
]);

const TEST = ["test", "-A", "--no-check"];
/** Every call of a system library, and what else differs between platforms. */
const SYSTEM_TESTS = ["conformance", "files/files", "files/file_lock", "files/file_limit", "files/system_descriptor"]
  .map((name) => `src/system/${name}_test.ts`);
const REAL_FILE_TESTS = ["tests/platforms/store_test.ts", "tests/platforms/raft_log_test.ts"];
const STORED_DATA_TESTS = [
  "tests/scenarios/upgrades/released_stores_test.ts",
  "tests/scenarios/upgrades/released_streams_test.ts",
  "tests/scenarios/upgrades/go_cluster_test.ts",
];
/** The modules that the server loads by a computed name. An emulated runtime may be unable to download packages. */
const DRIVERS = [
  "src/compose/wiring/sql/mysql_driver.ts",
  "src/compose/wiring/sql/postgres_driver.ts",
  "src/system/network/web_socket_driver.ts",
];

const total = { passed: 0, failed: 0 };

/** Counts the tests in the command's summary line, or the command as one test if it prints none. */
async function step(
  name: string,
  [program = "", ...args]: readonly string[],
  env: Record<string, string> = {},
): Promise<void> {
  console.log(`=== ${name}`);
  const options = { args, cwd: root, env: { ...env, NO_COLOR: "1" }, stdin: "null", stdout: "piped" } as const;
  const child = new Deno.Command(program, options).spawn();
  const [shown, kept] = child.stdout.tee();
  const [{ success }, text] = await Promise.all([
    child.status,
    new Response(kept).text(),
    shown.pipeTo(Deno.stdout.writable, { preventClose: true }),
  ]);
  const [, passed = success ? 1 : 0, failed = 0] = /\| (\d+) passed.*\| (\d+) failed/.exec(text) ?? [];
  total.passed += Number(passed);
  total.failed += Math.max(Number(failed), success ? 0 : 1);
  if (!success) console.log(`FAILED: ${name}`);
}

/** Returns a command's standard output. Throws if it fails. */
async function outputOf(program: string, ...args: string[]): Promise<string> {
  const { success, stdout } = await new Deno.Command(program, { args, cwd: root, stdin: "null", stderr: "inherit" })
    .output();
  if (!success) throw new Error(`${program} ${args.join(" ")} failed`);
  return new TextDecoder().decode(stdout).trim();
}

async function testNative(isSmoke: boolean): Promise<void> {
  const deno = Deno.execPath();
  if (!isSmoke) await step("native: system and real files", [deno, ...TEST, ...SYSTEM_TESTS, ...REAL_FILE_TESTS]);
  await step("native: smoke test", [deno, "task", "smoke"]);
}

async function testEmulated(platform: string, deno: string, isSmoke: boolean): Promise<void> {
  const host = Deno.execPath();
  await outputOf(
    host,
    "cache",
    "--quiet",
    "cli.ts",
    ...DRIVERS,
    ...isSmoke ? [] : [...SYSTEM_TESTS, ...REAL_FILE_TESTS],
  );
  const folder = await Deno.makeTempDir({ prefix: "platforms-" });
  // Wine's services inherit the pipes of the first process, so a test that waited for that one's output would hang.
  const first = new Deno.Command(deno, {
    args: ["eval", "console.log(); await new Response(Deno.stdin.readable).text()"],
    stdin: "piped",
    stdout: "piped",
    stderr: "null",
  }).spawn();
  const started = first.stdout.getReader();
  try {
    await started.read();
    const server = `${folder}/server`;
    const words = [deno, "run", "--quiet", "-A", ...ENGINE_FLAGS, "--config", `${root}deno.json`, `${root}cli.ts`];
    const command = words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
    await Deno.writeTextFile(server, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
    await step(`${platform}: smoke test`, [host, "task", "smoke", server]);
    if (isSmoke) return;
    if (platform !== "windows") {
      return await step(`${platform}: system`, [deno, ...TEST, ...SYSTEM_TESTS], { TEST_DENO: deno });
    }
    await step("windows: system and real files", [deno, ...TEST, ...SYSTEM_TESTS, ...REAL_FILE_TESTS]);
    await step("windows: stored data", [host, ...TEST, ...STORED_DATA_TESTS], { STREAMING_SERVER: server });
    await step("windows: mixed cluster", [host, ...TEST, "tests/platforms/mixed_cluster_test.ts"], {
      OTHER_PLATFORM_SERVER: server,
    });
  } finally {
    await first.stdin.close();
    await Promise.all([first.status, started.cancel()]);
    await Deno.remove(folder, { recursive: true });
  }
}

async function main(): Promise<number> {
  const known = ["native", ...EMULATED.keys()];
  const isSmoke = Deno.args.includes("--smoke");
  const named = Deno.args.filter((each) => each !== "--smoke");
  if (!named.every((each) => known.includes(each))) {
    console.error(`usage: deno task test:platforms [${known.join("|")} …] [--smoke]`);
    return 2;
  }
  const platforms = named.length === 0 ? known : named;
  if (platforms.includes("native")) await testNative(isSmoke);
  for (const [platform, { variable, needs }] of EMULATED) {
    if (!platforms.includes(platform)) continue;
    const deno = Deno.env.get(variable);
    if (deno !== undefined) await testEmulated(platform, deno, isSmoke);
    else console.log(`SKIPPED: ${platform}; set ${variable} to a command that runs ${needs}`);
  }
  console.log(`platforms: ${total.passed} passed, ${total.failed} failed`);
  return total.failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main());
