/**
 * Builds a release in `dist/release`: one archive per platform with the binary, README and licence, the bill of
 * materials (`sbom.cdx.json`), `install.sh` and `SHA256SUMS`. Usage: `deno task release`. `--host-only` builds only
 * this platform, and `--dry-run` only prints the compiler's command lines.
 */
import { Buffer } from "node:buffer";
import { fileURLToPath } from "node:url";
import { BINARY, compile, compileCommand, withBundles } from "./compile.ts";
import { sbom } from "./sbom.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const release = `${root}dist/release`;

/** The compiler target of each platform. `install.sh` and the release workflow use the same platform names. */
const TARGETS = {
  "linux-x64": "x86_64-unknown-linux-gnu",
  "linux-arm64": "aarch64-unknown-linux-gnu",
  "macos-x64": "x86_64-apple-darwin",
  "macos-arm64": "aarch64-apple-darwin",
  "windows-x64": "x86_64-pc-windows-msvc",
} as const;

type Platform = keyof typeof TARGETS;

async function main(flags: readonly string[]): Promise<void> {
  const unknown = flags.find((flag) => flag !== "--host-only" && flag !== "--dry-run");
  if (unknown !== undefined) throw new Error(`${unknown} is unknown: there are --host-only and --dry-run`);
  const all = Object.keys(TARGETS) as Platform[];
  const platforms = flags.includes("--host-only") ? all.filter(isHost) : all;
  if (platforms.length === 0) throw new Error(`there are no binaries for ${Deno.build.target}`);
  if (flags.includes("--dry-run")) {
    for (const platform of platforms) console.log(compileCommand(binaryOf(platform), TARGETS[platform]).join(" "));
    return;
  }
  if (platforms.length > 1 && Deno.env.has("DENORT_BIN")) {
    throw new Error("DENORT_BIN is the runtime of one platform: add --host-only, or unset it");
  }
  await Deno.remove(release, { recursive: true }).catch(() => {});
  await Deno.mkdir(release, { recursive: true });
  await withBundles(async (folder) => {
    for (const platform of platforms) await makeArchive(platform, folder);
  });
  await Deno.copyFile(`${root}scripts/install.sh`, `${release}/install.sh`);
  const text = (path: string) => Deno.readTextFileSync(root + path);
  const list = sbom(JSON.parse(text("package.json")), JSON.parse(text("deno.lock")), Deno.version.deno);
  await Deno.writeTextFile(`${release}/sbom.cdx.json`, `${JSON.stringify(list, null, 2)}\n`);
  await Deno.writeTextFile(`${release}/SHA256SUMS`, await checksums());
  console.log(await Deno.readTextFile(`${release}/SHA256SUMS`));
}

function isHost(platform: Platform): boolean {
  return TARGETS[platform] === Deno.build.target;
}

/** Returns the archive's name without the extension, which is also the name of the folder inside it. */
function nameOf(platform: Platform): string {
  return `nats-streaming-server-${platform}`;
}

function binaryOf(platform: Platform): string {
  const extension = platform === "windows-x64" ? ".exe" : "";
  return `${release}/${nameOf(platform)}/nats-streaming-server${extension}`;
}

/** Also copies the host platform's binary to `dist`. */
async function makeArchive(platform: Platform, bundles: string): Promise<void> {
  const name = nameOf(platform);
  const folder = `${release}/${name}`;
  await Deno.mkdir(folder);
  await compile(bundles, binaryOf(platform), TARGETS[platform]);
  if (isHost(platform)) await Deno.copyFile(binaryOf(platform), BINARY);
  for (const file of ["README.md", "LICENSE"]) await Deno.copyFile(root + file, `${folder}/${file}`);
  const args = ["-czf", `${name}.tar.gz`, name];
  const { success } = await new Deno.Command("tar", { args, cwd: release, stdin: "null" }).spawn().status;
  if (!success) throw new Error(`tar ${args.join(" ")} failed`);
  await Deno.remove(folder, { recursive: true });
}

/** Returns the checksums in the format of `sha256sum`. */
async function checksums(): Promise<string> {
  const names = [...Deno.readDirSync(release)].map(({ name }) => name).toSorted();
  const lines = names.map(async (name) => {
    const sum = await crypto.subtle.digest("SHA-256", await Deno.readFile(`${release}/${name}`));
    return `${Buffer.from(sum).toString("hex")}  ${name}\n`;
  });
  return (await Promise.all(lines)).join("");
}

if (import.meta.main) await main(Deno.args);
