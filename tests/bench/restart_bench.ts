/**
 * Measures the time until a server is ready, with a store full of 128-byte messages. Both servers start on the same
 * store, which this server has filled.
 *
 *     deno run -A tests/bench/restart_bench.ts [messages] [rounds]
 */
import { fileURLToPath } from "node:url";
import { Scenario } from "../support/scenario.ts";
import type { LaunchOptions } from "../support/processes/server_process.ts";
import { inTurns } from "./comparison.ts";

const [messages = 10_000_000, rounds = 5] = Deno.args.map(Number);
const SIZE = 128;
const load = fileURLToPath(new URL("streaming_load.ts", import.meta.url));
const flags = ["-store", "file", "-dir", "data", "-mm", "0", "-mb", "0"];

/** Returns the milliseconds until the server is ready, and stops it. */
async function start(fixture: Scenario, launch: LaunchOptions): Promise<number> {
  const begun = performance.now();
  const { server } = await fixture.server(flags, launch);
  const took = performance.now() - begun;
  await server.terminate("SIGINT");
  return took;
}

async function fill(fixture: Scenario): Promise<void> {
  const { server, url } = await fixture.server(flags);
  const args = ["run", "--quiet", "-A", "--no-check", load, url, "test-cluster", "pub", String(messages), String(SIZE)];
  const window = "16384";
  const { success } = await new Deno.Command(Deno.execPath(), { args: [...args, window], stdout: "null" }).output();
  if (!success) throw new Error("the store could not be filled");
  await server.terminate("SIGINT");
}

const fixture = new Scenario();
try {
  await fill(fixture);
  console.log(`Start on ${messages.toLocaleString("en")} messages, ${rounds} rounds: median, least and most`);
  await inTurns(rounds, async ({ command }) => {
    // The first start after the other server may have extra work to do.
    await start(fixture, { command });
    return await start(fixture, { command });
  });
} finally {
  await fixture.end(false);
}
Deno.exit(0);
