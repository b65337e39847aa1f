/**
 * Bundles the sources into JavaScript for packages and binaries, which halves a server's start-up time. The output
 * folder is self-contained and needs no packages. Usage: `deno task bundle` (`dist/bundle`).
 *
 * - `cli.js` the command. It needs `--unstable-net` for a local syslog, and ENGINE_FLAGS. Outside a binary,
 *   `--unstable-lazy-dynamic-imports` halves the memory of its first start.
 * - `mod.js` the library.
 * - `bcrypt_worker.js` a worker thread, and `…_driver.js` the drivers for databases and WebSocket. They are loaded by
 *   name at run time, so a packager must include them explicitly.
 * - The other files are chunks of the first two, loaded on demand.
 */
import { fileURLToPath } from "node:url";
import { ARCHIVED_COMMIT, type Build } from "../src/config/version.ts";
import { sourceCommit } from "../src/system/source_commit.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Worker entry points, which the bundles start by file name. */
export const THREADS = ["bcrypt_worker.js"] as const;
/** Drivers that few servers need, which the bundles load by file name. */
export const DRIVERS = ["postgres_driver.js", "mysql_driver.js", "web_socket_driver.js"] as const;

/**
 * Left out of the drivers: optional native add-ons, and JSON files (unused character set tables and package.json),
 * which older bundlers cannot import.
 */
const LEFT_OUT = ["pg-native", "bufferutil", "utf-8-validate", "*.json"].map((name) => `--external=${name}`);

const OPTIONS = [
  "--quiet",
  "--platform=deno",
  // Stack traces keep only the names of public methods. `--keep-names` would redefine a property of every function and
  // closure, which costs 6 % of a publish's CPU time and 4 MB.
  "--minify",
  // deno.json enables lazy dynamic imports, whose modules older bundlers then miss.
  "--no-config",
  "--lock=deno.lock",
  "--frozen-lockfile",
  // The status page's files.
  "--unstable-raw-imports",
] as const;

/** Writes the bundles into a folder, creating it if necessary. */
export async function makeBundles(folder: string): Promise<void> {
  const build = await currentBuild();
  await Deno.mkdir(folder, { recursive: true });
  await bundle("--code-splitting", `--outdir=${folder}`, "cli.ts", "mod.ts");
  for (const name of THREADS) await bundle(`--output=${folder}/${name}`, `src/system/${asSource(name)}`);
  for (const name of DRIVERS) await makeDriver(name, `${folder}/${name}`);
  for (const { name } of Deno.readDirSync(folder)) {
    const path = `${folder}/${name}`;
    await Deno.writeTextFile(path, stamped(withBundledNames(await Deno.readTextFile(path)), build));
  }
}

/** CommonJS packages load Node's modules through `require`. */
const REQUIRE = 'import { createRequire } from "node:module";const require = createRequire(import.meta.url);\n';

async function makeDriver(name: string, path: string): Promise<void> {
  const folder = name === "web_socket_driver.js" ? "src/system/network" : "src/compose/wiring/sql";
  const source = `${folder}/${asSource(name)}`;
  await bundle(...LEFT_OUT, `--output=${path}`, source);
  const [, version] = /"npm:[^@]+@([\d.]+)/.exec(await Deno.readTextFile(root + source))!;
  // The drivers read only the version from their package.json.
  const code = (await Deno.readTextFile(path)).replace(/[\w$]+\("\.\.\/package\.json"\)/, `{version:"${version}"}`);
  await Deno.writeTextFile(path, REQUIRE + code);
}

async function bundle(...args: string[]): Promise<void> {
  const { success, stderr } = await bundler([...OPTIONS, ...args]);
  if (!success) throw new Error(`${args.join(" ")} cannot be bundled: ${new TextDecoder().decode(stderr)}`);
}

function bundler(args: readonly string[]): Promise<Deno.CommandOutput> {
  return new Deno.Command(Deno.execPath(), {
    args: ["bundle", ...args],
    cwd: root,
    stdin: "null",
    // The bundler downloads esbuild, which must also work behind a private certificate authority.
    env: { DENO_TLS_CA_STORE: Deno.env.get("DENO_TLS_CA_STORE") ?? "system,mozilla" },
  }).output();
}

/** Rewrites references to workers and drivers from their source names to their bundle names. */
function withBundledNames(code: string): string {
  return [...THREADS, ...DRIVERS].reduce((text, name) => text.replaceAll(`./${asSource(name)}`, `./${name}`), code);
}

function asSource(name: string): string {
  return name.replace(/\.js$/, ".ts");
}

/** Returns the commit of the sources, and the current time or SOURCE_DATE_EPOCH. */
async function currentBuild(): Promise<Build> {
  const seconds = Deno.env.get("SOURCE_DATE_EPOCH");
  const date = seconds === undefined ? new Date() : new Date(Number(seconds) * 1_000);
  const commit = await commitLabel(ARCHIVED_COMMIT, sourceCommit(), hasLocalChanges);
  return { commit, date: date.toISOString().slice(0, 19) + "Z" };
}

/** A plus marks local changes. Only a checkout is asked for them: an archive may lie inside another repository. */
export async function commitLabel(
  archived: string,
  checkedOut: string,
  hasChanges: () => Promise<boolean>,
): Promise<string> {
  if (archived !== "") return archived.slice(0, 10);
  if (checkedOut === "") return "unknown";
  return checkedOut.slice(0, 10) + (await hasChanges() ? "+" : "");
}

async function hasLocalChanges(): Promise<boolean> {
  const args = ["status", "--porcelain", "--untracked-files=no"];
  try {
    const { stdout } = await new Deno.Command("git", { args, cwd: root, stdin: "null", stderr: "null" }).output();
    return stdout.length > 0;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** Fills in the placeholders of `src/config/version.ts`. */
function stamped(code: string, { commit, date }: Build): string {
  return code.replace("stamped commit:", `stamped commit:${commit}`).replace("stamped date:", `stamped date:${date}`);
}

if (import.meta.main) {
  const folder = `${root}dist/bundle`;
  // Stale chunks of an earlier bundle would be packaged with this one.
  await Deno.remove(folder, { recursive: true }).catch(() => {});
  await makeBundles(folder);
  const files = [...Deno.readDirSync(folder)].map(({ name }) => Deno.statSync(`${folder}/${name}`).size);
  console.log(`${folder}: ${files.length} files, ${Math.round(files.reduce((sum, size) => sum + size, 0) / 1024)} KiB`);
}
