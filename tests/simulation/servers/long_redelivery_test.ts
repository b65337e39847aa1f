import assert from "node:assert/strict";
import { Harness } from "./harness.ts";

Deno.test("a resumed durable gets many pending messages in order, and before a new one", async () => {
  const count = 2_200;
  const harness = await Harness.start({}, 1);
  try {
    await harness.connect("c");
    const options = { durableName: "d", maxInFlight: 10_000, ackWaitInSecs: 3_600 };
    const first = await harness.subscribe("c", "foo", options);
    first.auto = false;
    await Promise.all(Array.from({ length: count }, () => harness.publish("c", "foo", "x")));
    await harness.received(first, count);
    await harness.end("subclose", "c", first);
    await harness.publish("c", "foo", "new");
    const received = await harness.received(await harness.subscribe("c", "foo", options), count + 1);
    assert.deepEqual(
      received.map(({ sequence, redelivered }) => [sequence, redelivered]),
      Array.from({ length: count + 1 }, (_, i) => [i + 1, i < count]),
    );
  } finally {
    harness.stop();
  }
});
