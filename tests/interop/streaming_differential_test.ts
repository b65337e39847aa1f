/**
 * Runs the plays against the Go server itself, to confirm their expected results. Skipped where it is not installed.
 * `UPDATE_GOLDEN=1` records the results.
 */
import assert from "node:assert/strict";
import { expectedLogPlays, logGolden, logPlayOptions, stageLogPlays } from "../support/stan/log_plays.ts";
import { expectedOptionPlays, optionGolden, playOptions, stageOptionPlays } from "../support/stan/option_plays.ts";
import { expectedRestartPlays, restartGolden, stageRestartPlays } from "../support/stan/restart_plays.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { RawStan } from "../support/stan/raw_stan_client.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { expectedPlays, goldenPath, stagePlays } from "../support/stan/streaming_plays.ts";
import { freePorts } from "../support/ports.ts";

const reference = findGoStreamingServer();
const ignore = reference === undefined;

async function player(fixture: Scenario, url: string): Promise<RawStan> {
  const stan = await RawStan.open(url);
  fixture.finally(() => stan.end());
  return stan;
}

scenario("the Go server gives the recorded result in every play", async (fixture) => {
  const [port] = freePorts(1);
  await fixture.launch(["-a", "127.0.0.1", "-p", `${port}`, "-store", "memory"], { command: [reference!] }).ready();
  const seen = await stagePlays(await player(fixture, `nats://127.0.0.1:${port}`));
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(goldenPath, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedPlays());
}, { ignore });

scenario("the Go server gives the recorded result in every play with a restart", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const launch = () =>
    fixture.launch(["-store", "file", "-dir", "data", "-nats_server", url], { command: [reference!] }).ready();
  let server = await launch();
  const seen = await stageRestartPlays(await player(fixture, url), async () => {
    await server.terminate("SIGINT");
    server = await launch();
  });
  if (Deno.env.get("UPDATE_GOLDEN") === "1") {
    Deno.writeTextFileSync(restartGolden, JSON.stringify(seen, null, 1) + "\n");
  }
  assert.deepEqual(seen, expectedRestartPlays());
}, { ignore });

scenario("the Go server gives the recorded result in every play with options", async (fixture) => {
  const [port] = freePorts(1);
  const args = ["-a", "127.0.0.1", "-p", `${port}`, "-store", "memory", ...playOptions];
  await fixture.launch(args, { command: [reference!] }).ready();
  const seen = await stageOptionPlays(await player(fixture, `nats://127.0.0.1:${port}`));
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(optionGolden, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedOptionPlays());
}, { ignore });

scenario("the Go server logs the recorded lines", async (fixture) => {
  const [port] = freePorts(1);
  const server = fixture.launch(["-a", "127.0.0.1", "-p", `${port}`, ...logPlayOptions], { command: [reference!] });
  await server.ready();
  const lines = () => server.lines.flatMap((line) => /\[(\w+)\] STREAM: (.*)$/.exec(line)?.slice(1).join(" ") ?? []);
  const seen = await stageLogPlays(await player(fixture, `nats://127.0.0.1:${port}`), lines);
  if (Deno.env.get("UPDATE_GOLDEN") === "1") Deno.writeTextFileSync(logGolden, JSON.stringify(seen, null, 1) + "\n");
  assert.deepEqual(seen, expectedLogPlays());
}, { ignore });
