/** Helpers that parse command lines, configuration files and environment variables in tests. */
import assert from "node:assert/strict";
import { STORES } from "../../src/compose/plugin_list.ts";
import type { CommandLineIo, CommandLineResult } from "../../src/config/command_line.ts";
import { parseCommandLine } from "../../src/config/with_files.ts";
import type { Options } from "../../src/config/options.ts";

/** `files` is keyed by path, `env` by variable name. */
export function fixture(files: Record<string, string> = {}, env: Record<string, string> = {}): CommandLineIo {
  return {
    read: (path) => {
      const text = files[path];
      if (text === undefined) throw Object.assign(new Error("not there"), { code: "ENOENT" });
      return text;
    },
    env: (name) => env[name],
    stores: STORES,
  };
}

export function parse(args: string, io: CommandLineIo = fixture()): CommandLineResult {
  return parseCommandLine(args === "" ? [] : args.split(" "), io);
}

export function optionsOf(args: string, io: CommandLineIo = fixture()): Options {
  const result = parse(args, io);
  assert.equal(result.kind, "run", result.kind === "exit" ? result.stderr + result.stdout : result.kind);
  return (result as { options: Options }).options;
}
