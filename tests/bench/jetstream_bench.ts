/**
 * Runs JetStream and core NATS workloads on this server and on nats-server with `sync_interval: always`: on three nodes
 * and standalone, each without and with TLS. Prints throughput, CPU time per operation, p50 and p99 of the round with the
 * median throughput, and then what 5,000 connections cost. The client is nats.go, because a JavaScript client would be
 * the bottleneck. Needs Linux, Go, and a nats-server in `NATS_SERVER` or on PATH.
 *
 *     deno run -A tests/bench/jetstream_bench.ts [parts of rows' names, separated by ;] [rounds] [nodes] [flags of main.go]
 *
 * The flag `-default` adds nats-server without fsync, and `-warm 5s` shortens the warm-up.
 */
import { fileURLToPath } from "node:url";
import { findProgram } from "../support/processes/programs.ts";
import { serverCommand } from "../support/processes/server_process.ts";

const [rows = "", rounds = "3", nodes = "", ...flags] = Deno.args;
const go = findProgram("go", { remedy: "install Go to build the client" });
const peer = findProgram("nats-server", { variable: "NATS_SERVER" });

if (go !== undefined && peer !== undefined) {
  const cwd = fileURLToPath(new URL("jetstream", import.meta.url));
  await new Deno.Command(peer, { args: ["-v"] }).spawn().status;
  const runs = (nodes === "" ? ["3", "1"] : [nodes]).map((
    count,
  ) => ["-nodes", count, "-rounds", rounds, "-rows", rows]);
  if (rows === "connections") runs.length = 0;
  if (rows === "" || rows === "connections") runs.push(["-connections", "5000"]);
  for (const run of runs.flatMap((each) => [each, [...each, "-tls"]])) {
    const args = ["run", ".", "-ours", serverCommand().join("\n"), "-peer", peer, ...run, ...flags];
    if (!(await new Deno.Command(go, { args, cwd }).spawn().status).success) Deno.exit(1);
  }
}
