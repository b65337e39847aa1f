import assert from "node:assert/strict";
import type { Clock } from "./clock.ts";
import { dialInsistently } from "./insistent_dial.ts";
import type { Connection, Network } from "./network.ts";

Deno.test("a retry that a stall has delayed past the timeout is not made", async () => {
  let now = 0;
  let retry = () => {};
  const clock = { now: () => now, wakeAt: (_at, wake) => (retry = wake, () => {}) } as Clock;
  const first = Promise.withResolvers<Connection>();
  const timeouts: number[] = [];
  const network = { dial: (_to, { timeout }) => (timeouts.push(timeout), first.promise) } as Network;
  const dialing = dialInsistently({ network, clock }, { host: "a", port: 1 }, { timeout: 1_000 });
  now = 1_700;
  retry();
  const connection = {} as Connection;
  first.resolve(connection);
  assert.equal(await dialing, connection);
  assert.deepEqual(timeouts, [1_000]);
});
