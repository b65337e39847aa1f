import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { ConfiguredRoute } from "./configured_route.ts";
import type { RouteHost } from "./route_host.ts";
import { parseRouteUrl } from "./route_urls.ts";

Deno.test("a server that has just dialed this one is not dialed at once, but identified a second later", async () => {
  const clock = new VirtualClock();
  const network = { resolve: (name: string) => Promise.resolve([name]) };
  const host = { clock, network, random: { below: () => 0 }, log: new RecordingLog(), serverId: "US" };
  const dialed: number[] = [];
  let arrival = Infinity;
  const route = new ConfiguredRoute(parseRouteUrl("nats://10.0.0.2:6222"), host as unknown as RouteHost, {
    dial: () => {
      dialed.push(clock.now());
      return arrival === Infinity ? Promise.reject(new Error("Connection refused")) : Promise.resolve(true);
    },
    isDialed: () => false,
    isPresent: () => false,
    hasJustCome: (from) => from === "10.0.0.2" && arrival <= clock.now() && clock.now() < arrival + 1_000,
  }, 3_600);
  const begun = clock.now();
  route.start();
  await clock.advance(1_500);
  arrival = clock.now();
  await clock.advance(2_000);
  route.stop();
  assert.deepEqual(dialed.map((at) => at - begun), [0, 1_000, 3_000]);
});
