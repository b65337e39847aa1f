import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { sleep } from "../../../ports/clock.ts";
import { HashQueue } from "./hash_queue.ts";

Deno.test("the newest logins are compared first, and those that have waited for long are not compared", async () => {
  const clock = new VirtualClock();
  let compared = "";
  const compare = (
    password: string,
    hash: string,
  ) => (compared += password, sleep(clock, 6_000).then(() => password === hash));
  const queue = new HashQueue({ compare }, clock);
  // The second storm finds the queue as the first did.
  for (let storm = 0; storm < 2; storm++, compared = "") {
    const results = Promise.all([..."abcdef"].map((password) => queue.compare(password, "f")));
    await clock.advance(12_000);
    assert.equal(compared, "abfe");
    assert.deepEqual(await results, [false, false, undefined, undefined, false, true]);
  }
});
