/**
 * The server under the smoke test: `deno task smoke [<command>] [--no-client-certificates]`. The command is a binary or
 * the npm package's; without one, the sources run.
 *
 * `--no-client-certificates` is for a binary whose runtime cannot verify them, which TLS routes require. The binary must
 * then refuse TLS routes, and the cluster runs without TLS.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { LaunchOptions } from "../support/processes/server_process.ts";

const { values, positionals: [program, ...others] } = parseArgs({
  args: Deno.args,
  allowPositionals: true,
  options: { "no-client-certificates": { type: "boolean" } },
});
if (others.length > 0) throw new Error("usage: deno task smoke [<command>] [--no-client-certificates]");

export const launch: LaunchOptions = program === undefined ? {} : { command: [resolve(program)] };
export const verifiesClients: boolean = values["no-client-certificates"] !== true;
