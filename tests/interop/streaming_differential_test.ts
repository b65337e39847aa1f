/**
 * Runs the plays against the Go server itself, to confirm their expected results. Skipped where it is not installed.
 * `UPDATE_GOLDEN=1` records the results.
 */
import assert from "node:assert/strict";
import { expectedLogPlays, logGolden, logPlayOptions, stageLogPlays } from "../support/log_plays.ts";
import { expectedOptionPlays, optionGolden, playOptions, stageOptionPlays } from "../support/option_plays.ts";
import { expectedRestartPlays, restartGolden, stageRestartPlays } from "../support/restart_plays.ts";
import { findGoStreamingServer } from "../support/programs.ts";
import { RawStan } from "../support/raw_stan_client.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { expectedPlays, goldenPath, stagePlays } from "../support/streaming_plays.ts";
import { freePorts } from "../support/ports.ts";

const reference = findGoStreamingServer();
const ignore = reference === undefined;

async function player(world: Scenario, url: string): Promise<RawStan> {
  const stan = await RawStan.open(url);
  world.finally(() => stan.end());
  return stan;
}

scenario("the Go server gives the recorded result in every play", async (world) => {
  const [port] = freePorts(1);
  await world.launch(["-a", "127.0.0.1", "-p", `${port}`, "-store", "memory"], { command: [reference!] }).ready();
  const seen = await stagePlays(await player(world, `nats://127.0.0.1:${port}`));
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(goldenPath, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedPlays());
}, { ignore });

scenario("the Go server gives the recorded result in every play with a restart", async (world) => {
  const { url } = await world.server(["-cid", "carrier"]);
  const launch = () =>
    world.launch(["-store", "file", "-dir", "data", "-nats_server", url], { command: [reference!] }).ready();
  let server = await launch();
  const seen = await stageRestartPlays(await player(world, url), async () => {
    await server.terminate("SIGINT");
    server = await launch();
  });
  if (Deno.env.get("UPDATE_GOLDEN") === "1") {
    Deno.writeTextFileSync(restartGolden, JSON.stringify(seen, null, 1) + "\n");
  }
  assert.deepEqual(seen, expectedRestartPlays());
}, { ignore });

scenario("the Go server gives the recorded result in every play with options", async (world) => {
  const [port] = freePorts(1);
  const args = ["-a", "127.0.0.1", "-p", `${port}`, "-store", "memory", ...playOptions];
  await world.launch(args, { command: [reference!] }).ready();
  const seen = await stageOptionPlays(await player(world, `nats://127.0.0.1:${port}`));
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(optionGolden, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedOptionPlays());
}, { ignore });

scenario("the Go server logs the recorded lines", async (world) => {
  const [port] = freePorts(1);
  const server = world.launch(["-a", "127.0.0.1", "-p", `${port}`, ...logPlayOptions], { command: [reference!] });
  await server.ready();
  const lines = () => server.lines.flatMap((line) => /\[(\w+)\] STREAM: (.*)$/.exec(line)?.slice(1).join(" ") ?? []);
  const seen = await stageLogPlays(await player(world, `nats://127.0.0.1:${port}`), lines);
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(logGolden, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedLogPlays());
}, { ignore });
