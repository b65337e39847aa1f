import assert from "node:assert/strict";
import { RequestsInFlight } from "./requests_in_flight.ts";

Deno.test("requests that cannot be held back are limited by the memory, or else by their number", () => {
  for (const [workBytes, expected] of [[900_000, [1_000, true]], [2 ** 30, [10_000, false]]] as const) {
    const requests = new RequestsInFlight({ workBytes });
    while (!requests.isFull) requests.begin();
    assert.deepEqual([requests.count, requests.backpressure() !== undefined], expected);
  }
});

Deno.test("each burst waits until half of its requests have ended", async () => {
  const requests = new RequestsInFlight({ workBytes: 72_000 });
  for (let burst = 0; burst < 2; burst++) {
    while (requests.backpressure() === undefined) requests.begin();
    const resumedAt = requests.backpressure()?.then(() => requests.count);
    while (requests.count > 0) await requests.end();
    assert.equal(await resumedAt, 10);
  }
});
