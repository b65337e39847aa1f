import assert from "node:assert/strict";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { LimitedLog } from "../../../ports/limited_log.ts";
import { type Connection, type Listener, type Network, NetworkFailed } from "../../../ports/network.ts";
import { acceptConnections, type Port } from "./accepted_connections.ts";

/** The listener fails once, accepts one connection and ends, while only the reserve of descriptors is left. */
async function fateOf(peer: Port["peer"]): Promise<string[]> {
  const fate: string[] = [];
  const clock = new VirtualClock();
  const connection = {
    remote: { host: "peer", port: 1 },
    close: () => void fate.push("closed"),
  } as unknown as Connection;
  const results = [() => Promise.reject(new NetworkFailed("", "too many open files")), () => connection];
  const listener = { accept: async () => await results.shift()?.() } as Listener;
  const host = { clock, network: { admitsClient: () => false } as Network };
  const refusals = new LimitedLog(new RecordingLog(), clock, "refused connections");
  const ended = acceptConnections(
    { listener, peer, host, refusals, isClosed: () => false },
    () => fate.push("accepted"),
  );
  await clock.advance(1_000);
  await ended;
  return fate;
}

Deno.test("a port outlasts a failed accept, and only a route may use the reserve of descriptors", async () => {
  assert.deepEqual(
    [await fateOf("client"), await fateOf("leaf node"), await fateOf("route")],
    [["closed"], ["closed"], ["accepted"]],
  );
});
