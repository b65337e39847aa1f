/**
 * A fault tolerant group of this server and the Go server, on one store. Skipped where the Go server is not installed.
 */
import assert from "node:assert/strict";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import type { ServerProcess } from "../support/processes/server_process.ts";

const reference = findGoStreamingServer();
const ignore = reference === undefined;

function member(fixture: Scenario, url: string, command?: string[]): ServerProcess {
  const args = ["-store", "file", "-dir", "store", "-ft_group", "ft", "-nats_server", url];
  return fixture.launch(args, command === undefined ? {} : { command });
}

/** Publishes some messages, kills the active server, and reads everything from its successor. */
async function takeOver(fixture: Scenario, url: string, active: ServerProcess, standby: ServerProcess): Promise<void> {
  const client = await fixture.client(url, "me");
  await client.publishMany("foo", 20);
  // Longer than a standby's heartbeat timeout, so the standby must have received heartbeats.
  await new Promise((resolve) => setTimeout(resolve, 4_000));
  assert.ok(!standby.lines.some((line) => /Server is active|unable to get store lock/.test(line)), standby.tail());
  await active.kill();
  await standby.ready();
  await client.publishMany("foo", 5, 21);
  const reader = await client.subscribe("foo", { start: "first" });
  const sequences = (await reader.take(25)).map(({ sequence }) => sequence);
  assert.deepEqual(sequences, Array.from({ length: 25 }, (_, i) => i + 1));
}

scenario("this server as a standby receives the Go server's heartbeats and takes over from it", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const active = await member(fixture, url, [reference!]).ready();
  const standby = member(fixture, url);
  await standby.line(/Starting in standby mode$/);
  await takeOver(fixture, url, active, standby);
}, { ignore });

scenario("the Go server as a standby hears this server's heartbeats and takes over from it", async (fixture) => {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const active = await member(fixture, url).ready();
  const standby = member(fixture, url, [reference!]);
  await standby.line(/Starting in standby mode$/);
  await takeOver(fixture, url, active, standby);
}, { ignore });
