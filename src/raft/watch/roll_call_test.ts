import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { unresponsivePeers } from "./roll_call.ts";

Deno.test("a member must acknowledge a round that begins after the call, within two seconds of a heartbeat", async () => {
  for (const [round, expected] of [[6, [[], 20]], [5, [["b"], 2100]]] as const) {
    const clock = new VirtualClock();
    const peers = () => [{ id: "b", sentRound: 5, round }] as never;
    const result = unresponsivePeers(peers, clock, 100).then((silent) => [silent, clock.now()]);
    await clock.advance(3000);
    assert.deepEqual(await result, expected);
  }
});
