import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { HandshakeQueue } from "./handshake_queue.ts";

/** Each turn of its event loop takes a second. */
class BusyClock extends VirtualClock {
  override soon(run: () => void): void {
    this.wakeAt(this.now() + 1_000, run);
  }
}

Deno.test("a busy server begins the newest handshakes, and closes the connections that it has not reached", async () => {
  const clock = new BusyClock();
  const queue = new HandshakeQueue(clock);
  const [begun, closed, failed]: [number[], number[], number[]] = [[], [], []];
  for (let i = 0; i < 200; i++) {
    queue.admit({ close: () => void closed.push(i) }).then(() => begun.push(i), () => failed.push(i));
  }
  await clock.advance(40_000);
  assert.deepEqual(begun.slice(0, 6), [0, 1, 2, 3, 199, 198]);
  assert.deepEqual([closed[0], begun.length + closed.length, failed], [4, 200, closed]);
});
