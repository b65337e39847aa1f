import assert from "node:assert/strict";
import type { StreamChannel } from "../core/mod.ts";
import { restoreSourcePosition, setbackKey, setUntimedPosition, timeAtPosition, timeKey } from "./mirror_positions.ts";

/** A source whose message 16 has the time 1,000. */
function source(): StreamChannel {
  const origins = new Map([["a", 16], [timeKey("a"), 1_000], [setbackKey("a"), 0]]);
  return { stream: { config: {}, origins } } as StreamChannel;
}

Deno.test("recovery takes the time at the position from the message, also if the origin's clock was set back", () => {
  const channel = source();
  for (const [sequence, time, expected] of [[15, 5, 1_000], [17, 3_000, 3_000], [18, 2_000, 2_000]] as const) {
    restoreSourcePosition(channel, `a ${sequence}`, { sequence, time });
    assert.deepEqual(timeAtPosition(channel, "a"), { time: expected, kind: "exact" });
  }
  assert.equal(channel.stream.origins.get(timeKey("a")), 3_000);
});

Deno.test("a recovered message of an earlier release makes the origin time inexact until the next copy", () => {
  const channel = source();
  restoreSourcePosition(channel, "a 16");
  assert.equal(timeAtPosition(channel, "a").kind, "exact");
  restoreSourcePosition(channel, "a 35");
  assert.deepEqual([channel.stream.origins.get("a"), timeAtPosition(channel, "a").kind], [35, "lower bound"]);
  channel.stream.origins.set("a", 36);
  assert.equal(timeAtPosition(channel, "a").kind, "latest");
});

Deno.test("a position that a backup has only in a message is not compared by its time", () => {
  for (const position of [15, 16, 17]) {
    const channel = source();
    setUntimedPosition(channel.stream.origins, "a", position);
    assert.equal(timeAtPosition(channel, "a").kind, position === 16 ? "exact" : "lower bound");
  }
});
