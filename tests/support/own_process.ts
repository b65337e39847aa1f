/**
 * `deno test --parallel` runs modules as threads of one process. A test that measures or changes the state of the
 * process, such as its memory, descriptors or environment, would race with the other modules.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const INSIDE = "TEST_OWN_PROCESS";
const config = fileURLToPath(new URL("../../deno.json", import.meta.url));

/** The command that starts this Deno again. An emulated one cannot always execute its own file. */
export const denoCommand: string = Deno.env.get("TEST_DENO") ?? Deno.execPath();

/** Returns the arguments with which Deno runs only the test `name` of `file`. */
export function singleTestArguments(file: string, name: string): string[] {
  const filter = `/^${name.replace(/[.*+?^${}()|[\]\\/]/g, "\\$&")}$/`;
  return ["test", "-A", "--no-check", "--config", config, "--filter", filter, file];
}

/** Declares a test of `file` that runs alone in a child process. */
export function testInOwnProcess(file: string, name: string, run: () => Promise<void>, { ignore = false } = {}): void {
  const runInChild = async () => {
    const { success, stdout, stderr } = await new Deno.Command(denoCommand, {
      args: singleTestArguments(file, name),
      env: { [INSIDE]: "1", NO_COLOR: "1" },
      stdin: "null",
    }).output();
    const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
    assert.ok(success && output.includes("| 1 passed"), output);
  };
  Deno.test({ name, ignore, fn: Deno.env.get(INSIDE) === undefined ? runInChild : run });
}
