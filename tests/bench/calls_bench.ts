/**
 * Counts the JavaScript calls per operation of the JetStream workloads, in the server's and the runtime's code on all nodes.
 * Unlike a rate, a count hardly depends on the machine. Needs Linux and Go.
 *
 *     deno run -A tests/bench/calls_bench.ts [parts of rows' names, separated by ;] [nodes] [functions to list] [another cli.ts]
 */
import { fileURLToPath } from "node:url";
import { ENGINE_FLAGS } from "../../scripts/engine_flags.ts";
import { findProgram } from "../support/processes/programs.ts";

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const [rows = "one at a time;kv get", nodes = "3", listed = "0", cli = pathOf("../../cli.ts")] = Deno.args;
const go = findProgram("go", { remedy: "install Go to build the client" });

if (go !== undefined) {
  const counter = `--preload=${pathOf("jetstream/call_counter.ts")}`;
  const server = [Deno.execPath(), "run", "-A", "--quiet", ...ENGINE_FLAGS, counter, Deno.realPathSync(cli)];
  const args = ["run", ".", "-ours", server.join("\n"), "-nodes", nodes, "-rows", rows, "-calls", listed];
  const { success } = await new Deno.Command(go, { args, cwd: pathOf("jetstream") }).spawn().status;
  if (!success) Deno.exit(1);
}
