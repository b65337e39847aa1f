/** Runs CLI commands to completion inside the test process, without a terminal. */
import { runCommand } from "../../src/commands/mod.ts";
import { systemWith } from "../../src/process/mod.ts";
import { readText, systemFiles } from "../../src/system/mod.ts";
import { deadline } from "./deadline.ts";

export interface CommandResult {
  readonly code: number;
  readonly output: string;
  /** Bytes on standard output. */
  readonly written: readonly Uint8Array[];
  readonly errors: string;
  /** What `--json` printed. */
  // deno-lint-ignore no-explicit-any -- a test reads what it expects
  readonly json: any;
}

/** `input` is the standard input. */
export async function order(args: readonly string[], input: readonly Uint8Array[] = []): Promise<CommandResult> {
  let output = "";
  let errors = "";
  const written: Uint8Array[] = [];
  const running = runCommand(args, {
    print: (text) => void (output += text),
    printError: (text) => void (errors += text),
    write: (bytes) => void written.push(bytes.slice()),
    readInput: () => 0,
    input: () => ReadableStream.from(input),
    confirm: () => undefined,
    interrupted: () => new Promise(() => {}),
    environment: () => undefined,
    read: readText,
    files: systemFiles(),
    systemWith,
  });
  if (running === undefined) throw new Error(`${args[0]} is no command`);
  const code = await deadline(running, () => new Error(`${args.join(" ")} does not end`));
  return {
    code,
    written,
    output,
    errors,
    get json() {
      return JSON.parse(output);
    },
  };
}

/** Returns a function that runs admin commands against the servers at `url`, and throws if one fails. */
export function adminClientOf(url: string): (...args: string[]) => Promise<CommandResult> {
  return async (...args) => {
    const done = await order([...args, "-nats_server", url]);
    if (done.code !== 0) throw new Error(`${args.join(" ")}: ${done.errors}`);
    return done;
  };
}
