/**
 * Runs JetStream workloads on this server, on nats-server, and on nats-server with `sync_interval: always`, on three nodes and
 * standalone. Prints throughput, CPU time per operation, p50 and p99 of the round with the median throughput. The client is
 * nats.go, because a JavaScript client would be the bottleneck. Needs Linux, Go, and a nats-server in `NATS_SERVER` or on PATH.
 *
 *     deno run -A tests/bench/jetstream_bench.ts [parts of rows' names, separated by ;] [rounds] [nodes]
 */
import { fileURLToPath } from "node:url";
import { findProgram } from "../support/processes/programs.ts";
import { serverCommand } from "../support/processes/server_process.ts";

const [rows = "", rounds = "3", nodes] = Deno.args;
const go = findProgram("go", { remedy: "install Go to build the client" });
const peer = findProgram("nats-server", { variable: "NATS_SERVER" });

if (go !== undefined && peer !== undefined) {
  const cwd = fileURLToPath(new URL("jetstream", import.meta.url));
  await new Deno.Command(peer, { args: ["-v"] }).spawn().status;
  for (const count of nodes === undefined ? ["3", "1"] : [nodes]) {
    const servers = ["-ours", serverCommand().join("\n"), "-peer", peer];
    const args = ["run", ".", ...servers, "-nodes", count, "-rounds", rounds, "-rows", rows];
    const { success } = await new Deno.Command(go, { args, cwd }).spawn().status;
    if (!success) Deno.exit(1);
  }
}
