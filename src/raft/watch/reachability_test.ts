import assert from "node:assert/strict";
import { scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { Reachability } from "./reachability.ts";

Deno.test("a member that has been silent for 12 seconds is unreachable after four surveys", async () => {
  const clock = new VirtualClock();
  const discovery = scriptedDiscovery(clock);
  const reachability = new Reachability(clock, discovery);
  const check = async (...expected: string[]) => {
    void reachability.check(expected);
    void reachability.check(expected);
    await clock.advance(1500);
    return reachability.unreachable.join();
  };
  for (const id of ["b", "c"]) reachability.heard(id);
  await clock.advance(12_000);
  const found = [];
  for (let i = 0; i < 5; i++) found.push(await check("b", "c"));
  assert.deepEqual(found, ["", "", "", "", "b,c"]);
  assert.deepEqual(discovery.surveys.map(([at]) => at), [13_500, 15_000, 16_500, 18_000]);
  reachability.heard("b");
  assert.deepEqual([reachability.unreachable, await check("b"), discovery.surveys.length], [["c"], "", 4]);
});
