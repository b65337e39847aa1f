import assert from "node:assert/strict";
import { systemClock, systemNetwork } from "../system/mod.ts";
import { Pauses, SLICE_TIME, yieldAfter } from "./time_slices.ts";

Deno.test("a connection during long-running work need not wait for its end", async () => {
  const clock = systemClock();
  const network = systemNetwork();
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  let accepted = false;
  const accepting = listener.accept().then((connection) => {
    accepted = true;
    return connection!;
  });
  const dialing = network.dial(listener.address, { timeout: 10_000 });
  const pauses = new Pauses(clock);
  let turns = 0;
  for (; !accepted && turns < 60; turns++) {
    for (const begun = clock.now(); clock.now() - begun < 5;);
    await pauses.pause();
  }
  (await accepting).close();
  (await dialing).close();
  listener.close();
  assert.ok(turns < 20, `${turns} turns`);
});

Deno.test("work that used up its slice yields for three turns, long work for eight, and other work for one", async () => {
  for (const [busy, expected] of [[SLICE_TIME - 0.1, 1], [SLICE_TIME, 3], [8, 8]] as const) {
    const clock = systemClock();
    let turns = 0;
    const soon = (run: () => void) => (turns++, clock.soon(run));
    await yieldAfter({ soon }, busy);
    assert.equal(turns, expected);
  }
});
