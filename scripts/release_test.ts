import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));

Deno.test("a dry run prints one valid compiler command line per platform", async () => {
  const { lines } = await release("--dry-run");
  const platforms = lines.map((line) =>
    /--target (\S+) --output \S*\/nats-streaming-server-([^/]+)\/(\S+)/.exec(line)!
  );
  assert.deepEqual(platforms.map(([, target, name, file]) => [name, target, file]), [
    ["linux-x64", "x86_64-unknown-linux-gnu", "nats-streaming-server"],
    ["linux-arm64", "aarch64-unknown-linux-gnu", "nats-streaming-server"],
    ["macos-x64", "x86_64-apple-darwin", "nats-streaming-server"],
    ["macos-arm64", "aarch64-apple-darwin", "nats-streaming-server"],
    ["windows-x64", "x86_64-pc-windows-msvc", "nats-streaming-server.exe"],
  ]);
  // With a missing script the compiler validates its options and fails before it downloads anything.
  for (const line of lines) {
    const [program, ...args] = line.split(" ");
    const missing = [...args.slice(0, -1), "missing.js"];
    const { stderr } = await new Deno.Command(program!, { args: missing, cwd: root, stdin: "null" }).output();
    assert.match(new TextDecoder().decode(stderr), /Module not found.*missing\.js/, line);
  }
});

Deno.test("an unknown option is refused", async () => {
  const { success, errors } = await release("--hostonly");
  assert.ok(!success);
  assert.match(errors, /--hostonly is unknown: there are --host-only and --dry-run/);
});

async function release(flag: string): Promise<{ success: boolean; lines: string[]; errors: string }> {
  const args = ["run", "-A", "--no-check", `${root}scripts/release.ts`, flag];
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args, stdin: "null" }).output();
  const [printed, errors] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  return { success, lines: printed!.trim().split("\n"), errors: errors! };
}
